#include "etcd/bbolt/facts.h"

#include "rpc.pb-c.h"
#include "wire/json/json.h"
#include "wire/pb/pb.h"

#define NO_SENSE "a record that makes no sense"
#define NO_ROOM  "more records than there is room for"

/* Room for one more at the end of a list in the arena; NULL when that is full. */
static void *add(struct arena *a, void *io_list, size_t item, size_t *io_n, size_t *io_cap)
{
    uint8_t *list = *(uint8_t **)io_list;

    if (*io_n == *io_cap) {
        size_t cap = MAX(*io_cap * 2, (size_t)4);
        uint8_t *more = arena_alloc(a, cap * item);
        if (!more)
            return NULL;
        if (*io_n)
            memcpy(more, list, *io_n * item);
        *(uint8_t **)io_list = list = more;
        *io_cap = cap;
    }
    return memset(list + item * (*io_n)++, 0, item);
}

static bool add_id(struct arena *a, struct facts_ids *ids, uint64_t id)
{
    uint64_t *place = add(a, &ids->v, sizeof *ids->v, &ids->n, &ids->cap);

    if (place)
        *place = id;
    return place != NULL;
}

/* --- numbers as text --- */

static bool parse_number(struct slice text, unsigned base, uint64_t *ret)
{
    static const char digits[] = "0123456789abcdef";
    uint64_t v = 0;

    for (size_t i = 0; i < text.n; i++) {
        const char *digit = memchr(digits, text.p[i], base);
        if (!digit || __builtin_mul_overflow(v, base, &v) ||
            __builtin_add_overflow(v, (uint64_t)(digit - digits), &v))
            return false;
    }
    *ret = v;
    return text.n > 0;
}

static bool parse_id_list(struct arena *a, const struct json *list, struct facts_ids *ret)
{
    json_each (item, list) {
        uint64_t id;
        if (item->kind != JSON_NUM || !parse_number(item->text, 10, &id) || !add_id(a, ret, id))
            return false;
    }
    return true;
}

/* --- bucket meta --- */

static const char *get_number(const struct bbolt_pair *pair, uint64_t *ret)
{
    if (pair->value.n != 8)
        return NO_SENSE;
    *ret = get_be64(pair->value.p);
    return NULL;
}

static const char *get_index(struct facts *f, struct arena *a, const struct bbolt_pair *pair)
{
    return get_number(pair, &f->consistent_index);
}

static const char *get_term(struct facts *f, struct arena *a, const struct bbolt_pair *pair)
{
    return get_number(pair, &f->term);
}

static const char *get_revision(const struct bbolt_pair *pair, int64_t *ret)
{
    if (pair->value.n != 17)
        return NO_SENSE;
    *ret = (int64_t)get_be64(pair->value.p);
    return *ret < 0 ? NO_SENSE : NULL;
}

static const char *get_scheduled(struct facts *f, struct arena *a, const struct bbolt_pair *pair)
{
    return get_revision(pair, &f->scheduled_compact);
}

static const char *get_finished(struct facts *f, struct arena *a, const struct bbolt_pair *pair)
{
    return get_revision(pair, &f->finished_compact);
}

static const char *get_since(struct facts *f, struct arena *a, const struct bbolt_pair *pair)
{
    return get_revision(pair, &f->since);
}

static const char *get_until(struct facts *f, struct arena *a, const struct bbolt_pair *pair)
{
    return get_revision(pair, &f->revision);
}

/* raftpb.ConfState as JSON. */
static const char *get_conf_state(struct facts *f, struct arena *a, const struct bbolt_pair *pair)
{
    struct json *v;

    if (json_parse_object(a, pair->value, &v, NULL) < 0 ||
        !parse_id_list(a, json_get(v, "voters"), &f->voters) ||
        !parse_id_list(a, json_get(v, "learners"), &f->learners) ||
        !parse_id_list(a, json_get(v, "voters_outgoing"), &f->voters_outgoing) ||
        !parse_id_list(a, json_get(v, "learners_next"), &f->learners_next))
        return NO_SENSE;
    f->auto_leave = json_get_bool(v, "auto_leave", false);
    f->has_conf_state = true;
    return NULL;
}

static const char *copy_text(struct arena *a, struct slice text, struct slice *ret)
{
    const uint8_t *copy = arena_dup(a, text.p, text.n);

    *ret = slice_of(copy, text.n);
    return copy ? NULL : NO_ROOM;
}

static const char *get_storage_version(struct facts *f, struct arena *a,
                                       const struct bbolt_pair *pair)
{
    return copy_text(a, pair->value, &f->storage_version);
}

/* --- the cluster --- */

static const char *get_cluster_version(struct facts *f, struct arena *a,
                                       const struct bbolt_pair *pair)
{
    return copy_text(a, pair->value, &f->cluster_version);
}

static const char *get_downgrade(struct facts *f, struct arena *a, const struct bbolt_pair *pair)
{
    struct json *v;

    if (json_parse_object(a, pair->value, &v, NULL) < 0)
        return NO_SENSE;
    f->downgrade_enabled = json_get_bool(v, "enabled", false);
    return copy_text(a, json_get_str(v, "target-version"), &f->downgrade_target);
}

static bool get_urls(struct arena *a, const struct json *list, struct facts_urls *ret)
{
    if (!list || list->kind == JSON_NULL)
        return true;
    ret->v = list->kind == JSON_ARR ? arena_alloc(a, list->n * sizeof *ret->v) : NULL;
    if (!ret->v)
        return false;
    json_each (url, list) {
        if (url->kind != JSON_STR || copy_text(a, url->text, &ret->v[ret->n++]))
            return false;
    }
    return true;
}

static const char *get_member(struct facts *f, struct arena *a, const struct bbolt_pair *pair)
{
    struct facts_member *m =
        add(a, &f->members, sizeof *f->members, &f->n_members, &f->cap_members);
    struct json *v;

    if (!m)
        return NO_ROOM;
    if (!parse_number(pair->key, 16, &m->id) || json_parse_object(a, pair->value, &v, NULL) < 0 ||
        !get_urls(a, json_get(v, "peerURLs"), &m->peer_urls) ||
        !get_urls(a, json_get(v, "clientURLs"), &m->client_urls))
        return NO_SENSE;
    m->is_learner = json_get_bool(v, "isLearner", false);
    return copy_text(a, json_get_str(v, "name"), &m->name);
}

static const char *get_removed(struct facts *f, struct arena *a, const struct bbolt_pair *pair)
{
    uint64_t id;

    return parse_number(pair->key, 16, &id) && add_id(a, &f->removed, id) ? NULL : NO_SENSE;
}

/* --- alarms, users, roles --- */

static const char *get_alarm(struct facts *f, struct arena *a, const struct bbolt_pair *pair)
{
    const Etcdserverpb__AlarmMember *m = (const Etcdserverpb__AlarmMember *)pb_unpack(
        &etcdserverpb__alarm_member__descriptor, a, pair->key);
    struct facts_alarm *alarm =
        m && m->alarm ? add(a, &f->alarms, sizeof *f->alarms, &f->n_alarms, &f->cap_alarms) : NULL;

    if (!alarm)
        return NO_SENSE;
    *alarm = (struct facts_alarm){m->memberid, (int)m->alarm};
    return NULL;
}

static const char *get_auth_enabled(struct facts *f, struct arena *a, const struct bbolt_pair *pair)
{
    if (pair->value.n != 1)
        return NO_SENSE;
    f->auth_enabled = pair->value.p[0] == 1;
    return NULL;
}

static const char *get_auth_revision(struct facts *f, struct arena *a,
                                     const struct bbolt_pair *pair)
{
    return get_number(pair, &f->auth_revision);
}

static const char *get_user(struct facts *f, struct arena *a, const struct bbolt_pair *pair)
{
    Authpb__User **user = add(a, &f->users, sizeof(void *), &f->n_users, &f->cap_users);

    if (!user)
        return NO_ROOM;
    *user = (Authpb__User *)pb_unpack(&authpb__user__descriptor, a, pair->value);
    return *user && slice_eq(pb_slice((*user)->name), pair->key) ? NULL : NO_SENSE;
}

static const char *get_role(struct facts *f, struct arena *a, const struct bbolt_pair *pair)
{
    Authpb__Role **role = add(a, &f->roles, sizeof(void *), &f->n_roles, &f->cap_roles);

    if (!role)
        return NO_ROOM;
    *role = (Authpb__Role *)pb_unpack(&authpb__role__descriptor, a, pair->value);
    return *role && slice_eq(pb_slice((*role)->name), pair->key) ? NULL : NO_SENSE;
}

static const struct {
    const char *bucket;
    const char *key; /* NULL: every one */
    const char *(*get)(struct facts *f, struct arena *a, const struct bbolt_pair *pair);
} readers[] = {
    {"alarm", NULL, get_alarm},
    {"auth", "authEnabled", get_auth_enabled},
    {"auth", "authRevision", get_auth_revision},
    {"authRoles", NULL, get_role},
    {"authUsers", NULL, get_user},
    {"cluster", "clusterVersion", get_cluster_version},
    {"cluster", "downgrade", get_downgrade},
    {"members", NULL, get_member},
    {"members_removed", NULL, get_removed},
    {"meta", "confState", get_conf_state},
    {"meta", "consistent_index", get_index},
    {"meta", "finishedCompactRev", get_finished},
    {"meta", "incrementSince", get_since},
    {"meta", "incrementUntil", get_until},
    {"meta", "scheduledCompactRev", get_scheduled},
    {"meta", "storageVersion", get_storage_version},
    {"meta", "term", get_term},
};

const char *facts_read(struct facts *f, struct arena *a, struct slice bucket,
                       const struct bbolt_pair *pair)
{
    for (size_t i = 0; i < ARRAY_LEN(readers); i++)
        if (slice_eq_str(bucket, readers[i].bucket) &&
            (!readers[i].key || slice_eq_str(pair->key, readers[i].key)))
            return pair->is_bucket ? NO_SENSE : readers[i].get(f, a, pair);
    return NULL;
}
