#include "etcd/discovery/discovery.h"

#include <signal.h>
#include <unistd.h>

#include "base/backoff.h"
#include "base/log.h"
#include "base/notify.h"
#include "etcd/cluster/cluster.h"
#include "etcd/cluster/member_id.h"
#include "etcd/discovery/service.h"
#include "etcd/server/data_dir.h"
#include "etcd/server/server.h"

#define BREATH_US                                                                                  \
    50000 /* before each wait, so that a service that ends waits at once is not flooded */
#define ENDPOINTS_MAX 64

struct meeting {
    struct service *service;
    struct roll_entry self;
    struct buf list;
    size_t seen;   /* members, when that was last logged */
    bool enrolled; /* in the step before */
    /* What the service borrows. */
    char *endpoints[ENDPOINTS_MAX + 1];
    char *user;
};

static const char *given(const char *text)
{
    return text && *text ? text : NULL;
}

static int split_endpoints(const struct etcd_conf *c, char **ret, struct err *e)
{
    cleanup_free char *text = xstrdup(c->discovery_endpoints ?: "");
    char *rest;
    size_t n = 0;

    for (char *s = strtok_r(text, ", ", &rest); s; s = strtok_r(NULL, ", ", &rest)) {
        if (n == ENDPOINTS_MAX)
            return err_set(e, ERR_CONFIG, "more than %d endpoints", ENDPOINTS_MAX);
        ret[n++] = xasprintf("%s%s", c->discovery_clear || strstr(s, "://") ? "" : "https://", s);
    }
    return n || given(c->discovery) ? 0 : err_set(e, ERR_CONFIG, "no endpoint is given");
}

static int open_service(const struct etcd_conf *c, struct meeting *m, struct err *e)
{
    struct client_conf cc = {.endpoints = (const char *const *)m->endpoints,
                             .dial_timeout_ns = c->discovery_dial_ns,
                             .command_timeout_ns = c->discovery_request_ns,
                             .password = given(c->discovery_password),
                             .cacert = given(c->discovery_cacert),
                             .cert = given(c->discovery_cert),
                             .key = given(c->discovery_key),
                             .insecure_skip_tls_verify = c->discovery_skip_verify,
                             .receive_max = SERVICE_ANSWER_MAX};
    int r = split_endpoints(c, m->endpoints, e);

    if (r < 0)
        return r;
    if (!c->discovery_clear && strstr(given(c->discovery) ?: c->discovery_endpoints, "http://"))
        return err_set(e, ERR_CONFIG,
                       "--discovery-insecure-transport=false asks for TLS: write https://");
    if (given(c->discovery_user)) {
        cc.user = m->user = xstrdup(c->discovery_user);
        char *colon = cc.password ? NULL : strchr(m->user, ':');
        if (colon) {
            *colon = 0;
            cc.password = colon + 1;
        }
    }
    if (!cc.user != !cc.password)
        return err_set(e, ERR_CONFIG,
                       "--discovery-user and --discovery-password belong together: give both");
    return given(c->discovery) ? service_v2_new(c->discovery, &cc, &m->service, e)
                               : service_v3_new(c->discovery_token, &cc, &m->service, e);
}

/* Reads before it registers, so that a member that is refused takes nobody's place. 1: done. */
static int step(struct meeting *m, struct err *e)
{
    struct service *s = m->service;
    struct roll roll = {0};
    bool enrolled = m->enrolled;
    int r = s->read(s, &roll, e);

    m->enrolled = false;
    if (r == 0)
        r = roll_judge(&roll, &m->self, &m->list, e);
    if (r < 0 || r == ROLL_COMPLETE)
        return MIN(r, 1);
    if (r == ROLL_ABSENT && enrolled)
        return err_set(e, ERR_UNAVAILABLE, "it has not kept this member's registration");
    if (r == ROLL_ABSENT) {
        m->enrolled = true;
        return s->enrol(s, &m->self, e);
    }
    if (m->seen != roll.n)
        log_info("discovery", "found peers from discovery server; waiting for more",
                 LOG_U64("found-peers", roll.n), LOG_U64("needed-peers", roll.size - roll.n));
    m->seen = roll.n;
    usleep(BREATH_US);
    return s->wait(s, e);
}

static int meet(struct meeting *m, struct err *e)
{
    static const struct backoff retry_s = {.first = 1, .max = 16, .factor = 2};

    for (uint64_t pause_s = 0;;) {
        struct err why = {0};
        int r = step(m, &why);
        if (r > 0)
            return 0;
        if (r == 0) {
            pause_s = m->enrolled ? pause_s : 0;
            continue;
        }
        if (r != ERR_UNAVAILABLE)
            return err_say(e, r, "%s", why.msg);
        pause_s = backoff_next(&retry_s, pause_s);
        log_warn("discovery",
                 "the discovery service cannot be reached and is asked again: start it, check its "
                 "address, or list the members with --initial-cluster instead",
                 LOG_STR("error", why.msg), LOG_U64("pause-seconds", pause_s));
        sleep((unsigned)pause_s);
    }
}

/* Nothing has been written yet, and the registration is good for the next start. */
static void end_at_once(int number)
{
    _exit(0);
}

static int discover(struct etcd_conf *c, const char *token, struct err *e)
{
    cleanup_free char *id =
        xasprintf("%" PRIx64, member_id_make(c->initial_advertise_peer_urls, token));
    cleanup_buf struct buf value = {.max = CLUSTER_JSON_MAX};
    struct meeting m = {.list = {.max = CLUSTER_JSON_MAX}};

    for (char **u = c->initial_advertise_peer_urls; *u; u++)
        buf_printf(&value, "%s%s=%s", value.n ? "," : "", c->name, *u);
    m.self = (struct roll_entry){.id = slice_str(id), .value = buf_slice(&value)};
    sighandler_t on_int = signal(SIGINT, end_at_once), on_term = signal(SIGTERM, end_at_once);
    int r = open_service(c, &m, e);
    if (r == 0)
        r = meet(&m, e);
    signal(SIGINT, on_int);
    signal(SIGTERM, on_term);
    if (r == 0) {
        free(c->initial_cluster);
        c->initial_cluster = xasprintf("%.*s", (int)m.list.n, (const char *)m.list.p);
    }
    if (m.service)
        m.service->free(m.service);
    for (char **s = m.endpoints; *s; s++)
        free(*s);
    free(m.user);
    buf_deinit(&m.list);
    return r;
}

int discovery_settle(struct etcd_conf *c, struct err *e)
{
    char **token = given(c->discovery) ? &c->discovery : &c->discovery_token;
    const char *flag = given(c->discovery) ? "--discovery" : "--discovery-token";
    enum data_dir_state state;

    if (!given(*token))
        return 0;
    int r = data_dir_look(c->data_dir, c->wal_dir, &state, e);
    if (r == 0)
        r = etcd_conf_check_cluster(c, e);
    if (r < 0)
        return r;
    if (state == DATA_DIR_BEGUN) {
        log_info("discovery", "this member has data, so the discovery service is not asked");
        return 0;
    }
    if (c->initial_cluster_state && strcmp(c->initial_cluster_state, "existing") == 0)
        return err_set(e, ERR_CONFIG,
                       "%s founds a new cluster. To join a running one, remove it and give the "
                       "--initial-cluster that 'etcdctl member add' printed",
                       flag);
    r = server_check_conf(c, e); /* the registration lasts, and takes a place in the cluster */
    if (r < 0)
        return r;
    notify_tell("STATUS=waiting for the other members at the discovery service");
    r = discover(c, *token, e);
    if (r < 0)
        return err_wrap(e, r, "%s", flag);
    log_info("discovery", "found all needed peers from discovery server",
             LOG_STR("initial-cluster", c->initial_cluster));
    free(c->initial_cluster_token);
    c->initial_cluster_token = take_ptr(token); /* the ids are made from it, as upstream's are */
    free(take_ptr(&c->discovery_endpoints));
    return 0;
}
