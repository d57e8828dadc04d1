/* Tries any bytes as another member's log entry, and as a series of requests to a new member.
 * admit_fixture.h says what has to hold. */
#include "base/file.h"
#include "etcd/apply/admit_fixture.h"

#include <fcntl.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define REQUEST_HEAD_BYTES 4
#define SMALL_LIMIT_BYTES  256

static char dir[] = "/tmp/fuzz-admit-XXXXXX";

static void remove_dir(void)
{
    file_remove_all(AT_FDCWD, dir);
}

static bool has_no_room(void *ctx, uint64_t entry_bytes, uint64_t store_bytes, bool use_reserve)
{
    return false;
}

/* Asserts that a member with upstream peers and little room admits nothing that a lone member would
 * refuse, and that a member with a full disk admits nothing at all. */
static void compare_members(struct trial *t, const struct admit_request *q)
{
    struct admit_ctx x = trial_ctx(t);
    struct admit_result result;
    const int alone = admit(&x, q, &t->entry, &result);

    x = trial_ctx(t);
    x.alone = false;
    x.level = LEVEL_UPSTREAM;
    x.max_request_bytes = x.quota_bytes = SMALL_LIMIT_BYTES;
    assert(admit(&x, q, &t->entry, &result) < 0 || alone == 0);

    x = trial_ctx(t);
    x.has_room = has_no_room;
    assert(admit(&x, q, &t->entry, &result) < 0);
}

/* Treats the whole input as the first request of the series, and also tries it as a URL. */
static void compare_first_request(struct trial *t, struct slice in)
{
    const ProtobufCFieldDescriptor *field = trial_field(in.p[0]);
    const struct slice bytes = slice_skip(in, REQUEST_HEAD_BYTES);
    const ProtobufCMessage *msg = field ? pb_unpack(field->descriptor, &t->arena, bytes) : NULL;
    cleanup_free char *url = xasprintf("%.*s", (int)bytes.n, (const char *)bytes.p);
    const struct member_change change = {.type = RAFT_ADD_VOTER,
                                         .member = {.id = 2, .peer_urls = (char *[]){url, NULL}}};

    if (msg)
        compare_members(t, &(struct admit_request){.id = 1, .what = field->id, .msg = msg});
    compare_members(t, &(struct admit_request){.change = &change});
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static bool made;
    struct trial t;

    if (!made)
        made = mkdtemp(dir) && atexit(remove_dir) == 0;
    cleanup_free char *path = xasprintf("%s/db", dir);
    trial_init(&t, path);
    (void)entry_unpack(&t.arena, slice_of(data, size));
    trial_run(&t, slice_of(data, size));
    if (size > REQUEST_HEAD_BYTES)
        compare_first_request(&t, slice_of(data, size));
    trial_deinit(&t);
    return 0;
}
