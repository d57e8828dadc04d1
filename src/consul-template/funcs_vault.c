/* Secrets and certificates of Vault. */
#include "consul-template/funcs.h"
#include "consul-template/pems.h"
#include "template/gotime.h"
#include "wire/http/http.h"

/* path "k=v" ... as the body of a request; NULL when there are no pairs. */
static int body_of(struct template_call *c, const char **ret)
{
    struct json *body = json_obj(c->arena);

    *ret = NULL;
    for (size_t i = 1; i < c->n; i++) {
        struct slice s = c->args[i].s;
        const uint8_t *equals = s.n ? memchr(s.p, '=', s.n) : NULL;
        if (!s.n)
            continue;
        if (!equals)
            return template_fail(c, ERR_CONFIG, "not k=v pair %q", c->args[i]);
        const size_t n = (size_t)(equals - s.p);
        json_set(body, slice_trim(slice_of(s.p, n), " \t\n"),
                 json_str(c->arena, slice_trim(slice_skip(s, n + 1), " \t\n")));
    }
    if (body)
        json_sort(body); /* the order of arguments makes no other request */
    struct slice text = json_text(c->arena, body);
    *ret = c->n > 1 ? arena_dup(c->arena, text.p, text.n) : NULL;
    return c->n > 1 && !*ret ? -ENOBUFS : 0;
}

/* The first argument is the path of a URL, with a query unless it is listed. A '%' that begins no
 * escape stands for itself. A NUL fails the call, because it would cut the path short. */
static void take_path(struct template_call *c, struct secret_ask *ask)
{
    struct slice path = slice_trim(c->args[0].s, "/ \t\r\n");
    const uint8_t *mark = path.n ? memchr(path.p, '?', path.n) : NULL;
    cleanup_buf struct buf plain = {.max = path.n + 1};

    if (mark && strcmp(ask->method, "LIST") != 0) {
        const size_t n = (size_t)(mark - path.p);
        ask->query = arena_dup(c->arena, mark + 1, path.n - n - 1);
        path.n = n;
    }
    const bool decoded = http_percent_decode(path, false, &plain) == 0;
    if (func_text(c, 0) && decoded && plain.n && memchr(plain.p, 0, plain.n))
        c->failure = template_fail(c, ERR_CONFIG, "argument 1 has a NUL");
    ask->path = vault_path_clean(c->arena, decoded ? buf_slice(&plain) : path);
}

/* What Vault said, or NULL while there is nothing. */
static const struct secret *get(struct template_call *c, const char *method, const char *body,
                                const char *keeper)
{
    struct run *run = c->ctx;
    struct secrets *all = deps_secrets(run->deps);
    struct secret_ask ask = {.method = method,
                             .body = body,
                             .label = template_label(c, 0),
                             .redact = !template_args_are_public(c),
                             .keeper = keeper};

    take_path(c, &ask);
    if (c->failure || arena_failed(c->arena))
        return NULL;
    /* What is missing may be one of its arguments, and a write cannot be taken back. */
    const bool early = body && run->missing;
    const struct secret *s = early ? secrets_find(all, &ask) : secrets_get(all, &ask);
    if (!s)
        return NULL;
    run_use(run, &s->version)->has_key = s->has_key;
    run->missing += !s->answer.n;
    return s->answer.n && !early ? s : NULL;
}

static struct json *answer_of(struct template_call *c, const struct secret *s)
{
    struct json *answer = NULL;
    const uint8_t *kept = s ? arena_dup(c->arena, s->answer.p, s->answer.n) : NULL;

    if (kept)
        json_parse(c->arena, slice_of(kept, s->answer.n), &answer, NULL);
    return answer && answer->kind != JSON_NULL ? answer : NULL;
}

/*
 * Structs.
 */

/* A field of Go, its name in Vault's answers, and what it holds when that is absent. */
struct field {
    const char *name, *key, *type;
};

#define AUTH_TYPE "*dependency.SecretAuth"
#define AUTH_FIELDS(X)                                                                             \
    X("ClientToken", "client_token", "string")                                                     \
    X("Accessor", "accessor", "string")                                                            \
    X("Policies", "policies", "[]string")                                                          \
    X("Metadata", "metadata", "map[string]string")                                                 \
    X("LeaseDuration", "lease_duration", "int")                                                    \
    X("Renewable", "renewable", "bool")
#define WRAP_TYPE "*dependency.SecretWrapInfo"
#define WRAP_FIELDS(X)                                                                             \
    X("Token", "token", "string")                                                                  \
    X("TTL", "ttl", "int")                                                                         \
    X("CreationTime", "creation_time", "time.Time")                                                \
    X("WrappedAccessor", "wrapped_accessor", "string")
#define SECRET_FIELDS(X)                                                                           \
    X("RequestID", "request_id", "string")                                                         \
    X("LeaseID", "lease_id", "string")                                                             \
    X("LeaseDuration", "lease_duration", "int")                                                    \
    X("Renewable", "renewable", "bool")                                                            \
    X("Data", "data", "map[string]interface {}")                                                   \
    X("Warnings", "warnings", "[]string")                                                          \
    X("Auth", "auth", AUTH_TYPE)                                                                   \
    X("WrapInfo", "wrap_info", WRAP_TYPE)
#define ROW(name, key, type)  {name, key, type},
#define NAME(name, key, type) name,
static const struct field auth_fields[] = {AUTH_FIELDS(ROW)}, wrap_fields[] = {WRAP_FIELDS(ROW)},
                          secret_fields[] = {SECRET_FIELDS(ROW)};
static const char *const auth_names[] = {AUTH_FIELDS(NAME) NULL};
static const char *const secret_names[] = {SECRET_FIELDS(NAME) NULL};
static const char *const wrap_names[] = {WRAP_FIELDS(NAME) NULL};
static const struct value_type wrap_type = {.name = WRAP_TYPE, .fields = wrap_names};
static const struct value_type auth_type = {.name = AUTH_TYPE, .fields = auth_names};
static const struct value_type secret_type = {.name = "*dependency.Secret", .fields = secret_names};

static int make_struct(struct template_call *c, const struct value_type *type,
                       const struct field *fields, size_t n, const struct json *from,
                       struct value *ret);

/* Makes a []string of a list from JSON, so that `join` takes it. */
static int keep_strings(struct template_call *c, struct value *v)
{
    struct value_list *l = value_list_new(c->arena, "string", v->list->n);

    for (size_t i = 0; l && i < l->n; i++)
        l->items[i] = value_str(func_print(c, v->list->items[i]));
    *v = value_of_list(l);
    return l ? 0 : -ENOBUFS;
}

static int make_field(struct template_call *c, const struct field *f, struct json *v,
                      struct value *ret)
{
    int r = 0;

    *ret = value_zero(f->type);
    if (v && v->kind == JSON_OBJ && strcmp(f->type, AUTH_TYPE) == 0)
        return make_struct(c, &auth_type, auth_fields, ARRAY_LEN(auth_fields), v, ret);
    if (v && v->kind == JSON_OBJ && strcmp(f->type, WRAP_TYPE) == 0)
        return make_struct(c, &wrap_type, wrap_fields, ARRAY_LEN(wrap_fields), v, ret);
    if (v && v->kind == JSON_STR && strcmp(f->type, "time.Time") == 0)
        return gotime_parse(c->arena, SLICE_LIT("2006-01-02T15:04:05Z07:00"), v->text, ret) ==
                       -ENOBUFS
                   ? -ENOBUFS
                   : 0;
    if (v && v->kind == JSON_NUM && ret->kind == VALUE_INT)
        json_to_i64(v, &ret->i);
    else if (v && v->kind != JSON_NULL)
        r = value_from_json_exact(c->arena, v, ret);
    else if (strcmp(f->type, "[]string") == 0)
        *ret = value_of_list(value_list_new(c->arena, "string", 0));
    else if (strcmp(f->type, "map[string]string") == 0)
        *ret = value_of_map(value_map_new(c->arena, "string"));
    if (r == 0 && arena_failed(c->arena))
        return -ENOBUFS;
    if (r == 0 && ret->kind == VALUE_LIST && strcmp(f->type, "[]string") == 0)
        r = keep_strings(c, ret);
    ret->boxed = false;
    return r;
}

static int make_struct(struct template_call *c, const struct value_type *type,
                       const struct field *fields, size_t n, const struct json *from,
                       struct value *ret)
{
    struct value_struct *s = arena_alloc(c->arena, sizeof *s);
    struct value *f = arena_alloc(c->arena, n * sizeof *f);
    int r = s && f ? 0 : -ENOBUFS;

    for (size_t i = 0; i < n && r == 0; i++)
        r = make_field(c, &fields[i], json_get(from, fields[i].key), &f[i]);
    if (r == 0) {
        *s = (struct value_struct){type, f};
        *ret = value_of_struct(s);
    }
    return r;
}

static int call_secret(struct template_call *c)
{
    const char *body;
    int r = c->n ? body_of(c, &body) : 0;

    c->ret = value_nil();
    if (r < 0 || !c->n)
        return r;
    const struct json *answer = answer_of(c, get(c, body ? "PUT" : "GET", body, NULL));
    if (!answer)
        return 0;
    return make_struct(c, &secret_type, secret_fields, ARRAY_LEN(secret_fields), answer, &c->ret);
}

static int call_secrets(struct template_call *c)
{
    const struct secret *s = c->args[0].s.n ? get(c, "LIST", NULL, NULL) : NULL;
    const struct json *names = json_get(json_get(answer_of(c, s), "data"), "keys");
    struct value_list *l = value_list_new(c->arena, "string", names ? names->n : 0);
    size_t n = 0;

    if (!l)
        return -ENOBUFS;
    json_each (it, names)
        l->items[n++] = value_public(value_str(it->text));
    c->ret = value_of_list(l);
    return 0;
}

/*
 * Certificates.
 */

static int call_itself(struct template_call *c)
{
    c->ret = value_of_struct(c->self);
    return 0;
}

/* .Cert .Key .CA .CAChain, and .Data for all of them. */
static int call_pki_cert(struct template_call *c)
{
    static const char *const names[] = {"Cert", "Key", "CA", "CAChain", NULL};
    static const struct template_func methods[] = {{"Data", "", call_itself}, {NULL}};
    static const struct value_type type = {"dependency.PemEncoded", names, methods, NULL};
    struct run *run = c->ctx;
    const char *body;
    struct pems p;
    int r = c->n ? body_of(c, &body) : 0;

    c->ret = value_nil();
    if (r < 0 || !c->n)
        return r;
    const struct secret *s =
        get(c, "PUT", body ? body : "{}", run->item->is_variable ? "" : run->item->dest);
    if (!s)
        return 0;
    r = pems_read(c->arena, buf_slice(&s->answer), &p);
    struct value_struct *st = arena_alloc(c->arena, sizeof *st);
    struct value *f = arena_alloc(c->arena, 4 * sizeof *f);
    struct value_list *chain = value_list_new(c->arena, "string", p.nchain);
    if (r < 0 || !st || !f || !chain)
        return r < 0 ? r : -ENOBUFS;
    for (size_t i = 0; i < p.nchain; i++)
        chain->items[i] = value_str(p.chain[i]);
    f[0] = value_str(p.cert);
    f[1] = value_str(p.key);
    f[2] = p.nchain ? value_str(p.chain[0]) : value_cstr("");
    f[3] = value_of_list(chain);
    *st = (struct value_struct){&type, f};
    c->ret = value_of_struct(st);
    return 0;
}

const struct template_func vault_funcs[] = {
    {"secret", "...string", call_secret},
    {"secrets", "string", call_secrets},
    {"pkiCert", "...string", call_pki_cert},
    {NULL},
};
