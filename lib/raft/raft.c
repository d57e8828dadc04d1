/* The life of a core: from what the disk holds to what it says about itself. */
#include "raft/raft_internal.h"

void raft_check(const struct raft *r)
{
    assert(r->applied <= r->given_applied);
    assert(r->given_applied <= r->hs.commit);
    assert(r->hs.commit <= raft_last(r));
    assert(r->persisted <= r->given);
    assert(r->given <= raft_last(r));
    assert(raft_last_term(r) <= r->hs.term);
}

static int check_conf(const struct raft_conf *conf, struct err *e)
{
    if (conf->id == 0)
        return err_set(e, ERR_CONFIG, "raft: a member's id must not be 0");
    if (conf->unapplied_max == 0 || conf->uncommitted_bytes_max == 0)
        return err_set(e, ERR_CONFIG, "raft: bounds of waiting entries must not be 0");
    if (conf->heartbeat_ticks >= conf->election_ticks)
        return err_set(
            e, ERR_CONFIG,
            "raft: heartbeats each %u ticks must come more often than elections after %u",
            conf->heartbeat_ticks, conf->election_ticks);
    return 0;
}

static int check_disk(const struct raft_hard_state *hs, uint64_t snap_index, uint64_t snap_term,
                      uint64_t last_index, uint64_t last_term, uint64_t applied, struct err *e)
{
    if (applied < snap_index)
        return err_set(e, ERR_DATA_DAMAGED,
                       "the store holds entries up to %" PRIu64 ", the log begins after %" PRIu64
                       ": restore the store from a snapshot",
                       applied, snap_index);
    if (applied > last_index)
        return err_set(e, ERR_DATA_DAMAGED,
                       "the store holds entries up to %" PRIu64 ", the log ends at %" PRIu64
                       ": the log lost entries or belongs to another store",
                       applied, last_index);
    if (hs->commit > last_index)
        return err_set(e, ERR_DATA_DAMAGED,
                       "entries up to %" PRIu64 " were committed, the log ends at %" PRIu64,
                       hs->commit, last_index);
    if (snap_term > last_term || last_term > hs->term)
        return err_set(e, ERR_DATA_DAMAGED,
                       "terms go backwards: snapshot %" PRIu64 ", last entry %" PRIu64
                       ", current %" PRIu64,
                       snap_term, last_term, hs->term);
    return 0;
}

static void set_defaults(struct raft_conf *c)
{
    c->election_ticks = c->election_ticks ?: 10;
    c->heartbeat_ticks = c->heartbeat_ticks ?: 1;
    c->message_bytes_max = c->message_bytes_max ?: 1 << 20;
    c->window_max = c->window_max ?: 512;
    c->window_bytes_max = c->window_bytes_max ?: 16 << 20;
    c->tail_max = c->tail_max ?: 4096;
    c->tail_bytes_max = c->tail_bytes_max ?: 4 << 20;
}

static int first_config(const struct raft_conf *conf, struct raft_config *ret, struct err *e)
{
    int r = 0;

    *ret = conf->config ? *conf->config : (struct raft_config){0};
    for (size_t i = 0; r == 0 && !conf->config && i < conf->nvoters; i++)
        r = config_add(ret, conf->voters[i], RAFT_VOTER);
    if (r < 0 || !config_valid(ret))
        return err_set(
            e, ERR_CONFIG,
            "raft: the members are no configuration: each needs an id and a role, and at "
            "most %d are possible",
            RAFT_MEMBERS_MAX);
    return 0;
}

int raft_new(const struct raft_conf *conf, const struct raft_hard_state *hs, uint64_t snap_index,
             uint64_t snap_term, uint64_t last_index, uint64_t last_term, uint64_t applied,
             struct raft **ret, struct err *e)
{
    struct raft_conf c = *conf;
    struct raft_config members;

    set_defaults(&c);
    int rc = check_conf(&c, e);
    if (rc == 0)
        rc = first_config(conf, &members, e);
    if (rc == 0)
        rc = check_disk(hs, snap_index, snap_term, last_index, last_term, applied, e);
    if (rc < 0)
        return rc;

    struct raft *r = xmalloc(sizeof *r);
    *r = (struct raft){
        .conf = c,
        .state = RAFT_FOLLOWER,
        .hs = *hs,
        .restore_last = last_index > applied ? last_index : 0,
        .given = last_index,
        .persisted = last_index,
        .given_applied = applied,
        .applied = applied,
        .snapshot = {.index = snap_index, .term = snap_term},
    };
    /* What the state machine made durable was committed; the commit index on disk may lag. */
    r->hs.commit = MAX(hs->commit, applied);
    uint64_t term = applied == last_index ? last_term : applied == snap_index ? snap_term : 0;
    raft_log_init(&r->log, applied + 1, term); /* raft_restore brings the rest */
    members_set(r, &members);
    *ret = r;
    return 0;
}

void raft_free(struct raft *r)
{
    if (!r)
        return;
    for (size_t i = 0; i < r->config.n; i++)
        progress_deinit(&r->peers[i]);
    raft_log_deinit(&r->log);
    free(r->asked.list);
    free(r->allowed.list);
    free(r->reads_out);
    free(r->out.list);
    free(r->given_out.list);
    free(r);
}

int raft_restore_term(struct raft *r, uint64_t index, uint64_t term)
{
    struct log_terms *t = &r->log.terms;
    bool first = index <= t->last && log_terms_first(t) == t->last;

    if (index <= r->snapshot.index || index > r->applied || (!first && index != t->last + 1) ||
        term < MAX(r->snapshot.term, first ? 0 : raft_last_term(r)) || term > r->hs.term)
        return -EINVAL;
    if (!first) {
        log_terms_append(t, term);
        return 0;
    }
    log_terms_deinit(t);
    if (index == r->snapshot.index + 1) { /* the whole log is there */
        log_terms_init(t, r->snapshot.index, r->snapshot.term);
        log_terms_append(t, term);
    } else {
        log_terms_init(t, index, term);
    }
    return 0;
}

int raft_restore(struct raft *r, const struct raft_entry *entry)
{
    assert(r->state == RAFT_FOLLOWER);
    if (entry->index != raft_last(r) + 1 || entry->index != r->log.first + r->log.n ||
        entry->index > r->restore_last)
        return -EINVAL;
    if (entry->term < MAX(raft_last_term(r), r->snapshot.term) || entry->term > r->hs.term)
        return -EINVAL;
    int rc = entries_append(r, entry->term, entry->type, entry->data);
    if (rc == 0 && entry->index == r->restore_last)
        r->restore_last = 0;
    return rc;
}

struct raft_message *raft_send(struct raft *r, enum raft_message_type type, uint64_t to)
{
    struct messages *out = &r->out;

    if (out->n == out->cap) {
        out->cap = out->cap ? out->cap * 2 : 16;
        out->list = xrealloc(out->list, out->cap * sizeof out->list[0]);
    }
    struct raft_message *m = &out->list[out->n++];
    *m = (struct raft_message){.type = type, .to = to, .from = r->conf.id, .term = r->hs.term};
    return m;
}

void raft_set_context(struct raft_message *m, const void *p, size_t n)
{
    assert(n <= sizeof m->context);
    memcpy(m->context, p, n);
    m->context_n = n;
}

uint64_t raft_term_at(const struct raft *r, uint64_t index)
{
    return log_terms_at(&r->log.terms, index);
}

void raft_status(const struct raft *r, struct raft_status *ret)
{
    *ret = (struct raft_status){
        .id = r->conf.id,
        .leader = r->leader,
        .state = r->state,
        .term = r->hs.term,
        .vote = r->hs.vote,
        .last = raft_last(r),
        .persisted = r->persisted,
        .commit = r->hs.commit,
        .applied = r->applied,
        .pending_bytes = r->pending_bytes,
        .committed_bytes = r->log.bytes - r->pending_bytes,
        .transferee = r->transferee,
    };
}
