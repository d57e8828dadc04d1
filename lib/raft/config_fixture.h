/*
 * config_fixture: configurations and changes as text, for tests.
 *
 *   "1v 2vo 3o 4on 5l auto"   1 votes, 2 in both majorities, 3 and 4 only in the outgoing one, 4 is
 *                             a learner next, 5 is one; left automatically
 *   "+1 -2 =3 ~4"             add voter 1, remove 2, update 3, make 4 a learner
 */
#ifndef RAFT_CONFIG_FIXTURE_H
#define RAFT_CONFIG_FIXTURE_H

#include "raft/config.h"

#define ROLE_LETTERS "voln" /* in the order of their bits */
#define STEP_LETTERS "+-=~" /* in the order of raft_step_type */

static inline struct raft_config config_of(const char *text)
{
    struct raft_config c = {0};

    for (; *text; text += strspn(text, " ")) {
        if (strncmp(text, "auto", 4) == 0) {
            c.auto_leave = true;
            text += 4;
            continue;
        }
        char *end;
        struct raft_member *m = &c.members[c.n++];
        m->id = strtoull(text, &end, 10);
        for (; *end && *end != ' '; end++)
            m->roles |= 1U << (strchr(ROLE_LETTERS, *end) - ROLE_LETTERS);
        text = end;
    }
    return c;
}

static inline void config_text(const struct raft_config *c, char *ret, size_t size)
{
    size_t n = 0;

    ret[0] = 0;
    for (size_t i = 0; i < c->n; i++) {
        n += (size_t)snprintf(ret + n, size - n, "%s%" PRIu64, i ? " " : "", c->members[i].id);
        for (unsigned bit = 0; bit < 4; bit++)
            if (c->members[i].roles & (1U << bit))
                n += (size_t)snprintf(ret + n, size - n, "%c", ROLE_LETTERS[bit]);
    }
    if (c->auto_leave)
        snprintf(ret + n, size - n, " auto");
}

static inline struct raft_change change_of(enum raft_transition transition, const char *text)
{
    struct raft_change c = {.transition = transition};

    for (; *text; text += strspn(text, " ")) {
        char *end;
        c.steps[c.nsteps].type = (enum raft_step_type)(strchr(STEP_LETTERS, *text) - STEP_LETTERS);
        c.steps[c.nsteps++].id = strtoull(text + 1, &end, 10);
        text = end;
    }
    return c;
}

#endif
