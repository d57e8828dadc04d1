/* raft: sys/storage/raft: the members, their health, and joining. Snapshots are in snapshot.c. */
#include "base/duration.h"
#include "vault/core/place.h"
#include "vault/raft/node.h"
#include "vault/seal/join.h"
#include "vault/sys/tables.h"

static bool is_raft(const struct vault *v)
{
    return v->conf.storage_type && !strcmp(v->conf.storage_type, "raft");
}

/* A server that is alone is reported as the only member. Without a cluster_addr it goes by its host
 * name and its api_addr. The caller frees the result. */
static struct raft_report *report_of(struct request *rq)
{
    struct raft_report *report = xcalloc(1, sizeof *report);
    struct raft_node *n = raft_node_of(rq->vault);
    struct cluster_member *self = &report->self;

    if (n)
        raft_node_report(n, report);
    if (self->id)
        return report;
    if (!n) {
        (void)gethostname(self->name, sizeof self->name - 1);
        (void)snprintf(self->address, sizeof self->address, "%s", rq->vault->conf.api_addr ?: "");
    }
    report->membership.members[report->membership.n++] = *self;
    report->members[0] =
        (struct member_report){.healthy = true, .stable_since_wall_ns = rq->vault->started_ns};
    (void)snprintf(report->members[0].version, sizeof report->members[0].version, "%s",
                   rq->vault->conf.reported_version ?: VAULT_VERSION);
    return report;
}

static int read_members(struct request *rq)
{
    cleanup_free struct raft_report *report = report_of(rq);
    const struct membership *all = &report->membership;
    struct arena *a = rq->arena;
    struct json *config = json_obj(a), *servers = json_arr(a);

    for (const struct cluster_member *m = all->members; m < all->members + all->n; m++) {
        struct json *one = json_obj(a);
        json_set_cstr(one, "node_id", json_fmt(a, "%s", m->name));
        json_set_cstr(one, "address", json_fmt(a, "%s", m->address));
        json_set_cstr(one, "leader", json_bool(a, m->id == report->self.id));
        json_set_cstr(one, "protocol_version", json_cstr(a, "3"));
        json_set_cstr(one, "voter", json_bool(a, m->suffrage == SUFFRAGE_VOTER));
        json_add(servers, one);
    }
    json_set_cstr(config, "servers", servers);
    json_set_cstr(config, "index", json_i64(a, 0));
    json_set_cstr(out(rq), "config", config);
    return 0;
}

static struct json *describe_health(struct arena *a, const struct cluster_member *m,
                                    const struct member_report *health, bool leads)
{
    const char *status = leads ? "leader" : m->suffrage == SUFFRAGE_VOTER ? "voter" : "non-voter";
    struct json *one = json_obj(a);
    char silent[DURATION_CHARS];

    json_set_cstr(one, "id", json_fmt(a, "%s", m->name));
    json_set_cstr(one, "name", json_fmt(a, "%s", m->name));
    json_set_cstr(one, "address", json_fmt(a, "%s", m->address));
    json_set_cstr(one, "node_status", json_cstr(a, health->dead ? "left" : "alive"));
    json_set_cstr(one, "last_contact",
                  json_fmt(a, "%s", duration_format(health->silent_ns, silent)));
    json_set_cstr(one, "last_term", json_i64(a, (int64_t)health->term));
    json_set_cstr(one, "last_index", json_i64(a, (int64_t)health->index));
    json_set_cstr(one, "healthy", json_bool(a, health->healthy));
    json_set_cstr(one, "stable_since", json_str(a, time_rfc3339(a, health->stable_since_wall_ns)));
    json_set_cstr(one, "status", json_cstr(a, status));
    json_set_cstr(one, "version", json_fmt(a, "%s", health->version));
    json_set_cstr(one, "node_type",
                  json_cstr(a, m->suffrage == SUFFRAGE_NON_VOTER ? "non-voter" : "voter"));
    return one;
}

static int autopilot_state(struct request *rq)
{
    cleanup_free struct raft_report *report = report_of(rq);
    const struct membership *all = &report->membership;
    struct arena *a = rq->arena;
    struct json *servers = json_obj(a), *voters = json_arr(a), *non_voters = json_arr(a);

    for (size_t i = 0; i < all->n; i++) {
        const struct cluster_member *m = &all->members[i];
        struct slice name = arena_fmt(a, "%s", m->name);
        json_set(servers, name,
                 describe_health(a, m, &report->members[i], m->id == report->self.id));
        if (m->suffrage != SUFFRAGE_STAGING)
            json_add(m->suffrage == SUFFRAGE_VOTER ? voters : non_voters, json_str(a, name));
    }
    out_bool(rq, "healthy", raft_report_is_healthy(report));
    out_i64(rq, "failure_tolerance", (int64_t)raft_report_failure_tolerance(report));
    out_fmt(rq, "leader", "%s", report->self.name);
    json_set_cstr(out(rq), "servers", servers);
    json_set_cstr(out(rq), "voters", voters);
    if (non_voters && non_voters->n)
        json_set_cstr(out(rq), "non_voters", non_voters);
    return 0;
}

/*
 * Other nodes.
 */

static int needs_cluster_addr(struct request *rq)
{
    if (raft_node_of(rq->vault))
        return 0;
    return req_fail(rq, 400,
                    "this server is one node, because its settings have no cluster_addr; set that "
                    "on every node of a cluster");
}

static const struct cluster_member *named_member(struct request *rq,
                                                 const struct raft_report *report)
{
    const struct cluster_member *m =
        membership_find_name(&report->membership, req_cstr(rq, "server_id"));

    return m && slice_eq_str(req_str(rq, "server_id"), m->name) ? m : NULL;
}

static int remove_member(struct request *rq)
{
    cleanup_free struct raft_report *report = report_of(rq);
    const struct cluster_member *m = named_member(rq, report);
    struct err e = {0};

    if (!m) { /* Vault does not fail either, and scripts repeat a removal. */
        req_warn(rq, "no member has the id \"%s\", so none was removed", req_cstr(rq, "server_id"));
        return 0;
    }
    place_wait(rq->vault, true);
    int r = raft_node_remove(raft_node_of(rq->vault), m->id, &e);
    place_wait(rq->vault, false);
    return r == ERR_CONFIG ? req_fail(rq, 400, "%s", e.msg) : r;
}

static int remove_peer(struct request *rq)
{
    cleanup_free struct raft_report *report = report_of(rq);

    if (!req_str(rq, "server_id").n)
        return req_fail(rq, 400, "no server id provided");
    if (report->self.id) {
        rq->then = remove_member;
        return 0;
    }
    if (named_member(rq, report))
        return req_fail(rq, 400, "this server is the only node and cannot be removed");
    return req_fail(rq, 400, "no node of the id \"%s\": there is one, \"%s\"",
                    req_cstr(rq, "server_id"), report->self.name);
}

static int join(struct request *rq)
{
    int r = needs_cluster_addr(rq);

    return r < 0 ? r : join_write(rq);
}

/*
 * The autopilot's settings.
 */

static struct json *autopilot_value(struct request *rq, const struct field *f)
{
    if (f->type == F_BOOL)
        return json_bool(rq->arena, req_bool(rq, f->name));
    if (f->type == F_INT)
        return json_i64(rq->arena, req_int(rq, f->name));
    return json_str(rq->arena, duration_text(rq->arena, req_seconds(rq, f->name)));
}

static int read_autopilot(struct request *rq)
{
    struct json *stored;
    int r = view_get_json(&rq->root, SLICE_LIT(AUTOPILOT_PATH), &stored);

    if (r < 0 && r != -ENOENT)
        return r;
    for (const struct field *f = autopilot_fields; f->name; f++) {
        const struct json *v = r == 0 ? json_get(stored, f->name) : NULL;
        out_json(rq, f->name, v ? v : autopilot_value(rq, f));
    }
    return 0;
}

/* A server that is alone takes any settings, as earlier releases did, and removes nobody by them.
 */
static int check_autopilot(struct request *rq)
{
    struct autopilot_conf c;
    int r = autopilot_conf_load(rq, &c);

    if (r < 0)
        return r;
    const char *wrong =
        !c.last_contact_ns ? "last_contact_threshold must be at least 1s"
        : c.cleanup_dead_servers && c.min_quorum < AUTOPILOT_MIN_QUORUM
            ? "min_quorum must be set when cleanup_dead_servers is set and it should at least be 3"
        : c.cleanup_dead_servers && c.dead_ns < AUTOPILOT_DEAD_MIN_NS
            ? "dead_server_last_contact_threshold should not be set to less than 1m"
            : NULL;
    if (wrong && !cluster_is_alone(rq->vault->cluster))
        return req_fail(rq, 400, "%s", wrong);
    if (wrong)
        req_warn(rq, "%s", wrong);
    return 0;
}

static void reload_autopilot(void *node)
{
    raft_node_reload_autopilot(node);
}

static int write_autopilot(struct request *rq)
{
    struct json *stored;
    int r = view_get_json(&rq->root, SLICE_LIT(AUTOPILOT_PATH), &stored);

    if (r == -ENOENT)
        stored = json_obj(rq->arena);
    else if (r < 0)
        return r;
    for (const struct field *f = autopilot_fields; f->name; f++)
        if (req_given(rq, f->name))
            json_set_cstr(stored, f->name, autopilot_value(rq, f));
    if (raft_node_of(rq->vault))
        request_on_done(rq, reload_autopilot, raft_node_of(rq->vault));
    r = view_put_json(&rq->root, SLICE_LIT(AUTOPILOT_PATH), stored);
    return r < 0 ? r : check_autopilot(rq);
}

static const struct field join_fields[] = {
    {"leader_api_addr", F_STR, NULL, "The API of any unsealed node of the cluster"},
    {"leader_ca_cert", F_STR, NULL, "To verify it by"},
    {"leader_client_cert", F_STR, NULL, "To be verified by"},
    {"leader_client_key", F_STR, NULL, "Its key"},
    {"leader_tls_servername", F_STR, NULL, "The name the leader's certificate bears"},
    {"auto_join", F_STR, NULL, "Not supported"},
    {"auto_join_scheme", F_STR, NULL, "Only for auto_join"},
    {"auto_join_port", F_INT, NULL, "Only for auto_join"},
    {"retry", F_BOOL, NULL, "In the background, until it works"},
    {"non_voter", F_BOOL, NULL, "Without a vote"},
    {NULL, F_END}};
static const struct field peer_fields[] = {
    {"server_id", F_STR, NULL, "The node"}, {"dr_operation_token", F_STR}, {NULL, F_END}};
static const struct field challenge_fields[] = {
    {"server_id", F_STR, NULL, "The node that wants to join"},
    {"member_id", F_INT, NULL, "The random number by which Raft will know it"},
    {"challenge", F_STR, NULL, "As it was given"},
    {"answer", F_STR, NULL, "The proof that the node has the root key"},
    {"cluster_addr", F_STR, NULL, "Where it listens"},
    {"non_voter", F_BOOL, NULL, "Without a vote"},
    {NULL, F_END}};

const struct route raft_routes[] = {
    {"storage/raft/configuration", .read = read_members, .there = is_raft, .help = "The members"},
    {"storage/raft/autopilot/state", .read = autopilot_state, .there = is_raft,
     .help = "The health of the members"},
    {"storage/raft/autopilot/configuration", .read = read_autopilot, .write = write_autopilot,
     .fields = autopilot_fields, .there = is_raft,
     .help = "When members are healthy, promoted and removed"},
    {"storage/raft/remove-peer", .write = remove_peer, .fields = peer_fields, .there = is_raft,
     .help = "Removes a member"},
    {"storage/raft/join", .write = join, .fields = join_fields, .there = is_raft, .anon = true,
     .sealed_ok = true, .help = "Makes a node without data join a cluster"},
    {"storage/raft/bootstrap/challenge", .write = join_challenge, .precheck = needs_cluster_addr,
     .fields = challenge_fields, .there = is_raft, .anon = true,
     .help = "The first request of a node that joins"},
    {"storage/raft/bootstrap/answer", .write = join_answer, .precheck = needs_cluster_addr,
     .fields = challenge_fields, .there = is_raft, .anon = true,
     .help = "The second request of a node that joins"},
    {NULL}};
