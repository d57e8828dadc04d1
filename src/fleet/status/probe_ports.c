/*
 * The probe of the ports at which the fleet's services listen. Only the operator knows which of
 * them should be open. So it demands those that have been open before, and each new listener of
 * vulcand, which was made for clients.
 */
#include "fleet/status/probe.h"

#include <pwd.h>

#include "fleet/network/sockets.h"

#define BALANCER_USER "stead-vulcand"
/* A port that has never been open is tried only this often, because each try keeps a peer
 * waiting. */
#define CLOSED_KEPT_S 600
/* The limit on recorded ports, beyond which the record begins again. A port stays in it while
 * nothing listens there, as during a boot, so only ports that keep changing could exceed this. */
#define RECORDED_MAX 256

/* The users whose listening ports are probed. skydns is left out, because clients use the skydns of
 * their own machine. */
static const char *const service_users[] = {BALANCER_USER, "stead-etcd", "stead-vault", KUBE_USER};

/* Gives one of service_users, or NULL. Returns 0 or a negated errno. */
static int find_service_user(uid_t uid, const char **ret)
{
    struct passwd entry, *found = NULL;
    char room[4096];
    const int r = getpwuid_r(uid, &entry, room, sizeof room, &found);

    *ret = NULL;
    for (size_t i = 0; found && i < ARRAY_LEN(service_users); i++)
        if (strcmp(found->pw_name, service_users[i]) == 0)
            *ret = service_users[i];
    return -r;
}

/* Whether a listener at that address takes connections to the machine's address in the fleet. */
static bool serves_peers(const struct fleet *f, const struct ip *address)
{
    const struct ip any = {address->family};
    struct ip own = {0};

    return ip_eq(address, &any) ||
           (ip_parse(slice_str(f->self.address), &own) == 0 && ip_eq(address, &own));
}

static int add_listeners(struct fleet *f, struct json *ports, struct err *e)
{
    const struct listening_socket *it = NULL;
    const int r = sockets_list(&f->a, &it, e);

    for (; r == 0 && it; it = it->next) {
        const char *user;
        if (it->is_udp || !serves_peers(f, &it->address))
            continue;
        const int found = find_service_user(it->uid, &user);
        if (found < 0)
            return err_set(e, found, "look up the user of the port %u", it->port);
        if (user)
            json_set_cstr(ports, text_fmt(&f->a, "%u", it->port), json_cstr(&f->a, user));
    }
    return r;
}

/* The record has true for a port that has been open, and otherwise the time of the last attempt.
 * Each port in `due` says whether it has to be open. An empty record accepts all as they are. */
static int choose_ports(struct fleet *f, const struct json *known, struct json *due, struct err *e)
{
    struct json *all = json_obj(&f->a);

    json_set_cstr(all, text_fmt(&f->a, "%d", PORT_AGENT), json_null(&f->a));
    const int r = add_listeners(f, all, e);
    json_each (port, all) {
        const char *number = text_copy(&f->a, port->key);
        const int64_t tried_s = json_get_i64(known, number, 0);
        const bool is_recent = tried_s <= fleet_now_s() && tried_s > fleet_now_s() - CLOSED_KEPT_S;
        const bool is_new_listener =
            known->n && !json_get(known, number) && slice_eq_str(port->text, BALANCER_USER);
        const bool is_demanded = is_new_listener || json_get_bool(known, number, false);
        if (is_demanded || !is_recent)
            json_set(due, port->key, json_bool(&f->a, is_demanded));
    }
    return r;
}

/* Updates the record. Returns the ports that have to be open and are not, or "". */
static const char *compare(struct fleet *f, struct json *known, const struct json *due,
                           const struct json *found)
{
    const char *lost = "";

    json_each (port, due) {
        const char *number = text_copy(&f->a, port->key);
        if (json_get_bool(found, number, false))
            json_set_cstr(known, number, json_bool(&f->a, true));
        else if (json_get_bool(due, number, false))
            lost = text_join(&f->a, lost, ", ", number);
        else
            json_set_cstr(known, number, json_i64(&f->a, fleet_now_s()));
    }
    return lost;
}

/* A firewall may open more ports to servers than to workers, so each role has its own record. */
static enum probe_state ask_for_ports(struct fleet *f, const struct machine *m,
                                      uint64_t deadline_ns, struct err *e)
{
    struct json *record = json_obj(&f->a), *body = json_obj(&f->a), *due = json_obj(&f->a),
                *response = NULL;
    const int unread = fleet_read_json(f, PORTS_FILE, &record, e);

    /* A new record would accept the ports that a restart has closed. */
    if (unread < 0 && unread != -ENOENT) {
        err_say(e, unread, "%s; 'stead ready --accept' begins a new record", e->msg);
        return PROBE_UNKNOWN;
    }
    struct json *known = json_get(record, role_names[m->role]);
    if (!known || known->kind != JSON_OBJ || known->n > RECORDED_MAX) {
        known = json_obj(&f->a);
        json_set_cstr(record, role_names[m->role], known);
    }
    json_set_cstr(body, "ports", due);
    const int r =
        choose_ports(f, known, due, e) ?: probe_ask_peer(f, m, body, deadline_ns, &response, e);
    if (r < 0)
        return r == ERR_UNIMPLEMENTED ? PROBE_NONE : PROBE_UNKNOWN;
    const char *lost = compare(f, known, due, json_get(response, "ports"));
    if (*lost) {
        err_say(e, ERR_UNAVAILABLE, "%s cannot reach TCP port %s", m->name, lost);
        return PROBE_FAILED;
    }
    /* A failed write is ignored, because a full or read-only disk is reported separately. */
    (void)fleet_write_record(f, PORTS_FILE, record, NULL);
    return PROBE_OK;
}

/* The first peer that responds decides, because clients on that machine would fail as well. */
enum probe_state probe_ports(struct fleet *f, uint64_t deadline_ns, struct err *e)
{
    enum probe_state worst = PROBE_NONE;

    for (size_t i = 0; probe_peer(f, PEERS_SERVERS, i); i++) {
        struct err why = {0};
        const enum probe_state state =
            ask_for_ports(f, probe_peer(f, PEERS_SERVERS, i), deadline_ns, &why);
        if (state == PROBE_NONE)
            continue;
        worst = state;
        err_say(e, ERR_UNAVAILABLE, "%s", why.msg);
        if (state != PROBE_UNKNOWN)
            break;
    }
    return worst;
}
