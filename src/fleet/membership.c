#include "fleet/membership.h"

#include "fleet/access.h"
#include "fleet/client/etcd.h"
#include "fleet/kubernetes.h"
#include "fleet/registry.h"
#include "fleet/client/vault.h"

#define STEP_DOWN_WAIT_S 5 /* vault gives its requests two seconds to end. */

static int check_unsealed(struct fleet *f, struct err *e)
{
    const int state = vault_state(f, NULL, e);

    if (state < 0 || state == VAULT_UNSEALED)
        return MIN(state, 0);
    return err_say(e, ERR_SEALED, "vault on %s is sealed: type 'stead unseal' on a server",
                   f->self.name);
}

int membership_check_new(struct fleet *f, const struct machine *m, struct err *e)
{
    const int64_t judged_by = f->roster.settings.trust.serial;
    int r = check_unsealed(f, e) ?: registry_refresh(f, NULL, e);

    if (r == 0 && f->roster.settings.trust.serial != judged_by)
        return err_say(e, ERR_UNAVAILABLE, "the fleet's policy has changed meanwhile");
    if (r == 0 && settings_have_kubernetes(&f->roster.settings))
        r = kubernetes_check_address(m->address, e);
    return r ?: roster_check_new(&f->roster, m, e);
}

static const char *initial_cluster(struct fleet *f, const struct members *members)
{
    const char *list = "";

    for (const struct member *m = members->v; m < members->v + members->n; m++) {
        const char *name = *m->name ? m->name : text_fmt(&f->a, "%" PRIx64, m->id);
        roster_each_server (server, &f->roster)
            if (strcmp(etcd_peer_url(f, server), m->peer_url) == 0)
                name = server->name;
        list = text_join(&f->a, list, ",", text_fmt(&f->a, "%s=%s", name, m->peer_url));
    }
    return list;
}

static int revoke_all(struct fleet *f, const struct machine *m, struct err *e)
{
    const int r = access_revoke(f, m, e) ?: registry_check_not_replaced(f, m, e);

    return r ?: kubernetes_remove_node(f, m, e);
}

/* A removal on another server may have overtaken an admission, whose grants would then outlast it.
 * One that begins after the roster was read comes later than all grants. */
static int check_still_admitted(struct fleet *f, const struct machine *m,
                                const struct members *members, struct err *e)
{
    const struct machine *now = roster_find_key(&f->roster, m->key);
    const struct member *member = members_find(members, etcd_peer_url(f, m));
    int r = 0;

    if (now && !now->removing)
        return 0;
    if (member && !member->voter && m->role == ROLE_SERVER)
        r = etcd_remove_member(f, member->id, e);
    r = r ?: revoke_all(f, m, e);
    if (r < 0 && r != ERR_NOT_FOUND)
        return r;
    return err_say(e, ERR_IN_USE, "the machine %s is being removed", m->name);
}

int membership_admit(struct fleet *f, struct machine *m, const char *cert, struct err *e)
{
    struct members members = {0};
    int r = membership_check_new(f, m, e);

    m->sealed = m->role == ROLE_SERVER;
    r = r == 0 ? registry_add_machine(f, m, e) : MIN(r, 0);
    r = r ?: access_grant_etcd(f, m, e) ?: registry_check_not_replaced(f, m, e);
    r = r ?: access_grant_vault(f, m, cert, e);
    r = r ?: kubernetes_add_node(f, m, e);
    if (r == 0 && m->role == ROLE_SERVER) {
        r = etcd_members(f, &members, e);
        if (r == 0 && !members_find(&members, etcd_peer_url(f, m)))
            r = etcd_add_learner(f, m, e);
    }
    r = r ?: registry_refresh(f, &members, e) ?: check_still_admitted(f, m, &members, e);
    if (r == 0 && m->role == ROLE_SERVER)
        f->initial_cluster = initial_cluster(f, &members);
    return r;
}

/* What the removal of a machine involves. */
struct removal {
    struct machine *machine;
    const struct machine *staying; /* This server, if the removal of another has yet to begin. */
    struct members members;
    struct member *member;    /* NULL for a worker, and once it has been removed. */
    struct member *successor; /* The learner that takes over from the only voter, or NULL. */
    bool has_raft_node;       /* In vault. */
};

/* A vault with Raft storage has a quorum of its own. A new node votes after ten seconds. */
static int check_vault_without(struct fleet *f, const struct machine *m, struct removal *ret,
                               struct err *e)
{
    struct members nodes = {0};
    int r = check_unsealed(f, e);

    if (r < 0 || m->role != ROLE_SERVER || f->roster.settings.storage != STORAGE_RAFT)
        return r;
    r = vault_raft_members(f, &nodes, e);
    const struct member *node = members_find(&nodes, m->name);
    ret->has_raft_node = node;
    if (r < 0 || !node || quorum_check_removal(&nodes, node, e) == 0)
        return r;
    for (size_t i = 0; i < nodes.n; i++)
        if (nodes.v[i].up && !nodes.v[i].voter)
            return err_say(e, ERR_UNAVAILABLE, "vault on %s does not vote yet", nodes.v[i].name);
    return err_wrap(e, ERR_CONFIG, "vault");
}

static int prepare_removal(struct fleet *f, const char *name, struct removal *ret, struct err *e)
{
    *ret = (struct removal){0};
    const int r = registry_refresh(f, &ret->members, e);

    if (r < 0)
        return r;
    ret->machine = roster_find_name(&f->roster, name);
    if (!ret->machine)
        return err_say(e, ERR_NOT_FOUND, "the fleet has no machine %s", name);
    /* Servers that leave at the same time must not all remove each other. */
    if (ret->machine->role == ROLE_SERVER && !ret->machine->removing) {
        ret->staying = roster_find_key(&f->roster, f->self.key);
        if (!ret->staying || ret->staying->removing)
            return err_say(e, ERR_IN_USE,
                           "%s is being removed itself, so it removes no other server",
                           f->self.name);
    }
    if (ret->machine->role == ROLE_SERVER)
        ret->member = members_find(&ret->members, etcd_peer_url(f, ret->machine));
    if (!ret->member || !ret->member->voter)
        return check_vault_without(f, ret->machine, ret, e);
    etcd_probe_members(f, &ret->members);
    for (size_t i = 0; i < ret->members.n && quorum_count_voters(&ret->members) == 1; i++)
        if (!ret->members.v[i].voter && ret->members.v[i].up) {
            ret->successor = &ret->members.v[i];
            ret->successor->voter = true;
        }
    if (quorum_check_removal(&ret->members, ret->member, e) < 0)
        return ERR_CONFIG;
    return check_vault_without(f, ret->machine, ret, e);
}

int membership_check_removal(struct fleet *f, const char *name, struct err *e)
{
    struct removal removal;

    return prepare_removal(f, name, &removal, e);
}

static bool is_known_as_active(struct fleet *f, const struct machine *m)
{
    struct json *leader = NULL;

    return vault_call_anonymous(f, "GET", "sys/leader", NULL, &leader, &(struct err){0}) == 0 &&
           slice_eq_str(json_get_str(leader, "leader_address"),
                        text_url(&f->a, m->address, PORT_VAULT));
}

static int check_stepped_down(struct fleet *f, void *machine, struct err *e)
{
    return is_known_as_active(f, machine) ? ERR_UNAVAILABLE : 0;
}

/* A vault that has lost its user in etcd cannot release its lock there, and no other would become
 * active until the lock has expired. This only shortens a pause, so the removal goes on whatever
 * that vault does. */
static void step_down_vault(struct fleet *f, struct machine *m)
{
    struct err e = {0};

    if (m->role == ROLE_SERVER && f->roster.settings.storage == STORAGE_ETCD &&
        is_known_as_active(f, m) && vault_call(f, "PUT", "sys/step-down", NULL, NULL, &e) == 0)
        (void)fleet_retry(f, STEP_DOWN_WAIT_S, check_stepped_down, m, &e);
}

int membership_remove(struct fleet *f, const struct machine *which, struct err *e)
{
    const char *name = which->name;
    struct removal removal;
    int r = prepare_removal(f, name, &removal, e);
    struct machine *m = removal.machine;

    assert(strcmp(name, f->self.name) != 0);
    if (r < 0)
        return r;
    /* Another server has completed the removal, and a replacement has taken the name. */
    if (strcmp(m->key, which->key) != 0)
        return err_say(e, ERR_NOT_FOUND, "%s has been replaced meanwhile", name);
    if (!m->removing) {
        m->removing = true;
        r = removal.staying ? registry_put_machine_if(f, m, removal.staying, e)
                            : registry_put_machine(f, m, e);
    }
    /* This worker may be the one that fills etcd, and would do so again. */
    if (r == ERR_NO_SPACE && m->role == ROLE_WORKER)
        return access_revoke_etcd(f, m, e)
                   ?: err_say(e, ERR_CONFIG,
                              "etcd is full, so %s has only lost its users in etcd: make room, and "
                              "type 'stead etcdctl alarm disarm'",
                              name);
    if (r == 0)
        step_down_vault(f, m);
    if (r == 0 && removal.successor)
        r = etcd_promote(f, removal.successor->id, e) ?: registry_refresh(f, NULL, e);
    if (r == 0 && removal.has_raft_node)
        r = vault_call(f, "POST", "sys/storage/raft/remove-peer",
                       text_object(&f->a, "server_id", name, NULL), NULL, e);
    if (r == 0 && removal.member)
        r = etcd_remove_member(f, removal.member->id, e);
    r = r ?: revoke_all(f, m, e);
    if (r == 0 && settings_have_service(&f->roster.settings, "flannel"))
        r = registry_release_subnets(f, m, e);
    return r ?: registry_delete_machine(f, m, e) ?: registry_refresh(f, NULL, e);
}

int membership_promote(struct fleet *f, struct err *e)
{
    for (;;) {
        struct members members = {0};
        int r = registry_refresh(f, &members, e);
        if (r < 0)
            return r;
        etcd_probe_members(f, &members);
        /* A server on its way out must not be given a vote. */
        roster_each_server (m, &f->roster) {
            struct member *member = members_find(&members, etcd_peer_url(f, m));
            if (member && m->removing)
                member->up = false;
        }
        const struct member *next = quorum_next_voter(&members);
        r = next ? etcd_promote(f, next->id, e) : 0;
        if (r < 0 || !next)
            return r;
    }
}
