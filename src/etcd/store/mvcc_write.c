#include "etcd/store/mvcc_internal.h"

#define BATCH_BYTES  (256u << 10) /* A large write finds so many bytes of victims at a time. */
#define SPILL_BYTES  (8u << 20)   /* It keeps about so many bytes of dirty pages. */
#define CHANGE_BYTES 4096         /* Each change may touch a page of its own. */
/* With more keys than this, a walk over the index finds those of a lease in the place of a list. */
#define LISTED_KEYS_MAX 20000

void mvcc_write_begin(struct mvcc *m, struct arena *a)
{
    assert(!m->writing && !m->bounded);
    m->writing = true;
    m->arena = a;
    m->sub = 0;
    m->events = NULL;
    m->n_events = m->events_cap = 0;
    m->deleted = NULL;
    m->ops = 0;
}

void mvcc_write_large(struct mvcc *m, const struct mvcc_deleted **io)
{
    assert(m->writing);
    m->deleted = io;
    m->unspilled_bytes = 0;
}

int64_t mvcc_write_end(struct mvcc *m, struct mvcc_event **ret_events, size_t *ret_n)
{
    assert(m->writing);
    if (m->sub > 0) {
        m->s.rev++;
        m->dirty = true;
    }
    m->stats.txns += m->ops > 1;
    blocks_forget_probes(&m->blocks);
    m->writing = false;
    m->arena = NULL;
    if (ret_events)
        *ret_events = m->n_events ? m->events : NULL;
    if (ret_n)
        *ret_n = m->n_events;
    m->sub = 0;
    return m->s.rev;
}

static bool copy_slice(struct arena *a, struct slice s, struct slice *ret)
{
    uint8_t *copy = arena_alloc(a, s.n);

    if (!copy)
        return false;
    if (s.n)
        memcpy(copy, s.p, s.n);
    *ret = slice_of(copy, s.n);
    return true;
}

/* The pair a live entry stands for, copied so that it outlives the change to come. */
static int copy_prev(struct mvcc *m, const struct table_reader *r, struct slice key,
                     const struct index_entry *entry, struct mvcc_kv *ret)
{
    struct mvcc_kv kv;
    int rc = mvcc_version_at(r, key, entry, INT64_MAX, true, &kv);

    if (rc < 0)
        return rc;
    *ret = kv;
    if (!copy_slice(m->arena, kv.key, &ret->key) || !copy_slice(m->arena, kv.value, &ret->value))
        return ERR_LIMIT;
    return 0;
}

int mvcc_write_version(struct mvcc *m, const struct table_reader *r, const struct index_entry *old,
                       struct history_record *rec)
{
    struct index_entry entry = {.mod = rec->rev,
                                .tombstone = rec->tombstone,
                                .create = rec->create,
                                .version = rec->version,
                                .lease = rec->lease};
    const bool was_live = old && !old->tombstone, is_newest = rec->rev.main > m->s.rev;
    int rc = links_extend(r, old, rec, &entry);

    if (rc == 0)
        rc = (is_newest ? history_append : history_insert)(m->db, &m->s.sums[DB_HISTORY],
                                                           &m->scratch, rec);
    if (rc == 0)
        mvcc_usage_note(m, rec, 1);
    if (rc == 0)
        rc = mvcc_index_put(m, r, rec->key, &entry, was_live);
    if (rc == 0 && old && old->lease)
        rc = mvcc_lease_detach(m, old->lease, old->mod);
    if (rc == 0 && rec->lease)
        rc = mvcc_lease_attach(m, rec->lease, rec->rev);
    if (rc == 0 && is_newest && r->tombstone)
        mvcc_note_written(m, rec->key, &entry, was_live);
    if (rc == 0)
        m->s.keys += (uint64_t)!rec->tombstone - (uint64_t)was_live;
    return rc;
}

static int spill_maybe(struct mvcc *m, const struct history_record *rec)
{
    m->unspilled_bytes += CHANGE_BYTES + 2 * rec->key.n + rec->value.n;
    if (m->unspilled_bytes < SPILL_BYTES)
        return 0;
    m->unspilled_bytes = 0;
    return db_spill(m->db);
}

/* Writes the version as the next change of this write. */
static int write_change(struct mvcc *m, const struct table_reader *r, const struct index_entry *old,
                        struct history_record *rec)
{
    const bool was_live = old && !old->tombstone, is_live = !rec->tombstone;

    rec->rev = (struct rev){m->s.rev + 1, m->sub};
    int rc = mvcc_write_version(m, r, old, rec);
    if (rc < 0)
        return rc;
    if (is_live != was_live)
        counts_change(&m->counts, rec->key, is_live ? 1 : -1);
    m->sub++;
    return m->deleted ? spill_maybe(m, rec) : 0;
}

/* The write has room for it. */
static int add_event(struct mvcc *m, const struct history_record *rec)
{
    m->events[m->n_events++] = (struct mvcc_event){
        .is_delete = rec->tombstone,
        .kv = {.key = rec->key,
               .value = rec->value,
               .create_rev = rec->create,
               .mod_rev = rec->rev.main,
               .version = rec->version,
               .lease = rec->lease},
    };
    return 0;
}

static bool grow_events(struct mvcc *m, size_t more)
{
    return more <= UINT32_MAX - m->sub &&
           mvcc_grow(m->arena, &m->events, sizeof *m->events, m->n_events, more, &m->events_cap);
}

int mvcc_put(struct mvcc *m, struct slice key, struct slice value, int64_t lease,
             struct mvcc_kv *ret_prev)
{
    struct index_entry old;
    struct history_record rec = {.lease = lease, .create = m->s.rev + 1, .version = 1};

    assert(m->writing);
    if (key.n == 0)
        return ERR_EMPTY_KEY;
    int rc = mvcc_uncover(m, key);
    struct table_reader r = mvcc_reader(m);
    if (rc == 0)
        rc = merged_get(&r, key, &old);
    if (rc < 0 && rc != ERR_KEY_NOT_FOUND)
        return rc;
    bool known = rc == 0, live = known && !old.tombstone;
    if (ret_prev)
        *ret_prev = (struct mvcc_kv){0};
    if (ret_prev && live && (rc = copy_prev(m, &r, key, &old, ret_prev)) < 0)
        return rc;
    if (!grow_events(m, 1) || !copy_slice(m->arena, key, &rec.key) ||
        !copy_slice(m->arena, value, &rec.value))
        return ERR_LIMIT;
    if (live) {
        rec.create = old.create;
        rec.version = old.version + 1;
    }
    m->stats.puts++;
    m->stats.put_bytes += key.n + value.n;
    m->ops++;
    return write_change(m, &r, known ? &old : NULL, &rec) ?: add_event(m, &rec);
}

/* --- deletes: first find, then change, since a walk cannot see the table change --- */

struct victims {
    const struct table_reader *r;
    struct arena *arena;
    struct slice *keys; /* in the arena */
    struct index_entry *entries;
    size_t n, cap;
    int64_t lease;    /* Unless this is 0, a batch takes only the keys of that lease. */
    struct buf *next; /* A full batch leaves the key here with which the next begins. */
};

static bool grow_victims(struct victims *vs, size_t more)
{
    size_t cap = vs->cap;

    return mvcc_grow(vs->arena, &vs->keys, sizeof *vs->keys, vs->n, more, &cap) &&
           mvcc_grow(vs->arena, &vs->entries, sizeof *vs->entries, vs->n, more, &vs->cap);
}

static int add_victim(void *ctx, struct slice key, const struct index_entry *entry)
{
    struct victims *vs = ctx;

    if (!mvcc_is_live(vs->r, key, entry, INT64_MAX))
        return 0;
    if (!grow_victims(vs, 1) || !copy_slice(vs->arena, key, &vs->keys[vs->n]))
        return ERR_LIMIT;
    vs->entries[vs->n++] = *entry;
    return 0;
}

/* Counted first: lists that grow step by step take three times the memory. */
static int find_victims(const struct table_reader *r, struct slice key, struct slice end,
                        struct victims *vs)
{
    struct blocks_sum sum;
    int rc = end.n && !r->tombstone ? merged_count(r, key, end, false, &sum) : 0;

    if (rc > 0 && !grow_victims(vs, sum.live))
        return ERR_LIMIT;
    return rc < 0 ? rc : mvcc_walk(r, key, end, true, add_victim, vs);
}

static int copy_pairs(struct mvcc *m, const struct table_reader *r, const struct victims *vs,
                      struct mvcc_kv **ret)
{
    struct mvcc_kv *kvs = arena_alloc(m->arena, vs->n * sizeof *kvs);

    if (!kvs)
        return ERR_LIMIT;
    for (size_t i = 0; i < vs->n; i++) {
        int rc = copy_prev(m, r, vs->keys[i], &vs->entries[i], &kvs[i]);
        if (rc < 0)
            return rc;
    }
    *ret = kvs;
    return 0;
}

/* Only the pairs are held against their bound: the victims and the events are the delete's own. */
static int copy_prevs(struct mvcc *m, const struct table_reader *r, const struct victims *vs,
                      struct mvcc_prevs *prevs)
{
    struct arena *a = m->arena;
    size_t max = a->max, used = a->used;

    a->max = used + MIN(prevs->max, max - used);
    int rc = copy_pairs(m, r, vs, &prevs->kvs);
    a->max = max;
    prevs->bytes = a->used - used;
    prevs->too_many = rc == ERR_LIMIT;
    return prevs->too_many ? 0 : rc;
}

static int add_to_batch(void *ctx, struct slice key, const struct index_entry *entry)
{
    struct victims *vs = ctx;

    if (vs->arena->used > BATCH_BYTES)
        return buf_append_slice(vs->next, key) ?: 1;
    return vs->lease && entry->lease != vs->lease ? 0 : add_victim(vs, key, entry);
}

/* Deletes the first keys from *io_from on, and leaves that empty at the end of the range. */
static int delete_batch(struct mvcc *m, struct buf *io_from, struct slice end, int64_t lease)
{
    const struct table_reader r = mvcc_reader(m);
    struct buf next = {.max = io_from->max};
    struct arena a;
    struct victims vs = {.r = &r, .arena = &a, .lease = lease, .next = &next};

    arena_init(&a, SIZE_MAX); /* add_to_batch bounds it. */
    int rc = mvcc_walk(&r, buf_slice(io_from), end, true, add_to_batch, &vs);
    if (vs.n > UINT32_MAX - m->sub)
        rc = ERR_LIMIT;
    for (size_t i = 0; i < vs.n && rc == 0; i++) {
        struct history_record rec = {.tombstone = true, .key = vs.keys[i]};
        rc = write_change(m, &r, &vs.entries[i], &rec);
    }
    arena_deinit(&a);
    buf_deinit(io_from);
    *io_from = next;
    return rc;
}

static int delete_in_batches(struct mvcc *m, struct slice key, struct slice end, int64_t lease,
                             int64_t *ret_deleted)
{
    cleanup_buf struct buf from = {.max = SIZE_MAX};
    struct mvcc_deleted *range = arena_alloc(m->arena, sizeof *range);
    const uint32_t before = m->sub;

    if (!range || !copy_slice(m->arena, key, &range->key) ||
        !copy_slice(m->arena, end, &range->end))
        return ERR_LIMIT;
    int rc = buf_append_slice(&from, key);
    while (rc == 0 && from.n)
        rc = delete_batch(m, &from, end, lease);
    m->stats.deletes++;
    m->ops++;
    *ret_deleted = m->sub - before;
    range->next = *m->deleted;
    if (*ret_deleted)
        *m->deleted = range;
    return rc;
}

int mvcc_delete_leased(struct mvcc *m, int64_t lease)
{
    struct slice *keys = NULL;
    int64_t deleted;
    size_t n = 0;

    if (m->deleted && !mvcc_expanding(m) && mvcc_lease_has(m, lease, LISTED_KEYS_MAX))
        return delete_in_batches(m, SLICE_LIT("\0"), SLICE_LIT("\0"), lease, &deleted);
    int rc = mvcc_lease_keys(m, lease, m->arena, &keys, &n);
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = mvcc_delete_range(m, keys[i], SLICE_EMPTY, &deleted, NULL);
    return rc;
}

int mvcc_delete_range(struct mvcc *m, struct slice key, struct slice end, int64_t *ret_deleted,
                      struct mvcc_prevs *prevs)
{
    struct table_reader r = mvcc_reader(m);
    struct victims vs = {.r = &r, .arena = m->arena};

    assert(m->writing);
    *ret_deleted = 0;
    if (prevs)
        *prevs = (struct mvcc_prevs){.max = prevs->max};
    if (key.n == 0)
        return ERR_EMPTY_KEY;
    if (m->deleted && end.n && !prevs)
        return delete_in_batches(m, key, end, 0, ret_deleted);
    int rc = find_victims(&r, key, end, &vs);
    if (rc == 0 && prevs && vs.n)
        rc = copy_prevs(m, &r, &vs, prevs);
    if (rc < 0)
        return rc;
    if (!grow_events(m, vs.n))
        return ERR_LIMIT;
    for (size_t i = 0; i < vs.n && rc == 0; i++) {
        struct history_record rec = {.tombstone = true, .key = vs.keys[i]};
        rc = write_change(m, &r, &vs.entries[i], &rec) ?: add_event(m, &rec);
    }
    m->stats.deletes++;
    m->ops++;
    *ret_deleted = (int64_t)vs.n;
    return rc;
}
