/* --force-new-cluster: when most members are lost for good, nothing can be agreed on any more. The
 * one that is left writes into its log that the others were removed, and goes on alone. Nothing in
 * its log is thrown away: what was acknowledged may be there without a word that it was.
 *
 * A flag that is left in the settings would split the cluster at the next restart, once members
 * have been added again. So a file records that the last start had the flag. */
#include "etcd/server/server_internal.h"

#include <fcntl.h>

#include "base/file.h"
#include "base/log.h"
#include "wal/wal_internal.h"

struct removal {
    struct cluster cluster; /* once all of the log is applied */
    struct raft_hard_state hard_state;
    uint64_t last;
    struct buf frame, text, data;
    const char *forced_path;
};

static char *forced_path_of(const struct server *s)
{
    return xasprintf("%s/member/forced", s->conf->data_dir);
}

void server_record_forced(const struct server *s)
{
    cleanup_free char *path = forced_path_of(s);

    /* If the file stays, a later refusal names it. */
    if (!s->conf->force_new_cluster) {
        (void)unlink(path);
        return;
    }
    const int r = file_write(AT_FDCWD, path, SLICE_EMPTY, 0600);

    /* A failure is only logged, because a full disk must not block the recovery. */
    if (r < 0)
        log_warn("etcdserver", "cannot record that this start had --force-new-cluster",
                 LOG_STR("error", err_text(r)));
}

static int follow_change(void *ctx, const struct raft_entry *entry)
{
    struct removal *x = ctx;

    cluster_follow(&x->cluster, entry);
    return 0;
}

static int add_change(struct removal *x, const struct member_change *change)
{
    struct raft_change c;

    buf_clear(&x->text);
    buf_clear(&x->data);
    int r = member_change_write(change, 0, &x->text, &c);
    if (r == 0)
        r = raft_change_encode(&c, true, &x->data);
    struct raft_entry entry = {.term = x->hard_state.term,
                               .index = x->last + 1,
                               .type = RAFT_ENTRY_CONF_CHANGE,
                               .data = buf_slice(&x->data)};
    if (r == 0)
        r = wal_frame_entry(&x->frame, &entry);
    x->last += r == 0;
    return r;
}

/* A learner votes first, for somebody must. */
static int add_changes(struct removal *x, uint64_t self)
{
    const struct member *m = cluster_member(&x->cluster, self);
    int r = 0;

    if (m->is_learner)
        r = add_change(
            x, &(struct member_change){.type = RAFT_ADD_VOTER, .promote = true, .member = *m});
    for (size_t i = 0; i < x->cluster.n && r == 0; i++)
        if (x->cluster.members[i].id != self)
            r = add_change(x, &(struct member_change){.type = RAFT_REMOVE,
                                                      .member.id = x->cluster.members[i].id});
    x->hard_state.commit = x->last;
    return r == 0 ? wal_frame_hard_state(&x->frame, &x->hard_state) : r;
}

static int write_removal(struct removal *x, struct wal *w, uint64_t self, struct err *e)
{
    if (x->cluster.n == 0 || (x->cluster.n == 1 && x->cluster.members[0].id == self))
        return 0;
    if (!cluster_member(&x->cluster, self))
        return err_set(e, ERR_CONFIG,
                       "--force-new-cluster: this member was removed from its cluster; start one "
                       "that belongs to it");
    if (access(x->forced_path, F_OK) == 0)
        return err_say(
            e, ERR_CONFIG,
            "--force-new-cluster is still set, as at the last start, and the cluster has "
            "other members. Remove it from the settings. To go on without them, "
            "delete '%s' instead",
            x->forced_path);
    wal_frame_begin(&x->frame);
    int r = add_changes(x, self);
    if (r < 0)
        return err_set(e, r, "--force-new-cluster: note that the other members are gone");
    log_warn("etcdserver", "the other members are removed, as --force-new-cluster says",
             LOG_U64("members", x->cluster.n - 1), LOG_HEX("local-member-id", self));
    return wal_write(w, &x->frame, x->last, e);
}

int server_stand_alone(struct server *s, const char *wal_dir, struct err *e)
{
    cleanup_free char *forced_path = forced_path_of(s);
    struct removal x = {.forced_path = forced_path};
    struct wal_recovered rec = {0};
    struct wal *w = NULL;
    uint64_t applied, term;
    cleanup_buf struct buf known;

    buf_init(&known, CLUSTER_STORED_MAX);
    buf_init(&x.frame, WAL_FRAME_BYTES_MAX);
    buf_init(&x.text, CLUSTER_JSON_MAX);
    buf_init(&x.data, 2 * CLUSTER_JSON_MAX);
    mvcc_applied(s->mvcc, &applied, &term);
    int r = cluster_encode(&s->cluster, &known);
    if (r == 0)
        r = cluster_decode(buf_slice(&known), &x.cluster);
    if (r == 0)
        r = wal_open_conf(wal_dir, applied, follow_change, &x, s->machine->wal, &rec, &w, e);
    x.hard_state = rec.hard_state;
    x.hard_state.term = MAX(rec.hard_state.term, rec.last_term);
    x.last = rec.last_index;
    if (r == 0)
        r = write_removal(&x, w, rec.meta.member_id, e);
    wal_close(w);
    cluster_deinit(&x.cluster);
    buf_deinit(&x.frame);
    buf_deinit(&x.text);
    buf_deinit(&x.data);
    return r;
}
