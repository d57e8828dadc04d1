/* Any bytes as upstream's dump, as an entry of the log and as the body of a call about users, each
 * on the same small store. Nothing is committed, so each input begins with an empty tree. */
#include "base/file.h"
#include "etcd/v2/accounts.h"
#include "etcd/v2/change.h"
#include "etcd/v2/dump.h"

#include <fcntl.h>

#define INPUT_BYTES_MAX 4096 /* too few for a commit on the way */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static char dir[] = "/tmp/fuzz-v2-XXXXXX";

static void remove_dir(void)
{
    file_remove_all(AT_FDCWD, dir);
}

static void change(struct mvcc *m, struct arena *a, const struct v2_request *r)
{
    struct v2_tree t;

    assert(v2_begin(&t, m) >= 0);
    assert(v2_change(&(struct v2_change){.tree = &t, .arena = a}, r) == 0 && v2_end(&t) == 0);
}

static void plan(struct mvcc *m, struct arena *a, enum v2_account_page page, struct json *body)
{
    static const char *const methods[] = {"PUT", "PUT", "GET", "DELETE"};
    struct table_reader r = rows_reader(m);
    const struct v2_accounts x = {&r, a};
    struct v2_plan p;

    for (size_t i = 0; i < ARRAY_LEN(methods); i++) {
        const struct v2_account_call c = {page, slice_str(methods[i]), SLICE_LIT("a"), body,
                                          SLICE_LIT("hash")};
        assert(v2_accounts_plan(&x, &c, &p) == 0);
        assert(v2_accounts_may(&x, body, &(struct v2_wish){SLICE_LIT("/k")}) >= 0);
        if (p.writes)
            change(m, a, &p.request);
    }
}

static void try(struct db *db, struct mvcc *m, struct slice in)
{
    cleanup_buf struct buf out = {.max = 1u << 30};
    struct json *body = NULL;
    struct v2_request request;
    struct arena a;

    arena_init(&a, 1u << 30);
    int rc = v2_dump_read(in, db, m, NULL, NULL, &(struct err){0});
    assert(rc == 0 || rc == ERR_DATA_DAMAGED);
    if (rc == 0) {
        struct table_reader r = rows_reader(m);
        assert(v2_dump_write(&r, SLICE_LIT("{}"), &out) == 0);
        change(m, &a, &(struct v2_request){.method = V2_SYNC, .time_ns = INT64_MAX});
    } else if (v2_request_read(in, &request)) {
        change(m, &a, &request);
    } else if (json_parse(&a, in, &body, NULL) == 0 && !v2_dump_is(in)) {
        plan(m, &a, V2_USERS, body);
        plan(m, &a, V2_ROLES, body);
    }
    arena_deinit(&a);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static bool made;
    struct err e = {0};
    struct mvcc *m;
    struct db *db;

    if (!made)
        made = mkdtemp(dir) && atexit(remove_dir) == 0;
    cleanup_free char *path = xasprintf("%s/db", dir);
    const struct db_conf conf = {.path = path, .map_bytes = 1u << 26, .unsafe_no_fsync = true};
    assert(db_open(&conf, &db, &e) == 0 && mvcc_open(db, &m, &e) == 0);
    try(db, m, slice_of(data, MIN(size, (size_t)INPUT_BYTES_MAX)));
    mvcc_free(m);
    db_close(db);
    return 0;
}
