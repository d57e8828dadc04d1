#include "vault/audit/entry.h"

#include "base/clock.h"
#include "vault/audit/emit.h"
#include "vault/core/mount.h"
#include "vault/core/vault.h"
#include "vault/token/token.h"

#define ENTRY_USUAL_BYTES 2048 /* It spares the buffer ten steps of growth. */

/* A token's or a login's own side of things, as both forms of "auth" show it. */
struct who {
    struct slice token, accessor, display_name, entity_id;
    const struct slice *policies, *token_policies, *identity_policies;
    size_t npolicies, ntoken_policies, nidentity_policies;
    const struct json *metadata;
    const char *type;
    int64_t ttl_s, num_uses, remaining_uses;
    uint64_t issued_ns;
};

static const char *type_name(enum token_type t)
{
    return t == TOKEN_BATCH ? "batch" : "service";
}

/* Both lists in one, each name once; they are short. */
static const struct slice *join(struct arena *a, const struct slice *x, size_t nx,
                                const struct slice *y, size_t ny, size_t *ret_n)
{
    struct slice *all = ny ? arena_alloc(a, (nx + ny) * sizeof *all) : NULL;

    *ret_n = nx;
    if (!all)
        return x;
    if (nx)
        memcpy(all, x, nx * sizeof *all);
    for (size_t i = 0; i < ny; i++) {
        size_t j = 0;
        while (j < *ret_n && !slice_eq(all[j], y[i]))
            j++;
        if (j == *ret_n)
            all[(*ret_n)++] = y[i];
    }
    return all;
}

static struct who who_asks(const struct emit *m, const struct request *rq,
                           const struct audit_facts *facts)
{
    const struct token *t = rq->token;
    struct who who = {
        .token = rq->token_id,
        .accessor = t->accessor,
        .display_name = t->display_name,
        .entity_id = t->entity_id,
        .token_policies = t->policies,
        .ntoken_policies = t->npolicies,
        .identity_policies = facts->identity_policies,
        .nidentity_policies = facts->nidentity_policies,
        .metadata = t->meta,
        .type = t->batch ? "batch" : "service",
        .ttl_s = t->ttl_s,
        .remaining_uses = t->num_uses,
        .issued_ns = t->created_ns,
    };
    who.policies = join(m->scratch, t->policies, t->npolicies, facts->identity_policies,
                        facts->nidentity_policies, &who.npolicies);
    return who;
}

static struct who who_logs_in(const struct emit *m, const struct request *rq)
{
    const struct auth *auth = rq->resp.auth;
    bool joined = auth->nall_policies;

    return (struct who){
        .token = auth->client_token,
        .accessor = auth->accessor,
        .display_name = auth->display_name,
        .entity_id = auth->entity_id,
        .policies = joined ? auth->all_policies : auth->policies,
        .npolicies = joined ? auth->nall_policies : auth->npolicies,
        .token_policies = auth->policies,
        .ntoken_policies = auth->npolicies,
        .identity_policies = auth->identity_policies,
        .nidentity_policies = auth->nidentity_policies,
        .metadata = auth->metadata,
        .type = type_name(auth->type),
        .ttl_s = auth->ttl_s,
        .num_uses = auth->num_uses,
        .issued_ns = auth->client_token.n ? rq->now_ns : 0,
    };
}

static void put_verdict(struct emit *m, const struct audit_facts *facts)
{
    if (!facts->has_verdict)
        return;
    emit_begin(m, "policy_results");
    json_write_key(&m->w, SLICE_LIT("allowed"));
    json_write_bool(&m->w, facts->allowed);
    if (facts->ngranting) {
        json_write_key(&m->w, SLICE_LIT("granting_policies"));
        json_write_array(&m->w);
        for (size_t i = 0; i < facts->ngranting; i++) {
            json_write_object(&m->w);
            emit_str(m, "name", facts->granting[i]);
            emit_str(m, "namespace_id", SLICE_LIT("root"));
            emit_str(m, "type", SLICE_LIT("acl"));
            json_write_object_end(&m->w);
        }
        json_write_array_end(&m->w);
    }
    emit_end(m);
}

static void put_who(struct emit *m, const struct who *who, const struct audit_facts *facts)
{
    emit_begin(m, "auth");
    emit_secret(m, "client_token", who->token);
    emit_accessor(m, "accessor", who->accessor);
    emit_str(m, "display_name", who->display_name);
    emit_strs(m, "policies", who->policies, who->npolicies);
    emit_strs(m, "token_policies", who->token_policies, who->ntoken_policies);
    emit_strs(m, "identity_policies", who->identity_policies, who->nidentity_policies);
    if (facts)
        put_verdict(m, facts);
    emit_tree(m, "metadata", who->metadata);
    emit_i64(m, "num_uses", who->num_uses);
    emit_i64(m, "remaining_uses", who->remaining_uses);
    emit_str(m, "entity_id", who->entity_id);
    emit_str(m, "token_type", slice_str(who->type));
    emit_i64(m, "token_ttl", who->ttl_s);
    emit_time(m, "token_issue_time", who->issued_ns, false);
    emit_end(m);
}

/* The one who asked; in the answer to a login the one who came in. */
static void put_auth(struct emit *m, const struct request *rq, const struct audit_facts *facts)
{
    struct who who = {.type = "default"};

    if (facts->response && rq->resp.auth && !rq->token)
        who = who_logs_in(m, rq);
    else if (rq->token)
        who = who_asks(m, rq, facts);
    put_who(m, &who, facts);
}

static void put_mount(struct emit *m, const struct request *rq)
{
    const struct mount *mount = rq->mount;

    if (!mount)
        return;
    emit_str(m, "mount_point", mount->path);
    emit_str(m, "mount_type", mount->type);
    emit_str(m, "mount_accessor", mount->accessor);
    emit_str(m, "mount_running_version", SLICE_LIT("v" VAULT_VERSION "+builtin.vault"));
    emit_str(m, "mount_class", mount->auth ? SLICE_LIT("auth") : SLICE_LIT("secret"));
}

/* Every value of one header that is to be logged. */
static void put_header_values(struct emit *m, const struct http_request *http, const char *name,
                              bool hashed)
{
    for (size_t i = 0; i < http->nheaders; i++) {
        if (!http_token_is(http->headers[i].name, name))
            continue;
        if (hashed)
            emit_hashed(m, http->headers[i].value);
        else
            json_write_str(&m->w, http->headers[i].value);
    }
}

static void put_request_headers(struct emit *m, const struct http_request *http,
                                const struct json *wanted)
{
    bool any = false;

    if (!http)
        return;
    json_each (h, wanted) {
        const char *name = arena_dup(m->scratch, h->key.p, h->key.n);
        if (!name || !http_header_get(http, name).p)
            continue;
        if (!any)
            emit_begin(m, "headers");
        any = true;
        json_write_key(&m->w, h->key);
        json_write_array(&m->w);
        put_header_values(m, http, name, json_get_bool(h, "hmac", false));
        json_write_array_end(&m->w);
    }
    if (any)
        emit_end(m);
}

static const struct json *clear_keys(const struct request *rq, const char *list)
{
    const struct mount *mount = rq->mount;

    return mount && mount->config ? json_get(mount->config, list) : NULL;
}

static void put_peer(struct emit *m, const struct peer *peer)
{
    if (!peer)
        return;
    emit_str(m, "remote_address", slice_str(peer->addr));
    emit_i64(m, "remote_port", peer->port);
}

static void put_namespace(struct emit *m)
{
    emit_begin(m, "namespace");
    emit_str(m, "id", SLICE_LIT("root"));
    emit_end(m);
}

static void put_request(struct emit *m, const struct request *rq, const struct audit_facts *facts)
{
    emit_begin(m, "request");
    emit_str(m, "id", slice_str(rq->id));
    emit_str(m, "client_id", rq->token ? rq->token->entity_id : SLICE_EMPTY);
    emit_str(m, "operation", slice_str(vault_op_name(rq->op)));
    put_mount(m, rq);
    emit_secret(m, "client_token", rq->token_id);
    emit_accessor(m, "client_token_accessor", rq->token ? rq->token->accessor : SLICE_EMPTY);
    put_namespace(m);
    emit_str(m, "path", clean_path(m, rq));
    emit_data(m, "data", rq->data, clear_keys(rq, "audit_non_hmac_request_keys"), false);
    put_peer(m, rq->peer);
    emit_i64(m, "wrap_ttl", rq->wrap_ttl_s);
    put_request_headers(m, rq->http, facts->headers);
    if (rq->peer)
        emit_str(m, "client_certificate_serial_number", slice_str(rq->peer->cert_serial));
    emit_end(m);
}

static void put_wrap(struct emit *m, const struct wrap_info *wrap)
{
    if (!wrap)
        return;
    emit_begin(m, "wrap_info");
    emit_i64(m, "ttl", wrap->ttl_s);
    emit_secret(m, "token", wrap->id);
    emit_accessor(m, "accessor", wrap->accessor);
    emit_time(m, "creation_time", wrap->created_ns, true);
    emit_str(m, "creation_path", wrap->creation_path);
    emit_accessor(m, "wrapped_accessor", wrap->wrapped_accessor);
    emit_end(m);
}

static void put_response_headers(struct emit *m, const struct response *resp)
{
    if (!resp->nheaders)
        return;
    emit_begin(m, "headers");
    for (size_t i = 0; i < resp->nheaders; i++) {
        json_write_key(&m->w, resp->headers[i].name);
        json_write_array(&m->w);
        json_write_str(&m->w, resp->headers[i].value);
        json_write_array_end(&m->w);
    }
    emit_end(m);
}

/* Upstream's own form of an error answer: its text as data; several as a list. */
static void put_errors(struct emit *m, const struct json *errors)
{
    emit_begin(m, "data");
    json_write_key(&m->w, SLICE_LIT("error"));
    if (errors->n > 1)
        json_write_array(&m->w);
    json_each (text, errors)
        emit_hashed(m, text->text);
    if (errors->n > 1)
        json_write_array_end(&m->w);
    emit_end(m);
}

/* In clear, but for what they quote of the request. */
static void put_warnings(struct emit *m, const struct request *rq, const struct json *warnings)
{
    if (!warnings || !warnings->n)
        return;
    json_write_key(&m->w, SLICE_LIT("warnings"));
    json_write_array(&m->w);
    json_each (text, warnings)
        json_write_str(&m->w, clean_error(m, rq, text->text));
    json_write_array_end(&m->w);
}

static void put_raw_answer(struct emit *m, const struct response *resp)
{
    emit_begin(m, "data");
    emit_secret(m, "http_content_type", slice_str(resp->raw_type));
    emit_secret(m, "http_raw_body", resp->raw);
    emit_i64(m, "http_status_code", resp->status ? resp->status : 200);
    emit_end(m);
}

static void put_answer_data(struct emit *m, const struct request *rq)
{
    const struct response *resp = &rq->resp;

    if (resp->errors && resp->errors->n)
        put_errors(m, resp->errors);
    else if (resp->raw_type)
        put_raw_answer(m, resp);
    else
        emit_data(m, "data", resp->data, clear_keys(rq, "audit_non_hmac_response_keys"),
                  m->format->elide_lists && rq->op == OP_LIST);
}

static void put_response(struct emit *m, const struct request *rq)
{
    const struct response *resp = &rq->resp;

    emit_begin(m, "response");
    if (resp->auth) {
        struct who who = who_logs_in(m, rq);
        put_who(m, &who, NULL);
    }
    put_mount(m, rq);
    if (resp->lease_id.n) {
        emit_begin(m, "secret");
        emit_str(m, "lease_id", resp->lease_id);
        emit_end(m);
    }
    put_answer_data(m, rq);
    put_warnings(m, rq, resp->warnings);
    emit_str(m, "redirect", slice_str(resp->location));
    put_wrap(m, resp->wrap);
    put_response_headers(m, resp);
    emit_end(m);
}

static void begin(struct emit *m, const struct audit_format *f, struct arena *scratch,
                  struct buf *out, uint64_t now_ns, const char *type)
{
    *m = (struct emit){.format = f, .scratch = scratch};
    (void)buf_reserve(out, ENTRY_USUAL_BYTES);
    json_write_init(&m->w, out, JSON_HTML);
    json_write_object(&m->w);
    emit_time(m, "time", now_ns, true);
    emit_str(m, "type", slice_str(type));
}

static int finish(struct emit *m)
{
    json_write_object_end(&m->w);
    int r = json_write_finish(&m->w);
    return r == 0 && arena_failed(m->scratch) ? -ENOMEM : r;
}

int audit_entry(const struct audit_format *f, const struct request *rq,
                const struct audit_facts *facts, struct arena *scratch, struct buf *out)
{
    struct emit m;

    begin(&m, f, scratch, out, facts->now_ns, facts->response ? "response" : "request");
    put_auth(&m, rq, facts);
    put_request(&m, rq, facts);
    if (facts->response)
        put_response(&m, rq);
    emit_str(&m, "error", clean_error(&m, rq, facts->error));
    return finish(&m);
}

int audit_entry_test(struct slice id, uint64_t now_ns, struct arena *scratch, struct buf *out)
{
    static const struct audit_format clear = {.raw = true};
    struct emit m;

    begin(&m, &clear, scratch, out, now_ns, "request");
    emit_begin(&m, "auth");
    emit_str(&m, "token_type", SLICE_LIT("default"));
    emit_end(&m);
    emit_begin(&m, "request");
    emit_str(&m, "id", id);
    emit_str(&m, "operation", SLICE_LIT("update"));
    put_namespace(&m);
    emit_str(&m, "path", SLICE_LIT("sys/audit/test"));
    emit_end(&m);
    return finish(&m);
}
