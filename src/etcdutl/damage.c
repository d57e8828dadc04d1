#include "etcdutl/damage.h"

#include "etcdutl/snapshot_file.h"

static int check_store(const char *db_path, struct err *e)
{
    const struct db_conf conf = {
        .path = db_path, .map_bytes = SNAPSHOT_MAP_BYTES, .unsafe_no_fsync = true};
    struct db *db = NULL;
    struct mvcc *m = NULL;
    MDB_txn *view;
    int r = snapshot_store_open(&conf, &db, &m, e);

    if (r == 0 && (r = db_view_begin(db, &view)) == 0) {
        r = mvcc_check(db, view, NULL, NULL, e);
        db_view_end(db, view);
    }
    mvcc_free(m);
    db_close(db);
    return r;
}

void damage_add_place(const char *snapshot, const char *beside, struct err *e)
{
    struct snapshot_copy copy;
    struct err found = {0};
    int r = snapshot_copy_make(&copy, snapshot, beside, true, &found);

    if (r == 0)
        r = check_store(copy.db_path, &found);
    snapshot_copy_remove(&copy);
    if (r == ERR_DATA_DAMAGED && strcmp(found.msg, e->msg) != 0)
        err_say(e, e->code, "%s\nThe first damage in it: %s", e->msg, found.msg);
}
