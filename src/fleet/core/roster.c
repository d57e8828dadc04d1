#include "fleet/core/roster.h"

#include "fleet/core/address.h"
#include "fleet/core/balancers.h"
#include "fleet/core/kube_rules.h"
#include "fleet/core/pod_network.h"

#define FORMAT_VERSION 1

const char *const role_names[] = {"worker", "server", NULL};
const char *const storage_names[] = {"etcd", "raft", NULL};

static int index_of(const char *const *names, const char *name)
{
    for (int i = 0; names[i]; i++)
        if (strcmp(names[i], name) == 0)
            return i;
    return -1;
}

static bool consists_of(const char *s, const char *characters)
{
    return s[strspn(s, characters)] == 0;
}

int machine_check_name(const char *name, struct err *e)
{
    const size_t n = strlen(name);

    if (n == 0 || n > MACHINE_NAME_MAX || name[0] == '-' || name[n - 1] == '-' ||
        !consists_of(name, "abcdefghijklmnopqrstuvwxyz0123456789-"))
        return err_say(e, ERR_USAGE,
                       "a machine's name has 1 to %d lower-case letters, digits and inner hyphens",
                       MACHINE_NAME_MAX);
    return 0;
}

int machine_check_address(const char *address, struct err *e)
{
    char canonical[IP_TEXT];
    struct ip ip;

    if (ip_parse(slice_str(address), &ip) < 0)
        return err_say(e, ERR_USAGE,
                       "a machine's address is an IP address, such as 10.0.0.1 or fd00::1");
    if (!address_is_reachable(&ip))
        return err_say(e, ERR_USAGE, "other machines cannot reach this one at %s", address);
    if (strcmp(ip_text(&ip, canonical), address) != 0)
        return err_say(e, ERR_USAGE, "write the address %s as %s", address, canonical);
    return 0;
}

int settings_check_dir(const char *dir, struct err *e)
{
    if (*dir != '/' ||
        !consists_of(dir, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._+-"))
        return err_say(
            e, ERR_USAGE,
            "Kubernetes' directory is an absolute path of letters, digits and / . _ + -");
    return 0;
}

int role_parse(const char *name, enum role *ret, struct err *e)
{
    const int i = index_of(role_names, name);

    if (i < 0)
        return err_say(e, ERR_USAGE, "a machine's role is server or worker");
    *ret = (enum role)i;
    return 0;
}

static bool is_fingerprint(const char *s)
{
    return strlen(s) == 64 && consists_of(s, "0123456789abcdef");
}

/* Whether a flag is present but not a boolean. Read as false, such a flag would lift a
 * restriction. */
static bool is_damaged_flag(const struct json *obj, const char *key)
{
    return json_get(obj, key) && json_get(obj, key)->kind != JSON_BOOL;
}

static const char *optional_text(struct arena *a, const struct json *obj, const char *name)
{
    return json_get(obj, name) ? text_member(a, obj, name) : NULL;
}

static void set_optional_text(struct arena *a, struct json *obj, const char *name, const char *text)
{
    if (text)
        json_set_cstr(obj, name, json_cstr(a, text));
    else
        json_remove(obj, slice_str(name));
}

int machine_read(struct arena *a, struct json *obj, struct machine *ret, struct err *e)
{
    const struct json *tpm = json_get(obj, "tpm");

    *ret = (struct machine){.name = text_member(a, obj, "name"),
                            .address = text_member(a, obj, "address"),
                            .key = text_member(a, obj, "key"),
                            .removing = json_get_bool(obj, "removing", false),
                            .sealed = json_get_bool(obj, "sealed", false),
                            .voter = json_get_bool(obj, "voter", false),
                            .known = obj};
    if (machine_check_name(ret->name, e) < 0 || machine_check_address(ret->address, e) < 0 ||
        role_parse(text_member(a, obj, "role"), &ret->role, e) < 0)
        return ERR_MALFORMED;
    if (is_damaged_flag(obj, "removing"))
        return err_say(e, ERR_MALFORMED, "the record of machine %s is damaged", ret->name);
    if (tpm)
        ret->tpm =
            (struct machine_tpm){text_member(a, tpm, "ek"), text_member(a, tpm, "release"),
                                 json_get_i64(tpm, "since_s", 0), json_get_i64(tpm, "last_s", 0)};
    ret->tpm.volume = optional_text(a, tpm, "volume");
    ret->tpm.replaced_volume = optional_text(a, tpm, "replaced_volume");
    ret->volume = optional_text(a, obj, "volume");
    ret->next_volume = optional_text(a, obj, "next_volume");
    if (!is_fingerprint(ret->key) || (tpm && !is_fingerprint(ret->tpm.ek)))
        return err_say(e, ERR_MALFORMED, "the key of machine %s is no fingerprint", ret->name);
    return 0;
}

static bool settings_are_sound(const struct settings *s, const char *second_network, struct err *e)
{
    if (s->level < 0)
        return false;
    if (!*s->id || !consists_of(s->id, "0123456789abcdef"))
        return false;
    if (!*s->ca || !consists_of(s->issuer, "0123456789abcdef-"))
        return false;
    if (s->cert_ttl_s <= 0 || s->cert_ttl_s > YEAR_S)
        return false;
    if (!cidr_valid(slice_str(s->pod_network)))
        return false;
    if (*second_network && !cidr_valid(slice_str(second_network)))
        return false;
    if (!s->services || s->services->kind != JSON_ARR)
        return false;
    if (json_get(s->known, "trust") && s->trust.serial <= 0)
        return false;
    if (is_damaged_flag(s->known, "trusted") || is_damaged_flag(s->known, "manual_unseal"))
        return false;
    if (!consists_of(s->kubernetes.issuer, "0123456789abcdef-"))
        return false;
    return !settings_have_kubernetes(s) || settings_check_dir(s->kubernetes.dir, e) >= 0;
}

int settings_read(struct arena *a, struct json *obj, struct settings *ret, struct err *e)
{
    const int storage = index_of(storage_names, text_member(a, obj, "vault_storage"));
    const int64_t version = json_get_i64(obj, "version", 0);
    const struct json *kubernetes = json_get(obj, "kubernetes"), *trust = json_get(obj, "trust");
    const char *second = text_member(a, obj, "second_pod_network");

    *ret = (struct settings){
        .id = text_member(a, obj, "id"),
        .level = json_get(obj, "level") ? json_get_i64(obj, "level", -1) : 0,
        .ca = text_member(a, obj, "ca"),
        .issuer = text_member(a, obj, "issuer"),
        .pod_network = text_member(a, obj, "pod_network"),
        .services = json_get(obj, "services"),
        .storage = storage == STORAGE_RAFT ? STORAGE_RAFT : STORAGE_ETCD,
        .cert_ttl_s = json_get_i64(obj, "cert_ttl_s", 0),
        .manual_unseal = json_get_bool(obj, "manual_unseal", false),
        .kubernetes = {text_member(a, kubernetes, "dir"), text_member(a, kubernetes, "ca"),
                       text_member(a, kubernetes, "issuer"), text_member(a, kubernetes, "disabled"),
                       json_get(kubernetes, "release"), json_get_bool(kubernetes, "addons", false),
                       json_get_bool(kubernetes, "plain_writes", false),
                       text_member(a, kubernetes, "switching")},
        .trusted = json_get_bool(obj, "trusted", false),
        .allow_unencrypted = json_get_bool(obj, "allow_unencrypted", false),
        .known = obj};
    if (trust)
        ret->trust = (struct settings_trust){
            json_get_i64(trust, "serial", 0),   json_get_bool(trust, "required", true),
            text_member(a, trust, "digest"),    text_member(a, trust, "key"),
            json_get_i64(trust, "machines", 0), json_get_bool(trust, "lists_release_keys", false)};
    if (version > FORMAT_VERSION)
        return err_say(e, ERR_MALFORMED, "the fleet's settings need a newer release of stead");
    if (version != FORMAT_VERSION || storage < 0 || !settings_are_sound(ret, second, e))
        return err_say(e, ERR_MALFORMED, "the fleet's settings are incomplete or damaged");
    if (*second)
        ret->pod_network = text_join(a, ret->pod_network, ",", second);
    return 0;
}

int roster_read(struct arena *a, struct json *obj, struct roster *ret, struct err *e)
{
    const struct json *machines = json_get(obj, "machines");
    struct roster r = {.revision = json_get_i64(obj, "revision", 0)};

    if (settings_read(a, json_get(obj, "settings"), &r.settings, e) < 0)
        return ERR_MALFORMED;
    if (!machines || machines->kind != JSON_ARR || machines->n > 2 * (size_t)MACHINES_MAX)
        return err_say(e, ERR_MALFORMED, "the list of machines is missing or too long");
    r.machines = arena_alloc(a, machines->n * sizeof *r.machines);
    assert(r.machines);
    json_each (m, machines)
        if (machine_read(a, m, &r.machines[r.n++], e) < 0)
            return ERR_MALFORMED;
    if (roster_count_servers(&r) == 0)
        return err_say(e, ERR_MALFORMED, "the list of machines has no server");
    *ret = r;
    return 0;
}

int64_t roster_next_revision(const struct roster *old, const struct roster *read)
{
    /* With fewer machines than before, the revision rises by one: a deleted record leaves no
     * revision behind, but its deletion came after the old copy. */
    int64_t revision = old->revision + (read->n < old->n);

    revision = MAX(revision, read->settings.revision);
    roster_each (m, read)
        revision = MAX(revision, m->revision);
    return revision;
}

struct json *roster_part(struct arena *a, struct json *obj, const char *name)
{
    const struct json *known = json_get(obj, name);

    if (!known || known->kind != JSON_OBJ) {
        json_remove(obj, slice_str(name));
        json_set_cstr(obj, name, json_obj(a));
    }
    return json_get(obj, name);
}

struct json *machine_json(struct arena *a, const struct machine *m)
{
    struct json *obj = m->known ? json_clone(a, m->known) : json_obj(a);

    json_set_cstr(obj, "name", json_cstr(a, m->name));
    json_set_cstr(obj, "address", json_cstr(a, m->address));
    json_set_cstr(obj, "role", json_cstr(a, role_names[m->role]));
    json_set_cstr(obj, "key", json_cstr(a, m->key));
    json_set_cstr(obj, "removing", json_bool(a, m->removing));
    json_set_cstr(obj, "sealed", json_bool(a, m->sealed));
    json_remove(obj, SLICE_LIT("voter"));
    if (m->tpm.ek) {
        struct json *part = roster_part(a, obj, "tpm");
        json_set_cstr(part, "ek", json_cstr(a, m->tpm.ek));
        json_set_cstr(part, "release", json_cstr(a, m->tpm.release));
        json_set_cstr(part, "since_s", json_i64(a, m->tpm.since_s));
        json_set_cstr(part, "last_s", json_i64(a, m->tpm.last_s));
        if (m->tpm.volume)
            json_set_cstr(part, "volume", json_cstr(a, m->tpm.volume));
        set_optional_text(a, part, "replaced_volume", m->tpm.replaced_volume);
    }
    set_optional_text(a, obj, "volume", m->volume);
    set_optional_text(a, obj, "next_volume", m->next_volume);
    return obj;
}

struct json *settings_json(struct arena *a, const struct settings *s)
{
    struct json *obj = s->known ? json_clone(a, s->known) : json_obj(a);
    const size_t comma = strcspn(s->pod_network, ",");

    json_set_cstr(obj, "version", json_i64(a, FORMAT_VERSION));
    json_set_cstr(obj, "id", json_cstr(a, s->id));
    if (s->level)
        json_set_cstr(obj, "level", json_i64(a, s->level));
    json_set_cstr(obj, "services", json_clone(a, s->services));
    json_set_cstr(obj, "vault_storage", json_cstr(a, storage_names[s->storage]));
    json_set_cstr(obj, "manual_unseal", json_bool(a, s->manual_unseal));
    /* A second pod network has a JSON member of its own, because release 0.3 refuses more than one
     * network in pod_network. */
    json_set_cstr(obj, "pod_network", json_str(a, slice_of(s->pod_network, comma)));
    if (s->pod_network[comma])
        json_set_cstr(obj, "second_pod_network", json_cstr(a, s->pod_network + comma + 1));
    else
        json_remove(obj, SLICE_LIT("second_pod_network"));
    json_set_cstr(obj, "cert_ttl_s", json_i64(a, s->cert_ttl_s));
    json_set_cstr(obj, "issuer", json_cstr(a, s->issuer));
    json_set_cstr(obj, "ca", json_cstr(a, s->ca));
    if (settings_have_kubernetes(s)) {
        struct json *part = roster_part(a, obj, "kubernetes");
        json_set_cstr(part, "dir", json_cstr(a, s->kubernetes.dir));
        json_set_cstr(part, "ca", json_cstr(a, s->kubernetes.ca));
        json_set_cstr(part, "issuer", json_cstr(a, s->kubernetes.issuer));
        if (s->kubernetes.addons) {
            json_set_cstr(part, "addons", json_bool(a, true));
            json_set_cstr(part, "disabled", json_cstr(a, s->kubernetes.disabled));
            json_set_cstr(part, "plain_writes", json_bool(a, s->kubernetes.plain_writes));
            json_remove(part, SLICE_LIT("switching"));
            if (s->kubernetes.switching && *s->kubernetes.switching)
                json_set_cstr(part, "switching", json_cstr(a, s->kubernetes.switching));
        }
        if (s->kubernetes.release)
            json_set_cstr(part, "release", json_clone(a, s->kubernetes.release));
        else
            json_remove(part, SLICE_LIT("release"));
    }
    if (s->trusted) {
        json_set_cstr(obj, "trusted", json_bool(a, true));
        json_set_cstr(obj, "allow_unencrypted", json_bool(a, s->allow_unencrypted));
    }
    if (s->trust.serial) {
        struct json *part = roster_part(a, obj, "trust");
        json_set_cstr(part, "serial", json_i64(a, s->trust.serial));
        json_set_cstr(part, "required", json_bool(a, s->trust.required));
        json_set_cstr(part, "digest", json_cstr(a, s->trust.digest));
        json_set_cstr(part, "key", json_cstr(a, s->trust.key));
        json_set_cstr(part, "machines", json_i64(a, s->trust.machines));
        json_remove(part, SLICE_LIT("lists_release_keys"));
        if (s->trust.lists_release_keys)
            json_set_cstr(part, "lists_release_keys", json_bool(a, true));
    }
    return obj;
}

struct json *roster_json(struct arena *a, const struct roster *r, const struct machine *viewer)
{
    struct json *obj = json_obj(a), *machines = json_arr(a);

    roster_each (m, r) {
        if (viewer->role != ROLE_SERVER && !balancers_include(&r->settings, m) &&
            strcmp(m->name, viewer->name) != 0)
            continue;
        struct json *item = machine_json(a, m);
        json_set_cstr(item, "voter", json_bool(a, m->voter));
        json_add(machines, item);
    }
    json_set_cstr(obj, "settings", settings_json(a, &r->settings));
    json_set_cstr(obj, "machines", machines);
    /* Only servers get the roster's revision. With it, a worker would have to rewrite its copy
     * whenever any machine's record changes. */
    if (viewer->role == ROLE_SERVER && r->revision)
        json_set_cstr(obj, "revision", json_i64(a, r->revision));
    return obj;
}

const char *settings_config(struct arena *a, const struct settings *s, enum role role,
                            const char *key)
{
    const struct json *config = json_get(s->known, "config");
    const struct json *of_role = json_get(config, role_names[role]);

    return text_member(a, json_get(of_role, key) ? of_role : json_get(config, "all"), key);
}

struct slice settings_shared(const struct settings *s, const char *key)
{
    return json_get_str(json_get(json_get(s->known, "config"), "all"), key);
}

bool settings_is_true(const struct settings *s, const char *key)
{
    return slice_eq_str(settings_shared(s, key), "true");
}

bool settings_have_service(const struct settings *s, const char *name)
{
    if (strcmp(name, "trusted") == 0)
        return s->trusted;
    if (strcmp(name, KUBE_ADDONS) == 0)
        return s->kubernetes.addons;
    if (strcmp(name, ADDON_INGRESS) == 0)
        return kube_has_addon(s, name);
    if (strcmp(name, POOL_KEY) == 0)
        return settings_shared(s, POOL_KEY).n > 0;
    if (strcmp(name, "vip") == 0)
        return settings_shared(s, POOL_KEY).n || settings_shared(s, FLOATING_KEY).n;
    json_each (service, s->services)
        if (service->kind == JSON_STR && slice_eq_str(service->text, name))
            return true;
    return false;
}

bool settings_have_kubernetes(const struct settings *s)
{
    return settings_have_service(s, "kubernetes");
}

struct machine *roster_find_name(const struct roster *r, const char *name)
{
    roster_each (m, r)
        if (strcmp(m->name, name) == 0)
            return m;
    return NULL;
}

struct machine *roster_find_key(const struct roster *r, const char *key)
{
    roster_each (m, r)
        if (strcmp(m->key, key) == 0)
            return m;
    return NULL;
}

struct machine *roster_find_address(const struct roster *r, const char *address)
{
    roster_each (m, r)
        if (strcmp(m->address, address) == 0)
            return m;
    return NULL;
}

size_t roster_count_servers(const struct roster *r)
{
    size_t n = 0;

    roster_each (m, r)
        n += m->role == ROLE_SERVER;
    return n;
}

int roster_check_tpm(const struct roster *r, const struct machine *m, const char *ek, struct err *e)
{
    roster_each (other, r)
        if (other->tpm.ek && strcmp(other->tpm.ek, ek) == 0 && strcmp(other->key, m->key) != 0)
            return err_say(e, ERR_IN_USE,
                           "this TPM belongs to the machine %s: if that has been installed anew, "
                           "type 'stead remove %s' on a server",
                           other->name, other->name);
    return 0;
}

int roster_check_address(const struct roster *r, const struct machine *m, struct err *e)
{
    const struct machine *other = roster_find_address(r, m->address);
    const char *pods = r->settings.pod_network;
    const int family = pod_network_family(pods);

    /* Requiring one address family also keeps IPv6 addresses out of the fleets of release 0.3,
     * which cannot read them. */
    if (address_family(m->address) != family)
        return err_say(
            e, ERR_USAGE,
            "the machines of this fleet have %s addresses, and %s is none: give one with --address",
            address_family_name(family), m->address);
    if (other && strcmp(other->key, m->key) != 0)
        return err_say(e, ERR_IN_USE,
                       "%s is the address of the machine %s: if that machine is gone for good, "
                       "type 'stead remove %s' on a server",
                       m->address, other->name, other->name);
    if (balancers_reserve(&r->settings, m->address))
        return err_say(e, ERR_IN_USE, "%s is a floating address: choose another --address",
                       m->address);
    if (settings_have_service(&r->settings, "flannel") && pod_network_contains(pods, m->address))
        return err_say(e, ERR_IN_USE, "%s lies in the pods' network %s: choose another --address",
                       m->address, pods);
    return 0;
}

int roster_check_new(const struct roster *r, const struct machine *m, struct err *e)
{
    const struct machine *by_key = roster_find_key(r, m->key);
    const struct machine *by_name = roster_find_name(r, m->name);
    const struct machine *by_address = roster_find_address(r, m->address);

    if (by_key && by_key->removing)
        return err_say(e, ERR_IN_USE, "the machine %s is being removed", by_key->name);
    if (by_key && by_key == by_name && by_key == by_address && by_key->role == m->role)
        return 1;
    if (by_key)
        return err_say(e, ERR_IN_USE, "this machine's key belongs to the %s %s at %s",
                       role_names[by_key->role], by_key->name, by_key->address);
    if (by_name)
        return err_say(e, ERR_IN_USE,
                       "the fleet has a machine %s, at %s: choose another --name, or, if that "
                       "machine is gone for good, type 'stead remove %s' on a server",
                       m->name, by_name->address, m->name);
    if (balancers_name(&r->settings, m->name))
        return err_say(e, ERR_IN_USE,
                       "the setting " BALANCERS_KEY
                       " names a former %s: take it off that list first",
                       m->name);
    const int refusal = roster_check_address(r, m, e);
    if (refusal < 0)
        return refusal;
    if (m->role == ROLE_SERVER && roster_count_servers(r) >= SERVERS_MAX)
        return err_say(e, ERR_LIMIT, "a fleet has at most %d servers: join as a worker",
                       SERVERS_MAX);
    if (r->n >= MACHINES_MAX)
        return err_say(e, ERR_LIMIT, "a fleet has at most %d machines", MACHINES_MAX);
    return m->tpm.ek ? roster_check_tpm(r, m, m->tpm.ek, e) : 0;
}
