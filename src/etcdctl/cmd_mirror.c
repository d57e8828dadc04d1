#include "etcdctl/kv_request.h"
#include "etcdctl/password.h"

#include "base/clock.h"

#include <poll.h>

/* make-mirror: copies what stands below a prefix to another cluster, then follows its changes, each
 * revision in a transaction of its own. */

#define BASE_KEYS         100                 /* read at a time: values may be large */
#define BASE_TXN_BYTES    (1024u * 1024)      /* written at a time; servers take 1.5 MiB */
#define ARENA_MAX         (64u * 1024 * 1024) /* a transaction's keys under their new names */
#define REPORT_NS         (30 * NS_PER_S)     /* upstream's */
#define RECONNECT_WAIT_MS 500

struct mirror_flags {
    struct ctl_flags g;
    char *prefix, *dest_prefix;
    bool no_dest_prefix;
    int64_t rev;
    uint64_t max_txn_ops;
    char *dest_cacert, *dest_cert, *dest_key, *dest_user, *dest_password;
    bool dest_insecure_transport;
};
static const struct opt mirror_rows[] = {
    OPT_STR("prefix", struct mirror_flags, prefix, .def = "", .help = "key-value prefix to mirror"),
    OPT_I64("rev", struct mirror_flags, rev,
            .help = "follow changes from this revision on, without copying the existing keys"),
    OPT_U64("max-txn-ops", struct mirror_flags, max_txn_ops, .def = "128", .min = 1, .max = 100000,
            .help = "maximum number of operations in one transaction"),
    OPT_STR("dest-prefix", struct mirror_flags, dest_prefix, .def = "",
            .help = "prefix the keys get instead at the destination"),
    OPT_BOOL("no-dest-prefix", struct mirror_flags, no_dest_prefix,
             .help = "drop the prefix at the destination"),
    OPT_STR("dest-cacert", struct mirror_flags, dest_cacert, .arg = "FILE",
            .help = "verify the destination's certificate using this CA bundle"),
    OPT_STR("dest-cert", struct mirror_flags, dest_cert, .arg = "FILE",
            .help = "TLS certificate to show to the destination"),
    OPT_STR("dest-key", struct mirror_flags, dest_key, .arg = "FILE", .help = "its key"),
    OPT_STR("dest-user", struct mirror_flags, dest_user, .def = "", .arg = "NAME[:PASSWORD]",
            .help = "user to log in as at the destination"),
    OPT_STR("dest-password", struct mirror_flags, dest_password, .def = "", .help = "its password"),
    OPT_BOOL("dest-insecure-transport", struct mirror_flags, dest_insecure_transport, .def = "true",
             .help = "disable transport security for the destination"),
    OPT_END};

struct mirror {
    struct ctl *from;
    struct ctl to;
    struct slice prefix, dest_prefix;
    ProtobufCBinaryData first, end; /* the range of the prefix */
    int64_t rev;                    /* everything up to here is there */
    uint64_t total, report_at_ns;

    struct arena arena; /* of the transaction being gathered */
    Etcdserverpb__RequestOp **ops;
    size_t n, max, bytes;
};

static void report(struct mirror *m)
{
    if (clock_mono_ns(&clock_system) < m->report_at_ns)
        return;
    m->report_at_ns = clock_mono_ns(&clock_system) + REPORT_NS;
    printf("%" PRIu64 "\n", m->total);
    fflush(stdout);
}

/*
 * Writing to the destination.
 */

static int flush(struct mirror *m)
{
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    const struct ctl_call call = {.path = "/etcdserverpb.KV/Txn",
                                  .request = &txn.base,
                                  .response = &etcdserverpb__txn_response__descriptor,
                                  .failed = "write to the destination"};
    cleanup_response ProtobufCMessage *answer = NULL;

    if (m->n == 0)
        return CTL_OK;
    txn.success = m->ops;
    txn.n_success = m->n;
    int code = ctl_call(&m->to, &call, &answer);
    m->total += m->n;
    m->n = m->bytes = 0;
    arena_reset(&m->arena);
    report(m);
    return code;
}

/* The key as it is called at the destination. */
static ProtobufCBinaryData renamed(struct mirror *m, ProtobufCBinaryData key)
{
    struct slice rest = slice_skip(slice_of(key.data, key.len), m->prefix.n);
    size_t n = m->dest_prefix.n + rest.n;
    uint8_t *name = arena_alloc(&m->arena, n);

    if (!name)
        return (ProtobufCBinaryData){0};
    if (m->dest_prefix.n)
        memcpy(name, m->dest_prefix.p, m->dest_prefix.n);
    if (rest.n)
        memcpy(name + m->dest_prefix.n, rest.p, rest.n);
    return (ProtobufCBinaryData){n, name};
}

/* The pair's value is borrowed until flush. */
static int add(struct mirror *m, const Mvccpb__KeyValue *kv, bool deleted)
{
    int code = m->n == m->max ? flush(m) : CTL_OK;
    Etcdserverpb__RequestOp *op = arena_alloc(&m->arena, sizeof *op);
    Etcdserverpb__PutRequest *put = arena_alloc(&m->arena, sizeof *put);
    Etcdserverpb__DeleteRangeRequest *del = arena_alloc(&m->arena, sizeof *del);
    ProtobufCBinaryData key = renamed(m, kv->key);

    if (code != CTL_OK)
        return code;
    if (!op || !put || !del || !key.data)
        return ctl_error(CTL_ERROR, "a transaction with more than %u bytes of keys", ARENA_MAX);
    etcdserverpb__request_op__init(op);
    if (deleted) {
        etcdserverpb__delete_range_request__init(del);
        del->key = key;
        op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
        op->request_delete_range = del;
    } else {
        etcdserverpb__put_request__init(put);
        put->key = key;
        put->value = kv->value;
        op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        op->request_put = put;
    }
    m->ops[m->n++] = op;
    m->bytes += key.len + kv->value.len;
    return CTL_OK;
}

/*
 * What stands there now.
 */

static int copy_pairs(struct mirror *m, const Etcdserverpb__RangeResponse *r)
{
    int code = CTL_OK;

    for (size_t i = 0; i < r->n_kvs && code == CTL_OK; i++) {
        if (m->bytes + r->kvs[i]->key.len + r->kvs[i]->value.len > BASE_TXN_BYTES)
            code = flush(m);
        if (code == CTL_OK)
            code = add(m, r->kvs[i], false);
    }
    return code == CTL_OK ? flush(m) : code;
}

/* All of one revision, which m->rev is afterwards. */
static int copy_base(struct mirror *m)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const struct ctl_call call = {.path = "/etcdserverpb.KV/Range",
                                  .request = &request.base,
                                  .response = &etcdserverpb__range_response__descriptor,
                                  .idempotent = true};
    cleanup_buf struct buf next;
    int code = CTL_OK;

    buf_init(&next, ARENA_MAX);
    request.key = m->first;
    request.range_end = m->end;
    request.limit = BASE_KEYS;
    for (bool more = true; more && code == CTL_OK;) {
        cleanup_response ProtobufCMessage *answer = NULL;
        code = ctl_call(m->from, &call, &answer);
        if (code != CTL_OK)
            return code;
        const Etcdserverpb__RangeResponse *r = (const void *)answer;
        if (request.revision == 0)
            m->rev = request.revision = r->header ? r->header->revision : 0;
        code = copy_pairs(m, r);
        more = r->more && r->n_kvs > 0;
        if (!more)
            break;
        buf_clear(&next); /* the key right behind the last one */
        const ProtobufCBinaryData *last = &r->kvs[r->n_kvs - 1]->key;
        if (buf_append(&next, last->data, last->len) < 0 || buf_append(&next, "", 1) < 0)
            return ctl_error(CTL_ERROR, "a key of %zu bytes", last->len);
        request.key = (ProtobufCBinaryData){next.n, next.p};
    }
    return code;
}

/*
 * What changes from then on.
 */

static int open_watch(struct mirror *m, struct client_stream **ret, struct err *e)
{
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    int r = client_stream_open(m->from->client, "/etcdserverpb.Watch/Watch",
                               &etcdserverpb__watch_response__descriptor, ret, e);

    create.key = m->first;
    create.range_end = m->end;
    create.start_revision = m->rev + 1;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    return r < 0 ? r : client_stream_send(*ret, &request.base, e);
}

/* Ends each revision's transaction before the next one's begins. */
static int take_events(struct mirror *m, const Etcdserverpb__WatchResponse *r)
{
    int code = CTL_OK;

    if (r->canceled)
        return ctl_error(CTL_ERROR, "%s",
                         r->compact_revision ? err_text(ERR_COMPACTED) : r->cancel_reason);
    for (size_t i = 0; i < r->n_events && code == CTL_OK; i++) {
        const Mvccpb__Event *event = r->events[i];
        if (!event->kv)
            continue;
        if (event->kv->mod_revision > m->rev)
            code = flush(m);
        m->rev = event->kv->mod_revision;
        if (code == CTL_OK)
            code = add(m, event->kv, event->type == MVCCPB__EVENT__EVENT_TYPE__DELETE);
    }
    return code == CTL_OK ? flush(m) : code;
}

static int follow(struct mirror *m)
{
    struct client_stream *watch = NULL;
    int code = CTL_OK;

    while (code == CTL_OK) {
        cleanup_response ProtobufCMessage *answer = NULL;
        struct err e = {0};
        int r = watch ? 0 : open_watch(m, &watch, &e);
        if (r == 0)
            r = client_stream_recv(watch, REPORT_NS, -1, &answer, &e);
        if (r == 0) {
            code = take_events(m, (const void *)answer);
        } else if (r == 1 || err_grpc(r) == GRPC_UNAVAILABLE) {
            client_stream_close(take_ptr(&watch)); /* it goes on behind what has been copied */
            poll(NULL, 0, RECONNECT_WAIT_MS);
        } else if (r != ERR_DEADLINE) {
            ctl_call_text(&e, r, client_stream_status(watch));
            code = ctl_error(CTL_ERROR, "%s", e.msg);
        }
        report(m);
    }
    client_stream_close(watch);
    return code;
}

static int mirror(struct mirror *m, const struct mirror_flags *f)
{
    struct arena range;

    arena_init(&m->arena, ARENA_MAX);
    arena_init(&range, ARENA_MAX);
    m->ops = xcalloc(f->max_txn_ops, sizeof *m->ops);
    m->max = f->max_txn_ops;
    m->report_at_ns = clock_mono_ns(&clock_system) + REPORT_NS;
    m->prefix = slice_str(f->prefix);
    m->dest_prefix =
        f->no_dest_prefix ? SLICE_EMPTY : slice_str(*f->dest_prefix ? f->dest_prefix : f->prefix);
    struct slice first = m->prefix.n ? m->prefix : SLICE_LIT("\0");
    m->first = (ProtobufCBinaryData){first.n, (uint8_t *)(uintptr_t)first.p};
    m->end = kv_prefix_end(&range, m->prefix);
    m->rev = f->rev - 1;
    int code = f->rev <= 1 ? copy_base(m) : CTL_OK;
    if (code == CTL_OK)
        code = follow(m);
    free(m->ops);
    arena_deinit(&range);
    arena_deinit(&m->arena);
    return code;
}

static int run_mirror(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    const struct mirror_flags *f = (const void *)flags;
    struct ctl_flags to = f->g;
    struct mirror m = {.from = ctl, .to.flags = &to};
    int code = CTL_OK;

    if (argc != 1)
        return ctl_error(CTL_BAD_ARGS, "make-mirror takes one destination argument");
    if (f->no_dest_prefix && *f->dest_prefix)
        return ctl_error(CTL_BAD_ARGS, "`--dest-prefix` and `--no-dest-prefix` cannot be set at "
                                       "the same time, choose one");
    cleanup_free char *user = xstrdup(f->dest_user), *password = xstrdup(f->dest_password);
    password_settle(&user, &password);
    to.user = user;
    to.password = password;
    to.token = NULL; /* The destination must not learn it. */
    to.cacert = f->dest_cacert;
    to.cert = f->dest_cert;
    to.key = f->dest_key;
    to.insecure_transport = f->dest_insecure_transport;
    to.insecure_skip_tls_verify = false; /* said of the source */
    if (!ctl_client(ctl, &code) || !(m.to.client = ctl_client_for(&m.to, argv[0], &code)))
        return code;
    code = mirror(&m, f);
    client_free(m.to.client);
    return code;
}

const struct command commands_mirror[] = {
    {"make-mirror", "<destination>", "Makes a mirror at the destination etcd cluster",
     "Copies all keys, or those below --prefix, then follows their changes until interrupted. The "
     "number of keys written so far is printed every 30 seconds. Keys that only the destination "
     "has are left alone.\n"
     "\n"
     "$ etcdctl make-mirror --prefix /app/ --dest-prefix /copy/ far:2379\n",
     mirror_rows, sizeof(struct mirror_flags), run_mirror},
    {.name = NULL}};
