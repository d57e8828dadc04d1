/* replies: what the child tells the parent about the traffic. */
#include "vulcand/child/child.h"
#include "vulcand/proxy/refusals.h"
#include "vulcand/proxy/unserved.h"
#include "vulcand/proxy/vitals.h"
#include "vulcand/routing/live.h"

struct scrape {
    uv_work_t work;
    struct child *child;
    uint64_t id;
    struct report_samples *samples;
    struct buf text;
    int result;
};

void reply_vitals(struct child *c, uint64_t id)
{
    struct buf body = {.max = MESSAGE_BYTES_MAX};
    struct proxy_vitals vitals;

    proxy_read_vitals(c->proxy, &vitals);
    MESSAGE_ADD_VALUE(&body, &vitals);
    link_send(c->link, id, 0, &body);
}

static void add_warning(struct buf *body, char *text)
{
    message_add_text(body, text);
    free(text);
}

static void add_failed_listener(void *body, const char *id, int error)
{
    message_add_text(body, id);
    MESSAGE_ADD_VALUE(body, &error);
}

static void add_refusal(struct buf *body, const char *object, const char *reason)
{
    message_add(body, slice_of(object, strnlen(object, CHILD_LINE_MAX)));
    message_add(body, slice_of(reason, strnlen(reason, CHILD_LINE_MAX)));
}

/* A refused server from Kubernetes is listed with the keys, so that it shows like a refused
 * route. */
static void add_refused_keys(struct buf *body, const struct child *c)
{
    const struct map *keys = &c->routing->refused.map;
    const char *server;
    const char *why = refusals_of_kubernetes(&c->options.destinations, c->routing, &server);
    uint32_t n = (uint32_t)MIN(map_count(keys) + (why != NULL), (size_t)CHILD_REFUSED_MAX);

    MESSAGE_ADD_VALUE(body, &n);
    if (why) {
        add_refusal(body, server, why);
        n--;
    }
    map_for_each (it, keys) {
        const struct refusal *refusal = it->value;

        if (n-- == 0)
            break;
        add_refusal(body, refusal->object, refusal->reason);
    }
}

void reply_warnings(struct child *c, uint64_t id)
{
    struct buf body = {.max = MESSAGE_BYTES_MAX};

    add_warning(&body, proxy_listeners_warning(c->proxy));
    add_warning(&body, refusals_warning(&c->options.destinations, c->routing));
    add_warning(&body, unserved_warning(c->routing, uv_hrtime()));
    add_refused_keys(&body, c);
    proxy_visit_failed_listeners(c->proxy, add_failed_listener, &body);
    link_send(c->link, id, 0, &body);
}

static void send_text(struct child *c, uint64_t id, int result, struct buf *text)
{
    if (c->link)
        link_send(c->link, id, result, result < 0 ? NULL : text);
    buf_deinit(text);
}

static void write_samples(uv_work_t *work)
{
    struct scrape *s = container_of(work, struct scrape, work);

    s->result = s->result ?: report_samples_write(s->samples, &s->text);
    report_samples_free(s->samples);
}

static void send_samples(uv_work_t *work, int status)
{
    cleanup_free struct scrape *s = container_of(work, struct scrape, work);

    send_text(s->child, s->id, s->result, &s->text);
}

/* Replies with the metrics. Their text may have megabytes, so another thread formats it. */
void reply_metrics(struct child *c, uint64_t id, struct message_reader *r)
{
    struct scrape *s = xmalloc(sizeof *s);
    struct report_refused_keys refused;

    MESSAGE_TAKE_VALUE(r, &refused);
    *s = (struct scrape){.child = c,
                         .id = id,
                         .samples = report_samples_new(c->report),
                         .text.max = CHILD_REPLY_MAX};
    s->result = report_totals_write(c->report, &refused, &s->text);
    uv_queue_work(&c->loop, &s->work, write_samples, send_samples);
}

void reply_top(struct child *c, uint64_t id, struct message_reader *r)
{
    struct buf text = {.max = CHILD_REPLY_MAX};
    struct child_top top;

    MESSAGE_TAKE_VALUE(r, &top);
    const int result = top_write(c->routing, &top, message_take_text(r), &text);

    send_text(c, id, result, &text);
}
