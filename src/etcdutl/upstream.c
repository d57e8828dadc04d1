#include "etcdutl/upstream.h"

#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>

#include "base/crc32c.h"
#include "etcd/bbolt/kept.h"
#include "etcd/snapshot/upstream_store.h"
#include "etcd/store/spill.h"
#include "etcdutl/upstream_replay.h"
#include "etcdutl/upstream_v2.h"
#include "wire/etcd_file.h"

#define ROW_BYTES_MAX     (1u << 30)  /* far above the largest request */
#define KEYS_SORTED_BYTES (12u << 20) /* in memory at a time */

bool upstream_is(const char *path)
{
    cleanup_close int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    enum etcd_file kind;
    uint64_t size;

    return fd >= 0 && etcd_file_look(fd, &kind, &size) == 0 && kind == ETCD_FILE_BBOLT;
}

/* --- status --- */

struct counting {
    struct upstream *u;
    struct upstream_status *st;
    struct spill *versions; /* by key: which of them live is known only at the end */
    struct arena row;
};

static int count_version(struct counting *c, const struct bbolt_pair *pair)
{
    struct row_key row;
    uint8_t raw[17];

    arena_reset(&c->row);
    const char *wrong = row_key_get(pair, &c->row, &row);
    if (wrong)
        return bbolt_damaged(&c->u->file, pair->page, wrong);
    c->st->revision = row.main;
    if (!row.key.n)
        return 0;
    put_be64(raw, (uint64_t)row.main);
    put_be64(raw + 8, (uint64_t)row.sub);
    raw[16] = row.tombstone;
    int r = spill_add(c->versions, row.key, slice_of(raw, sizeof raw));
    return r < 0 ? err_set(c->u->e, r, "sort the keys of '%s'", c->u->path) : 0;
}

/* As upstream's etcdutl: CRC-32C over the name of each bucket and its pairs. */
static int count(void *ctx, struct slice bucket, const struct bbolt_pair *pair)
{
    struct counting *c = ctx;
    uint32_t *hash = &c->st->hash;

    if (!pair) {
        *hash = crc32c(*hash, bucket.p, bucket.n);
        return 0;
    }
    *hash = crc32c(crc32c(*hash, pair->key.p, pair->key.n), pair->value.p, pair->value.n);
    bool is_version = slice_eq_str(bucket, "key") || slice_eq_str(bucket, LATER_BUCKET);
    return is_version ? count_version(c, pair) : 0;
}

/* The newest version of each key comes last. */
static int count_keys(struct counting *c)
{
    cleanup_buf struct buf last = {.max = KEYS_SORTED_BYTES};
    struct slice key, raw;
    bool live = false;
    int r;

    while ((r = spill_next(c->versions, &key, &raw)) > 0) {
        if (!slice_eq(key, buf_slice(&last))) {
            c->st->keys += live;
            buf_clear(&last);
            r = buf_append_slice(&last, key);
            if (r < 0)
                break;
        }
        live = !raw.p[16];
    }
    c->st->keys += live;
    return r < 0 ? err_set(c->u->e, r, "sort the keys of '%s'", c->u->path) : 0;
}

static int count_all(struct upstream *u, struct upstream_status *st)
{
    cleanup_free char *path = xstrdup(u->path);
    const char *dir = dirname(path);
    /* A backup may lie where nothing can be written. */
    struct counting c = {u, st,
                         spill_new(access(dir, W_OK) == 0 ? dir : "/tmp", KEYS_SORTED_BYTES)};

    arena_init(&c.row, ROW_BYTES_MAX);
    int r = upstream_walk(u, NULL, count, &c);
    if (r == 0)
        r = count_keys(&c);
    spill_free(c.versions);
    arena_deinit(&c.row);
    return r;
}

int upstream_status(const char *path, bool skip_sum, struct upstream_status *ret, struct err *e)
{
    struct upstream u;
    int r = upstream_open(&u, path, skip_sum, e);

    *ret = (struct upstream_status){0};
    if (r == 0)
        r = count_all(&u, ret);
    if (r == 0)
        r = upstream_read_facts(&u);
    if (r == 0) {
        struct slice v = u.facts.storage_version;
        snprintf(ret->version, sizeof ret->version, "%.*s", (int)v.n, (const char *)v.p);
        ret->revision = MAX(ret->revision, u.facts.revision);
        ret->bytes = bbolt_size(&u.file);
    }
    upstream_close(&u);
    return r;
}

/* --- a store of its content --- */

struct conversion {
    struct upstream u;
    struct upstream_store s;
    struct err *e;
};

static int convert_log(struct conversion *x, const char *db_path, const char *wal_dir)
{
    cleanup_free char *path = xstrdup(db_path);
    struct facts *f = &x->u.facts;
    struct upstream_v2 v2;
    int r = upstream_v2_load(dirname(path), x->s.db, x->s.m, &v2, x->e);

    if (!x->u.path) { /* no database waits for the entries up to there */
        f->consistent_index = v2.index;
        mvcc_set_applied(x->s.m, MAX(v2.index, 1u), MAX(v2.term, 1u));
    }
    if (r == 0)
        r = upstream_replay(wal_dir, f, x->s.db, x->s.m, &v2, x->e);
    cluster_deinit(&v2.cluster);
    return r;
}

static int convert_database(struct conversion *x, const char *path, const char *db_path,
                            bool skip_sum)
{
    int r = upstream_open(&x->u, path, skip_sum, x->e);

    if (r == 0)
        r = upstream_read_facts(&x->u);
    return r < 0 ? r
                 : upstream_store_make(&x->s, db_path, &(struct chain_link){path, &x->u}, 1, NULL,
                                       x->e);
}

int upstream_extract(const char *path, const char *db_path, const struct upstream_choice *choice,
                     struct err *e)
{
    struct conversion x = {.e = e};
    int r = choice->v2_only ? upstream_store_begin(&x.s, db_path, e)
                            : convert_database(&x, path, db_path, choice->skip_sum);

    if (r == 0 && choice->wal_dir)
        r = convert_log(&x, path, choice->wal_dir);
    if (r == 0)
        r = upstream_store_commit(&x.s, e);
    upstream_store_close(&x.s);
    if (!choice->v2_only)
        upstream_close(&x.u);
    return r < 0 ? r : upstream_store_sync(db_path, e);
}
