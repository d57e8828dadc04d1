/* A line of the access log. Pure. */
#include "etcd/server/access_log.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/json_write.h"
#include "base/rfc3339.h"
#include "wire/grpc/grpc_text.h"
#include "wire/http/http.h"

#define CUT_MARK "%..." /* no key ends so, for its own % is written %25 */

static void put_text(struct json_writer *w, const char *name, const char *text)
{
    if (!text || !*text)
        return;
    json_write_key(w, slice_str(name));
    json_write_str(w, slice_str(text));
}

static void put_bytes(struct json_writer *w, const char *name, struct slice bytes)
{
    uint8_t room[3 * ACCESS_TEXT_MAX + sizeof CUT_MARK];
    struct buf text = {room, 0, sizeof room, sizeof room}; /* all of it escaped fits: never grows */

    if (!bytes.n)
        return;
    grpc_text_encode(slice_of(bytes.p, MIN(bytes.n, (size_t)ACCESS_TEXT_MAX)), &text);
    if (bytes.n > ACCESS_TEXT_MAX)
        buf_append_str(&text, CUT_MARK);
    json_write_key(w, slice_str(name));
    json_write_str(w, buf_slice(&text));
}

static void put_number(struct json_writer *w, const char *name, uint64_t n)
{
    json_write_key(w, slice_str(name));
    json_write_u64(w, n);
}

static void put_time(struct json_writer *w, uint64_t wall_ns)
{
    char text[RFC3339_CHARS];

    rfc3339_write_fixed(wall_ns, 6, text);
    put_text(w, "ts", text);
}

static void put_peer(struct json_writer *w, const struct http_peer *peer)
{
    char text[sizeof peer->addr + sizeof "[]:65535"];

    if (!peer || !peer->addr[0])
        return;
    bool v6 = strchr(peer->addr, ':');
    snprintf(text, sizeof text, "%s%s%s:%u", v6 ? "[" : "", peer->addr, v6 ? "]" : "", peer->port);
    put_text(w, "from", text);
}

static void put_more(struct json_writer *w, const struct access_entry *x)
{
    if (!x->n_more)
        return;
    json_write_key(w, SLICE_LIT("more"));
    json_write_array(w);
    for (size_t i = 0; i < MIN(x->n_more, (size_t)ACCESS_MORE_MAX); i++) {
        json_write_object(w);
        put_bytes(w, "key", x->more[i].key);
        put_bytes(w, "end", x->more[i].end);
        json_write_object_end(w);
    }
    json_write_array_end(w);
    if (x->n_more > ACCESS_MORE_MAX)
        put_number(w, "left_out", x->n_more - ACCESS_MORE_MAX);
}

int access_entry_format(const struct access_entry *x, uint64_t wall_ns, struct buf *out)
{
    struct json_writer w;
    char id[HEX_U64_MAX];
    size_t start = out->n;

    json_write_init(&w, out, 0);
    json_write_object(&w);
    put_time(&w, wall_ns);
    put_bytes(&w, "user", x->user);
    put_peer(&w, x->from);
    put_text(&w, "via", x->via);
    put_text(&w, "call", x->call);
    put_bytes(&w, "key", x->key);
    put_bytes(&w, "end", x->end);
    put_more(&w, x);
    put_bytes(&w, "name", x->name);
    put_bytes(&w, "role", x->role);
    put_text(&w, "id", x->id ? hex_u64(x->id, id) : NULL);
    put_text(&w, "code", x->code);
    put_text(&w, "error", x->error);
    put_number(&w, "took_us", x->took_ns / NS_PER_US);
    json_write_object_end(&w);
    if (json_write_finish(&w) == 0 && buf_append_byte(out, '\n') == 0)
        return 0;
    out->n = start;
    return -ENOBUFS;
}
