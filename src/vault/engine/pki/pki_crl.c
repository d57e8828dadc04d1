#include "vault/engine/pki/pki_crl.h"

#include "base/clock.h"
#include "base/hex.h"
#include "base/util.h"
#include "crypto/pem.h"
#include "vault/core/place.h"
#include "vault/core/vault.h"
#include "vault/engine/pki/pki_config.h"

#define EXT_CRL_NUMBER "2.5.29.20"
#define WAITING        "crl/waiting/"
#define TURNS          64 /* locks for building: two mounts seldom share one */
#define PEM_LABEL      "X509 CRL"

struct building {
    const struct pki_crl *crl;
    const struct x509_signer *signer;
};

static void entries(struct der *d, const struct pki_crl *c)
{
    size_t all = der_mark(d);

    if (c->n == 0) /* the list is left out rather than empty, 5.1.2.6 */
        return;
    for (size_t i = c->n; i-- > 0;) {
        size_t mark = der_mark(d);

        der_time(d, c->entries[i].revoked_s);
        der_uint(d, c->entries[i].serial);
        der_wrap(d, DER_SEQ, mark);
    }
    der_wrap(d, DER_SEQ, all);
}

static int write_tbs(struct der *d, void *ctx)
{
    const struct building *b = ctx;
    const struct pki_crl *c = b->crl;

    der_i64(d, c->number);
    x509_extension(d, EXT_CRL_NUMBER, false, 0);
    if (c->aki.n)
        x509_extension_aki(d, c->aki);
    der_wrap(d, DER_SEQ, 0);
    der_wrap(d, DER_CTX_MADE(0), 0);
    entries(d, c);
    der_time(d, c->next_s);
    der_time(d, c->this_s);
    der_raw(d, c->issuer);
    x509_signer_algorithm(d, b->signer);
    der_i64(d, 1); /* version 2 */
    der_wrap(d, DER_SEQ, 0);
    return 0;
}

int pki_crl_build(struct arena *a, const struct pki_crl *c, const struct x509_signer *s,
                  struct slice *ret)
{
    struct building b = {c, s};
    struct slice tbs;
    int r = der_build(a, write_tbs, &b, &tbs);

    return r < 0 ? r : x509_sign(a, s, tbs, ret);
}

/* One revoked certificate as stored. */
struct row {
    struct pki_revoked entry;
    struct slice issuer_id;
    struct row *next;
};
struct gathering {
    struct request *rq;
    struct arena scratch; /* of one entry: a list may have a million */
    int64_t ended_s;      /* what ended before is left out */
    struct row *rows;
    size_t n;
};
#define SCRATCH_MAX (1024 * 1024)

static struct slice serial_bytes(struct arena *a, struct slice key)
{
    uint8_t *out = arena_alloc(a, key.n / 3 + 1);
    size_t n = 0;

    for (size_t i = 0; out && i + 1 < key.n; i += 3)
        if (hex_decode(slice_of(key.p + i, 2), out + n) == 0)
            n++;
    return slice_of(out, out ? n : 0);
}

/* Most are of the same issuer as the one before. */
static struct slice issuer_id_kept(const struct gathering *g, struct slice id)
{
    if (g->rows && slice_eq(g->rows->issuer_id, id))
        return g->rows->issuer_id;
    return slice_of(arena_dup(g->rq->arena, id.p, id.n), id.n);
}

static int add_row(struct gathering *g, struct slice key, const struct json *o)
{
    struct row *row = arena_alloc(g->rq->arena, sizeof(*row));
    const uint8_t *slash = memrchr(key.p, '/', key.n);
    struct slice serial = slash ? slice_skip(key, (size_t)(slash + 1 - key.p)) : key;

    if (!row)
        return -ENOMEM;
    row->entry.serial = serial_bytes(g->rq->arena, serial);
    row->entry.revoked_s = json_get_i64(o, "revocation_time", 0);
    row->issuer_id = issuer_id_kept(g, json_get_str(o, "issuer_id"));
    row->next = g->rows;
    g->rows = row;
    g->n++;
    return row->entry.serial.p && row->issuer_id.p ? 0 : -ENOMEM;
}

static int gather(void *ctx, struct slice key, struct slice value)
{
    struct gathering *g = ctx;
    struct json *o;
    int r = json_parse_object(&g->scratch, value, &o, NULL);

    if (r == 0 && json_get_i64(o, "not_after", 0) >= g->ended_s)
        r = add_row(g, key, o);
    arena_reset(&g->scratch); /* key and value lie there too, and are done with */
    return r;
}

static int gather_all(struct request *rq, struct gathering *g)
{
    struct view v = rq->view;
    int r;

    arena_init(&g->scratch, SCRATCH_MAX);
    v.arena = &g->scratch;
    r = view_scan(&v, SLICE_LIT("revoked/"), SLICE_EMPTY, 0, gather, g);
    arena_deinit(&g->scratch);
    return r;
}

/* Issuers of one subject and key have one list between them: a relying party cannot tell which of
 * them signed. */
static bool same_signer(struct request *rq, struct slice id, const struct pki_issuer *issuer)
{
    const struct pki_issuer *other;

    if (slice_eq(id, issuer->id))
        return true;
    return pki_issuer_get(&rq->view, id, &other) == 0 && slice_eq(other->key_id, issuer->key_id) &&
           slice_eq(other->subject, issuer->subject);
}

static struct slice crl_key(const struct view *v, struct slice id)
{
    return view_keyf(v, "crl/of/%.*s", (int)id.n, id.p);
}

/* Of an algorithm's name, such as "SHA384WithRSA". */
static int digest_bits(struct slice algorithm)
{
    return pki_contains(algorithm, "512") ? 512 : pki_contains(algorithm, "384") ? 384 : 256;
}

static int build_for(struct request *rq, const struct pki_issuer *i, const struct gathering *g,
                     struct pki_crl *crl)
{
    struct pki_revoked *list = arena_alloc(rq->arena, (g->n + 1) * sizeof(*list));
    const struct pki_key *key;
    struct x509_signer signer;
    struct slice der;
    int r = i->key_id.n ? pki_key_get(&rq->view, i->key_id, &key) : -ENOENT;

    if (r == -ENOENT || !(i->usage & PKI_USE_CRL))
        return 0;
    if (r < 0 || !list)
        return r < 0 ? r : -ENOMEM;
    crl->issuer = i->subject;
    crl->aki = i->ski;
    crl->entries = list;
    crl->n = 0;
    for (const struct row *row = g->rows; row; row = row->next)
        if (same_signer(rq, row->issuer_id, i))
            list[crl->n++] = row->entry;
    signer =
        x509_signer(key->pkey, key->pub.kind, key->pub.bits, digest_bits(i->revocation_algorithm),
                    pki_contains(i->revocation_algorithm, "PSS"));
    r = pki_crl_build(rq->arena, crl, &signer, &der);
    return r < 0 ? r : view_put(&rq->view, crl_key(&rq->view, i->id), der);
}

static int state_get(struct request *rq, struct json **ret)
{
    int r = view_get_json(&rq->view, SLICE_LIT("crl/state"), ret);

    if (r == -ENOENT) {
        *ret = json_obj(rq->arena);
        r = 0;
    }
    return r;
}

/* A certificate that has ended stays until a list was issued after its end (RFC 5280, 3.3), and for
 * as long as a list is good, so that whoever asks when the old one ends has seen it there. Stores
 * of earlier versions do not say when their last lists were issued: the next has all that is kept.
 */
static int64_t left_out_before(const struct json *state, int64_t now_s, int64_t expiry_s)
{
    return MIN(json_get_i64(state, "this_update", 0), now_s - expiry_s);
}

/*
 * Revocations that wait.
 */

int pki_crl_outdate(const struct view *v, struct slice key)
{
    return view_put(v, view_keyf(v, WAITING "%.*s", (int)key.n, key.p), SLICE_LIT("true"));
}

static int each_mark(const struct view *v,
                     int (*cb)(void *txn, struct slice path, struct slice value))
{
    return store_scan(v->txn, view_sub(v, WAITING).prefix, SLICE_EMPTY, 0, cb, v->txn);
}

static int stop_at_mark(void *txn, struct slice path, struct slice value)
{
    return 1;
}

static int delete_mark(void *txn, struct slice path, struct slice value)
{
    return store_delete(txn, path);
}

int pki_crl_catch_up(struct request *rq)
{
    int r = each_mark(&rq->view, stop_at_mark);

    return r > 0 ? pki_crl_rebuild_all(rq) : r;
}

int pki_crl_rebuild_all(struct request *rq)
{
    struct gathering g = {.rq = rq};
    struct pki_crl_config config;
    const struct pki_issuer **all;
    struct pki_crl crl = {.this_s = (int64_t)(rq->now_ns / NS_PER_S)};
    struct json *state;
    size_t n;
    int r = place_long(rq); /* all that was ever revoked */

    if (r == 0)
        r = state_get(rq, &state);
    if (r == 0)
        r = each_mark(&rq->view, delete_mark);
    if (r == 0)
        r = pki_crl_config_get(&rq->view, &config);
    if (r == 0)
        r = pki_issuers_all(&rq->view, &all, &n);
    if (r == 0 && !config.disable) {
        g.ended_s = left_out_before(state, crl.this_s, config.expiry_s);
        r = gather_all(rq, &g);
    }
    if (r < 0)
        return r;
    crl.next_s = crl.this_s + config.expiry_s;
    crl.number = json_get_i64(state, "number", 0) + 1;
    for (size_t i = 0; r == 0 && i < n; i++)
        r = build_for(rq, all[i], &g, &crl);
    json_set_cstr(state, "number", json_i64(rq->arena, crl.number));
    json_set_cstr(state, "this_update", json_i64(rq->arena, crl.this_s));
    json_set_cstr(state, "next_update", json_i64(rq->arena, crl.next_s));
    return r < 0 ? r : view_put_json(&rq->view, SLICE_LIT("crl/state"), state);
}

int pki_crl_tick(struct request *rq)
{
    int64_t now = (int64_t)(rq->now_ns / NS_PER_S);
    struct pki_crl_config config;
    struct json *state;
    int r = pki_crl_config_get(&rq->view, &config);

    if (r == 0)
        r = pki_crl_catch_up(rq);
    if (r < 0 || !config.auto_rebuild)
        return r;
    r = state_get(rq, &state);
    if (r < 0 || json_get_i64(state, "next_update", 0) - config.grace_s > now)
        return r;
    return pki_crl_rebuild_all(rq);
}

/*
 * Handing out.
 */

struct kept {
    struct arena arena;
    struct slice text;
};

static void kept_free(void *object)
{
    arena_deinit(&((struct kept *)object)->arena);
    free(object);
}

static int kept_make(void *pem, struct slice der, void **ret)
{
    struct kept *k = xmalloc(sizeof *k);

    arena_init(&k->arena, REQUEST_ARENA_BYTES);
    k->text = *(bool *)pem ? pem_encode_trimmed(&k->arena, PEM_LABEL, der)
                           : slice_of(arena_dup(&k->arena, der.p, der.n), der.n);
    if (!k->text.p) {
        kept_free(k);
        return -ENOMEM;
    }
    *ret = k;
    return 0;
}

static size_t kept_bytes(const void *object)
{
    return ((const struct kept *)object)->text.n;
}

static int get_kept(const struct view *v, struct slice issuer_id, bool pem, struct slice *ret)
{
    static const struct memo_kind kinds[] = {{"crl as DER", kept_make, kept_free, kept_bytes},
                                             {"crl as PEM", kept_make, kept_free, kept_bytes}};
    const void *object;
    int r = memo_get(v, &kinds[pem], crl_key(v, issuer_id), &pem, &object);

    if (r == 0)
        *ret = ((const struct kept *)object)->text;
    return r;
}

struct fetch {
    struct request *asker;
    struct slice issuer_id;
    bool pem;
    int64_t number; /* of the list that the asker has found behind */
    struct slice text;
};

static int build_and_fetch(struct request *rq, void *ctx)
{
    struct fetch *f = ctx;
    struct json *state;

    rq->view = view_sub_slice(&rq->root, f->asker->view.prefix);
    int r = state_get(rq, &state);
    /* The next list may have been begun before the asker came; the one after it was not. */
    if (r == 0 && json_get_i64(state, "number", 0) < f->number + 2)
        r = pki_crl_catch_up(rq);
    if (r < 0)
        return r;
    struct view for_asker = rq->view; /* who holds the text beyond this transaction */
    for_asker.arena = f->asker->arena;
    for_asker.held = f->asker->view.held;
    f->text = SLICE_EMPTY;
    r = get_kept(&for_asker, f->issuer_id, f->pem, &f->text);
    return r == -ENOENT ? 0 : r;
}

/* One after the other, so that those who ask at one time find the work done. */
static int get_fresh(struct request *rq, struct slice issuer_id, bool pem, struct slice *ret)
{
    static pthread_mutex_t turns[] = {[0 ... TURNS - 1] = PTHREAD_MUTEX_INITIALIZER};
    pthread_mutex_t *turn = &turns[store_hash(rq->vault->store, rq->view.prefix) % TURNS];
    struct json *state;
    int r = place_long(rq);

    if (r == 0)
        r = state_get(rq, &state);
    if (r < 0)
        return r;
    struct fetch f = {rq, issuer_id, pem, json_get_i64(state, "number", 0)};
    place_wait(rq->vault, true);
    pthread_mutex_lock(turn);
    place_wait(rq->vault, false);
    r = vault_internal(rq->vault, build_and_fetch, &f);
    pthread_mutex_unlock(turn);
    *ret = f.text;
    return r == 0 && !f.text.n ? -ENOENT : r;
}

int pki_crl_get(struct request *rq, struct slice issuer_id, bool pem, struct slice *ret)
{
    int r = each_mark(&rq->view, stop_at_mark);

    if (r > 0)
        return get_fresh(rq, issuer_id, pem, ret);
    if (r == 0)
        r = get_kept(&rq->view, issuer_id, pem, ret);
    return r < 0 ? r : place_for_bytes(rq, ret->n);
}

static int rotate(struct request *rq)
{
    int r = pki_crl_rebuild_all(rq);

    if (r == 0)
        out_bool(rq, "success", true);
    return r;
}

const struct route pki_crl_routes[] = {
    {"crl/rotate", .read = rotate, .write = rotate, .help = "Builds the CRLs anew."},
    {"crl/rotate-delta", .read = rotate, .write = rotate, .help = "The same: there are no deltas."},
    {0},
};
