#include <stdio.h>

#include "etcd/bbolt/facts.h"
#include "rpc.pb-c.h"
#include "wire/json/json.h"
#include "wire/pb/pb.h"

#define VALUE_BYTES_MAX FACTS_BYTES_MAX /* of one user, role or member */

/* The pairs of one bucket, gathered so that they can be put in order. */
struct rows {
    struct bbolt_writer *w;
    struct arena *a;
    struct row {
        struct slice key, value;
    } *v;
    size_t n, cap;
};

/* max: pairs that will be added. Ends the bucket before. */
static struct rows begin(struct bbolt_writer *w, struct arena *a, const char *bucket, size_t max)
{
    struct rows rows = {w, a, arena_alloc(a, max * sizeof(struct row)), 0, max};

    bbolt_write_bucket(w, slice_str(bucket));
    if (!rows.v)
        bbolt_writer_fail(w, -ENOBUFS);
    return rows;
}

static void add(struct rows *rows, struct slice key, struct slice value)
{
    const uint8_t *k = arena_dup(rows->a, key.p, key.n), *v = arena_dup(rows->a, value.p, value.n);

    if (!k || !v || !rows->v) {
        bbolt_writer_fail(rows->w, -ENOBUFS);
        return;
    }
    assert(rows->n < rows->cap);
    rows->v[rows->n++] = (struct row){slice_of(k, key.n), slice_of(v, value.n)};
}

static int compare(const void *a, const void *b)
{
    return slice_cmp(((const struct row *)a)->key, ((const struct row *)b)->key);
}

static void end(struct rows *rows)
{
    if (rows->n)
        qsort(rows->v, rows->n, sizeof *rows->v, compare);
    for (size_t i = 0; i < rows->n; i++)
        bbolt_write_pair(rows->w, rows->v[i].key, rows->v[i].value);
}

/* --- values --- */

static void add_number(struct rows *rows, const char *key, uint64_t v)
{
    uint8_t raw[8];

    put_be64(raw, v);
    add(rows, slice_str(key), slice_of(raw, sizeof raw));
}

static void add_revision(struct rows *rows, const char *key, int64_t rev)
{
    uint8_t raw[17] = {0};

    put_be64(raw, (uint64_t)rev);
    raw[8] = '_';
    if (rev > 0)
        add(rows, slice_str(key), slice_of(raw, sizeof raw));
}

static void add_message(struct rows *rows, struct slice key, const ProtobufCMessage *m)
{
    cleanup_buf struct buf out = {.max = VALUE_BYTES_MAX};

    if (pb_pack(m, &out) < 0)
        bbolt_writer_fail(rows->w, -ENOBUFS);
    add(rows, key, buf_slice(&out));
}

static void write_ids(struct json_writer *w, const char *name, const struct facts_ids *ids)
{
    if (!ids->n)
        return;
    json_write_key(w, slice_str(name));
    json_write_array(w);
    for (size_t i = 0; i < ids->n; i++)
        json_write_u64(w, ids->v[i]);
    json_write_array_end(w);
}

static void write_urls(struct json_writer *w, const char *name, const struct facts_urls *urls)
{
    json_write_key(w, slice_str(name));
    json_write_array(w);
    for (size_t i = 0; i < urls->n; i++)
        json_write_str(w, urls->v[i]);
    json_write_array_end(w);
}

static void add_json(struct rows *rows, struct slice key, struct json_writer *w)
{
    json_write_object_end(w);
    if (json_write_finish(w) < 0)
        bbolt_writer_fail(rows->w, -ENOBUFS);
    add(rows, key, buf_slice(w->out));
}

static struct slice id_text(uint64_t id, char out[17])
{
    return slice_of(out, (size_t)snprintf(out, 17, "%llx", (unsigned long long)id));
}

/* Members as Go writes them: what is empty is left out, but for the peer URLs. */
static void add_member(struct rows *rows, const struct facts_member *m)
{
    cleanup_buf struct buf out = {.max = VALUE_BYTES_MAX};
    struct json_writer w;
    char id[17];

    json_write_init(&w, &out, JSON_HTML);
    json_write_object(&w);
    json_write_key(&w, SLICE_LIT("id"));
    json_write_u64(&w, m->id);
    write_urls(&w, "peerURLs", &m->peer_urls);
    if (m->is_learner) {
        json_write_key(&w, SLICE_LIT("isLearner"));
        json_write_bool(&w, true);
    }
    if (m->name.n) {
        json_write_key(&w, SLICE_LIT("name"));
        json_write_str(&w, m->name);
    }
    if (m->client_urls.n)
        write_urls(&w, "clientURLs", &m->client_urls);
    add_json(rows, id_text(m->id, id), &w);
}

static void add_conf_state(struct rows *rows, const struct facts *f)
{
    cleanup_buf struct buf out = {.max = VALUE_BYTES_MAX};
    struct json_writer w;

    if (!f->has_conf_state)
        return;
    json_write_init(&w, &out, JSON_HTML);
    json_write_object(&w);
    write_ids(&w, "voters", &f->voters);
    write_ids(&w, "learners", &f->learners);
    write_ids(&w, "voters_outgoing", &f->voters_outgoing);
    write_ids(&w, "learners_next", &f->learners_next);
    json_write_key(&w, SLICE_LIT("auto_leave"));
    json_write_bool(&w, f->auto_leave);
    add_json(rows, SLICE_LIT("confState"), &w);
}

static void add_downgrade(struct rows *rows, const struct facts *f)
{
    cleanup_buf struct buf out = {.max = VALUE_BYTES_MAX};
    struct json_writer w;

    if (!f->downgrade_enabled)
        return;
    json_write_init(&w, &out, JSON_HTML);
    json_write_object(&w);
    json_write_key(&w, SLICE_LIT("target-version"));
    json_write_str(&w, f->downgrade_target);
    json_write_key(&w, SLICE_LIT("enabled"));
    json_write_bool(&w, true);
    add_json(rows, SLICE_LIT("downgrade"), &w);
}

/* --- buckets, in the order of their names --- */

static void write_auth(struct bbolt_writer *w, struct arena *a, const struct facts *f)
{
    struct rows rows = begin(w, a, "auth", 2);

    if (f->auth_enabled)
        add(&rows, SLICE_LIT("authEnabled"), SLICE_LIT("\1"));
    add_number(&rows, "authRevision", MAX(f->auth_revision, 1u));
    end(&rows);
    rows = begin(w, a, "authRoles", f->n_roles);
    for (size_t i = 0; i < f->n_roles; i++)
        add_message(&rows, pb_slice(f->roles[i]->name), &f->roles[i]->base);
    end(&rows);
    rows = begin(w, a, "authUsers", f->n_users);
    for (size_t i = 0; i < f->n_users; i++)
        add_message(&rows, pb_slice(f->users[i]->name), &f->users[i]->base);
    end(&rows);
}

void facts_write_first(struct bbolt_writer *w, struct arena *a, const struct facts *f)
{
    struct rows rows = begin(w, a, "alarm", f->n_alarms);

    for (size_t i = 0; i < f->n_alarms; i++) {
        Etcdserverpb__AlarmMember m = ETCDSERVERPB__ALARM_MEMBER__INIT;
        cleanup_buf struct buf key = {.max = VALUE_BYTES_MAX};
        m.memberid = f->alarms[i].member_id;
        m.alarm = (Etcdserverpb__AlarmType)f->alarms[i].type;
        if (pb_pack(&m.base, &key) < 0)
            bbolt_writer_fail(w, -ENOBUFS);
        add(&rows, buf_slice(&key), SLICE_EMPTY);
    }
    end(&rows);
    write_auth(w, a, f);
    rows = begin(w, a, "cluster", 2);
    if (f->cluster_version.n)
        add(&rows, SLICE_LIT("clusterVersion"), f->cluster_version);
    add_downgrade(&rows, f);
    end(&rows);
}

static void write_meta(struct bbolt_writer *w, struct arena *a, const struct facts *f)
{
    struct rows rows = begin(w, a, "meta", 8);

    add_conf_state(&rows, f);
    if (f->consistent_index)
        add_number(&rows, "consistent_index", f->consistent_index);
    if (f->term)
        add_number(&rows, "term", f->term);
    add_revision(&rows, "finishedCompactRev", f->finished_compact);
    add_revision(&rows, "scheduledCompactRev", f->scheduled_compact);
    add_revision(&rows, "incrementSince", f->since);
    add_revision(&rows, "incrementUntil", f->revision);
    if (f->storage_version.n)
        add(&rows, SLICE_LIT("storageVersion"), f->storage_version);
    end(&rows);
}

void facts_write_last(struct bbolt_writer *w, struct arena *a, const struct facts *f)
{
    struct rows rows = begin(w, a, "members", f->n_members);
    char id[17];

    for (size_t i = 0; i < f->n_members; i++)
        add_member(&rows, &f->members[i]);
    end(&rows);
    rows = begin(w, a, "members_removed", f->removed.n);
    for (size_t i = 0; i < f->removed.n; i++)
        add(&rows, id_text(f->removed.v[i], id), SLICE_LIT("removed"));
    end(&rows);
    write_meta(w, a, f);
}
