/* approle_role: roles, whole and by single settings. */
#include "vault/auth/approle.h"
#include "vault/auth/params.h"
#include "vault/core/ident.h"
#include "vault/core/mount.h"

static struct slice name_of(struct request *rq)
{
    return req_str(rq, "role_name");
}

static int role_exists(struct request *rq)
{
    const struct json *role;
    int r = approle_role(rq, name_of(rq), &role);

    return r == 0 ? 1 : r == -ENOENT ? 0 : r;
}

#define NOWN 5 /* the first rows of role_fields are the role's own */

static const struct field role_fields[] = {
    {"bind_secret_id", F_BOOL, "true", "Logins need a secret id too"},
    {"secret_id_bound_cidrs", F_LIST, NULL, "Networks logins may come from"},
    {"secret_id_num_uses", F_INT, "0", "Logins one secret id is good for; 0: any number"},
    {"secret_id_ttl", F_SECONDS, "0", "How long secret ids live; 0: for ever"},
    {"local_secret_ids", F_BOOL, "false", "Kept and shown"},
    {"role_name", F_LOWER, NULL, "The role"},
    {"role_id", F_STR, NULL, "What logins give; made when absent"},
    {"bound_cidr_list", F_LIST, NULL, "Old name of secret_id_bound_cidrs",
     .newer = "secret_id_bound_cidrs"},
    AUTH_PARAM_FIELDS,
    {NULL, F_END, NULL, NULL}};

static size_t count(const struct json *role, const char *list)
{
    const struct json *l = json_get(role, list);

    return l ? l->n : 0;
}

/* Something must stand between a role id and its tokens. */
static int check(struct request *rq, const struct json *role)
{
    if (json_get_i64(role, "secret_id_num_uses", 0) < 0 ||
        json_get_i64(role, "secret_id_ttl", 0) < 0)
        return req_fail(rq, 400, "secret_id_num_uses and secret_id_ttl cannot be negative");
    if (!json_get_bool(role, "bind_secret_id", true) && !count(role, "secret_id_bound_cidrs") &&
        !count(role, "token_bound_cidrs"))
        return req_fail(rq, 400, "at least one constraint should be enabled on the role");
    return auth_cidrs_check(rq, role, "secret_id_bound_cidrs");
}

static int take(struct request *rq, struct json *role)
{
    fields_store(rq, role_fields, NOWN, role);
    if (req_given(rq, "bound_cidr_list") && !req_given(rq, "secret_id_bound_cidrs"))
        json_set_cstr(role, "secret_id_bound_cidrs", field_to_json(rq, "bound_cidr_list", F_LIST));
    int r = auth_params_take(rq, role);
    /* A role decides the type itself, so Vault reads "default-batch" as "batch". */
    struct slice type = req_str(rq, "token_type"), prefix = SLICE_LIT("default-");
    if (slice_starts(type, prefix))
        json_set_cstr(role, "token_type", json_str(rq->arena, slice_skip(type, prefix.n)));
    return r == 0 ? check(rq, role) : r;
}

/* Gives the role this id; it must not be another's. */
static int set_role_id(struct request *rq, struct json *role, struct slice id)
{
    struct slice owner, old = json_get_str(role, "role_id");
    int r = approle_by_role_id(rq, id, &owner);

    if (r == 0 && !slice_eq(owner, name_of(rq)))
        return req_fail(rq, 400, "the role ID is already in use");
    if (r < 0 && r != -ENOENT)
        return r;
    r = old.n ? approle_unlink_role_id(rq, old) : 0;
    if (r == 0)
        r = approle_link_role_id(rq, id, name_of(rq));
    json_set_cstr(role, "role_id", json_str(rq->arena, id));
    return r;
}

static int give_role_id(struct request *rq, struct json *role)
{
    struct slice id = req_str(rq, "role_id");

    return id.n ? set_role_id(rq, role, id) : req_fail(rq, 400, "missing role_id");
}

static int load_for_write(struct request *rq, struct json **ret)
{
    const struct json *role;
    int r = approle_role(rq, name_of(rq), &role);

    if (r == 0)
        *ret = json_clone(rq->arena, role);
    return r;
}

static int write_role(struct request *rq)
{
    struct json *role;
    int r = load_for_write(rq, &role);

    if (r == -ENOENT) {
        role = json_obj(rq->arena);
        struct slice id = req_str(rq, "role_id");
        r = set_role_id(rq, role, id.n ? id : ident_uuid_arena(rq->arena));
    } else if (r == 0 && req_given(rq, "role_id")) {
        r = give_role_id(rq, role);
    }
    if (r == 0)
        r = take(rq, role);
    if (r == 0 && json_get_i64(role, "token_max_ttl", 0) > mount_max_ttl(rq, rq->mount))
        req_warn(rq, "token_max_ttl is greater than the backend mount's maximum TTL value; issued "
                     "tokens' max TTL value will be truncated");
    return r == 0 ? approle_save(rq, name_of(rq), role) : r;
}

static int read_role(struct request *rq)
{
    const struct json *role;
    int r = approle_role(rq, name_of(rq), &role);

    if (r < 0)
        return r == -ENOENT ? REQ_NOTHING : r;
    for (size_t i = 0; i < NOWN; i++)
        out_json(rq, role_fields[i].name, json_get(role, role_fields[i].name));
    auth_params_show(rq, role);
    return 0;
}

static int delete_role(struct request *rq)
{
    const struct json *role;
    int r = approle_role(rq, name_of(rq), &role);

    return r == -ENOENT ? 0 : r < 0 ? r : approle_delete(rq, name_of(rq), role);
}

static int list_roles(struct request *rq)
{
    struct json *keys;
    int r = view_list(&rq->view, slice_str("role/"), SLICE_EMPTY, 0, &keys);

    return r < 0 ? r : out_keys(rq, keys);
}

/*
 * One setting: role/NAME/SETTING.
 */

static const struct {
    const char *path, *field, *stored;
} settings[] = {
    {"policies", "token_policies", "token_policies"},
    {"period", "token_period", "token_period"},
    {"bind-secret-id", "bind_secret_id", "bind_secret_id"},
    {"secret-id-num-uses", "secret_id_num_uses", "secret_id_num_uses"},
    {"secret-id-ttl", "secret_id_ttl", "secret_id_ttl"},
    {"token-num-uses", "token_num_uses", "token_num_uses"},
    {"token-ttl", "token_ttl", "token_ttl"},
    {"token-max-ttl", "token_max_ttl", "token_max_ttl"},
    {"bound-cidr-list", "bound_cidr_list", "secret_id_bound_cidrs"},
    {"secret-id-bound-cidrs", "secret_id_bound_cidrs", "secret_id_bound_cidrs"},
    {"token-bound-cidrs", "token_bound_cidrs", "token_bound_cidrs"},
    {"local-secret-ids", "local_secret_ids", "local_secret_ids"},
    {"role-id", "role_id", "role_id"},
};

/* The index, or -1 with the answer set. */
static int setting_of(struct request *rq)
{
    for (size_t i = 0; i < ARRAY_LEN(settings); i++)
        if (slice_eq_str(req_str(rq, "setting"), settings[i].path))
            return (int)i;
    req_fail(rq, 404, "1 error occurred:\n\t* unsupported path\n\n");
    return -1;
}

static int read_setting(struct request *rq)
{
    const struct json *role = NULL;
    int i = setting_of(rq);
    int r = i < 0 ? REQ_FAILED : approle_role(rq, name_of(rq), &role);

    if (r < 0)
        return r == -ENOENT ? REQ_NOTHING : r;
    out_json(rq, settings[i].field, json_get(role, settings[i].stored));
    return 0;
}

/* Who may write this one setting may write no other, whatever else the body holds. */
static int take_one(struct request *rq, struct json *role, const char *name)
{
    struct json *whole = json_clone(rq->arena, role);
    int r = take(rq, whole);

    if (r == 0 && json_get(whole, name))
        json_set_cstr(role, name, json_clone(rq->arena, json_get(whole, name)));
    return r == 0 ? check(rq, role) : r;
}

static int write_setting(struct request *rq)
{
    struct json *role = NULL;
    int i = setting_of(rq);
    int r = i < 0 ? REQ_FAILED : load_for_write(rq, &role);

    if (r == -ENOENT)
        return req_fail(rq, 404, "role %s does not exist", req_cstr(rq, "role_name"));
    if (r < 0)
        return r;
    if (!strcmp(settings[i].field, "role_id"))
        r = give_role_id(rq, role);
    else
        r = take_one(rq, role, settings[i].stored);
    return r == 0 ? approle_save(rq, name_of(rq), role) : r;
}

/* Back to the default; a setting of the role's own is always there. */
static void reset(struct request *rq, struct json *role, const char *name)
{
    json_remove(role, slice_str(name));
    for (size_t i = 0; i < NOWN; i++)
        if (!strcmp(role_fields[i].name, name))
            json_set_cstr(role, name,
                          role_fields[i].type == F_LIST ? json_arr(rq->arena)
                          : role_fields[i].type == F_BOOL
                              ? json_bool(rq->arena, !strcmp(role_fields[i].def, "true"))
                              : json_i64(rq->arena, 0));
}

static int delete_setting(struct request *rq)
{
    struct json *role = NULL;
    int i = setting_of(rq);
    int r = i < 0 ? REQ_FAILED : load_for_write(rq, &role);

    if (r < 0)
        return r == -ENOENT ? 0 : r;
    if (!strcmp(settings[i].field, "role_id"))
        return req_fail(rq, 405, "1 error occurred:\n\t* unsupported operation\n\n");
    reset(rq, role, settings[i].stored);
    r = check(rq, role);
    return r == 0 ? approle_save(rq, name_of(rq), role) : r;
}

const struct route approle_role_routes[] = {
    {"role/?", .list = list_roles, .help = "All roles"},
    {"role/:role_name", .read = read_role, .write = write_role, .del = delete_role,
     .exists = role_exists, .fields = role_fields, .help = "A role"},
    {"role/:role_name/:setting", .read = read_setting, .write = write_setting,
     .del = delete_setting, .fields = role_fields, .help = "One setting of a role"},
    {NULL}};

static int import_role(struct request *rq)
{
    struct json *role = json_obj(rq->arena);
    int r = take(rq, role);

    if (r == 0)
        r = give_role_id(rq, role);
    json_set_cstr(role, "hmac_key", json_str(rq->arena, json_get_str(rq->data, "hmac_key")));
    return r == 0 ? approle_save(rq, name_of(rq), role) : r;
}

const struct route approle_role_import_routes[] = {
    {"role/:role_name", .write = import_role, .fields = role_fields},
    {NULL},
};
