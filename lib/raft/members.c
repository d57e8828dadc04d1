/* Changes of members (dissertation, chapter 4): when they are proposed and when they count. */
#include "raft/raft_internal.h"

/* A configuration counts from the moment the state machine reaches its entry (etcd-io/raft; the
 * dissertation, 4.1, takes it up as soon as it is in the log). That is safe because the next change
 * may only be proposed once this one is applied. */
void members_set(struct raft *r, const struct raft_config *c)
{
    struct progress old[RAFT_MEMBERS_MAX];
    const struct raft_config before = r->config;

    memcpy(old, r->peers, sizeof old);
    for (size_t i = 0; i < c->n; i++) {
        int at = config_find(&before, c->members[i].id);
        if (at >= 0)
            r->peers[i] = old[at];
        else
            progress_init(&r->peers[i], raft_last(r), r->conf.window_max, r->conf.window_bytes_max);
    }
    for (size_t i = 0; i < before.n; i++)
        if (config_find(c, before.members[i].id) < 0)
            progress_deinit(&old[i]);
    r->config = *c;
}

int raft_apply_change(struct raft *r, const struct raft_change *c)
{
    struct raft_config next;
    int rc = config_change(&r->config, c, &next);

    if (rc < 0)
        return rc;
    members_set(r, &next);
    if (r->state != RAFT_LEADER)
        return 0;
    transfer_check(r);
    replicate_commit(r); /* a smaller majority may have more, and may have confirmed more */
    reads_check(r);
    return 0;
}

/* Entries that are committed and not applied may change who votes. */
bool members_change_waits(const struct raft *r)
{
    for (uint64_t i = r->applied + 1; i <= r->hs.commit; i++)
        if (raft_log_at(&r->log, i)->type != RAFT_ENTRY_NORMAL)
            return true;
    return false;
}

/* One at a time (4.1): majorities of the last and the next but one need not overlap. */
int members_check_change(struct raft *r, enum raft_entry_type type, struct slice data)
{
    struct raft_config next;
    struct raft_change c;

    if (type == RAFT_ENTRY_NORMAL)
        return 0;
    int rc = raft_change_decode(data, type == RAFT_ENTRY_CONF_CHANGE, &c);
    if (rc == 0 && r->change_index > r->applied)
        rc = -EBUSY;
    return rc < 0 ? rc : config_change(&r->config, &c, &next);
}

void members_leave_joint(struct raft *r)
{
    if (r->state != RAFT_LEADER || !r->config.auto_leave || r->change_index > r->applied)
        return;
    if (entries_append(r, r->hs.term, RAFT_ENTRY_CONF_CHANGE_V2, SLICE_EMPTY) == 0)
        r->change_index = raft_last(r); /* no memory: tried again when more is applied */
}

const struct raft_config *raft_members(const struct raft *r)
{
    return &r->config;
}
