#include "vault/audit/emit.h"

#include <time.h>

#include "base/clock.h"
#include "base/hex.h"
#include "crypto/digest.h"

void audit_hmac(struct slice salt, struct slice value, char ret[AUDIT_HMAC_CHARS])
{
    static const char mark[] = "hmac-sha256:";
    uint8_t sum[SHA256_BYTES];

    static_assert(sizeof mark - 1 + 2 * SHA256_BYTES == AUDIT_HMAC_CHARS, "the text's length");
    hmac_sha256(salt, value, sum);
    memcpy(ret, mark, sizeof mark - 1);
    hex_encode(sum, sizeof sum, ret + sizeof mark - 1);
}

static void key_of(struct emit *m, const char *key)
{
    json_write_key(&m->w, slice_str(key));
}

void emit_begin(struct emit *m, const char *key)
{
    key_of(m, key);
    json_write_object(&m->w);
}

void emit_end(struct emit *m)
{
    json_write_object_end(&m->w);
}

void emit_str(struct emit *m, const char *key, struct slice v)
{
    if (!v.n)
        return;
    key_of(m, key);
    json_write_str(&m->w, v);
}

void emit_i64(struct emit *m, const char *key, int64_t v)
{
    if (!v)
        return;
    key_of(m, key);
    json_write_i64(&m->w, v);
}

void emit_strs(struct emit *m, const char *key, const struct slice *v, size_t n)
{
    if (!n)
        return;
    key_of(m, key);
    json_write_array(&m->w);
    for (size_t i = 0; i < n; i++)
        json_write_str(&m->w, v[i]);
    json_write_array_end(&m->w);
}

void emit_tree(struct emit *m, const char *key, const struct json *v)
{
    if (!v || v->kind == JSON_NULL || (v->kind == JSON_OBJ && !v->n))
        return;
    key_of(m, key);
    json_write_tree(&m->w, v);
}

static void put_hmac(struct emit *m, struct json_writer *w, struct slice v)
{
    struct hashed other, *h = m->first;

    /* No value changes while an entry is made, so its address tells it. */
    while (h < m->first + m->nfirst && (h->value.p != v.p || h->value.n != v.n))
        h++;
    if (h == m->first + m->nfirst) {
        h = m->nfirst < ARRAY_LEN(m->first) ? &m->first[m->nfirst++] : &other;
        h->value = v;
        /* Nothing in it needs an escape. */
        h->text[0] = h->text[AUDIT_HMAC_CHARS + 1] = '"';
        audit_hmac(m->format->salt, v, h->text + 1);
    }
    json_write_raw(w, slice_of(h->text, sizeof h->text));
}

void emit_hashed(struct emit *m, struct slice v)
{
    if (m->format->raw)
        json_write_str(&m->w, v);
    else
        put_hmac(m, &m->w, v);
}

void emit_secret(struct emit *m, const char *key, struct slice v)
{
    if (!v.n)
        return;
    key_of(m, key);
    emit_hashed(m, v);
}

void emit_accessor(struct emit *m, const char *key, struct slice v)
{
    if (m->format->hmac_accessor)
        emit_secret(m, key, v);
    else
        emit_str(m, key, v);
}

void emit_time(struct emit *m, const char *key, uint64_t ns, bool fraction)
{
    if (!ns)
        return;
    key_of(m, key);
    json_write_str(&m->w, time_rfc3339(m->scratch, fraction ? ns : ns - ns % NS_PER_S));
}

/* Strings as they are when clear, else hashed. */
static void put_value(struct emit *m, struct json_writer *w, const struct json *v, bool clear);

static void put_text(struct emit *m, struct json_writer *w, struct slice text, bool clear)
{
    if (clear)
        json_write_str(w, text);
    else
        put_hmac(m, w, text);
}

static void put_children(struct emit *m, struct json_writer *w, const struct json *v, bool clear)
{
    if (v->kind == JSON_OBJ)
        json_write_object(w);
    else
        json_write_array(w);
    json_each (child, v) {
        if (w->failure < 0)
            return;
        if (v->kind == JSON_OBJ)
            json_write_key(w, child->key);
        put_value(m, w, child, clear);
    }
    if (v->kind == JSON_OBJ)
        json_write_object_end(w);
    else
        json_write_array_end(w);
}

/* A value with a writer of its own, so that a body as deep as the reader allows still fits below
 * the entry's own levels. */
static void put_nested(struct emit *m, struct json_writer *w, const struct json *v, bool clear)
{
    struct json_writer own;

    json_write_raw(w, SLICE_LIT(""));
    if (w->failure < 0)
        return;
    json_write_init(&own, w->out, w->flags);
    put_value(m, &own, v, clear);
    w->failure = json_write_finish(&own);
}

/* JSON text somebody kept as it was: its strings can only be hashed when they are known, and it may
 * hold line ends, which an entry must not. What does not parse is one string. */
static void put_raw(struct emit *m, struct json_writer *w, const struct json *v, bool clear)
{
    struct json *tree;

    if (json_parse(m->scratch, v->text, &tree, NULL) == 0)
        put_nested(m, w, tree, clear);
    else
        put_text(m, w, v->text, clear);
}

static void put_value(struct emit *m, struct json_writer *w, const struct json *v, bool clear)
{
    switch (v->kind) {
    case JSON_STR:
        put_text(m, w, v->text, clear);
        break;
    case JSON_RAW:
        put_raw(m, w, v, clear);
        break;
    case JSON_ARR:
    case JSON_OBJ:
        put_children(m, w, v, clear);
        break;
    default:
        json_write_tree(w, v);
    }
}

static bool is_clear(const struct json *clear_keys, struct slice key)
{
    json_each (k, clear_keys)
        if (k->kind == JSON_STR && slice_eq(k->text, key))
            return true;
    return false;
}

static bool is_elided(const struct json *v)
{
    return (slice_eq_str(v->key, "keys") && v->kind == JSON_ARR) ||
           (slice_eq_str(v->key, "key_info") && v->kind == JSON_OBJ);
}

static void put_member(struct emit *m, const struct json *v, bool clear, bool elide)
{
    json_write_key(&m->w, v->key);
    if (elide && is_elided(v))
        json_write_u64(&m->w, v->n);
    else
        put_nested(m, &m->w, v, clear || m->format->raw);
}

void emit_data(struct emit *m, const char *key, const struct json *data,
               const struct json *clear_keys, bool elide)
{
    struct json *tree;

    if (data && data->kind == JSON_RAW && json_parse(m->scratch, data->text, &tree, NULL) == 0)
        data = tree;
    if (!data || data->kind == JSON_NULL || (data->kind == JSON_OBJ && !data->n))
        return;
    key_of(m, key);
    if (data->kind != JSON_OBJ) {
        put_nested(m, &m->w, data, m->format->raw);
        return;
    }
    json_write_object(&m->w);
    json_each (v, data) {
        if (m->w.failure < 0)
            return;
        put_member(m, v, is_clear(clear_keys, v->key), elide);
    }
    json_write_object_end(&m->w);
}
