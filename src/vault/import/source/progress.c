#include "vault/import/source/progress.h"

#include "base/clock.h"

#define TERMINAL_EVERY_NS (NS_PER_S / 4)
#define FILE_EVERY_NS     (5 * NS_PER_S)

void progress_start(struct progress *p, FILE *out, const volatile sig_atomic_t *interrupted)
{
    *p = (struct progress){.out = out,
                           .interrupted = interrupted,
                           .terminal = isatty(fileno(out)),
                           .next_ns = clock_mono_ns(&clock_system) + NS_PER_S};
}

int progress_step(struct progress *p, const char *verb, uint64_t done, uint64_t total)
{
    if (!p)
        return 0;
    if (*p->interrupted)
        return ERR_CANCELED;
    uint64_t now_ns = clock_mono_ns(&clock_system);
    if (now_ns < p->next_ns)
        return 0;
    p->next_ns = now_ns + (p->terminal ? TERMINAL_EVERY_NS : FILE_EVERY_NS);
    (void)fprintf(p->out, "%s%s %" PRIu64, p->terminal ? "\r\033[K" : "", verb, done);
    if (total)
        (void)fprintf(p->out, " of %" PRIu64, total);
    (void)fputs(p->terminal ? " records" : " records\n", p->out);
    (void)fflush(p->out);
    p->line_open = p->terminal;
    return 0;
}

void progress_end_line(struct progress *p)
{
    if (p->line_open)
        (void)fputs("\r\033[K", p->out);
    p->line_open = false;
}
