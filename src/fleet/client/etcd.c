#include "fleet/client/etcd.h"

#include "base/clock.h"
#include "etcd-client/client_check.h"
#include "fleet/cluster/registry.h"
#include "fleet/core/identity.h"
#include "wire/etcd_range.h"

#define CLIENT_FILE PKI_DIR "/client.pem"
#define DIAL_NS     (3 * NS_PER_S)
#define REQUEST_NS  (5 * NS_PER_S)
/* The timeout of a status request. It allows for one lost packet. */
#define STATUS_NS (1200 * NS_PER_MS)

static const struct client_conf with_certificate = {
    .cacert = CA_FILE, .cert = CLIENT_FILE, .key = CLIENT_FILE};

static const char *client_url(struct fleet *f, const char *address)
{
    return text_url(&f->a, address, PORT_ETCD);
}

/* Recognizes an etcd that is not the fleet's cluster by its having neither the fleet's settings nor
 * authentication. One of these alone could be an operator's mistake in the real cluster. Cluster
 * ids prove nothing: a second cluster may have the same ones, and a restore changes them. */
static int is_second(struct client *c, struct err *e)
{
    const Etcdserverpb__AuthStatusRequest ask = ETCDSERVERPB__AUTH_STATUS_REQUEST__INIT;
    const struct slice key = SLICE_LIT(REGISTRY_PREFIX "settings");
    Etcdserverpb__RangeRequest q = ETCDSERVERPB__RANGE_REQUEST__INIT;
    cleanup_response Etcdserverpb__RangeResponse *found = NULL;
    cleanup_response Etcdserverpb__AuthStatusResponse *auth = NULL;
    struct err why = {0};

    q.key = PB_BYTES(key);
    q.serializable = q.count_only = true;
    int r =
        client_call(c, "/etcdserverpb.KV/Range", &q.base, &etcdserverpb__range_response__descriptor,
                    false, (ProtobufCMessage **)&found, NULL, &why);
    /* A worker may not read the settings key, so a refusal proves that authentication is on. A
     * cluster with the alarm CORRUPT serves no reads, but must stay reachable for its repair. */
    if (r == ERR_PERMISSION_DENIED || r == ERR_CORRUPT || (r == 0 && found->count))
        return 0;
    if (r == 0)
        r = client_call(c, "/etcdserverpb.Auth/AuthStatus", &ask.base,
                        &etcdserverpb__auth_status_response__descriptor, false,
                        (ProtobufCMessage **)&auth, NULL, &why);
    return r == 0 ? !auth->enabled : err_say(e, r, "%s", why.msg);
}

static int check_connection(struct client *c, void *fleet, struct err *e)
{
    const int r = is_second(c, e);

    if (r <= 0)
        return r;
    ((struct fleet *)fleet)->met_second_etcd = true;
    return err_say(e, ERR_UNAVAILABLE, "at %s, " SECOND_ETCD, client_endpoint(c));
}

static int new_client(struct fleet *f, const char *address, uint64_t timeout_ns,
                      struct client **ret, struct err *e)
{
    const char *endpoints[] = {client_url(f, address), NULL};
    struct client_conf conf = with_certificate;

    conf.endpoints = endpoints;
    conf.dial_timeout_ns = conf.command_timeout_ns = timeout_ns;
    return client_new(&conf, ret, e);
}

int etcd_is_second(struct fleet *f, const char *address, struct err *e)
{
    return etcd_examine(f, address, NULL, e);
}

int etcd_examine(struct fleet *f, const char *address, Etcdserverpb__StatusResponse **ret,
                 struct err *e)
{
    const Etcdserverpb__StatusRequest q = ETCDSERVERPB__STATUS_REQUEST__INIT;
    struct client *client = NULL;
    const int r = new_client(f, address, DIAL_NS, &client, e) ?: is_second(client, e);

    if (r == 0 && ret)
        (void)client_call(client, "/etcdserverpb.Maintenance/Status", &q.base,
                          &etcdserverpb__status_response__descriptor, false,
                          (ProtobufCMessage **)ret, NULL, e);
    client_free(client);
    return r;
}

int etcd_connect(struct fleet *f, struct kv **ret, struct err *e)
{
    const char *endpoints[SERVERS_MAX + 1] = {0};
    struct client_conf conf = with_certificate;
    size_t n = 0;

    if (f->etcd) {
        *ret = f->etcd;
        return 0;
    }
    conf.cert = conf.key = f->etcd_cert ?: CLIENT_FILE;
    roster_each_server (m, &f->roster) {
        if (!m->voter || n == SERVERS_MAX)
            continue;
        endpoints[n++] = client_url(f, m->address);
        if (strcmp(m->name, f->self.name) == 0) {
            const char *own = endpoints[n - 1];
            endpoints[n - 1] = endpoints[0];
            endpoints[0] = own;
        }
    }
    if (n == 0)
        return err_say(e, ERR_UNAVAILABLE, "no voter of etcd is known");
    conf.endpoints = endpoints;
    conf.user = f->etcd_user;
    conf.password = f->etcd_password;
    conf.dial_timeout_ns = DIAL_NS;
    conf.command_timeout_ns = REQUEST_NS;
    conf.waits_for_handshake = true;
    const int r = kv_new(&conf, KV_V3, &f->etcd, e);
    if (r == 0 && f->stage != STAGE_FOUNDING)
        client_set_check(kv_client(f->etcd), check_connection, f);
    *ret = f->etcd;
    return r;
}

void etcd_take_connection(struct fleet *f, struct fleet *from)
{
    assert(!f->etcd && !from->etcd_user);
    f->etcd = take_ptr(&from->etcd);
    if (f->etcd)
        client_set_check(kv_client(f->etcd), check_connection, f);
}

void etcd_disconnect(struct fleet *f)
{
    kv_free(take_ptr(&f->etcd));
}

int etcd_call(struct fleet *f, const char *method, const ProtobufCMessage *request,
              const ProtobufCMessageDescriptor *type, void *ret_response, struct err *e)
{
    cleanup_response ProtobufCMessage *unwanted = NULL;
    struct kv *kv = NULL;
    int r = etcd_connect(f, &kv, e);

    if (r < 0)
        return r;
    r = client_call(kv_client(kv), text_fmt(&f->a, "/etcdserverpb.%s", method), request, type,
                    false, ret_response ?: &unwanted, NULL, e);
    if (fleet_is_transient(r))
        client_leave_endpoint(kv_client(kv));
    return r < 0 ? err_wrap(e, r, "etcd's %s", strchr(method, '/') + 1) : 0;
}

Etcdserverpb__Compare etcd_is_unchanged(struct slice key, int64_t revision)
{
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT;

    compare.key = PB_BYTES(key);
    compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    compare.mod_revision = revision;
    return compare;
}

int etcd_status(struct fleet *f, const char *address, Etcdserverpb__StatusResponse **ret,
                struct err *e)
{
    const Etcdserverpb__StatusRequest q = ETCDSERVERPB__STATUS_REQUEST__INIT;
    struct client *client = NULL;
    int r = new_client(f, address, STATUS_NS, &client, e);

    r = r
            ?: client_call(client, "/etcdserverpb.Maintenance/Status", &q.base,
                           &etcdserverpb__status_response__descriptor, false,
                           (ProtobufCMessage **)ret, NULL, e);
    client_free(client);
    return r;
}

int etcd_quotas(struct fleet *f, const char *address, Steadpb__QuotasResponse **ret, struct err *e)
{
    struct client *client = NULL;
    const int r = new_client(f, address, STATUS_NS, &client, e) ?: quota_list(client, ret, e);

    client_free(client);
    return r;
}

/* protobuf-c wants strings that are not const, although it only reads them. */
static char *pb_string(const char *s)
{
    return (char *)(uintptr_t)s;
}

static int unless(int r, int harmless)
{
    return r == harmless ? 0 : r;
}

const char *etcd_peer_url(struct fleet *f, const struct machine *m)
{
    return text_url(&f->a, m->address, PORT_ETCD_PEER);
}

int etcd_members(struct fleet *f, struct members *ret, struct err *e)
{
    Etcdserverpb__MemberListRequest q = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    cleanup_response Etcdserverpb__MemberListResponse *list = NULL;

    q.linearizable = true;
    const int r = etcd_call(f, "Cluster/MemberList", &q.base,
                            &etcdserverpb__member_list_response__descriptor, &list, e);
    if (r < 0)
        return r;
    *ret = (struct members){arena_alloc(&f->a, list->n_members * sizeof *ret->v), list->n_members};
    assert(ret->v);
    for (size_t i = 0; i < ret->n; i++) {
        const Etcdserverpb__Member *m = list->members[i];
        ret->v[i] = (struct member){
            .id = m->id,
            .name = text_copy(&f->a, slice_str(m->name)),
            .peer_url = text_copy(&f->a, slice_str(m->n_peerurls ? m->peerurls[0] : "")),
            .voter = !m->islearner};
    }
    return 0;
}

void etcd_probe_members(struct fleet *f, struct members *all)
{
    roster_each_server (server, &f->roster) {
        struct member *m = members_find(all, etcd_peer_url(f, server));
        cleanup_response Etcdserverpb__StatusResponse *status = NULL;
        struct err ignored = {0};
        /* The member's id and cluster are checked too, because another cluster's member may have
         * taken over the address. */
        if (m && *m->name && etcd_status(f, server->address, &status, &ignored) == 0)
            m->up = status->leader && status->header && status->header->member_id == m->id &&
                    etcd_is_second(f, server->address, &ignored) == 0;
    }
}

int etcd_add_learner(struct fleet *f, const struct machine *m, struct err *e)
{
    Etcdserverpb__MemberAddRequest q = ETCDSERVERPB__MEMBER_ADD_REQUEST__INIT;
    char *url = pb_string(etcd_peer_url(f, m));

    q.peerurls = &url;
    q.n_peerurls = 1;
    q.islearner = true;
    const int r = etcd_call(f, "Cluster/MemberAdd", &q.base,
                            &etcdserverpb__member_add_response__descriptor, NULL, e);
    /* etcd takes a further learner only once it has heard which release each member runs. */
    if (r == ERR_TOO_MANY_LEARNERS)
        return err_say(e, ERR_UNAVAILABLE,
                       "etcd has not heard from the server that joined last; if that one does not "
                       "finish, remove it with 'stead remove'");
    return unless(r, ERR_PEER_URL_EXISTS);
}

int etcd_promote(struct fleet *f, uint64_t id, struct err *e)
{
    Etcdserverpb__MemberPromoteRequest q = ETCDSERVERPB__MEMBER_PROMOTE_REQUEST__INIT;

    q.id = id;
    const int r = etcd_call(f, "Cluster/MemberPromote", &q.base,
                            &etcdserverpb__member_promote_response__descriptor, NULL, e);
    return r == ERR_LEARNER_NOT_READY ? ERR_UNAVAILABLE : unless(r, ERR_NOT_LEARNER);
}

int etcd_remove_member(struct fleet *f, uint64_t id, struct err *e)
{
    Etcdserverpb__MemberRemoveRequest q = ETCDSERVERPB__MEMBER_REMOVE_REQUEST__INIT;

    q.id = id;
    return unless(etcd_call(f, "Cluster/MemberRemove", &q.base,
                            &etcdserverpb__member_remove_response__descriptor, NULL, e),
                  ERR_MEMBER_NOT_FOUND);
}

int etcd_set_peer_url(struct fleet *f, uint64_t id, const char *url, struct err *e)
{
    Etcdserverpb__MemberUpdateRequest q = ETCDSERVERPB__MEMBER_UPDATE_REQUEST__INIT;
    char *urls[] = {pb_string(url)};

    q.id = id;
    q.peerurls = urls;
    q.n_peerurls = 1;
    return etcd_call(f, "Cluster/MemberUpdate", &q.base,
                     &etcdserverpb__member_update_response__descriptor, NULL, e);
}

int etcd_add_user(struct fleet *f, const char *user, const char *role, struct err *e)
{
    Etcdserverpb__AuthUserAddRequest add;
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;

    etcdserverpb__auth_user_add_request__init(&add);
    options.no_password = true;
    add.options = &options;
    add.name = pb_string(user);
    const int r = etcd_call(f, "Auth/UserAdd", &add.base,
                            &etcdserverpb__auth_user_add_response__descriptor, NULL, e);
    return unless(r, ERR_USER_EXISTS) ?: etcd_grant_role(f, user, role, e);
}

int etcd_grant_role(struct fleet *f, const char *user, const char *role, struct err *e)
{
    Etcdserverpb__AuthUserGrantRoleRequest q;

    etcdserverpb__auth_user_grant_role_request__init(&q);
    q.user = pb_string(user);
    q.role = pb_string(role);
    return etcd_call(f, "Auth/UserGrantRole", &q.base,
                     &etcdserverpb__auth_user_grant_role_response__descriptor, NULL, e);
}

static struct json *set_of(struct fleet *f, char *const *names, size_t n)
{
    struct json *set = json_obj(&f->a);

    for (size_t i = 0; i < n; i++)
        json_set_cstr(set, text_fmt(&f->a, "%s", names[i]), json_null(&f->a));
    return set;
}

int etcd_list_users(struct fleet *f, const struct json **ret, struct err *e)
{
    const Etcdserverpb__AuthUserListRequest q = ETCDSERVERPB__AUTH_USER_LIST_REQUEST__INIT;
    cleanup_response Etcdserverpb__AuthUserListResponse *list = NULL;
    const int r = etcd_call(f, "Auth/UserList", &q.base,
                            &etcdserverpb__auth_user_list_response__descriptor, (void *)&list, e);

    *ret = r < 0 ? NULL : set_of(f, list->users, list->n_users);
    return r;
}

int etcd_list_roles(struct fleet *f, const struct json **ret, struct err *e)
{
    const Etcdserverpb__AuthRoleListRequest q = ETCDSERVERPB__AUTH_ROLE_LIST_REQUEST__INIT;
    cleanup_response Etcdserverpb__AuthRoleListResponse *list = NULL;
    const int r = etcd_call(f, "Auth/RoleList", &q.base,
                            &etcdserverpb__auth_role_list_response__descriptor, (void *)&list, e);

    *ret = r < 0 ? NULL : set_of(f, list->roles, list->n_roles);
    return r;
}

int etcd_remove_user(struct fleet *f, const char *user, struct err *e)
{
    Etcdserverpb__AuthUserDeleteRequest q;

    etcdserverpb__auth_user_delete_request__init(&q);
    q.name = pb_string(user);
    return unless(etcd_call(f, "Auth/UserDelete", &q.base,
                            &etcdserverpb__auth_user_delete_response__descriptor, NULL, e),
                  ERR_USER_NOT_FOUND);
}

static struct slice prefix_end(struct fleet *f, struct slice prefix)
{
    cleanup_free uint8_t *room = xmalloc(prefix.n);

    return slice_str(text_copy(&f->a, etcd_prefix_end(prefix, room)));
}

static Authpb__Permission__Type permission_type(bool write)
{
    return write ? AUTHPB__PERMISSION__TYPE__READWRITE : AUTHPB__PERMISSION__TYPE__READ;
}

static int grant_range(struct fleet *f, const char *role, struct slice key, struct slice end,
                       bool write, struct err *e)
{
    Etcdserverpb__AuthRoleGrantPermissionRequest grant;
    Authpb__Permission permission = AUTHPB__PERMISSION__INIT;

    etcdserverpb__auth_role_grant_permission_request__init(&grant);
    permission.permtype = permission_type(write);
    permission.key = PB_BYTES(key);
    permission.range_end = PB_BYTES(end);
    grant.name = pb_string(role);
    grant.perm = &permission;
    return etcd_call(f, "Auth/RoleGrantPermission", &grant.base,
                     &etcdserverpb__auth_role_grant_permission_response__descriptor, NULL, e);
}

int etcd_grant(struct fleet *f, const struct etcd_right *right, struct err *e)
{
    Etcdserverpb__AuthRoleAddRequest add;
    Etcdserverpb__AuthRoleRevokePermissionRequest whole;
    const struct slice key = slice_str(right->prefix), end = prefix_end(f, key);

    etcdserverpb__auth_role_add_request__init(&add);
    add.name = pb_string(right->role);
    int r = unless(etcd_call(f, "Auth/RoleAdd", &add.base,
                             &etcdserverpb__auth_role_add_response__descriptor, NULL, e),
                   ERR_ROLE_EXISTS);
    if (!right->read_only)
        return r ?: grant_range(f, right->role, key, end, right->write, e);

    /* The three parts of the prefix are granted before the whole prefix is revoked, so that no
     * client is refused meanwhile. */
    const struct slice part = slice_str(right->read_only), part_end = prefix_end(f, part);
    r = r ?: grant_range(f, right->role, part_end, end, right->write, e);
    r = r ?: grant_range(f, right->role, part, part_end, false, e);
    r = r ?: grant_range(f, right->role, key, part, right->write, e);
    etcdserverpb__auth_role_revoke_permission_request__init(&whole);
    whole.role = add.name;
    whole.key = PB_BYTES(key);
    whole.range_end = PB_BYTES(end);
    r = r
            ?: etcd_call(f, "Auth/RoleRevokePermission", &whole.base,
                         &etcdserverpb__auth_role_revoke_permission_response__descriptor, NULL, e);
    return unless(r, ERR_PERM_NOT_GRANTED);
}

int etcd_is_granted(struct fleet *f, const struct etcd_right *right, struct err *e)
{
    Etcdserverpb__AuthRoleGetRequest q;
    cleanup_response Etcdserverpb__AuthRoleGetResponse *role = NULL;
    const struct slice key = slice_str(right->prefix), end = prefix_end(f, key);

    etcdserverpb__auth_role_get_request__init(&q);
    q.role = pb_string(right->role);
    const int r = etcd_call(f, "Auth/RoleGet", &q.base,
                            &etcdserverpb__auth_role_get_response__descriptor, (void *)&role, e);
    for (size_t i = 0; r == 0 && i < role->n_perm; i++) {
        const Authpb__Permission *p = role->perm[i];
        if (p->permtype == permission_type(right->write) && slice_eq(pb_slice(p->key), key) &&
            slice_eq(pb_slice(p->range_end), end))
            return 1;
    }
    return unless(r, ERR_ROLE_NOT_FOUND);
}

int etcd_narrow(struct fleet *f, const struct etcd_right *right, struct err *e)
{
    const int r = etcd_is_granted(f, right, e);

    return r > 0 ? etcd_grant(f, right, e) : r;
}

int etcd_remove_role(struct fleet *f, const char *role, struct err *e)
{
    Etcdserverpb__AuthRoleDeleteRequest q;

    etcdserverpb__auth_role_delete_request__init(&q);
    q.role = pb_string(role);
    return unless(etcd_call(f, "Auth/RoleDelete", &q.base,
                            &etcdserverpb__auth_role_delete_response__descriptor, NULL, e),
                  ERR_ROLE_NOT_FOUND);
}

int etcd_enable_auth(struct fleet *f, struct err *e)
{
    const Etcdserverpb__AuthEnableRequest q = ETCDSERVERPB__AUTH_ENABLE_REQUEST__INIT;

    return etcd_add_user(f, "root", "root", e)
               ?: etcd_call(f, "Auth/AuthEnable", &q.base,
                            &etcdserverpb__auth_enable_response__descriptor, NULL, e);
}
