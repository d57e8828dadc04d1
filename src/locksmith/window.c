#include "locksmith/window.h"

#include <strings.h>

#include "base/clock.h"
#include "base/duration.h"

#define DAY_S 86400

static int parse_day(const char *start, size_t n, int *ret, struct err *e)
{
    static const char *const days[] = {"sun", "mon", "tue", "wed", "thu", "fri", "sat"};

    for (int i = 0; i < 7; i++)
        if (n == 3 && strncasecmp(start, days[i], 3) == 0) {
            *ret = i;
            return 0;
        }
    return err_say(e, ERR_CONFIG, "unable to parse start: invalid day of week \"%.*s\"", (int)n,
                   start);
}

static int parse_time(const char *text, struct window *ret, struct err *e)
{
    int end = 0;

    if (sscanf(text, "%d:%d%n", &ret->hour, &ret->minute, &end) != 2 || text[end])
        return err_say(e, ERR_CONFIG, "unable to parse start: invalid time of day \"%s\"", text);
    if (ret->hour < 0 || ret->hour > 23)
        return err_say(
            e, ERR_CONFIG,
            "unable to parse start: invalid time of day \"%s\": hour must be >= 0 and <= 23", text);
    if (ret->minute < 0 || ret->minute > 59)
        return err_say(
            e, ERR_CONFIG,
            "unable to parse start: invalid time of day \"%s\": minute must be >= 0 and <= 59",
            text);
    return 0;
}

int window_parse(const char *start, const char *length, struct window *ret, struct err *e)
{
    uint64_t length_ns;
    size_t word;
    int r = 0;

    *ret = (struct window){.day = -1};
    start += strspn(start, " \t");
    word = strcspn(start, " \t");
    if (start[word] && start[word + strspn(start + word, " \t")]) {
        r = parse_day(start, word, &ret->day, e);
        start += word + strspn(start + word, " \t");
        word = strcspn(start, " \t");
    }
    cleanup_free char *time = xasprintf("%.*s", (int)word, start);
    if (r == 0 && start[word + strspn(start + word, " \t")])
        r = err_say(e, ERR_CONFIG, "unable to parse start: wrong number of fields");
    if (r == 0)
        r = parse_time(time, ret, e);
    if (r < 0)
        return r;
    if (duration_parse(length, &length_ns) < 0)
        return err_say(e, ERR_CONFIG, "unable to parse duration: \"%s\"", length);
    ret->length_s = (int64_t)(length_ns / NS_PER_S);
    if (ret->length_s >= (ret->day < 0 ? DAY_S : 7 * DAY_S))
        return err_say(e, ERR_CONFIG, "duration cannot exceed period");
    return 0;
}

/* The start on the day that many days from now; mktime knows about summer time. */
static time_t start_on(const struct window *w, time_t now, int days)
{
    struct tm tm;

    localtime_r(&now, &tm);
    tm.tm_mday += days;
    tm.tm_hour = w->hour;
    tm.tm_min = w->minute;
    tm.tm_sec = 0;
    tm.tm_isdst = -1;
    return mktime(&tm);
}

/* The last start that is not after now, and the one behind it. */
static void starts_around(const struct window *w, time_t now, time_t *ret_last, time_t *ret_next)
{
    struct tm tm;

    localtime_r(&now, &tm);
    int period = w->day < 0 ? 1 : 7, back = w->day < 0 ? 0 : (tm.tm_wday - w->day + 7) % 7;
    *ret_last = start_on(w, now, -back);
    *ret_next = start_on(w, now, period - back);
    if (*ret_last > now) {
        *ret_next = *ret_last;
        *ret_last = start_on(w, now, -back - period);
    }
}

int64_t window_wait_s(const struct window *w, time_t now)
{
    time_t last, next;

    starts_around(w, now, &last, &next);
    return now <= last + w->length_s ? last - now : next - now;
}

time_t window_next(const struct window *w, time_t now)
{
    time_t last, next;

    starts_around(w, now, &last, &next);
    return next;
}
