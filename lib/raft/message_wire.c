/*
 *   Message           type=1 to=2 from=3 term=4 log_term=5 index=6 entries=7* commit=8 snapshot=9
 *                     reject=10 reject_hint=11 context=12 vote=13 (of messages to oneself)
 *   Entry             type=1 term=2 index=3 data=4
 *   Snapshot          data=1 metadata=2
 *   SnapshotMetadata  conf_state=1 index=2 term=3
 *   ConfState         voters=1* learners=2* voters_outgoing=3* learners_next=4* auto_leave=5
 */
#include "raft/message_wire.h"

#include "raft/fields.h"

enum { TYPE = 1, ENTRIES = 7, SNAPSHOT = 9, REJECT, REJECT_HINT, CONTEXT, VOTE };

/* Where the plain numbers of a message stand; 0: another kind of field. */
static const size_t numbers[VOTE + 1] = {
    [2] = offsetof(struct raft_message, to),
    [3] = offsetof(struct raft_message, from),
    [4] = offsetof(struct raft_message, term),
    [5] = offsetof(struct raft_message, log_term),
    [6] = offsetof(struct raft_message, index),
    [8] = offsetof(struct raft_message, commit),
    [REJECT_HINT] = offsetof(struct raft_message, reject_hint),
};

/* The roles of ConfState's lists. */
static const unsigned roles[] = {
    [1] = RAFT_VOTER, [2] = RAFT_LEARNER, [3] = RAFT_OUTGOING, [4] = RAFT_LEARNER_NEXT};
#define AUTO_LEAVE 5

/* What members say to each other; the others of raftpb's are for themselves. */
static const bool is_said[RAFT_MESSAGE_TYPES] = {
    [RAFT_MSG_PROP] = true,
    [RAFT_MSG_APP] = true,
    [RAFT_MSG_APP_RESP] = true,
    [RAFT_MSG_VOTE] = true,
    [RAFT_MSG_VOTE_RESP] = true,
    [RAFT_MSG_SNAP] = true,
    [RAFT_MSG_HEARTBEAT] = true,
    [RAFT_MSG_HEARTBEAT_RESP] = true,
    [RAFT_MSG_TRANSFER_LEADER] = true,
    [RAFT_MSG_TIMEOUT_NOW] = true,
    [RAFT_MSG_READ_INDEX] = true,
    [RAFT_MSG_READ_INDEX_RESP] = true,
    [RAFT_MSG_PRE_VOTE] = true,
    [RAFT_MSG_PRE_VOTE_RESP] = true,
};

static bool is_read(enum raft_message_type type)
{
    return type == RAFT_MSG_READ_INDEX || type == RAFT_MSG_READ_INDEX_RESP;
}

/* --- encoding --- */

size_t raft_entry_size(const struct raft_entry *e)
{
    size_t n =
        3 + field_number_size(e->type) + field_number_size(e->term) + field_number_size(e->index);

    return e->data.n ? n + 1 + field_number_size(e->data.n) + e->data.n : n;
}

int raft_entry_encode(const struct raft_entry *e, struct buf *out)
{
    int r = field_put_number(out, 1, e->type);

    if (r == 0)
        r = field_put_number(out, 2, e->term);
    if (r == 0)
        r = field_put_number(out, 3, e->index);
    return r < 0 || !e->data.n ? r : field_put_bytes(out, 4, e->data);
}

static int encode_entries(const struct raft_entry *e, size_t n, struct buf *out)
{
    int r = 0;

    for (size_t i = 0; r == 0 && i < n; i++) {
        r = field_put_head(out, ENTRIES, raft_entry_size(&e[i]));
        if (r == 0)
            r = raft_entry_encode(&e[i], out);
    }
    return r;
}

static int encode_config(const struct raft_config *c, struct buf *out)
{
    int r = 0;

    for (unsigned list = 1; list < ARRAY_LEN(roles); list++)
        for (size_t i = 0; r == 0 && i < c->n; i++)
            if (c->members[i].roles & roles[list])
                r = field_put_number(out, list, c->members[i].id);
    return r < 0 ? r : field_put_number(out, AUTO_LEAVE, c->auto_leave);
}

static int encode_snapshot(const struct raft_snapshot *s, struct slice data, struct buf *out)
{
    cleanup_buf struct buf config, meta;

    buf_init(&config, 4096); /* a member has at most 2 roles of 11 bytes */
    buf_init(&meta, 4096 + 64);
    int r = encode_config(&s->config, &config);
    if (r == 0)
        r = field_put_bytes(&meta, 1, buf_slice(&config));
    if (r == 0)
        r = field_put_number(&meta, 2, s->index);
    if (r == 0)
        r = field_put_number(&meta, 3, s->term);
    size_t data_size = data.n ? 1 + field_number_size(data.n) + data.n : 0;
    if (r == 0)
        r = field_put_head(out, SNAPSHOT, data_size + 1 + field_number_size(meta.n) + meta.n);
    if (r == 0 && data.n)
        r = field_put_bytes(out, 1, data);
    return r < 0 ? r : field_put_bytes(out, 2, buf_slice(&meta));
}

int raft_message_encode(const struct raft_message *m, struct slice data, struct buf *out)
{
    struct slice context = slice_of(m->context, m->context_n);
    struct raft_entry read = {.data = context};
    int r = field_put_number(out, TYPE, m->type);

    for (unsigned i = TYPE + 1; r == 0 && i <= VOTE; i++) {
        if (numbers[i])
            r = field_put_number(out, i, *(const uint64_t *)((const char *)m + numbers[i]));
        else if (i == ENTRIES)
            r = is_read(m->type) ? encode_entries(&read, 1, out)
                                 : encode_entries(m->entries, m->nentries, out);
        else if (i == SNAPSHOT && m->snapshot)
            r = encode_snapshot(m->snapshot, data, out);
        else if (i == REJECT)
            r = field_put_number(out, i, m->reject);
        else if (i == CONTEXT && context.n && !is_read(m->type))
            r = field_put_bytes(out, i, context);
        else if (i == VOTE)
            r = field_put_number(out, i, 0);
    }
    return r;
}

/* --- decoding --- */

int raft_entry_decode(struct slice bytes, struct raft_entry *ret)
{
    struct field f;

    *ret = (struct raft_entry){0};
    while (bytes.n) {
        int r = field_take(&bytes, &f);
        if (r < 0)
            return r;
        if (f.number <= 4 && f.type != (f.number == 4 ? FIELD_BYTES : FIELD_NUMBER))
            return -EINVAL;
        if (f.number == 1 && f.value > RAFT_ENTRY_CONF_CHANGE_V2)
            return -EINVAL;
        if (f.number == 1)
            ret->type = (enum raft_entry_type)f.value;
        else if (f.number == 2)
            ret->term = f.value;
        else if (f.number == 3)
            ret->index = f.value;
        else if (f.number == 4)
            ret->data = f.bytes;
    }
    return 0;
}

static int decode_config(struct slice bytes, struct raft_config *c)
{
    struct field f;

    while (bytes.n) {
        int r = field_take(&bytes, &f);
        if (r < 0 || (f.number <= AUTO_LEAVE && f.type != FIELD_NUMBER))
            return -EINVAL;
        if (f.number == AUTO_LEAVE)
            c->auto_leave = f.value;
        if (f.number < ARRAY_LEN(roles) && config_add(c, f.value, roles[f.number]) < 0)
            return -EINVAL;
    }
    return config_valid(c) ? 0 : -EINVAL;
}

static int decode_metadata(struct slice bytes, struct raft_snapshot *s)
{
    struct field f;
    int r = 0;

    while (r == 0 && bytes.n) {
        r = field_take(&bytes, &f);
        if (r < 0 || (f.number <= 3 && f.type != (f.number == 1 ? FIELD_BYTES : FIELD_NUMBER)))
            return -EINVAL;
        if (f.number == 1)
            r = decode_config(f.bytes, &s->config);
        else if (f.number == 2)
            s->index = f.value;
        else if (f.number == 3)
            s->term = f.value;
    }
    return r;
}

static int decode_snapshot(struct slice bytes, struct raft_snapshot *s, struct slice *ret_data)
{
    struct field f;
    int r = 0;

    while (r == 0 && bytes.n) {
        r = field_take(&bytes, &f);
        if (r < 0 || (f.number <= 2 && f.type != FIELD_BYTES))
            return -EINVAL;
        if (f.number == 1)
            *ret_data = f.bytes;
        else if (f.number == 2)
            r = decode_metadata(f.bytes, s);
    }
    return r < 0 || s->index ? r : -EINVAL;
}

/* How many entries there are; -EINVAL. */
static int count_entries(struct slice bytes, size_t *ret)
{
    struct field f;

    *ret = 0;
    while (bytes.n) {
        if (field_take(&bytes, &f) < 0)
            return -EINVAL;
        *ret += f.number == ENTRIES;
    }
    return 0;
}

static int set_context(struct raft_message *m, struct slice s)
{
    if (s.n > sizeof m->context)
        return -EINVAL;
    if (s.n)
        memcpy(m->context, s.p, s.n);
    m->context_n = s.n;
    return 0;
}

/* One field; entries has room for it. */
static int take(const struct field *f, struct raft_message *m, struct raft_entry *entries,
                struct slice *ret_snapshot)
{
    bool bytes = f->number == ENTRIES || f->number == SNAPSHOT || f->number == CONTEXT;

    if (f->number > VOTE)
        return 0;
    if (f->type != (bytes ? FIELD_BYTES : FIELD_NUMBER))
        return -EINVAL;
    if (numbers[f->number])
        *(uint64_t *)((char *)m + numbers[f->number]) = f->value;
    switch (f->number) {
    case TYPE:
        m->type = (enum raft_message_type)MIN(f->value, (uint64_t)RAFT_MESSAGE_TYPES);
        return 0;
    case ENTRIES:
        return raft_entry_decode(f->bytes, &entries[m->nentries++]);
    case SNAPSHOT:
        *ret_snapshot = f->bytes;
        return 0;
    case REJECT:
        m->reject = f->value;
        return 0;
    case CONTEXT:
        return set_context(m, f->bytes);
    default:
        return 0;
    }
}

/* What the type says about the other fields. */
static int finish(struct raft_message *m, struct slice snapshot, struct arena *a,
                  struct slice *ret_data)
{
    if (m->type >= RAFT_MESSAGE_TYPES || !is_said[m->type])
        return -EINVAL;
    if (is_read(m->type)) {
        if (m->nentries != 1)
            return -EINVAL;
        m->nentries = 0;
        return set_context(m, m->entries[0].data);
    }
    if (m->type != RAFT_MSG_SNAP) /* version 3.5 adds an empty one to every message */
        return 0;
    struct raft_snapshot *s = arena_alloc(a, sizeof *s);
    if (!s)
        return -ENOBUFS;
    *s = (struct raft_snapshot){0};
    m->snapshot = s;
    return decode_snapshot(snapshot, s, ret_data);
}

int raft_message_decode(struct slice bytes, struct arena *a, struct raft_message *ret,
                        struct slice *ret_data)
{
    struct slice snapshot = SLICE_EMPTY;
    struct field f;
    size_t n;

    *ret = (struct raft_message){0};
    *ret_data = SLICE_EMPTY;
    if (count_entries(bytes, &n) < 0)
        return -EINVAL;
    struct raft_entry *entries = arena_alloc(a, n * sizeof *entries);
    if (!entries)
        return -ENOBUFS;
    ret->entries = entries;
    while (bytes.n) {
        int r = field_take(&bytes, &f);
        if (r == 0)
            r = take(&f, ret, entries, &snapshot);
        if (r < 0)
            return r;
    }
    return finish(ret, snapshot, a, ret_data);
}
