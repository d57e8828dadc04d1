/* The first byte chooses the message and how bytes are written. What is read must be a message to
 * protobuf-c, and its JSON must mean the same message. The input also goes to the writer as it is.
 */
#include "rpc.pb-c.h"
#include "wire/pb/pb_json.h"

#define BYTES_MAX (64u << 20)

static int read_text(const ProtobufCMessageDescriptor *d, enum pb_json_bytes bytes, struct arena *a,
                     struct slice text, struct buf *out)
{
    struct json *tree;
    struct err e;
    int r = json_parse_front(a, &text, &tree, &e);

    return r < 0 ? r : pb_json_read(d, tree, bytes, out, &e);
}

static int write_text(const ProtobufCMessageDescriptor *d, enum pb_json_bytes bytes,
                      struct slice msg, struct buf *out)
{
    struct pb_json_writer w;
    int r;

    buf_clear(out);
    pb_json_writer_init(&w, d, bytes);
    while ((r = pb_json_write(&w, msg, out, out->n + 7)) == 1)
        ;
    return r;
}

/* Makes it what protobuf-c would have encoded. */
static void repack(const ProtobufCMessageDescriptor *d, struct arena *a, struct buf *msg)
{
    const ProtobufCMessage *m = pb_unpack(d, a, buf_slice(msg));

    assert(m);
    buf_clear(msg);
    assert(pb_pack(m, msg) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const ProtobufCMessageDescriptor *const kinds[] = {
        &etcdserverpb__txn_request__descriptor,
        &etcdserverpb__watch_request__descriptor,
        &etcdserverpb__member_list_response__descriptor,
        &etcdserverpb__hash_kvresponse__descriptor,
    };
    struct arena a;

    if (size == 0)
        return 0;
    const ProtobufCMessageDescriptor *d = kinds[data[0] % ARRAY_LEN(kinds)];
    enum pb_json_bytes bytes = data[0] & 4 ? PB_JSON_TEXT : PB_JSON_BASE64;
    struct slice in = slice_of(data + 1, size - 1);
    cleanup_buf struct buf first, second, text;
    arena_init(&a, BYTES_MAX);
    buf_init(&first, BYTES_MAX);
    buf_init(&second, BYTES_MAX);
    buf_init(&text, BYTES_MAX);
    (void)write_text(d, bytes, in, &text);
    if (read_text(d, bytes, &a, in, &first) == 0) {
        assert(write_text(d, bytes, buf_slice(&first), &text) == 0);
        assert(read_text(d, bytes, &a, buf_slice(&text), &second) == 0);
        repack(d, &a, &first);
        repack(d, &a, &second);
        assert(slice_eq(buf_slice(&first), buf_slice(&second)));
    }
    arena_deinit(&a);
    return 0;
}
