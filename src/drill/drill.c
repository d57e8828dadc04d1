#include "drill/drill.h"

#include <poll.h>
#include <stdarg.h>
#include <sys/eventfd.h>

#include "base/clock.h"
#include "base/rfc3339.h"
#include "base/utf8.h"
#include "drill/experiment/drill_limits.h"
#include "drill/experiment/redact.h"

void drill_say(const struct drill *d, const char *fmt, ...)
{
    char now[RFC3339_CHARS], *line;
    const struct json *text;
    struct arena a;
    va_list args;
    int n;

    va_start(args, fmt);
    n = vasprintf(&line, fmt, args);
    va_end(args);
    if (n < 0)
        return;
    arena_init(&a, 4 * JOURNAL_TEXT_MAX);
    text = redact_text(&a, d->patterns, slice_str(line), JOURNAL_TEXT_MAX);
    free(line);
    line = text && text->text.n ? arena_dup(&a, text->text.p, text->text.n) : NULL;
    if (line) {
        utf8_tame(line, text->text.n, false);
        (void)rfc3339_write_fixed(clock_wall_ns(&clock_system), 0, now);
        fprintf(stderr, "%.8s %s\n", strchr(now, 'T') + 1, line);
    }
    arena_deinit(&a);
}

void drill_halt(struct drill *d, enum drill_status status)
{
    enum drill_status old = d->status;

    while (old < status && !atomic_compare_exchange_weak(&d->status, &old, status))
        continue;
    (void)eventfd_write(d->halt_fd, 1);
}

bool drill_wait(struct drill *d, uint64_t ns, int fd)
{
    struct pollfd fds[] = {{d->signal_fd, POLLIN, 0}, {fd, POLLIN, 0}};
    const uint64_t end_ns = clock_mono_ns(&clock_system) + ns;
    int n;

    do {
        uint64_t left_ns = end_ns - MIN(end_ns, clock_mono_ns(&clock_system));

        n = poll(fds, ARRAY_LEN(fds), (int)((left_ns + NS_PER_MS - 1) / NS_PER_MS));
    } while (n < 0 && errno == EINTR);
    if (fds[0].revents)
        drill_halt(d, DRILL_INTERRUPTED);
    return n == 0;
}

bool drill_is_interrupted(struct drill *d)
{
    return !drill_wait(d, 0, -1);
}
