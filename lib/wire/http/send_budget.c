#include "wire/http/send_budget.h"

enum send_grant send_budget_grant(const struct send_account *a)
{
    const struct send_budget *b = a ? a->budget : NULL;

    if (!b || b->used < b->max / SEND_AHEAD_DIVISOR)
        return SEND_AHEAD;
    if (b->used < b->max || (b->capped < b->max && send_account_held(a) < SEND_BACKLOG_BYTES))
        return SEND_LARGE;
    return SEND_SMALL;
}

bool send_budget_affords(const struct send_account *a, size_t n)
{
    if (n <= SEND_SMALL_BYTES || send_budget_grant(a) >= SEND_LARGE)
        return true;
    /* A few slow readers of long lists can fill the budget for minutes. */
    return n < SEND_BACKLOG_BYTES && send_account_held(a) + n < SEND_BACKLOG_BYTES &&
           a->budget->backlogs < a->budget->max / 2;
}

void send_account_set(struct send_account *a, size_t buffered, size_t relayed)
{
    struct send_budget *b = a->budget;

    if (!b)
        return;
    const size_t share = b->max / SEND_SHARES + 1;
    const size_t before = send_account_held(a), now = buffered + relayed;
    b->used += now - before;
    b->capped += MIN(now, share) - MIN(before, share);
    b->backlogs += MIN(now, (size_t)SEND_BACKLOG_BYTES) - MIN(before, (size_t)SEND_BACKLOG_BYTES);
    a->buffered = buffered;
    a->relayed = relayed;
}
