/*
 * The way of entries through the core: appended, given out to be written, durable, committed, given
 * out to be applied, applied, forgotten.
 *
 * What is being written is one stretch of entries without gaps, so that a report ("durable up to
 * index") says exactly one thing. Whatever would break that (a new term or vote, entries that
 * replace others on their way to the disk, a snapshot) is given out only when the disk is idle; it
 * would have to wait for the writes before it anyway.
 */
#include "raft/raft_internal.h"

/* Entries that no member is known to lack get only this part of tail_bytes_max. They serve the next
 * leader, whose followers are usually a batch or two behind. The rest is on the disk. */
#define UNNEEDED_TAIL_DIVISOR 16
/* A stretch of committed entries ends after so much data, since a state machine may copy it. */
#define STRETCH_BYTES (4u << 20)

/* A leader proposes a change of members only when it has applied the one before. So a second one in
 * the log says that the first is committed, also to a member that has just started and whose disk
 * does not know it. Without this it could seek votes from members of the configuration but one
 * before, who need not have anything in common with those who decide today. */
static void commit_changes_before(struct raft *r, uint64_t index)
{
    while (--index > r->hs.commit)
        if (raft_log_at(&r->log, index)->type != RAFT_ENTRY_NORMAL)
            entries_commit(r, index);
}

int entries_append(struct raft *r, uint64_t term, enum raft_entry_type type, struct slice data)
{
    int rc = raft_log_append(&r->log, term, type, data);

    if (rc < 0)
        return rc;
    if (raft_last(r) > r->hs.commit)
        r->pending_bytes += data.n;
    if (type != RAFT_ENTRY_NORMAL)
        commit_changes_before(r, raft_last(r));
    return 0;
}

int entries_cut(struct raft *r, uint64_t index)
{
    size_t bytes = r->log.bytes;

    assert(index >= r->hs.commit);
    int rc = raft_log_cut(&r->log, index);
    if (rc < 0)
        return rc;
    r->pending_bytes -= bytes - r->log.bytes;
    r->replaced |= r->given > index && !entries_idle(r);
    r->given = MIN(r->given, index);
    r->persisted = MIN(r->persisted, index);
    return 0;
}

void entries_commit(struct raft *r, uint64_t index)
{
    while (r->hs.commit < index) {
        size_t n = raft_log_at(&r->log, ++r->hs.commit)->data.n;
        assert(n <= r->pending_bytes);
        r->pending_bytes -= n;
    }
}

int entries_replace(struct raft *r, const struct raft_snapshot *s)
{
    int rc = raft_log_reset(&r->log, s->index, s->term);

    if (rc < 0)
        return rc;
    r->snapshot = *s;
    r->install = INSTALL_WAITS;
    r->replaced = !entries_idle(r);
    r->hs.commit = r->given = r->persisted = s->index;
    r->pending_bytes = 0;
    return 0;
}

/* The index up to which a leader knows that all others have its log. */
static uint64_t matched_by_all(const struct raft *r)
{
    uint64_t index = raft_last(r);

    for (size_t i = 0; i < r->config.n; i++)
        if (r->config.members[i].id != r->conf.id)
            index = MIN(index, r->peers[i].match);
    return index;
}

/* Entries that are durable and applied go, but for a tail for members that lag a little. Only here,
 * so that what the last raft_ready pointed to stays until the next one. */
static void forget(struct raft *r)
{
    uint64_t to = MIN(r->persisted, r->applied), i = r->log.first;
    size_t n = r->log.n, bytes = r->log.bytes;

    if (r->install != INSTALL_NONE || to < i)
        return;
    if (r->config.n > 1) {
        const uint64_t unneeded = r->state == RAFT_LEADER ? matched_by_all(r) : to;
        for (; i <= to; i++, n--) {
            const size_t divisor = i <= unneeded ? UNNEEDED_TAIL_DIVISOR : 1;
            if (n <= r->conf.tail_max && bytes <= r->conf.tail_bytes_max / divisor)
                break;
            bytes -= raft_log_at(&r->log, i)->data.n;
        }
        to = i - 1;
    }
    raft_log_drop(&r->log, to);
}

/* Once the state machine is done with what it was given, which may hold changes of members. */
static void give_snapshot(struct raft *r, struct raft_ready *ret)
{
    if (r->install != INSTALL_WAITS || !entries_idle(r) || r->applied != r->given_applied)
        return;
    r->install = INSTALL_GIVEN;
    members_set(r, &r->snapshot.config);
    r->vote_given = r->vote_changed;
    r->vote_changed = false;
    ret->snapshot = &r->snapshot;
    ret->hard_state_changed = true;
}

static void give_writes(struct raft *r, struct raft_ready *ret)
{
    if ((r->vote_changed || r->replaced) && !entries_idle(r))
        return;
    r->replaced = false;
    if (raft_last(r) > r->given) {
        ret->entries = raft_log_at(&r->log, r->given + 1);
        ret->nentries = (size_t)(raft_last(r) - r->given);
        r->given = r->writing = raft_last(r);
    }
    if (r->vote_changed) {
        r->vote_changed = false;
        r->vote_given = true;
        ret->hard_state_changed = true;
    }
    /* A commit index alone is no reason to write: it can be found again. It rides along. */
    ret->must_sync = ret->nentries || ret->hard_state_changed;
    if (ret->nentries)
        ret->hard_state_changed = true;
}

/* Only what our own disk holds too: a state machine must never be ahead of its log. One stretch at
 * a time: a state machine that has to stop amid it need not remember others. A change of members
 * begins a stretch, so it never stands behind an entry that takes long. */
static void give_committed(struct raft *r, struct raft_ready *ret)
{
    uint64_t to = MIN(r->hs.commit, r->persisted);

    if (to <= r->given_applied || r->applied < r->given_applied)
        return;
    ret->committed = raft_log_at(&r->log, r->given_applied + 1);
    ret->ncommitted = 1;
    size_t bytes = ret->committed->data.n;
    while (++r->given_applied < to && bytes < STRETCH_BYTES &&
           ret->committed[ret->ncommitted].type == RAFT_ENTRY_NORMAL)
        bytes += ret->committed[ret->ncommitted++].data.n;
}

static void give_messages(struct raft *r, struct raft_ready *ret)
{
    struct messages given = r->out;

    r->out = r->given_out;
    r->out.n = 0;
    r->given_out = given;
    ret->messages = given.list;
    ret->nmessages = given.n;
    ret->fetches = r->fetches;
    ret->nfetches = r->nfetches;
    r->nfetches = 0;
}

bool raft_ready(struct raft *r, struct raft_ready *ret)
{
    assert(!r->restore_last);
    forget(r);
    *ret = (struct raft_ready){0};
    if (r->install == INSTALL_NONE) {
        give_writes(r, ret);
        give_committed(r, ret);
    } else {
        give_snapshot(r, ret);
    }
    /* The disk must find all that is committed in itself, also after a crash amid a write. */
    ret->hard_state = r->hs;
    ret->hard_state.commit = MIN(r->hs.commit, r->persisted);
    replicate_send(r);
    reads_send(r);
    give_messages(r, ret);
    ret->nreads = reads_take(r);
    ret->reads = r->reads_out;
    raft_check(r);
    return ret->must_sync || ret->ncommitted || ret->nmessages || ret->nfetches || ret->nreads ||
           ret->snapshot;
}

void raft_persisted(struct raft *r, uint64_t index, uint64_t term)
{
    assert(index <= r->given || r->replaced);
    if (index >= r->writing)
        r->writing = 0;
    r->vote_given = false;
    if (index > r->persisted) {
        assert(r->replaced || log_terms_at(&r->log.terms, index) == term);
        r->persisted = MIN(index, r->given);
        r->disk_ticks = 0;
    }
    promises_keep(r);
    replicate_commit(r);
    raft_check(r);
}

void raft_applied(struct raft *r, uint64_t index)
{
    assert(index >= r->applied);
    assert(index <= r->given_applied);
    r->applied = index;
    members_leave_joint(r);
    raft_check(r);
}

void raft_installed(struct raft *r, uint64_t index)
{
    assert(r->install == INSTALL_GIVEN && index == r->snapshot.index);
    r->install = INSTALL_NONE;
    r->vote_given = false;
    r->applied = r->given_applied = index;
    promises_keep(r);
    raft_check(r);
}

void raft_compacted(struct raft *r, uint64_t index)
{
    assert(index <= r->applied);
    log_terms_begin(&r->log.terms, index);
}
