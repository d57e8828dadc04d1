/* /v2/stats. Counters begin at 0 with each start. */
#include "etcd/api/v2/call.h"

#include <inttypes.h>
#include <math.h>

#include "base/rfc3339.h"
#include "etcd/peer/peers.h"
#include "etcd/server/conf.h"

static void set_count(struct v2_call *c, struct json *v, const char *name, uint64_t n)
{
    json_set_cstr(v, name, json_i64(&c->arena, (int64_t)n));
}

static void set_id(struct v2_call *c, struct json *v, const char *name, uint64_t id)
{
    json_set_cstr(v, name, json_fmt(&c->arena, "%" PRIx64, id));
}

static void set_time(struct v2_call *c, struct json *v, const char *name, uint64_t ns)
{
    char text[RFC3339_CHARS];

    rfc3339_write(ns, text);
    json_set_cstr(v, name, json_fmt(&c->arena, "%s", text));
}

static struct json *child(struct v2_call *c, struct json *v, const char *name)
{
    struct json *within = json_obj(&c->arena);

    json_set_cstr(v, name, within);
    return within;
}

void v2_serve_stats_store(struct v2_call *c)
{
    static const char *const names[V2_COUNTERS][2] = {
        [V2_COUNT_GET] = {"getsSuccess", "getsFail"},
        [V2_COUNT_SET] = {"setsSuccess", "setsFail"},
        [V2_COUNT_DELETE] = {"deleteSuccess", "deleteFail"},
        [V2_COUNT_UPDATE] = {"updateSuccess", "updateFail"},
        [V2_COUNT_CREATE] = {"createSuccess", "createFail"},
        [V2_COUNT_SWAP] = {"compareAndSwapSuccess", "compareAndSwapFail"},
        [V2_COUNT_DELETE_IF] = {"compareAndDeleteSuccess", "compareAndDeleteFail"},
        [V2_COUNT_EXPIRE] = {"expireCount"}};
    const struct v2_stats *stats = server_v2_stats(c->server);
    struct json *v = json_obj(&c->arena);

    for (int i = 0; i < V2_COUNTERS; i++) {
        set_count(c, v, names[i][0], stats->done[i]);
        if (names[i][1])
            set_count(c, v, names[i][1], stats->refused[i]);
    }
    set_count(c, v, "watchers", c->api->watches);
    v2_reply_json(c, 200, v);
}

void v2_serve_stats_self(struct v2_call *c)
{
    struct server *s = c->server;
    const struct cluster *all = server_cluster(s);
    uint64_t led_ns = server_now_ns(s) - server_leader_since_ns(s), sent = 0, received = 0;
    struct json *v = json_obj(&c->arena);
    struct raft_status st;

    server_raft_status(s, &st);
    for (size_t i = 0; i < all->n; i++) {
        struct peer_traffic t = peers_traffic(server_peers(s), all->members[i].id);
        sent += t.appends_sent;
        received += t.appends_received;
    }
    led_ns = st.leader ? led_ns : 0;
    json_set_cstr(v, "name", json_cstr(&c->arena, server_conf(s)->name));
    set_id(c, v, "id", server_member_id(s));
    json_set_cstr(v, "state",
                  json_cstr(&c->arena, server_leads(s) ? "StateLeader" : "StateFollower"));
    set_time(c, v, "startTime", (uint64_t)(server_start_seconds(s) * NS_PER_S));
    struct json *leader = child(c, v, "leaderInfo");
    set_id(c, leader, "leader", st.leader);
    json_set_cstr(leader, "uptime", json_fmt(&c->arena, "%.3fs", (double)led_ns / NS_PER_S));
    set_time(c, leader, "startTime", (uint64_t)server_wall_ns(s) - led_ns);
    set_count(c, v, "recvAppendRequestCnt", received);
    set_count(c, v, "sendAppendRequestCnt", sent);
    v2_reply_json(c, 200, v);
}

static void set_ms(struct v2_call *c, struct json *v, const char *name, double seconds)
{
    struct json *text = json_fmt(&c->arena, "%.6f", seconds * 1000);

    json_set_cstr(v, name, text ? json_raw(&c->arena, text->text) : NULL);
}

static struct json *follower(struct v2_call *c, uint64_t id)
{
    struct peer_traffic t = peers_traffic(server_peers(c->server), id);
    struct json *v = json_obj(&c->arena), *latency = child(c, v, "latency");
    struct json *counts = child(c, v, "counts");
    double n = (double)MAX(t.trips, (uint64_t)1), average = t.trips_s / n;

    set_ms(c, latency, "current", t.last_trip_s);
    set_ms(c, latency, "average", average);
    set_ms(c, latency, "standardDeviation", sqrt(MAX(t.trips_s2 / n - average * average, 0.0)));
    set_ms(c, latency, "minimum", t.min_trip_s);
    set_ms(c, latency, "maximum", t.max_trip_s);
    set_count(c, counts, "fail", t.lost);
    set_count(c, counts, "success", t.appends_sent);
    return v;
}

void v2_serve_stats_leader(struct v2_call *c)
{
    const struct cluster *all = server_cluster(c->server);
    struct json *v = json_obj(&c->arena);

    if (!server_leads(c->server)) {
        v2_reply_message(c, 403, "not current leader");
        return;
    }
    set_id(c, v, "leader", server_member_id(c->server));
    struct json *followers = child(c, v, "followers");
    for (const struct member *m = all->members; m < all->members + all->n; m++) {
        struct json *id = json_fmt(&c->arena, "%" PRIx64, m->id);
        if (id && m->id != server_member_id(c->server))
            json_set(followers, id->text, follower(c, m->id));
    }
    v2_reply_json(c, 200, v);
}
