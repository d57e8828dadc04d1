/* The leader's side of server_image.h. */
#include "etcd/server/server_image.h"
#include "etcd/server/server_internal.h"

#define CHUNK_TIMEOUT_MS 30000 /* It leaves time for a second try within IMAGE_SILENCE_NS. */
#define REFUSAL_CHARS    200

struct slot {
    struct image_sender *sender;
    enum { SLOT_FREE, SLOT_READING, SLOT_POSTED, SLOT_TO_REPEAT } state;
    struct peers_question *question;
    uint8_t *data; /* It is aligned for db_read_copy, and the chunk's head lies before it. */
    struct image_chunk chunk;
};

struct image_sender {
    struct server *server;
    struct image_order order;
    struct ticker ticker;
    struct slot slots[IMAGE_CHUNKS_OPEN];
    bool reading;
    uint64_t bytes, next_offset, bytes_written, moved_ns;
    int result;
    struct err err;
};

static void advance(struct image_sender *x);

static void on_answer(void *ctx, int status, struct slice body)
{
    struct slot *slot = ctx;
    struct image_sender *x = slot->sender;

    slot->state = status == 204 ? SLOT_FREE : SLOT_TO_REPEAT;
    if (status == 204) {
        x->bytes_written += slot->chunk.data.n;
        x->moved_ns = server_now_ns(x->server);
    } else if (status >= 0 && status != 503) {
        x->result =
            err_say(&x->err, ERR_UNAVAILABLE, "the member answered %d: %.*s", status,
                    (int)MIN(body.n, (size_t)REFUSAL_CHARS), body.n ? (const char *)body.p : "");
    }
    advance(x);
}

static void post(struct slot *slot)
{
    struct image_sender *x = slot->sender;
    const struct slice body =
        slice_of(slot->data - IMAGE_HEAD_BYTES, IMAGE_HEAD_BYTES + slot->chunk.data.n);

    slot->question =
        x->server->network->ask(x->server->peers, x->order.to, "POST", IMAGE_CHUNK_PATH, body,
                                CHUNK_TIMEOUT_MS, on_answer, slot);
    if (slot->question)
        slot->state = SLOT_POSTED;
    else
        x->result = err_say(&x->err, ERR_MEMBER_NOT_FOUND, "the member was removed");
}

static int read_run(void *arg)
{
    struct slot *slot = arg;
    const struct image_sender *x = slot->sender;
    const int r = db_read_copy(x->server->db, &x->order.root, slot->data, slot->chunk.data.n,
                               slot->chunk.offset);

    if (r == 0)
        image_chunk_head(&slot->chunk, slot->data - IMAGE_HEAD_BYTES);
    return r;
}

static void read_after(void *arg, int result)
{
    struct slot *slot = arg;
    struct image_sender *x = slot->sender;

    x->reading = false;
    if (result < 0)
        x->result = err_set(&x->err, result, "read the store");
    else
        post(slot);
    advance(x);
}

static void read_next(struct image_sender *x, struct slot *slot)
{
    const size_t n = MIN(x->bytes - x->next_offset, (uint64_t)IMAGE_CHUNK_BYTES);

    slot->chunk =
        (struct image_chunk){x->order.id, x->bytes, x->next_offset, slice_of(slot->data, n)};
    slot->state = SLOT_READING;
    x->next_offset += n;
    x->reading = true;
    server_offload_short(x->server, read_run, read_after, slot);
}

/* The sender may be freed when this returns. */
static void advance(struct image_sender *x)
{
    if (x->reading)
        return;
    if (x->result == 0 && !x->order.wanted(x->order.ctx))
        x->result = err_say(&x->err, ERR_STOPPED, "this member no longer leads");
    if (x->result < 0 || x->bytes_written == x->bytes) {
        for (size_t i = 0; i < IMAGE_CHUNKS_OPEN; i++)
            if (x->slots[i].state == SLOT_POSTED)
                x->server->network->ask_cancel(x->slots[i].question);
        x->order.done(x->order.ctx, x->result, &x->err);
        return;
    }
    /* The first chunk makes the receiver's file, so no other may overtake it. */
    if (x->bytes_written == 0 || x->next_offset == x->bytes)
        return;
    for (size_t i = 0; i < IMAGE_CHUNKS_OPEN && !x->reading; i++)
        if (x->slots[i].state == SLOT_FREE)
            read_next(x, &x->slots[i]);
}

static void on_tick(struct ticker *t)
{
    struct image_sender *x = container_of(t, struct image_sender, ticker);

    if (server_now_ns(x->server) - x->moved_ns >= IMAGE_SILENCE_NS)
        x->result = err_say(&x->err, ERR_TIMEOUT, "the member has stopped taking it");
    /* The open view keeps a compaction from making room. */
    if (server_disk_full(x->server))
        x->result = err_say(&x->err, ERR_NO_SPACE, "this member's disk is full");
    for (size_t i = 0; i < IMAGE_CHUNKS_OPEN && x->result == 0; i++)
        if (x->slots[i].state == SLOT_TO_REPEAT)
            post(&x->slots[i]);
    advance(x);
}

struct image_sender *server_image_send(struct server *s, const struct image_order *order)
{
    struct image_sender *x = xmalloc(sizeof *x);

    *x = (struct image_sender){.server = s,
                               .order = *order,
                               .ticker.tick = on_tick,
                               .bytes = db_copy_bytes(&order->root),
                               .moved_ns = server_now_ns(s)};
    for (size_t i = 0; i < IMAGE_CHUNKS_OPEN; i++)
        x->slots[i] = (struct slot){
            .sender = x, .data = db_read_buffer(DB_READ_STEP + IMAGE_CHUNK_BYTES) + DB_READ_STEP};
    server_on_tick(s, &x->ticker);
    read_next(x, &x->slots[0]);
    return x;
}

void server_image_sender_free(struct image_sender *x)
{
    if (!x)
        return;
    assert(!x->reading);
    list_del(&x->ticker.link);
    for (size_t i = 0; i < IMAGE_CHUNKS_OPEN; i++)
        free(x->slots[i].data - DB_READ_STEP);
    free(x);
}
