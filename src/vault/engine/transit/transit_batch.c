#include "vault/engine/transit/transit_batch.h"

#include "vault/core/place.h"
#include "vault/engine/transit/transit_text.h"

#define PAIR_QUICK_MAX 4 /* items by a curve of 256 bits: up to 0.1 ms each */

static const char *const names[BATCH_FIELDS] = {
    [BATCH_PLAINTEXT] = "plaintext",
    [BATCH_CIPHERTEXT] = "ciphertext",
    [BATCH_CONTEXT] = "context",
    [BATCH_NONCE] = "nonce",
    [BATCH_AD] = "associated_data",
    [BATCH_INPUT] = "input",
    [BATCH_SIGNATURE] = "signature",
    [BATCH_HMAC] = "hmac",
    [BATCH_PADDING] = "padding_scheme",
    [BATCH_DECRYPT_PADDING] = "decrypt_padding_scheme",
    [BATCH_ENCRYPT_PADDING] = "encrypt_padding_scheme",
    [BATCH_REFERENCE] = "reference",
};

/* Go's names of what JSON decodes to, as its messages have them. */
static const char *go_type(const struct json *v)
{
    static const char *const of[] = {
        [JSON_NULL] = "<nil>",          [JSON_BOOL] = "bool",
        [JSON_NUM] = "json.Number",     [JSON_STR] = "string",
        [JSON_ARR] = "[]interface {}",  [JSON_OBJ] = "map[string]interface {}",
        [JSON_RAW] = "json.RawMessage",
    };

    return of[v->kind];
}

static bool wants(const struct batch_kind *k, enum batch_field f)
{
    return f == BATCH_REFERENCE || (k->fields & (1u << f));
}

static bool lacks(const struct batch_kind *k, const struct batch_item *it)
{
    return k->required != BATCH_FIELDS &&
           (!it->given[k->required] || (k->empty_is_missing && !it->text[k->required].n));
}

static int read_single(struct request *rq, const struct batch_kind *k, struct batch *b)
{
    struct batch_item *it = b->items;

    for (enum batch_field f = 0; f < BATCH_REFERENCE; f++) {
        if (!wants(k, f))
            continue;
        it->given[f] = req_given(rq, names[f]);
        it->text[f] = req_str(rq, names[f]);
    }
    if (k->versions)
        it->key_version = req_int(rq, "key_version");
    it->result = json_obj(rq->arena);
    return lacks(k, it) ? req_fail(rq, 400, "%s", k->missing) : 0;
}

static int read_version(struct request *rq, const struct json *v, size_t i, struct batch_item *it)
{
    if (!v || v->kind == JSON_NULL)
        return 0;
    if (v->kind != JSON_NUM)
        return req_fail(
            rq, 400,
            "failed to parse batch input: 1 error(s) decoding:\n\n* '[%zu].key_version' "
            "expected type 'int', got unconvertible type '%s'",
            i, go_type(v));
    if (json_to_i64(v, &it->key_version) < 0)
        return req_fail(rq, 400,
                        "failed to parse batch input: 1 error(s) decoding:\n\n* error decoding "
                        "json.Number into [%zu].key_version: strconv.ParseInt: parsing \"%.*s\": "
                        "invalid syntax",
                        i, (int)v->text.n, (const char *)v->text.p);
    return 0;
}

static int read_text(struct request *rq, const struct json *v, size_t i, enum batch_field f,
                     struct batch_item *it)
{
    if (!v || v->kind == JSON_NULL)
        return 0;
    if (v->kind != JSON_STR)
        return req_fail(
            rq, 400,
            "failed to parse batch input: 1 error(s) decoding:\n\n* '[%zu].%s' expected "
            "type 'string', got unconvertible type '%s'",
            i, names[f], go_type(v));
    it->given[f] = true;
    it->text[f] = v->text;
    return 0;
}

static int read_item(struct request *rq, const struct batch_kind *k, const struct json *sent,
                     size_t i, struct batch_item *it)
{
    int r = 0;

    if (sent->kind != JSON_OBJ)
        return req_fail(rq, 400, "failed to parse batch input: [%zu] expected a map, got '%s'", i,
                        go_type(sent));
    for (enum batch_field f = 0; f < BATCH_FIELDS && r == 0; f++)
        if (wants(k, f))
            r = read_text(rq, json_get(sent, names[f]), i, f, it);
    if (r == 0 && k->versions)
        r = read_version(rq, json_get(sent, "key_version"), i, it);
    if (r < 0)
        return r;
    it->result = json_obj(rq->arena);
    if (!lacks(k, it))
        return 0;
    if (!k->lenient && !it->given[k->required])
        return req_fail(rq, 400,
                        "failed to parse batch input: 1 error(s) decoding:\n\n* '[%zu].%s' %s", i,
                        names[k->required], k->missing);
    batch_item_refuse(rq, it, "%s", k->missing);
    return 0;
}

static int read_many(struct request *rq, const struct batch_kind *k, const struct json *sent,
                     struct batch *b)
{
    size_t i = 0;

    json_each (one, sent) {
        int r = read_item(rq, k, one, i, &b->items[i]);
        if (r < 0)
            return r;
        i++;
    }
    return 0;
}

int batch_read(struct request *rq, const struct batch_kind *k, struct batch *ret)
{
    const struct json *sent = req_json(rq, "batch_input");

    *ret = (struct batch){.many = sent && sent->kind != JSON_NULL, .n = 1};
    if (ret->many && sent->kind != JSON_ARR)
        return req_fail(
            rq, 400, "failed to parse batch input: source data must be an array or slice, got %s",
            go_type(sent));
    if (ret->many)
        ret->n = sent->n;
    if (ret->n == 0)
        return req_fail(rq, 400, "missing batch input to process");
    ret->items = arena_alloc(rq->arena, ret->n * sizeof(*ret->items));
    if (!ret->items)
        return -ENOMEM;
    memset(ret->items, 0, ret->n * sizeof(*ret->items));
    return ret->many ? read_many(rq, k, sent, ret) : read_single(rq, k, ret);
}

int batch_check_contexts(struct request *rq, const struct batch *b)
{
    bool set = b->items[0].text[BATCH_CONTEXT].n != 0;

    for (size_t i = 1; i < b->n; i++)
        if ((b->items[i].text[BATCH_CONTEXT].n != 0) != set)
            return req_fail(rq, 400,
                            "context should be set either in all the request blocks or in none");
    return 0;
}

int batch_decode(struct request *rq, struct batch_item *it, enum batch_field field,
                 struct slice *ret)
{
    struct slice text = it->text[field];
    int r;

    if (it->error.p)
        return 1;
    r = text_base64(rq->arena, text, ret);
    if (r != -EINVAL)
        return r;
    if (field == BATCH_CONTEXT || field == BATCH_NONCE)
        batch_item_refuse(rq, it, "failed to base64-decode %s", names[field]);
    else if (field == BATCH_INPUT)
        batch_item_refuse(rq, it,
                          "unable to decode input as base64: illegal base64 data at input byte %zu",
                          text_base64_bad_at(text));
    else
        batch_item_refuse(rq, it,
                          "failed to base64-decode %s: illegal base64 data at input byte %zu",
                          names[field], text_base64_bad_at(text));
    return 1;
}

void batch_item_refuse(struct request *rq, struct batch_item *it, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    it->error = arena_vfmt(rq->arena, fmt, ap);
    va_end(ap);
}

int batch_item_failed(struct request *rq, struct batch_item *it, int r, const struct err *e)
{
    if (r != ERR_USAGE && r != ERR_INTERNAL)
        return r;
    batch_item_refuse(rq, it, "%s", e->msg);
    it->internal = r == ERR_INTERNAL;
    return 0;
}

static struct json *results(struct request *rq, struct batch *b)
{
    struct json *all = json_arr(rq->arena);

    for (size_t i = 0; i < b->n; i++) {
        struct batch_item *it = &b->items[i];
        if (it->error.p)
            json_set_cstr(it->result, "error", json_str(rq->arena, it->error));
        json_set_cstr(it->result, "reference", json_str(rq->arena, it->text[BATCH_REFERENCE]));
        json_add(all, it->result);
    }
    return all;
}

/* A caller's mistake precedes ours: it does not go away by trying again. */
static int status_of(struct request *rq, const struct batch *b)
{
    bool good = false, internal = false, user = false;
    int status;
    int64_t asked;

    for (size_t i = 0; i < b->n; i++) {
        const struct batch_item *it = &b->items[i];
        good |= !it->error.p;
        internal |= it->error.p && it->internal;
        user |= it->error.p && !it->internal;
    }
    if (!internal && !user)
        return 0;
    status = user ? 400 : 500;
    if (!good || !req_given(rq, "partial_failure_response_code"))
        return status;
    asked = req_int(rq, "partial_failure_response_code");
    if (asked >= 200 && asked <= 599) /* 1xx would be no answer yet */
        return (int)asked;
    req_warn(rq,
             "invalid HTTP response code override from partial_failure_response_code, reverting to "
             "%d",
             status);
    return status;
}

int batch_answer(struct request *rq, struct batch *b, bool statuses)
{
    const struct batch_item *only = b->items;

    if (!b->many && only->error.p)
        return req_fail(rq, only->internal ? 500 : 400, "%.*s", (int)only->error.n,
                        (const char *)only->error.p);
    if (!b->many) {
        rq->resp.data = only->result;
        return 0;
    }
    json_set_cstr(out(rq), "batch_results", results(rq, b));
    if (statuses)
        rq->resp.status = status_of(rq, b);
    return 0;
}

int batch_place(struct request *rq, const struct transit_key *k, size_t n)
{
    bool quick = !transit_type_asymmetric(k->type) || (k->type->bits <= 256 && n <= PAIR_QUICK_MAX);

    return quick ? 0 : place_long(rq);
}
