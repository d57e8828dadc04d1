#include "etcd/store/db_internal.h"

#include <fcntl.h>
#include <libgen.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#define RESERVE_STEP (2u * 1024 * 1024) /* room asked for at a time */
#define RESERVE_SPARE                                                                              \
    (2u * 1024 * 1024) /* kept beyond what is promised: deletes and compaction go on with it when  \
                          puts are refused */
#define BYTES_PER_CHANGE      256 /* what a change to come is assumed to weigh at least */
#define PAGES_COPIED_A_CHANGE 6   /* leaves and their parents in index and history, both ways */
/* Deleting all keys copies each page of the index, where the entries grow, and adds a tombstone for
 * each key to the history. */
#define PAGES_FOR_A_KEY_PAGE 3
#define COMPACTION_PAGES     8192 /* It removes fewer records between two commits. */
/* A disk is nearly full once it has room for fewer copies of the file than this. */
#define COPIES_ON_A_ROOMY_DISK 8
#define LINK_BYTES             28 /* A record of the history is at most so much larger than upstream's. */
#define MAP_BYTES_MIN          (16ULL << 30) /* A small disk may be enlarged while the file is open. */
/* The store, a received one and a defragmented one, and all other memory. */
#define MAPS_AT_ONCE       4
#define OTHER_MEMORY_BYTES (4ULL << 30) /* Address space for the heap and the stacks. */

static bool can_map(uint64_t bytes)
{
    void *probe = mmap(NULL, bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    return probe != MAP_FAILED && munmap(probe, bytes) == 0;
}

static uint64_t map_for_disk(const char *path)
{
    cleanup_free char *copy = xstrdup(path);
    struct statvfs st;
    const uint64_t disk = statvfs(dirname(copy), &st) == 0 && st.f_blocks
                              ? (uint64_t)st.f_blocks * st.f_frsize
                              : UINT64_MAX;
    uint64_t bytes = MAP_BYTES_MIN;

    while (bytes < disk && can_map(2 * bytes * MAPS_AT_ONCE))
        bytes *= 2;
    return bytes;
}

uint64_t db_map_bytes(const struct db_conf *conf)
{
    uint64_t bytes = conf->map_bytes;

    if (bytes == DB_MAP_DISK)
        return map_for_disk(conf->path);
    while (bytes > MAP_BYTES_MIN && !can_map(bytes + OTHER_MEMORY_BYTES))
        bytes /= 2;
    return bytes;
}

uint64_t db_size(struct db *db)
{
    DB_LOCKED(db);
    return db->file_bytes;
}

/* The oldest transaction whose pages somebody may still read. */
static uint64_t oldest_shown(const struct db *db)
{
    uint64_t oldest = db->last.root.txnid;

    for (size_t i = 0; i < DB_READERS_MAX; i++)
        if (db->view_ids[i])
            oldest = MIN(oldest, db->view_ids[i]);
    return oldest;
}

/* Pages on LMDB's free list: a record for each transaction that freed some, which begins with how
 * many they are. */
static int count_free_pages(struct db *db)
{
    uint64_t oldest = oldest_shown(db);
    MDB_txn *view;
    MDB_cursor *c;
    MDB_val k, v;

    int rc = mdb_txn_begin(db->env, NULL, MDB_RDONLY, &view);
    if (rc)
        return db_error(rc);
    db->usable_pages = 0;
    rc = mdb_cursor_open(view, 0 /* the free list's handle */, &c);
    if (!rc) {
        while ((rc = mdb_cursor_get(c, &k, &v, MDB_NEXT)) == 0 && k.mv_size >= 8 &&
               v.mv_size >= 8) {
            if (get_le64(k.mv_data) < oldest)
                db->usable_pages += get_le64(v.mv_data);
        }
        mdb_cursor_close(c);
    }
    mdb_txn_abort(view);
    return rc == MDB_NOTFOUND ? 0 : db_error(rc);
}

/* They change with a commit and with a view, so they are counted once for each. */
static void know_free_pages(struct db *db)
{
    if (db->free_pages_known || !db->env)
        return;
    if (count_free_pages(db) < 0)
        db->usable_pages = 0;
    db->free_pages_known = true;
}

/* The free list may be long and uncached, but each tree knows its size. The handles 0 and 1 are
 * those of LMDB's own trees. */
uint64_t db_count_used_pages(const struct db *db)
{
    uint64_t pages = 2; /* These hold the roots. */
    MDB_txn *view;
    MDB_stat st;

    if (mdb_txn_begin(db->env, NULL, MDB_RDONLY, &view) != 0)
        return db->last.last_page + 1;
    for (MDB_dbi dbi = 0; dbi < 2 + DB_TABLES_ALL; dbi++)
        if (mdb_stat(view, dbi, &st) == 0)
            pages += st.ms_branch_pages + st.ms_leaf_pages + st.ms_overflow_pages;
    mdb_txn_abort(view);
    return MIN(pages, db->last.last_page + 1);
}

uint64_t db_size_in_use(struct db *db)
{
    DB_LOCKED(db);
    return db->used_pages * db->last.page_bytes;
}

/* An upper estimate of what the file may grow by: the new bytes in pages that may end half full,
 * and the pages that the changes copy, of which there are at most pages_max. */
static uint64_t room_needed(const struct db *db, uint64_t bytes, uint64_t pages_max)
{
    uint64_t changes = db->changes + bytes / BYTES_PER_CHANGE + 1;
    uint64_t copied = MIN(changes * PAGES_COPIED_A_CHANGE, pages_max);

    return copied * db->last.page_bytes + 2 * (db->change_bytes + bytes) + RESERVE_SPARE;
}

static uint64_t all_pages(const struct db *db)
{
    return db->last.last_page + 1;
}

/* Writes only append to the history, which has most of the pages. */
static uint64_t pages_for_changes(const struct db *db)
{
    return MIN(all_pages(db), PAGES_FOR_A_KEY_PAGE * db->key_pages + COMPACTION_PAGES);
}

/* A large delete can be refused and sent in parts, but the end of a lease cannot. It may need more
 * than a copy of the file, because it splits full pages and adds tombstones. */
static uint64_t pages_for_upkeep(const struct db *db)
{
    const uint64_t leased = PAGES_COPIED_A_CHANGE * db->leased_keys;
    const uint64_t added = MIN(2 * db->key_pages, leased);

    return MIN(pages_for_changes(db) + added, COMPACTION_PAGES + leased);
}

static uint64_t overhead_of(int table, const MDB_stat *st)
{
    if (table == DB_META || table == DB_LEASE || table == DB_V2)
        return 0;
    if (table != DB_HISTORY)
        return (st->ms_branch_pages + st->ms_leaf_pages + st->ms_overflow_pages) * st->ms_psize;
    /* A value of over half a page is rounded up to whole pages. Upstream rounds two together. */
    const uint64_t rounding = MIN(st->ms_overflow_pages, st->ms_entries) / 2;
    return st->ms_entries * LINK_BYTES + rounding * st->ms_psize;
}

uint64_t db_format_overhead(const struct db *db)
{
    return db->overhead_bytes;
}

void db_note_key_pages(struct db *db, MDB_txn *txn)
{
    uint64_t pages = 0, overhead = 0;

    for (int t = 0; t < DB_TABLES_ALL; t++) {
        MDB_stat st;
        if (!db->dbi[t])
            continue;
        if (mdb_stat(txn, db->dbi[t], &st) != 0)
            return;
        if (t == DB_LEASE_KEY)
            db->leased_keys = st.ms_entries;
        overhead += overhead_of(t, &st);
        pages += st.ms_branch_pages;
        if (t != DB_HISTORY)
            pages += st.ms_leaf_pages + st.ms_overflow_pages;
    }
    db->key_pages = pages;
    db->overhead_bytes = overhead;
}

int db_has_free(const struct db *db, uint64_t bytes)
{
    struct statvfs st;

    if (fstatvfs(db->fd, &st) < 0)
        return -errno;
    return (uint64_t)st.f_bavail * st.f_frsize >= bytes ? 0 : -ENOSPC;
}

void db_unreserve(struct db *db)
{
    struct stat st;

    if (fstat(db->fd, &st) == 0 && ftruncate(db->fd, st.st_size) == 0)
        db->reserved_end = 0;
}

/* Makes the file system hold [from, to) for us without changing the file's length. */
static int allocate(const struct db *db, uint64_t from, uint64_t to)
{
    int rc;

    do
        rc = fallocate(db->fd, FALLOC_FL_KEEP_SIZE, (off_t)from, (off_t)(to - from));
    while (rc < 0 && errno == EINTR);
    if (rc == 0)
        return 0;
    /* No promise to be had from this file system: at least look. */
    return errno == EOPNOTSUPP ? db_has_free(db, to - from) : -errno;
}

/* The caller holds the lock. */
static int reserve(struct db *db, uint64_t need)
{
    uint64_t used_end = all_pages(db) * db->last.page_bytes;
    uint64_t target = used_end + need, from = MAX(used_end, db->reserved_end);

    if (db->failed || !db->env)
        return -EIO;
    if (target <= db->reserved_end)
        return 0;
    if (target <= db->map_bytes) {
        uint64_t generous = MIN(target + RESERVE_STEP, db->map_bytes);
        int r = allocate(db, from, generous);
        if (r == 0) {
            db->reserved_end = generous;
            return 0;
        }
        if (r == -ENOSPC && allocate(db, from, target) == 0) {
            db->reserved_end = target;
            return 0;
        }
        if (r != -ENOSPC && r != -EDQUOT && r != -EFBIG)
            return r;
    }
    /* The file cannot grow by that much; free pages inside it do as well, if there are plenty. */
    know_free_pages(db);
    return db->usable_pages * db->last.page_bytes >= 2 * need ? 0 : ERR_NO_SPACE;
}

int db_reserve(struct db *db, uint64_t bytes)
{
    DB_LOCKED(db);
    return reserve(db, room_needed(db, bytes, pages_for_changes(db)));
}

int db_reserve_with_copy(struct db *db, uint64_t bytes)
{
    DB_LOCKED(db);
    const uint64_t copy = db->disk_is_roomy ? 0 : all_pages(db);

    return reserve(db, room_needed(db, bytes, MAX(copy, pages_for_upkeep(db))));
}

void db_note_free_space(struct db *db)
{
    DB_LOCKED(db);
    db->disk_is_roomy = pages_for_changes(db) < all_pages(db) &&
                        db_has_free(db, COPIES_ON_A_ROOMY_DISK * db->file_bytes) == 0;
}
