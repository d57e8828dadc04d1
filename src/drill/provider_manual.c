/*
 * The provider manual: an item of a checklist, which a person ticks at the terminal.
 */
#include <pwd.h>
#include <poll.h>
#include <termios.h>

#include "base/clock.h"
#include "base/duration.h"
#include "drill/drill.h"

#define LINE_MAX_BYTES 4096 /* A terminal takes no longer line. */

struct tick {
    bool done;
    struct slice by, note;
};

/* Reads "done" or "failed", then perhaps a name, and a note after a colon. */
static bool parse_tick(const char *line, struct tick *ret)
{
    const char *word = line + strspn(line, " \t"), *name = word + strcspn(word, " \t:\r\n"),
               *note = name + strcspn(name, ":");
    const struct slice verb = slice_of(word, (size_t)(name - word));

    *ret = (struct tick){slice_eq_str(verb, "done"),
                         slice_trim(slice_of(name, (size_t)(note - name)), " \t\r\n"),
                         slice_trim(slice_str(note + (*note != 0)), " \t\r\n")};
    return ret->done || slice_eq_str(verb, "failed");
}

static int ask(struct drill *d, char line[LINE_MAX_BYTES], struct tick *ret, struct err *e)
{
    struct pollfd fds[] = {
        {d->signal_fd, POLLIN, 0}, {d->halt_fd, POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}};

    /* What was typed earlier was not meant for this step. */
    (void)tcflush(STDIN_FILENO, TCIFLUSH);
    do {
        ssize_t n;

        drill_say(d, "  Type 'done' or 'failed'. A name and a note may follow: done alice: a note");
        while (poll(fds, ARRAY_LEN(fds), -1) <= 0)
            continue;
        if (fds[0].revents || fds[1].revents)
            return err_say(e, ERR_CANCELED, "the drill was stopped");
        n = read(STDIN_FILENO, line, LINE_MAX_BYTES - 1);
        if (n <= 0) {
            drill_halt(d, DRILL_ABORTED);
            return err_say(e, ERR_CANCELED, "the terminal's input has ended");
        }
        line[n] = 0;
    } while (!parse_tick(line, ret));
    return 0;
}

static const char *user_name(void)
{
    const struct passwd *user = getpwuid(getuid());

    return getenv("SUDO_USER") ?: user ? user->pw_name : "unknown";
}

int provider_manual(struct drill *d, struct arena *a, const struct activity *act, struct json **ret,
                    struct err *e)
{
    const uint64_t start_ns = clock_mono_ns(&clock_system);
    const char *instructions = document_text(a, document_get(act->settings, "instructions"));
    struct tick tick = {.done = true, .by = slice_str(d->conf->tick)};
    char line[LINE_MAX_BYTES], expected[DURATION_CHARS];
    int r;

    drill_say(d, "  %s%s(expected to take %s)", instructions, *instructions ? " " : "",
              duration_format(act->duration_ns, expected));
    r = d->conf->tick ? 0 : ask(d, line, &tick, e);
    if (r < 0)
        return r;
    *ret = json_obj(a);
    json_set_cstr(*ret, "by",
                  json_clone(a, json_str(a, tick.by.n ? tick.by : slice_str(user_name()))));
    json_set_cstr(*ret, "at", journal_time(a, clock_wall_ns(&clock_system)));
    json_set_cstr(*ret, "through", json_cstr(a, d->conf->tick ? "flag" : "terminal"));
    json_set_cstr(*ret, "expected", journal_seconds(a, act->duration_ns));
    json_set_cstr(*ret, "actual", journal_seconds(a, clock_mono_ns(&clock_system) - start_ns));
    json_set_cstr(*ret, "note", json_clone(a, json_str(a, tick.note)));
    d->step_failed |= !tick.done;
    return tick.done ? 0 : err_say(e, ERR_CONFIG, "the step could not be done");
}
