/* Compares the machines' clocks. */
#include "fleet/status/judge.h"

int64_t status_clock_skew_s(const struct report *r)
{
    const int64_t time_s = r->content->time_s;

    if (!time_s)
        return 0;
    return time_s > r->received_s ? time_s - r->received_s : MIN(time_s - r->asked_s, 0);
}

int64_t status_excess_skew_s(struct report r, int64_t ahead_s)
{
    r.asked_s += ahead_s;
    r.received_s += ahead_s;
    const int64_t skew_s = status_clock_skew_s(&r);
    return skew_s > CLOCK_SKEW_MAX_S || skew_s < -CLOCK_SKEW_MAX_S ? skew_s : 0;
}

static bool most_agree(const struct report *reports, size_t n, int64_t ahead_s)
{
    int64_t balance = 0;

    for (const struct report *r = reports; r < reports + n; r++)
        if (r->content->time_s)
            balance += status_excess_skew_s(*r, ahead_s) ? -1 : 1;
    return balance > 0;
}

/* Only a server's clock is a candidate, so that workers alone cannot decide what has expired. */
bool status_majority_clock(const struct report *reports, size_t n, int64_t *ret_ahead_s)
{
    *ret_ahead_s = 0;
    if (most_agree(reports, n, 0))
        return true;
    for (const struct report *r = reports; r < reports + n; r++) {
        const int64_t ahead_s = r->content->time_s - r->received_s;
        if (r->machine->role == ROLE_SERVER && r->content->time_s &&
            most_agree(reports, n, ahead_s)) {
            *ret_ahead_s = ahead_s;
            return true;
        }
    }
    return false;
}
