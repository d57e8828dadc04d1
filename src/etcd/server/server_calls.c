/* What is told of calls that have ended: the access log, and a warning of slow ones. */
#include "etcd/server/server_internal.h"

#include "base/log.h"
#include "wire/http/http.h"

#define SLOW_EVERY_NS NS_PER_S /* one warning: when calls are slow, most of them are */

bool server_notes_calls(const struct server *s)
{
    return s->access_log || s->conf->slow_call_ns;
}

/* Without the key: the server's log has none. */
static void warn_if_slow(struct server *s, const struct access_entry *x)
{
    uint64_t limit_ns = s->conf->slow_call_ns;

    if (!limit_ns || x->waits || x->took_ns <= limit_ns)
        return;
    uint64_t now_ns = server_now_ns(s);
    s->stats.slow_calls++;
    if (s->slow_call_told_ns && now_ns - s->slow_call_told_ns < SLOW_EVERY_NS)
        return;
    s->slow_call_told_ns = now_ns;
    log_warn("v3rpc", "request stats: a call took long", LOG_STR("call", x->call),
             LOG_U64("took-ms", x->took_ns / NS_PER_MS),
             LOG_STR("remote", x->from ? x->from->addr : ""), LOG_STR("code", x->code));
}

void server_note_call(struct server *s, const struct access_entry *x)
{
    if (s->access_log)
        access_log_write(s->access_log, x, clock_wall_ns(&s->clock));
    warn_if_slow(s, x);
}
