#include "base/shell.h"

#include <sys/wait.h>

#include "base/duration.h"
#include "base/process.h"

int shell_run(const char *command, uint64_t timeout_ns, int wake_fd, struct buf *out, struct err *e)
{
    const struct process_conf conf = {.path = "/bin/sh",
                                      .argv = (const char *const[]){"sh", "-c", command, NULL},
                                      .output = PROCESS_CAPTURE_BOTH,
                                      .may_leave_writers = true,
                                      .inherit_fds = true,
                                      .own_group = true};
    const struct process_limits limits = {.timeout_ns = timeout_ns, .wake_fd = &wake_fd};
    struct process_result result;
    char took[DURATION_CHARS];
    int r = process_run(&conf, &limits, out, &result, e);

    if (r < 0)
        return r;
    if (result.timed_out)
        return err_say(e, ERR_CONFIG, "took longer than %s", duration_format(timeout_ns, took));
    if (WIFSIGNALED(result.status))
        return err_say(e, ERR_CONFIG, "signal: %s", strsignal(WTERMSIG(result.status)));
    if (result.status != 0)
        return err_say(e, ERR_CONFIG, "exit status %d", WEXITSTATUS(result.status));
    return 0;
}

int shell_quote(struct buf *out, struct slice word)
{
    int r = buf_append_byte(out, '\'');

    for (size_t i = 0; r == 0 && i < word.n; i++)
        r = word.p[i] == '\'' ? buf_append_str(out, "'\\''") : buf_append_byte(out, word.p[i]);
    return r < 0 ? r : buf_append_byte(out, '\'');
}
