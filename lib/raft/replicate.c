/*
 * What a leader does for its followers (dissertation 3.5, pipelined as in 10.2.1). It sends only
 * when raft_ready is taken, so that what was proposed and committed since the last one is one
 * message to each.
 */
#include "raft/raft_internal.h"

void replicate_begin(struct raft *r)
{
    for (size_t i = 0; i < r->config.n; i++)
        progress_reset(&r->peers[i], raft_last(r) + 1);
    /* A change of members may stand somewhere in what is not applied: looking for it would cost
     * more than waiting (etcd-io/raft: pendingConfIndex). */
    r->change_index = raft_last(r);
    r->term_first = raft_last(r) + 1;
    int rc = entries_append(r, r->hs.term, RAFT_ENTRY_NORMAL, SLICE_EMPTY);
    if (rc < 0)
        abort(); /* no memory for the first entry of a term */
}

/* What a majority holds durably is committed, ourselves counted as anybody else, but only from our
 * own term on (3.6.2): an older term's entry could still be replaced although a majority has it. */
void replicate_commit(struct raft *r)
{
    uint64_t match[RAFT_MEMBERS_MAX];

    if (r->state != RAFT_LEADER)
        return;
    for (size_t i = 0; i < r->config.n; i++)
        match[i] = r->config.members[i].id == r->conf.id ? r->persisted : r->peers[i].match;
    uint64_t index = quorum_index(&r->config, match);
    if (index >= r->term_first && index <= raft_last(r))
        entries_commit(r, index);
}

/* --- sending --- */

/* How many entries from index on go into one message. */
static size_t fitting(const struct raft *r, uint64_t index, uint64_t *ret_bytes)
{
    const struct raft_entry *e = raft_log_at(&r->log, index);
    size_t n = (size_t)(raft_last(r) - index + 1), i = 1;
    uint64_t bytes = e[0].data.n;

    while (i < n && bytes + e[i].data.n <= r->conf.message_bytes_max)
        bytes += e[i++].data.n;
    *ret_bytes = bytes;
    return i;
}

static void send_append(struct raft *r, size_t i, const struct raft_entry *entries, size_t n,
                        uint64_t bytes, struct raft_message *ret)
{
    struct progress *p = &r->peers[i];

    ret->index = p->next - 1;
    ret->log_term = log_terms_at(&r->log.terms, p->next - 1);
    ret->entries = entries;
    ret->nentries = n;
    ret->commit = r->hs.commit;
    progress_sent(p, n, bytes, r->hs.commit);
}

/* The state machine as it stands now, unless nobody is there to take it. */
static void send_snapshot(struct raft *r, size_t i)
{
    uint64_t term = log_terms_at(&r->log.terms, r->applied);

    if (!r->peers[i].recent || !term)
        return;
    r->sent_snapshot = (struct raft_snapshot){r->applied, term, r->config};
    raft_send(r, RAFT_MSG_SNAP, r->config.members[i].id)->snapshot = &r->sent_snapshot;
    progress_snapshot(&r->peers[i], r->applied);
}

/* Also what memory still has: by the time these arrive it has forgotten more, and a follower would
 * run after a busy leader for ever. */
static void fetch(struct raft *r, size_t i)
{
    r->peers[i].fetching = true;
    r->fetches[r->nfetches++] = (struct raft_fetch){
        .to = r->config.members[i].id,
        .first = r->peers[i].next,
        .last = r->persisted,
        .bytes_max = r->conf.message_bytes_max,
    };
}

/* Whether we and those who are ahead of member i are a majority without it. */
static bool is_spare(const struct raft *r, size_t i)
{
    enum quorum_vote ahead[RAFT_MEMBERS_MAX];

    for (size_t k = 0; k < r->config.n; k++) {
        const struct progress *p = &r->peers[k];
        bool before = p->state == PROGRESS_REPLICATE && p->match + (k < i) > r->peers[i].match;
        ahead[k] = before || r->config.members[k].id == r->conf.id ? VOTE_YES : VOTE_NO;
    }
    return quorum_result(&r->config, ahead) == QUORUM_WON;
}

/* Dissertation 10.2.2: what is sent later is sent and synced together. A change of members never
 * waits: who is removed by it is not spoken to afterwards. */
static bool may_wait(const struct raft *r, size_t i)
{
    const struct progress *p = &r->peers[i];

    if (!r->thrifty || r->transferee || p->due || p->state != PROGRESS_REPLICATE ||
        p->sent_commit < MAX(p->awaited, r->change_index) || p->next < r->log.first)
        return false;
    return p->next > raft_last(r) || is_spare(r, i);
}

void raft_set_thrifty(struct raft *r, bool on)
{
    r->thrifty = on;
}

/* Whether the log still has the term of the entry before p->next, which an append has to name. */
static bool can_append(const struct raft *r, const struct progress *p)
{
    return p->next - 1 >= log_terms_first(&r->log.terms) &&
           (p->next == 1 || log_terms_at(&r->log.terms, p->next - 1));
}

/* One message, if there is something to say and it may be said. Whether more may follow. */
static bool send_one(struct raft *r, size_t i)
{
    struct progress *p = &r->peers[i];
    bool lacks = p->next <= raft_last(r);
    uint64_t bytes = 0;
    size_t n = 0;

    if (progress_paused(p) || may_wait(r, i))
        return false;
    if (!can_append(r, p)) {
        send_snapshot(r, i);
        return false;
    }
    if (lacks && p->next >= r->log.first && !window_full(&p->window)) {
        n = fitting(r, p->next, &bytes);
    } else if (lacks && p->state == PROGRESS_REPLICATE && !window_full(&p->window)) {
        fetch(r, i);
        return false;
    }
    /* A probe need not wait for old entries: where the logs agree is told by terms alone. */
    bool probe = p->due || (lacks && p->state == PROGRESS_PROBE);
    if (!n && !probe && !progress_wants_commit(p, r->hs.commit))
        return false;
    send_append(r, i, n ? raft_log_at(&r->log, p->next) : NULL, n, bytes,
                raft_send(r, RAFT_MSG_APP, r->config.members[i].id));
    return n > 0;
}

void replicate_send(struct raft *r)
{
    if (r->state != RAFT_LEADER)
        return;
    for (size_t i = 0; i < r->config.n; i++)
        while (r->config.members[i].id != r->conf.id && send_one(r, i))
            ;
}

bool raft_fetched(struct raft *r, uint64_t to, const struct raft_entry *entries, size_t n,
                  struct raft_message *ret)
{
    int i = config_find(&r->config, to);
    uint64_t bytes = 0;

    if (r->state != RAFT_LEADER || i < 0 || !r->peers[i].fetching)
        return false;
    struct progress *p = &r->peers[i];
    p->fetching = false;
    p->paused = n == 0; /* again after the next heartbeat */
    /* Read while we led in another term? The last entry tells for all before it. */
    if (n == 0 || entries[0].index != p->next || entries[n - 1].index != p->next + n - 1 ||
        log_terms_at(&r->log.terms, entries[n - 1].index) != entries[n - 1].term)
        return false;
    if (!can_append(r, p)) /* The log was compacted during the read. */
        return false;
    for (size_t k = 0; k < n; k++)
        bytes += entries[k].data.n;
    *ret = (struct raft_message){
        .type = RAFT_MSG_APP, .to = to, .from = r->conf.id, .term = r->hs.term};
    send_append(r, (size_t)i, entries, n, bytes, ret);
    return true;
}

/* Also says who leads, and what may be applied, but no more than we know that it holds. */
void replicate_heartbeat(struct raft *r)
{
    for (size_t i = 0; i < r->config.n; i++) {
        if (r->config.members[i].id == r->conf.id)
            continue;
        struct raft_message *m = raft_send(r, RAFT_MSG_HEARTBEAT, r->config.members[i].id);
        m->commit = MIN(r->peers[i].match, r->hs.commit);
        reads_context(r, m);
    }
}

/* --- answers --- */

static struct progress *progress_of(struct raft *r, uint64_t id)
{
    int i = config_find(&r->config, id);

    return r->state == RAFT_LEADER && i >= 0 && id != r->conf.id ? &r->peers[i] : NULL;
}

void replicate_awaited(struct raft *r, uint64_t id, uint64_t index)
{
    struct progress *p = progress_of(r, id);

    if (p)
        p->awaited = MAX(p->awaited, index);
}

int replicate_answer(struct raft *r, const struct raft_message *m)
{
    struct progress *p = progress_of(r, m->from);

    if (!p)
        return 0;
    p->recent = true;
    if (m->reject) {
        /* Where our log may agree with a log that has log_term at reject_hint: entries of later
         * terms cannot be in it. At most one probe for each term. */
        uint64_t hint = m->reject_hint;
        if (m->log_term)
            hint = log_terms_agree(&r->log.terms, hint, m->log_term);
        p->due |= progress_rejected(p, m->index, hint);
        return 0;
    }
    if (m->index > raft_last(r))
        return ERR_MALFORMED;
    if (!progress_matched(p, m->index) && !(p->match == m->index && p->state == PROGRESS_PROBE))
        return 0;
    if (p->state == PROGRESS_REPLICATE) {
        window_free_to(&p->window, m->index);
    } else if (p->state == PROGRESS_PROBE || p->match >= log_terms_first(&r->log.terms)) {
        progress_probe(p); /* counts the snapshot, if there was one */
        progress_replicate(p);
    }
    replicate_commit(r);
    transfer_go_on(r, p, m->from);
    return 0;
}

int replicate_heartbeat_answer(struct raft *r, const struct raft_message *m)
{
    struct progress *p = progress_of(r, m->from);

    if (!p)
        return 0;
    p->recent = true;
    p->paused = false;
    /* It lives but lacks something: what we sent may be lost, and its answer will tell. */
    p->due |= p->match < raft_last(r) || p->state == PROGRESS_PROBE;
    reads_confirmed(r, p, m);
    return 0;
}

void raft_unreachable(struct raft *r, uint64_t id)
{
    struct progress *p = progress_of(r, id);

    if (p && p->state == PROGRESS_REPLICATE)
        progress_probe(p);
    if (r->state == RAFT_FOLLOWER && id == r->leader)
        election_hasten(r);
}

void raft_snapshot_sent(struct raft *r, uint64_t id, bool ok)
{
    struct progress *p = progress_of(r, id);

    if (!p || p->state != PROGRESS_SNAPSHOT)
        return;
    if (!ok)
        p->snapshot = 0;
    progress_probe(p);
    /* Its answer comes once it is installed; a failed one is tried again after a heartbeat. */
    p->paused = true;
}

bool raft_member_match(const struct raft *r, uint64_t id, uint64_t *ret_match, bool *ret_recent)
{
    int i = config_find(&r->config, id);

    if (r->state != RAFT_LEADER || i < 0)
        return false;
    bool self = id == r->conf.id;
    *ret_match = self ? r->persisted : r->peers[i].match;
    *ret_recent = self || r->peers[i].recent;
    return true;
}
