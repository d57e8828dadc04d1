/* exchange_response: what a client gets, which is a server's response or one of our own. */
#include "vulcand/proxy/exchange.h"
#include "vulcand/proxy/codec/forward.h"

#define INTERIM_MAX 16 /* 1xx responses before the final one; more would never time out */

static void write_body(struct exchange *x, struct slice body)
{
    struct part part = {.data = body};

    if (body.n)
        stream_write(x->client, PART_DATA, &part);
    stream_write(x->client, PART_END, &part);
    x->result.response_bytes = body.n;
    x->phase = EXCHANGE_DONE;
}

/* Reads away what has arrived of an unwanted body, since the connection can stay if that is all. */
static void discard_request(struct exchange *x)
{
    struct part part;
    int r = PART_DATA;

    for (int i = 0; i < 4 && r == PART_DATA && !x->has_read_request; i++)
        r = stream_read(x->client, &part);
    if (r == PART_END)
        head_free(&part.head);
}

void exchange_respond(struct exchange *x, const struct dispatch_response *response)
{
    struct http_header fields[DISPATCH_HEADERS_MAX + 1];
    struct part part = {
        .head = {.status = response->status,
                 .fields = fields,
                 .n_fields = response->n_headers + 1,
                 .length = response->body.n,
                 .has_body = response->body.n > 0 && !head_status_is_bodiless(response->status)}};

    if (x->phase != EXCHANGE_READING_HEAD)
        discard_request(x);
    memcpy(fields, response->headers, response->n_headers * sizeof *fields);
    fields[response->n_headers] = (struct http_header){SLICE_LIT("Date"), proxy_date(x->proxy)};
    stream_write(x->client, PART_HEAD, &part);
    x->result.status = response->status;
    write_body(x, response->body);
}

void exchange_fail(struct exchange *x, int status, const char *reason)
{
    const struct dispatch_response response = {
        .status = status,
        .headers = {{SLICE_LIT("Content-Type"), SLICE_LIT("text/plain; charset=utf-8")}},
        .n_headers = 1,
        .body = slice_str(reason ?: http_status_text(status)),
    };

    if (x->phase < EXCHANGE_RELAYING)
        exchange_respond(x, &response);
    x->phase = EXCHANGE_DONE;
}

static void send_response_head(struct exchange *x, const struct head *h)
{
    struct part part;

    forward_response(h, proxy_date(x->proxy), x->dispatch.set_cookie, &part.head);
    stream_write(x->client, PART_HEAD, &part);
    head_free(&part.head);
    x->result.status = h->status;
    x->phase = h->status == 101 ? EXCHANGE_TUNNEL : EXCHANGE_RELAYING;
    if (h->status == 101)
        x->has_read_request = x->has_sent_request = false;
}

static void pass_interim_head(struct exchange *x, const struct head *h)
{
    struct part part;

    if (++x->n_interim > INTERIM_MAX) {
        exchange_server_failed(x, -EPROTO, "too many interim responses");
    } else if (h->status != 100) {
        forward_response(h, SLICE_EMPTY, SLICE_EMPTY, &part.head);
        stream_write(x->client, PART_HEAD, &part);
        head_free(&part.head);
    }
}

static bool agrees_to_upgrade(const struct head *request, const struct head *response)
{
    const struct slice asked = request->upgrade, chosen = response->upgrade;

    return asked.n && asked.n == chosen.n &&
           strncasecmp((const char *)asked.p, (const char *)chosen.p, asked.n) == 0;
}

static void take_response_head(struct exchange *x, struct head *h)
{
    if (head_is_interim(h)) {
        pass_interim_head(x, h);
    } else if (h->status == 101 && !(agrees_to_upgrade(&x->request, h) && x->has_sent_request)) {
        exchange_server_failed(x, -EPROTO, "it switches to a protocol that was not asked for");
    } else if (!exchange_retry(x, DISPATCH_RESPONSE, h->status)) {
        dispatch_response_head(&x->dispatch, h->fields, h->n_fields);
        if (x->dispatch.rewrites_body && h->has_body) {
            x->held_response = *h;
            x->phase = EXCHANGE_COLLECTING;
            return;
        }
        if (x->dispatch.rewrites_body)
            h->length = HEAD_NO_LENGTH;
        send_response_head(x, h);
    }
    head_free(h);
}

/* Gathers a response whose body is a template, and sends it when it is complete. */
static void collect_response(struct exchange *x, enum part_kind kind, struct slice data)
{
    cleanup_buf struct buf body = {0};

    if (kind == PART_DATA) {
        if (buffer_len(&x->held_body) + data.n > DISPATCH_BODY_MAX)
            exchange_server_failed(x, -EMSGSIZE, "its response is too large to be rewritten");
        else if (!proxy_find_memory(x->proxy))
            exchange_fail(x, 503, NULL);
        else
            buffer_append(&x->held_body, data);
        return;
    }
    buf_init(&body, 2 * DISPATCH_BODY_MAX);
    if (dispatch_rewrite_body(&x->dispatch, buffer_slice(&x->held_body), &body) < 0) {
        exchange_respond(x, &x->dispatch.response);
        return;
    }
    x->held_response.length = body.n;
    send_response_head(x, &x->held_response);
    write_body(x, buf_slice(&body));
}

bool exchange_move_response(struct exchange *x)
{
    struct part part;

    if (stream_is_full(x->client))
        return false;
    int r = stream_read(x->server, &part);

    if (r < 0) {
        exchange_server_failed(x, r, x->server->refusal.why);
    } else if (r == PART_HEAD) {
        take_response_head(x, &part.head);
    } else if (r != PART_NONE && x->phase == EXCHANGE_COLLECTING) {
        collect_response(x, r, part.data);
    } else if (r != PART_NONE) {
        stream_write(x->client, r, &part);
        x->result.response_bytes += r == PART_DATA ? part.data.n : 0;
        x->has_sent_response = r == PART_END;
    }
    if (r == PART_END)
        head_free(&part.head);
    return r != PART_NONE;
}
