/*
 * facts: what upstream's database knows beside keys and leases: how far the log is applied, what is
 * compacted, who the members are, alarms, users and roles. It is little, so it is read as a whole
 * into one struct, and written from one, in two parts around the buckets `key` and `lease` because
 * buckets stand in the order of their names.
 */
#ifndef ETCD_BBOLT_FACTS_H
#define ETCD_BBOLT_FACTS_H

#include "auth.pb-c.h"
#include "base/arena.h"
#include "wire/bbolt/reader.h"
#include "etcd/bbolt/writer.h"

/* Of their arena. The most users and roles that a member takes (8 MiB) may need 20 times as much.
 */
#define FACTS_BYTES_MAX (256u << 20)

struct facts_ids {
    uint64_t *v;
    size_t n, cap;
};
struct facts_urls {
    struct slice *v;
    size_t n;
};
struct facts_member {
    uint64_t id;
    struct slice name;
    struct facts_urls peer_urls, client_urls;
    bool is_learner;
};
struct facts_alarm {
    uint64_t member_id;
    int type; /* Etcdserverpb__AlarmType */
};

struct facts {
    /* Bucket meta. 0 and empty: not there, as in files of older versions. */
    uint64_t consistent_index, term; /* of the last entry of the log whose effect is in the file */
    int64_t scheduled_compact, finished_compact; /* revisions */
    bool has_conf_state;
    struct facts_ids voters, learners, voters_outgoing, learners_next;
    bool auto_leave;
    struct slice storage_version; /* "3.6.0": only from there on */
    int64_t since, revision;      /* ours, of an increment: it holds what changed between the two */
    bool with_v2;                 /* ours, for writing: the keys of the v2 API are to follow */

    struct slice cluster_version; /* "3.5.0" */
    struct slice downgrade_target;
    bool downgrade_enabled;

    struct facts_member *members;
    size_t n_members, cap_members;
    struct facts_ids removed; /* ids that may not join again */
    struct facts_alarm *alarms;
    size_t n_alarms, cap_alarms;

    bool auth_enabled;
    uint64_t auth_revision;
    Authpb__User **users;
    size_t n_users, cap_users;
    Authpb__Role **roles;
    size_t n_roles, cap_roles;
};

/* Takes one pair of any bucket but key and lease into f, which begins zeroed. What nobody here
 * knows is left out. What is wrong with the pair, or NULL; all lies in the arena. */
const char *facts_read(struct facts *f, struct arena *a, struct slice bucket,
                       const struct bbolt_pair *pair);

/* The buckets before `key` and those behind `lease`, empty ones too: upstream wants them there.
 * What is built for it lies in the arena. */
void facts_write_first(struct bbolt_writer *w, struct arena *a, const struct facts *f);
void facts_write_last(struct bbolt_writer *w, struct arena *a, const struct facts *f);

#endif
