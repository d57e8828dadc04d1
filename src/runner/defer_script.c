#include "runner/defer_script.h"

#include "base/shell.h"

#define ID_MAX 64

extern const char runner_fire_sh[];

bool defer_id_is_valid(const char *id)
{
    size_t n = strspn(id, "abcdefghijklmnopqrstuvwxyz0123456789_");

    return n > 0 && n <= ID_MAX && !id[n];
}

int defer_write_script(const struct defer_plan *plan, struct buf *out)
{
    int r = buf_printf(out,
                       "# A deferred command of stead-runner. `sh fire` runs it now.\n"
                       "dir=%s unit_files='%s %s' boot_id=%s deadline_cs=%llu lock_wait_s=%d\n"
                       "attempt() {\n"
                       "    timeout -s KILL %d",
                       plan->dir, plan->link, plan->unit, plan->boot_id,
                       (unsigned long long)plan->deadline_cs, DEFER_LOCK_WAIT_S,
                       DEFER_COMMAND_TIMEOUT_S);

    for (const char *const *word = plan->argv; *word && r == 0; word++)
        r = buf_append_byte(out, ' ') ?: shell_quote(out, slice_str(*word));
    return r ?: buf_printf(out, " </dev/null 2>&1 9<&-\n}\n%s", runner_fire_sh);
}

int defer_write_unit(const struct defer_plan *plan, struct buf *out)
{
    return buf_printf(out,
                      "[Unit]\n"
                      "Description=A deferred command of stead-runner\n"
                      "StartLimitIntervalSec=0\n"
                      "IgnoreOnIsolate=yes\n"
                      "RequiresMountsFor=%s\n"
                      "[Service]\n"
                      "Type=exec\n"
                      "ExecStart=/bin/sh %s/fire wait\n"
                      "Restart=on-failure\n"
                      "RestartForceExitStatus=SIGHUP SIGINT SIGTERM SIGPIPE\n"
                      "RestartSec=1\n"
                      "OOMScoreAdjust=-900\n"
                      "KillMode=process\n",
                      plan->dir, plan->dir);
}
