#include "vault/server/storage.h"

#include "base/log.h"
#include "vault/store/size_limit.h"
#include "vault/store/store_log.h"
#include "vault/sys/snapshot.h"

const char *storage_scratch_dir(const struct server_conf *c)
{
    const char *dir = getenv("TMPDIR");

    if (!server_conf_is_etcd(c))
        return c->storage_path;
    return dir && *dir ? dir : "/var/tmp";
}

int storage_open(const struct server_conf *c, struct pool *pool, struct storage *ret, struct err *e)
{
    const struct store_conf store = {.dir = storage_scratch_dir(c),
                                     .volatile_ = !c->storage_path,
                                     .on_wait = pool ? pool_wait : NULL,
                                     .wait_ctx = pool};
    int r = store_open(&store, &ret->store, e);

    if (r == 0)
        store_limit_sizes(ret->store, c->entry_max, c->transaction_max);
    if (r < 0 || !server_conf_is_etcd(c))
        return r;
    return etcd_node_open(&c->etcd, ret->store, pool != NULL, &ret->cluster, e);
}

int storage_open_raft(const struct server_conf *c, uv_loop_t *loop, struct storage *s,
                      struct err *e)
{
    if (server_conf_has_raft_node(c))
        return raft_node_open(&c->raft, s->store, loop, &s->cluster, e);
    return c->storage_path ? raft_refuse_member(s->store, c->storage_path, e) : 0;
}

void storage_close(struct storage *s)
{
    cluster_free(take_ptr(&s->cluster));
    store_close(take_ptr(&s->store));
}

int storage_replace(struct storage *s, struct slice records, struct err *e)
{
    int r = store_replace(s->store, records);

    if (r == ERR_NOT_LEADER || r == -EAGAIN)
        return err_say(e, ERR_IN_USE,
                       "a node is using the storage in etcd; stop or seal all nodes");
    if (r == STORE_UNCONFIRMED)
        return err_say(e, r,
                       "etcd has not confirmed the write, so it holds either all of the old "
                       "records or all of the new");
    return r < 0 ? err_set(e, r, "write the records") : 0;
}

int storage_restore(const struct server_conf *c, const char *path, uint64_t *ret_n, struct err *e)
{
    cleanup_snapshot struct snapshot shot = {0};
    cleanup_storage struct storage s = {0};

    if (c->storage_path) {
        int r = raft_refuse_restore(c->storage_path, e);
        return r < 0 ? r : snapshot_restore_file(c->storage_path, path, ret_n, e);
    }
    if (!server_conf_is_etcd(c))
        return err_set(e, ERR_USAGE, "-restore needs a storage that lasts: -config=PATH");
    int r = snapshot_open_path(path, storage_scratch_dir(c), &shot, e);
    if (r == 0)
        r = storage_open(c, NULL, &s, e);
    *ret_n = shot.nrecords;
    return r < 0 ? r : storage_replace(&s, shot.records, e);
}

void storage_log(const struct server_conf *c)
{
    if (server_conf_is_etcd(c)) {
        log_info("storage", "kept in etcd, with an encrypted copy in a temporary file",
                 LOG_STR("path", c->etcd.prefix), LOG_STR("copy_in", storage_scratch_dir(c)));
        return;
    }
    log_info("storage",
             c->storage_path ? "kept in the embedded engine (LMDB)"
                             : "kept in the embedded engine, in memory: gone when the server ends",
             LOG_STR("asked_for", c->storage_type), LOG_STR("path", c->storage_path ?: ""));
}
