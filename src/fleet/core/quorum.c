#include "fleet/core/quorum.h"

#include "fleet/core/fleet_limits.h"

struct member *members_find(const struct members *all, const char *peer_url)
{
    for (size_t i = 0; i < all->n; i++)
        if (strcmp(all->v[i].peer_url, peer_url) == 0)
            return &all->v[i];
    return NULL;
}

struct member *members_find_name(const struct members *all, const char *name)
{
    for (size_t i = 0; i < all->n; i++)
        if (strcmp(all->v[i].name, name) == 0)
            return &all->v[i];
    return NULL;
}

size_t quorum_count_voters(const struct members *all)
{
    size_t n = 0;

    for (size_t i = 0; i < all->n; i++)
        n += all->v[i].voter;
    return n;
}

static size_t count_other_voters_up(const struct members *all, const struct member *except)
{
    size_t n = 0;

    for (size_t i = 0; i < all->n; i++)
        n += all->v[i].voter && all->v[i].up && &all->v[i] != except;
    return n;
}

const struct member *quorum_next_voter(const struct members *all)
{
    const size_t voters = quorum_count_voters(all);
    const struct member *next = NULL;
    size_t ready = 0;

    /* Every server chooses the same learner, so two that act at once promote only one. */
    for (size_t i = 0; i < all->n; i++) {
        const struct member *m = &all->v[i];
        if (m->voter || !m->up)
            continue;
        ready++;
        if (!next || m->id < next->id)
            next = m;
    }
    const size_t needed = voters % 2 ? 2 : 1;
    return ready >= needed && voters + needed <= VOTERS_MAX ? next : NULL;
}

int quorum_check_stop(const struct members *all, const struct member *m, struct err *e)
{
    const size_t voters = quorum_count_voters(all), up = count_other_voters_up(all, m);

    if (m->voter && up <= voters / 2)
        return err_say(e, ERR_UNHEALTHY,
                       "without this server, %zu of %zu voters would run, and %zu are needed", up,
                       voters, voters / 2 + 1);
    return 0;
}

int quorum_check_removal(const struct members *all, const struct member *m, struct err *e)
{
    if (!m->voter)
        return 0;
    const size_t voters = quorum_count_voters(all) - 1, up = count_other_voters_up(all, m);
    if (up <= voters / 2)
        return err_say(e, ERR_UNHEALTHY,
                       "the fleet would lose its quorum: %zu of the remaining %zu voters run, and "
                       "%zu are needed; bring the others back, or remove those that are gone first",
                       up, voters, voters / 2 + 1);
    return 0;
}
