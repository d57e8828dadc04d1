#include "etcdctl/check_load.h"

#include "base/clock.h"
#include "etcdctl/kv_request.h"

#define CLEANUP_ARENA_MAX (1024u * 1024)

static void note_error(struct check_load *l, const char *text)
{
    if (l->errors++ == 0)
        snprintf(l->first_error, sizeof l->first_error, "%s", text);
}

bool check_load_put(struct check_load *l)
{
    static uint8_t value[CHECK_VALUE_MAX];
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    struct client_stream *s;
    struct err e = {0};

    assert(l->value_bytes <= sizeof value);
    cleanup_free char *key =
        xasprintf("%s%016" PRIx64 "%0*d", l->prefix, rng_u64(&l->rng), l->key_padding, 0);
    request.key = CTL_BYTES(key);
    request.value = (ProtobufCBinaryData){l->value_bytes, value};
    l->started++;
    int r = client_stream_open(l->c, "/etcdserverpb.KV/Put",
                               &etcdserverpb__put_response__descriptor, &s, &e);
    if (r < 0) {
        note_error(l, e.msg);
        return false;
    }
    /* A put under way carries when it began, and so nothing that a lost connection would leave. */
    static_assert(sizeof(uintptr_t) == sizeof(uint64_t), "a time fits a pointer");
    client_stream_set_user(s, (void *)(uintptr_t)clock_mono_ns(&clock_system));
    l->in_flight++;
    /* What goes wrong here is the stream's end, which is counted when it is taken. */
    if (client_stream_send(s, &request.base, &e) == 0)
        client_stream_half_close(s, &e);
    return true;
}

/* Counts the stream's put if it has ended. */
static void take_put(struct check_load *l, struct client_stream *s)
{
    struct err e = {0};
    int r;

    do {
        cleanup_response ProtobufCMessage *m = NULL;
        r = client_stream_recv(s, 0, -1, &m, &e);
    } while (r == 0);
    if (r == ERR_DEADLINE)
        return;
    uint64_t start_ns = (uintptr_t)client_stream_user(s);
    perf_stats_add(&l->stats, (double)(clock_mono_ns(&clock_system) - start_ns) / (double)NS_PER_S);
    if (r < 0)
        note_error(l, e.msg);
    client_stream_close(s);
    l->in_flight--;
}

bool check_load_wait(struct check_load *l, uint64_t timeout_ns)
{
    struct err e;
    int r = client_wait(l->c, timeout_ns, -1, &e);

    for (struct client_stream *s; (s = client_ready_stream(l->c));)
        take_put(l, s);
    /* Without a connection nothing else would slow the caller's loop down. */
    return r >= 0 || r == ERR_DEADLINE || client_connect(l->c, &e) == 0;
}

/* Keys under the prefix: counted before, deleted after. */
static int count_keys(struct ctl *ctl, const char *prefix, int64_t *ret_n)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const struct ctl_call call = {.path = "/etcdserverpb.KV/Range",
                                  .request = &request.base,
                                  .response = &etcdserverpb__range_response__descriptor,
                                  .idempotent = true};
    cleanup_response ProtobufCMessage *m = NULL;
    struct arena arena;

    arena_init(&arena, CLEANUP_ARENA_MAX);
    request.key = CTL_BYTES(prefix);
    request.range_end = kv_prefix_end(&arena, slice_str(prefix));
    request.count_only = true;
    int code = ctl_call(ctl, &call, &m);
    arena_deinit(&arena);
    if (code == CTL_OK)
        *ret_n = ((const Etcdserverpb__RangeResponse *)(const void *)m)->count;
    return code;
}

static int delete_keys(struct ctl *ctl, const char *prefix, int64_t *ret_rev)
{
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    const struct ctl_call call = {.path = "/etcdserverpb.KV/DeleteRange",
                                  .request = &request.base,
                                  .response = &etcdserverpb__delete_range_response__descriptor};
    cleanup_response ProtobufCMessage *m = NULL;
    struct arena arena;

    arena_init(&arena, CLEANUP_ARENA_MAX);
    request.key = CTL_BYTES(prefix);
    request.range_end = kv_prefix_end(&arena, slice_str(prefix));
    int code = ctl_call(ctl, &call, &m);
    arena_deinit(&arena);
    if (code == CTL_OK) {
        const Etcdserverpb__DeleteRangeResponse *r = (const void *)m;
        *ret_rev = r->header ? r->header->revision : 0;
    }
    return code;
}

static int compact(struct ctl *ctl, int64_t rev)
{
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    const struct ctl_call call = {.path = "/etcdserverpb.KV/Compact",
                                  .request = &request.base,
                                  .response = &etcdserverpb__compaction_response__descriptor};
    cleanup_response ProtobufCMessage *m = NULL;

    request.revision = rev;
    request.physical = true;
    printf("Compacting with revision %" PRId64 "\n", rev);
    int code = ctl_call(ctl, &call, &m);
    if (code == CTL_OK)
        printf("Compacted with revision %" PRId64 "\n", rev);
    return code;
}

static int defragment(struct ctl *ctl)
{
    Etcdserverpb__DefragmentRequest request = ETCDSERVERPB__DEFRAGMENT_REQUEST__INIT;
    const struct ctl_call call = {.path = "/etcdserverpb.Maintenance/Defragment",
                                  .request = &request.base,
                                  .response = &etcdserverpb__defragment_response__descriptor};
    cleanup_response ProtobufCMessage *m = NULL;
    const char *endpoint = client_endpoint(ctl->client);

    printf("Defragmenting \"%s\"\n", endpoint);
    int code = ctl_call(ctl, &call, &m);
    if (code == CTL_OK)
        printf("Defragmented \"%s\"\n", endpoint);
    return code;
}

int check_load_end(struct ctl *ctl, const struct check_flags *f)
{
    int64_t rev = 0;
    int code = delete_keys(ctl, f->prefix, &rev);

    if (code == CTL_OK && f->auto_compact)
        code = compact(ctl, rev);
    if (code == CTL_OK && f->auto_defrag)
        code = defragment(ctl);
    return code;
}

int check_load_begin(struct check_load *l, struct ctl *ctl, const char *prefix)
{
    int64_t found = 0;
    int code = CTL_OK;

    rng_seed_os(&l->rng);
    l->prefix = prefix;
    l->c = ctl_client(ctl, &code);
    if (!l->c)
        return code;
    code = count_keys(ctl, prefix, &found);
    if (code == CTL_OK && found > 0)
        return ctl_error(CTL_INVALID_INPUT,
                         "prefix \"%s\" has keys. Delete with etcdctl del --prefix %s first",
                         prefix, prefix);
    return code;
}
