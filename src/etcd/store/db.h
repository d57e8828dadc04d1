/*
 * db: the embedded engine (LMDB) as the store uses it: one long write transaction on the loop's
 * thread that all applies and reads go through, and checkpoints that make it durable without
 * stopping the loop.
 *
 *   apply, apply, ... --> db_checkpoint_begin: commit into the page cache (no sync)
 *                         --> db_checkpoint_sync: fdatasync, then mark, in another thread
 *                         --> db_checkpoint_end; the next checkpoint may begin
 *
 * Why this is safe after power loss although commits do not sync: LMDB keeps two roots in turn and
 * never touches a page the older root can reach. We commit N+1 only after N is synced and marked (a
 * small checksummed file beside the database), so the marked root and its pages are always whole on
 * disk. At start an unmarked newer root is dropped by copying the marked root over it; the raft log
 * brings back what it held. docs/formats/store.md has the picture.
 *
 * Space is reserved ahead (fallocate), so a commit does not fail for a full disk once its entries
 * were accepted.
 *
 * All functions on the loop's thread but db_checkpoint_sync, and what mvcc_freeze allows. LMDB
 * errors come back as ERR_DATA_DAMAGED (MDB_CORRUPTED, MDB_PAGE_NOTFOUND, MDB_PANIC...),
 * ERR_NO_SPACE (MDB_MAP_FULL, ENOSPC) or negated errno.
 */
#ifndef ETCD_DB_H
#define ETCD_DB_H

#include <lmdb.h>
#include <stdatomic.h>

#include "base/err.h"
#include "base/slice.h"

enum db_table {               /* names in the file: as in docs/formats/store.md */
                DB_META,      /* "meta" */
                DB_INDEX,     /* "index": user key -> newest version */
                DB_HISTORY,   /* "history": revision -> record */
                DB_LEASE,     /* "lease": lease id -> terms */
                DB_LEASE_KEY, /* "lease_key": lease id + revision of the put that attached a key */
                DB_TABLES,    /* so many hold what the store keeps */
                DB_COUNT = DB_TABLES, /* "count": made of the index */
                DB_LONG,              /* "long": what does not fit into a key of "index" */
                DB_V2,                /* "v2": rows.h */
                DB_JOURNAL,           /* "journal": journal.h */
                DB_TABLES_ALL
};

struct db;
struct db_root_page; /* db_root.h */

/* As map_bytes: the file may fill its file system, as far as the address space allows. */
#define DB_MAP_DISK UINT64_MAX

struct db_conf {
    const char *path;   /* file; "<path>-lock" and "<path>-mark" stand beside it */
    uint64_t map_bytes; /* address space, not memory; larger than the quota */
    bool unsafe_no_fsync;
    /* A page fault reads one page, and not up to 8 MB around it. Scans call db_read_ahead. */
    bool random_reads;
};

/* Whose the files at path are: 0 when there are none or they are ours (also damaged, which db_open
 * says), ERR_FORMAT with who they belong to and what to do. Changes nothing. */
int db_look(const char *path, struct err *e);
#define DB_OTHERS_ADVICE                                                                           \
    "leave it to the program it belongs to and give another --data-dir here; the keys of a "       \
    "running etcd are copied with 'etcdctl make-mirror'"
/* Opens or makes the file (0600). Cheap checks: file long enough for its pages, roots sane. */
int db_open(const struct db_conf *conf, struct db **ret, struct err *e);
/* Opens a file that db_copy wrote, where it lies, for views and nothing else. Nobody may write to
 * it meanwhile. 0, ERR_DATA_DAMAGED or a negated errno. */
int db_open_copy(const char *path, struct db **ret, struct err *e);
/* Opens a member's file at its marked root, for views and db_check_pages. It writes to no file, and
 * fails as db_open. The caller closes *ret, also after a failure. */
int db_open_read_only(const char *path, struct db **ret, struct err *e);
/* Whether all pages in use have a form that LMDB can write to: reads the whole file. Before the
 * first write to a file that nobody vouches for. 0 or ERR_DATA_DAMAGED. */
int db_check_pages(struct db *db, struct err *e);
/* Drops what is not checkpointed. */
void db_close(struct db *db);
char *db_dir(const struct db *db); /* where its file lies; the caller frees it. Any thread */

/* The current write transaction, begun when needed. Valid until the next db_checkpoint_begin. NULL
 * after a failed commit or sync: then nothing works any more but db_close. */
MDB_txn *db_txn(struct db *db);
MDB_dbi db_dbi(const struct db *db, enum db_table t);
const char *db_table_name(enum db_table t);
/* Makes a table from DB_TABLES on in the current transaction: 1, or 0 if the store has it. Views of
 * an earlier commit get -EINVAL for it. */
int db_make_table(struct db *db, enum db_table t);
/* 0, ERR_KEY_NOT_FOUND, or failure. *ret lies in the database: valid until the next change.
 * txn is any transaction of db, such as a view; NULL gives -EIO. */
int db_get_in(struct db *db, MDB_txn *txn, enum db_table t, struct slice key, struct slice *ret);
int db_put(struct db *db, enum db_table t, struct slice key, struct slice value);
int db_append(struct db *db, enum db_table t, struct slice key,
              struct slice value);                            /* key above all others */
int db_del(struct db *db, enum db_table t, struct slice key); /* 0 or ERR_KEY_NOT_FOUND */
/* A record was changed through a cursor. A defragmentation has to know of each that changes. */
void db_note_key(struct db *db, enum db_table t, struct slice key, size_t value_bytes);
/* Moves the transaction's dirty pages from memory to the file, without a commit. Slices that lie in
 * the database end, as after a change. Returns 0, or a failure as of a commit. */
int db_spill(struct db *db);
/* Ends a transaction that has changed nothing, so that another thread may write. */
void db_let_go(struct db *db);
int db_error(int mdb_rc); /* LMDB's code as ours */

/* Checkpoints. begin: 1 when one is still being synced, 0 done, negative: commit failed. */
int db_checkpoint_begin(struct db *db);
bool db_checkpoint_pending(const struct db *db); /* begun, not ended */
int db_checkpoint_sync(struct db *db,
                       struct err *e); /* any thread; durations for metrics are the caller's */
/* A sync spreads its writes over time on a slow disk. This ends that for the pending checkpoint. */
void db_checkpoint_hurry(struct db *db);
void db_checkpoint_end(struct db *db);
/* As file_write_back, after each commit to a file that is synced only once it is complete. */
int db_write_back(struct db *db);
/* Unmaps the pages that the kernel has mapped along with a record that nobody reads again. All
 * pointers stay valid. Only the thread that writes may call it. */
void db_pages_release_around(struct db *db, const void *record);
/* Announces that this thread is about to read a value that LMDB has returned. If it is large, or
 * follows the table's last ones in the file, the kernel is asked for it and for what comes next. */
void db_read_ahead(const struct db *db, enum db_table t, struct slice value);
/* begin + sync + end, blocking. For start, stop, tests, tools. */
int db_checkpoint(struct db *db, struct err *e);
/* Puts and deletes since the last commit, and the bytes of their keys and values: when to
 * checkpoint. */
uint64_t db_changes(const struct db *db);
uint64_t db_change_bytes(const struct db *db);

/* Reserves room in the file for about bytes more, on top of what has changed since the last commit;
 * 0 or ERR_NO_SPACE. Cheap when there is room already. To be called before each change. */
int db_reserve(struct db *db, uint64_t bytes);
/* The same for a change that adds data, with room for a compaction and for the end of all leases.
 * If the disk is nearly full, it reserves room for the copy that a defragmentation makes instead.
 */
int db_reserve_with_copy(struct db *db, uint64_t bytes);
/* Looks again whether the disk is nearly full. */
void db_note_free_space(struct db *db);
/* 0 if the disk of the file has so many bytes free, -ENOSPC, or another negated errno. Any thread.
 */
int db_has_free(const struct db *db, uint64_t bytes);

/* A frozen view of the last commit, for hashing and copies while writes go on. Others' thread may
 * use it. */
int db_view_begin(struct db *db, MDB_txn **ret);
void db_view_end(struct db *db, MDB_txn *view);
/* From now on all reading through views, also what is under way, ends with ERR_STOPPED; a stop need
 * not wait for it. The views still have to be ended. */
void db_views_stop(struct db *db);
bool db_views_stopped(const struct db *db); /* any thread */

/* What a copy of the commit that a view shows begins with. 0, or a negated errno. */
int db_view_root(const struct db *db, MDB_txn *view, struct db_root_page *ret);
/* Writes that commit into an empty file that db_open could take (with a mark beside it). Any
 * thread, while the view is open; the file is on the same disk as db. gone: once true, nobody wants
 * the copy any more. 0, ERR_STOPPED, ERR_NO_SPACE, or negated errno: -ENOSPC when writes would have
 * no room once all copies under way are written. */
int db_copy(struct db *db, const struct db_root_page *root, int fd, const atomic_bool *gone);
/* Whether another file of that many bytes leaves room for writes and for the copies under way: 0,
 * -ENOSPC, or another negated errno. Any thread. */
int db_copy_fits(struct db *db, uint64_t bytes);

/* The same as db_copy without a copy, while the view is open all the time: n bytes at offset `at`,
 * a multiple of DB_READ_STEP, of the file that db_copy would write. It blocks. With a buffer of
 * db_read_buffer, it adds nothing to the page cache. 0, or a negated errno. */
#define DB_READ_STEP 4096u
int db_read_copy(const struct db *db, const struct db_root_page *root, void *ret, size_t n,
                 uint64_t at);
/* Returns n bytes, a multiple of DB_READ_STEP, that are aligned to it. The caller frees them with
 * db_read_buffer_free and the same n. That function ignores NULL. */
uint8_t *db_read_buffer(size_t n);
void db_read_buffer_free(uint8_t *buffer, size_t n);
uint64_t db_copy_bytes(const struct db_root_page *root); /* its length */

uint64_t db_size(struct db *db);        /* bytes of the file at the last commit */
uint64_t db_size_in_use(struct db *db); /* without free pages */
/* Returns an upper estimate of the bytes in use, at the last commit, that upstream's file would not
 * need for the same data. Most are the index, which upstream keeps in memory. */
uint64_t db_format_overhead(const struct db *db);
/* The engine keeps the memory of its largest transaction. Gives it back, in some milliseconds:
 * true. False: not now, for something is read, changed or synced. */
bool db_forget_pages(struct db *db);
/* Rewrites the file without free pages; needs a checkpoint first and no open view. Blocks. The db
 * stays valid. The copy may use the room that db_reserve held, which has to be asked for again. */
int db_compact_file(struct db *db, struct err *e);

#endif
