#include "vault/token/token_store.h"

#include "base/hex.h"
#include "crypto/digest.h"
#include "vault/core/ident.h"
#include "vault/store/metrics.h"
#include "vault/token/token_record.h"

#define SALT_BYTES 32
#define SALT_KEY   "salt"
#define DATE_BYTES 6 /* of milliseconds since 1970 */

struct view token_view(struct request *rq)
{
    return view_sub(&rq->root, "sys/token/");
}

struct view token_cubbyhole(struct request *rq, struct slice id_hash)
{
    struct view v = token_view(rq);

    return view_sub_slice(&v, view_keyf(&v, "cubbyhole/%.*s/", SLICE_ARG(id_hash)));
}

/* --- salt and hashes ---------------------------------------------------------------------- */

struct salt {
    uint8_t bytes[SALT_BYTES];
};

static int salt_decode(void *ctx, struct slice plain, void **ret_object)
{
    if (plain.n != SALT_BYTES)
        return ERR_DATA_DAMAGED;
    struct salt *s = xmalloc(sizeof *s);
    memcpy(s->bytes, plain.p, SALT_BYTES);
    *ret_object = s;
    return 0;
}

static void salt_destroy(void *object)
{
    explicit_bzero(object, sizeof(struct salt));
    free(object);
}

static const struct memo_kind salt_kind = {"token salt", salt_decode, salt_destroy};

static int get_salt(struct request *rq, const struct salt **ret)
{
    struct view v = token_view(rq);
    const void *object;
    int r = memo_get(&v, &salt_kind, slice_str(SALT_KEY), NULL, &object);

    *ret = r == 0 ? object : NULL;
    return r;
}

/* Two requests that make the first salt at once conflict, and one runs again. */
static int make_salt(struct request *rq)
{
    struct view v = token_view(rq);
    uint8_t bytes[SALT_BYTES];

    crypto_random(bytes, sizeof bytes);
    int r = view_put(&v, slice_str(SALT_KEY), slice_of(bytes, sizeof bytes));
    explicit_bzero(bytes, sizeof bytes);
    return r;
}

/* The hash of text. When name, which is text or its end, is dated, the hash begins with that time:
 * the records of those who log in together then share pages of the store, which is what a login's
 * write costs. 208 bits of the HMAC are left. */
static int hash_dated(struct request *rq, struct slice text, struct slice name, struct slice *ret)
{
    const struct salt *salt;
    uint8_t sum[SHA256_BYTES];
    uint64_t ms;
    char *hex = arena_alloc(rq->arena, TOKEN_HASH_CHARS);
    int r = hex ? get_salt(rq, &salt) : -ENOMEM;

    if (r < 0)
        return r;
    hmac_sha256(slice_of(salt->bytes, SALT_BYTES), text, sum);
    if (ident_date(name, TOKEN_RANDOM_CHARS, &ms))
        for (size_t i = DATE_BYTES; i-- > 0; ms >>= 8)
            sum[i] = (uint8_t)ms;
    hex_encode(sum, sizeof sum, hex);
    *ret = slice_of(hex, TOKEN_HASH_CHARS);
    return 0;
}

/* An id that its maker chose is all secret, whatever it looks like. */
int token_hash(struct request *rq, struct slice id, struct slice *ret)
{
    struct slice prefix = slice_str(SERVICE_PREFIX);
    bool ours = slice_starts(id, prefix);

    return hash_dated(rq, id, ours ? slice_skip(id, prefix.n) : SLICE_EMPTY, ret);
}

int token_hash_new(struct request *rq, struct slice id, struct slice *ret)
{
    int r = token_hash(rq, id, ret);

    if (r != -ENOENT)
        return r;
    r = make_salt(rq);
    return r < 0 ? r : token_hash(rq, id, ret);
}

/* --- records ------------------------------------------------------------------------------ */

struct kept_token {
    struct arena arena;
    struct token token;
};

static void record_destroy(void *object)
{
    struct kept_token *k = object;

    arena_deinit(&k->arena);
    free(k);
}

static int record_decode(void *ctx, struct slice plain, void **ret_object)
{
    const struct slice *hash = ctx;
    struct kept_token *k = xcalloc(1, sizeof *k);

    arena_init(&k->arena, REQUEST_ARENA_BYTES);
    int r = token_record_decode(&k->arena, plain, &k->token);
    k->token.id_hash = slice_of(arena_dup(&k->arena, hash->p, hash->n), hash->n);
    if (r == 0 && arena_failed(&k->arena))
        r = -ENOMEM;
    if (r < 0) {
        record_destroy(k);
        return r;
    }
    *ret_object = k;
    return 0;
}

static size_t record_bytes(const void *object)
{
    return ((const struct kept_token *)object)->arena.used;
}

static const struct memo_kind record_kind = {"token", record_decode, record_destroy, record_bytes};

static struct slice record_key(const struct view *v, struct slice id_hash)
{
    return view_keyf(v, "id/%.*s", SLICE_ARG(id_hash));
}

int token_load(struct request *rq, struct slice id_hash, const struct token **ret)
{
    struct view v = token_view(rq);
    const void *object;
    int r = memo_get(&v, &record_kind, record_key(&v, id_hash), &id_hash, &object);

    *ret = r == 0 ? &((const struct kept_token *)object)->token : NULL;
    return r;
}

int token_save(struct request *rq, const struct token *t)
{
    METRIC_TIMED(TIME_TOKEN_STORE);
    struct view v = token_view(rq);
    struct slice text = token_record_encode(rq->arena, t);

    return text.p ? view_put(&v, record_key(&v, t->id_hash), text) : -ENOMEM;
}

bool token_alive(const struct token *t, uint64_t now_ns)
{
    return t->num_uses >= 0 && (!t->expires_ns || t->expires_ns > now_ns);
}

static bool only_policy(const struct token *t, const char *name)
{
    return t->npolicies == 1 && slice_eq_str(t->policies[0], name);
}

bool token_is_wrapping(const struct token *t)
{
    return only_policy(t, "response-wrapping");
}

bool token_is_root(const struct token *t)
{
    return only_policy(t, "root");
}

/* --- indexes ------------------------------------------------------------------------------ */

static struct slice child_key(const struct view *v, struct slice parent, struct slice child)
{
    return view_keyf(v, "parent/%.*s/%.*s", SLICE_ARG(parent), SLICE_ARG(child));
}

static int accessor_key(struct request *rq, const struct view *v, struct slice accessor,
                        struct slice *ret)
{
    struct slice hash;
    int r = hash_dated(rq, accessor, accessor, &hash);

    if (r == 0)
        *ret = view_keyf(v, "accessor/%.*s", SLICE_ARG(hash));
    return r;
}

int token_index(struct request *rq, const struct token *t)
{
    struct view v = token_view(rq);
    struct json *entry = json_obj(rq->arena);
    struct slice key;
    int r = accessor_key(rq, &v, t->accessor, &key);

    if (r < 0)
        return r;
    json_set_cstr(entry, "accessor", json_str(rq->arena, t->accessor));
    json_set_cstr(entry, "token", json_str(rq->arena, t->id_hash));
    r = view_put_json(&v, key, entry);
    if (r == 0 && t->parent.n)
        r = view_put(&v, child_key(&v, t->parent, t->id_hash), slice_str("1"));
    return r;
}

int token_unlink_child(struct request *rq, struct slice parent, struct slice child)
{
    struct view v = token_view(rq);

    return view_delete(&v, child_key(&v, parent, child));
}

int token_erase(struct request *rq, const struct token *t)
{
    struct view v = token_view(rq), cubbyhole = token_cubbyhole(rq, t->id_hash);
    struct slice key;
    int r = accessor_key(rq, &v, t->accessor, &key);

    if (r == 0)
        r = view_delete(&v, key);
    if (r == 0 && t->parent.n)
        r = token_unlink_child(rq, t->parent, t->id_hash);
    if (r == 0)
        r = view_delete_all(&cubbyhole);
    return r < 0 ? r : view_delete(&v, record_key(&v, t->id_hash));
}

int token_children(struct request *rq, struct slice id_hash, size_t max, struct json **ret)
{
    struct view v = token_view(rq);

    return view_list(&v, view_keyf(&v, "parent/%.*s/", SLICE_ARG(id_hash)), SLICE_EMPTY, max, ret);
}

int token_hash_by_accessor(struct request *rq, struct slice accessor, struct slice *ret)
{
    struct view v = token_view(rq);
    struct slice key;
    struct json *entry;
    int r = accessor_key(rq, &v, accessor, &key);

    if (r == 0)
        r = view_get_json(&v, key, &entry);
    *ret = r == 0 ? json_get_str(entry, "token") : SLICE_EMPTY;
    return r;
}

int token_lookup_accessor(struct request *rq, struct slice accessor, const struct token **ret)
{
    struct slice hash;

    return token_hash_by_accessor(rq, accessor, &hash) ?: token_lookup_hash(rq, hash, ret);
}

struct accessor_list {
    struct request *rq;
    struct json *list;
};

static int add_accessor(void *ctx, struct slice key, struct slice value)
{
    struct accessor_list *l = ctx;
    struct json *entry;
    struct arena *a = l->rq->arena;
    void *copy = arena_dup(a, value.p, value.n);
    int r = copy ? json_parse_object(a, slice_of(copy, value.n), &entry, NULL) : -ENOMEM;

    if (r == 0)
        json_add(l->list, json_str(a, json_get_str(entry, "accessor")));
    return r;
}

int token_accessors(struct request *rq, struct json **ret)
{
    struct view v = token_view(rq);
    struct accessor_list l = {rq, json_arr(rq->arena)};
    int r = view_scan(&v, slice_str("accessor/"), SLICE_EMPTY, 0, add_accessor, &l);

    *ret = l.list;
    return r;
}

/* --- the doomed --------------------------------------------------------------------------- */

int token_doom(struct request *rq, struct slice id_hash)
{
    struct view v = token_view(rq);

    return view_put(&v, view_keyf(&v, "doomed/%.*s", SLICE_ARG(id_hash)), slice_str("1"));
}

static int take_first(void *ctx, struct slice key, struct slice value)
{
    struct slice *first = ctx;

    *first = key;
    return 1;
}

int token_doomed_first(struct request *rq, struct slice *ret)
{
    struct view v = token_view(rq);
    struct view doomed = view_sub(&v, "doomed/");
    struct slice key = SLICE_EMPTY;
    int r = view_scan(&doomed, slice_str(""), SLICE_EMPTY, 1, take_first, &key);

    if (r < 0)
        return r;
    if (!key.n)
        return -ENOENT;
    *ret = slice_of(arena_dup(rq->arena, key.p, key.n), key.n);
    return ret->p ? 0 : -ENOMEM;
}
