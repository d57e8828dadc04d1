#include "etcdutl/snapshot_chain.h"

#include <stdio.h>

#include "etcd/snapshot/upstream_store.h"
#include "etcdutl/commands.h"
#include "etcdutl/snapshot_file.h"
#include "etcdutl/upstream.h"

struct files {
    struct chain_link *links;
    size_t n;
};

static int open_ours(struct chain_link *link, bool skip_sum, struct err *e)
{
    int r = snapshot_check(link->name, skip_sum, e);

    if (r == 0)
        r = db_open_copy(link->name, &link->db, e);
    if (r == 0 && (r = db_view_begin(link->db, &link->view)) < 0)
        err_set(e, r, "read '%s'", link->name);
    return r;
}

static int open_bbolt(struct chain_link *link, bool skip_sum, struct err *e)
{
    link->file = xmalloc(sizeof *link->file);
    int r = upstream_open(link->file, link->name, skip_sum, e);
    if (r < 0)
        return r;
    close(take_fd(&link->file->fd)); /* it is mapped: a chain may be longer than `ulimit -n` */
    return upstream_read_facts(link->file);
}

/* files_close follows always. */
static int files_open(struct files *f, char *const *paths, size_t n, bool skip_sum, struct err *e)
{
    int r = 0;

    *f = (struct files){xcalloc(n, sizeof *f->links), n};
    for (size_t i = 0; i < n && r == 0; i++) {
        f->links[i].name = paths[i];
        r = (upstream_is(paths[i]) ? open_bbolt : open_ours)(&f->links[i], skip_sum, e);
    }
    return r;
}

static void files_close(struct files *f)
{
    for (struct chain_link *link = f->links; link < f->links + f->n; link++) {
        if (link->file)
            upstream_close(link->file);
        free(link->file);
        if (link->view)
            db_view_end(link->db, link->view);
        db_close(link->db);
    }
    free(f->links);
}

int snapshot_chain_extract(char *const *paths, size_t n, const char *db_path, bool skip_sum,
                           struct err *e)
{
    struct upstream_store s = {0};
    struct files f;
    int r = files_open(&f, paths, n, skip_sum, e);

    assert(n > 1);
    if (r == 0)
        r = upstream_store_make(&s, db_path, f.links, n, NULL, e);
    if (r == 0)
        r = upstream_store_commit(&s, e);
    upstream_store_close(&s);
    files_close(&f);
    return r < 0 ? r : upstream_store_sync(db_path, e);
}

int util_snapshot_verify(const struct util_conf *c, int nargs, char **args, struct err *e)
{
    struct chain *chain = NULL;
    struct mvcc_version v;
    struct files f;
    uint64_t versions = 0;
    int64_t rev = 0;
    int r = files_open(&f, args, (size_t)nargs, c->skip_hash_check, e);

    if (r == 0)
        r = chain_link_revision(&f.links[f.n - 1], &rev, e);
    if (r == 0)
        r = chain_new(f.links, f.n, &chain, e);
    while (r >= 0 && (r = chain_next(chain, &v)) > 0)
        versions += v.kv.key.n > 0;
    chain_free(chain);
    files_close(&f);
    if (r == 0)
        printf("complete up to revision %" PRId64 ": %" PRIu64 " versions of keys\n", rev,
               versions);
    return r;
}

int util_snapshot_last_revision(const struct util_conf *c, int nargs, char **args, struct err *e)
{
    struct files f;
    int64_t rev = 0;
    int r = files_open(&f, args, 1, c->skip_hash_check, e);

    if (r == 0)
        r = chain_link_revision(f.links, &rev, e);
    files_close(&f);
    if (r == 0)
        printf("%" PRId64 "\n", rev);
    return r;
}
