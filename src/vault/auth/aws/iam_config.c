/* iam_config: how the auth method "aws" reaches AWS, and how it names the clients that log in. */
#include "vault/auth/aws/iam.h"

#define IDENTITY_KEY SLICE_LIT("config/identity")

/* Each config route uses its request path as its storage key. */
static int exists(struct request *rq)
{
    return stored_exists(rq, rq->rest);
}

static int delete_config(struct request *rq)
{
    return view_delete(&rq->view, rq->rest);
}

static const struct field client_fields[] = {
    AWS_LINK_FIELDS,
    {"use_sts_region_from_client", F_BOOL, NULL,
     "Asks STS in the region that a login is signed for"},
    {"iam_server_id_header_value", F_STR, NULL,
     "What a login has to sign as " AWS_SERVER_ID_HEADER},
    {"allowed_sts_header_values", F_LIST, NULL, "Further headers X-Amz-* that a login may have"},
    {"endpoint", F_STR, NULL, "The URL of EC2, which this server never calls"},
    {NULL}};

static int write_client(struct request *rq)
{
    return aws_config_write(rq, IAM_CLIENT_KEY, client_fields, ARRAY_LEN(client_fields) - 1);
}

static int read_client(struct request *rq)
{
    return aws_config_read(rq, IAM_CLIENT_KEY, client_fields, ARRAY_LEN(client_fields) - 1);
}

static int rotate_root(struct request *rq)
{
    return aws_config_rotate(rq, IAM_CLIENT_KEY);
}

static const struct field sts_fields[] = {
    {"sts_role", F_STR, NULL, "The role to assume for looking up the account's users and roles"},
    {"external_id", F_STR, NULL, "The external id that it asks for"},
    {NULL}};

static int write_sts(struct request *rq)
{
    struct json *sts = json_obj(rq->arena);

    if (!req_str(rq, "sts_role").n)
        return req_fail(rq, 400, "missing sts role");
    fields_store(rq, sts_fields, ARRAY_LEN(sts_fields) - 1, sts);
    return view_put_json(&rq->view, rq->rest, sts);
}

static int read_sts(struct request *rq)
{
    struct json *sts = NULL;
    const int r = stored_load(rq, rq->rest, &sts);

    if (r < 0 || !sts->n)
        return r ?: REQ_NOTHING;
    fields_show(rq, sts_fields, json_get_str(sts, "external_id").n ? 2 : 1, sts);
    return 0;
}

#define ALIASES "role_id, unique_id, canonical_arn, full_arn"
#define METADATA                                                                                   \
    "account_id, auth_type, canonical_arn, client_arn, client_user_id, inferred_aws_region, "      \
    "inferred_entity_id, inferred_entity_type, inferred_hostname"
#define EC2_ALIASES  "role_id, instance_id, image_id"
#define EC2_METADATA "account_id, auth_type, ami_id, instance_id, region"

static const struct field identity_fields[] = {
    {"iam_alias", F_STR, "role_id", "What names the alias: " ALIASES},
    {"iam_metadata", F_NAMES, NULL, "The metadata of tokens and aliases: " METADATA},
    {"ec2_alias", F_STR, "role_id", "The same for the auth_type ec2, which this server lacks"},
    {"ec2_metadata", F_NAMES, NULL, "Likewise"},
    {NULL}};

static void expand_default(struct arena *a, struct json *identity, const char *name)
{
    const struct slice names[] = {SLICE_LIT("account_id"), SLICE_LIT("auth_type")};
    const struct json *list = json_get(identity, name);

    if (!list || (list->n == 1 && slice_eq_str(list->first->text, "default")))
        json_set_cstr(identity, name, json_strs(a, names, ARRAY_LEN(names)));
}

int iam_identity_load(struct request *rq, struct json **ret)
{
    const int r = stored_load(rq, IDENTITY_KEY, ret);

    if (r < 0)
        return r;
    if (!(*ret)->n)
        json_set_cstr(*ret, "iam_alias", json_cstr(rq->arena, "role_id"));
    expand_default(rq->arena, *ret, "iam_metadata");
    expand_default(rq->arena, *ret, "ec2_metadata");
    return 0;
}

static bool is_choice(struct request *rq, struct slice value, const char *choices)
{
    const struct names all = field_split(rq->arena, slice_str(choices));

    for (size_t i = 0; i < all.n; i++)
        if (slice_eq(all.v[i], value))
            return true;
    return false;
}

static int check_alias(struct request *rq, const struct json *identity, const char *name,
                       const char *choices)
{
    if (is_choice(rq, json_get_str(identity, name), choices))
        return 0;
    return req_fail(rq, 400, "%s: expected one of %s", name, choices);
}

/* Clients look for these words of Vault's. */
static int check_metadata(struct request *rq, const struct json *identity, const char *name,
                          const char *choices)
{
    json_each (it, json_get(identity, name))
        if (!is_choice(rq, it->text, choices))
            return req_fail(rq, 400, "%s contains an unavailable field, please select from \"%s\"",
                            name, choices);
    return 0;
}

static int write_identity(struct request *rq)
{
    struct json *identity = NULL;
    int r = iam_identity_load(rq, &identity);

    if (r < 0)
        return r;
    fields_store(rq, identity_fields, ARRAY_LEN(identity_fields) - 1, identity);
    expand_default(rq->arena, identity, "iam_metadata");
    expand_default(rq->arena, identity, "ec2_metadata");
    r = check_alias(rq, identity, "iam_alias", ALIASES);
    r = r ?: check_metadata(rq, identity, "iam_metadata", METADATA);
    /* Earlier releases stored any value of these two, and scripts may give them empty. */
    if (r == 0 && req_given(rq, "ec2_alias") && json_get_str(identity, "ec2_alias").n)
        r = check_alias(rq, identity, "ec2_alias", EC2_ALIASES);
    if (r == 0 && req_given(rq, "ec2_metadata"))
        r = check_metadata(rq, identity, "ec2_metadata", EC2_METADATA);
    return r ?: view_put_json(&rq->view, IDENTITY_KEY, identity);
}

static int read_identity(struct request *rq)
{
    struct json *identity = NULL;
    const int r = iam_identity_load(rq, &identity);

    if (r == 0)
        fields_show(rq, identity_fields, ARRAY_LEN(identity_fields) - 1, identity);
    return r;
}

const struct route iam_config_routes[] = {
    {"config/client", .read = read_client, .write = write_client, .del = delete_config,
     .exists = exists, .fields = client_fields, .help = "How AWS is reached"},
    {"config/rotate-root", .write = rotate_root,
     .help = "Replaces the access key of config/client"},
    {"config/identity", .read = read_identity, .write = write_identity, .fields = identity_fields,
     .help = "The aliases and metadata of logins"},
    {"config/sts/?", .list = stored_list, .help = "All other accounts"},
    {"config/sts/:account_id", .read = read_sts, .write = write_sts, .del = delete_config,
     .exists = exists, .fields = sts_fields, .help = "Another account"},
    {NULL}};
