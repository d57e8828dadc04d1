#include "vault/engine/totp.h"

#include "base/clock.h"
#include "crypto/totp_code.h"
#include "crypto/totp_uri.h"
#include "vault/core/go_text.h"
#include "vault/core/totp_qr.h"

#define KEY_SIZE_MAX                                                                               \
    512 /* bytes of a secret: far more than any hash uses; it must fit a QR code                   \
         */
#define PERIOD_MAX (365 * 24 * 3600)

struct totp {
    struct slice issuer, account, key; /* key: base32 */
    enum digest algorithm;
    int64_t period_s, digits, skew;
};

static struct slice path_of(struct request *rq, const char *dir)
{
    return view_keyf(&rq->view, "%s/%s", dir, req_cstr(rq, "name"));
}

static int load(struct request *rq, struct totp *ret)
{
    const struct json *v;
    int r = memo_get_json(&rq->view, path_of(rq, "key"), &v);

    if (r < 0)
        return r;
    *ret = (struct totp){
        .issuer = json_get_str(v, "issuer"),
        .account = json_get_str(v, "account_name"),
        .key = json_get_str(v, "key"),
        .period_s = json_get_i64(v, "period", 0),
        .digits = json_get_i64(v, "digits", 0),
        .skew = json_get_i64(v, "skew", 0),
    };
    if (totp_algorithm(json_get_str(v, "algorithm"), &ret->algorithm) < 0 || ret->period_s <= 0 ||
        (ret->digits != 6 && ret->digits != 8))
        return ERR_DATA_DAMAGED;
    return 0;
}

static int save(struct request *rq, const struct totp *t)
{
    struct arena *a = rq->arena;
    struct json *v = json_obj(a);
    int r;

    json_set_cstr(v, "issuer", json_str(a, t->issuer));
    json_set_cstr(v, "account_name", json_str(a, t->account));
    json_set_cstr(v, "key", json_str(a, t->key));
    json_set_cstr(v, "algorithm", json_cstr(a, totp_algorithm_name(t->algorithm)));
    json_set_cstr(v, "period", json_i64(a, t->period_s));
    json_set_cstr(v, "digits", json_i64(a, t->digits));
    json_set_cstr(v, "skew", json_i64(a, t->skew));
    r = view_delete(&rq->view, path_of(rq, "used")); /* another key has other codes */
    return r < 0 ? r : view_put_json(&rq->view, path_of(rq, "key"), v);
}

static int list_keys(struct request *rq)
{
    struct json *keys;
    int r = view_list(&rq->view, SLICE_LIT("key/"), SLICE_EMPTY, 0, &keys);

    return r < 0 ? r : out_keys(rq, keys);
}

static int read_key(struct request *rq)
{
    struct totp t;
    int r = load(rq, &t);

    if (r < 0)
        return r == -ENOENT ? REQ_NOTHING : r;
    out_str(rq, "account_name", t.account);
    out_cstr(rq, "algorithm", totp_algorithm_name(t.algorithm));
    out_i64(rq, "digits", t.digits);
    out_str(rq, "issuer", t.issuer);
    out_i64(rq, "period", t.period_s);
    return 0;
}

static int delete_key(struct request *rq)
{
    int r = view_delete(&rq->view, path_of(rq, "used"));

    return r < 0 ? r : view_delete(&rq->view, path_of(rq, "key"));
}

/* A number of the url, where it has one. */
static int uri_number(struct request *rq, struct slice text, const char *what, int64_t *ret)
{
    if (!text.n || text_integer(text, PERIOD_MAX, ret) == 0)
        return 0;
    return req_fail(rq, 400, "an error occurred while parsing %s value in url", what);
}

/* What the url says wins over the fields beside it. */
static int read_uri(struct request *rq, struct totp *t, struct slice *algorithm)
{
    struct totp_uri u;
    int r;

    if (!req_str(rq, "url").n)
        return 0;
    r = totp_uri_parse(rq->arena, req_str(rq, "url"), &u);
    if (r == -EINVAL)
        return req_fail(rq, 400, "an error occurred while parsing url string");
    if (r < 0)
        return r;
    if (u.issuer.n)
        t->issuer = u.issuer;
    t->account = u.account;
    t->key = u.secret;
    if (u.algorithm.n)
        *algorithm = u.algorithm;
    r = uri_number(rq, u.period, "period", &t->period_s);
    return r < 0 ? r : uri_number(rq, u.digits, "digits", &t->digits);
}

static const char *why_not(struct request *rq, const struct totp *t)
{
    int64_t key_size = req_int(rq, "key_size");

    if (t->digits != 6 && t->digits != 8)
        return "the digits value can only be 6 or 8";
    if (t->period_s <= 0)
        return "the period value must be greater than zero";
    if (t->period_s > PERIOD_MAX)
        return "the period value must be at most a year";
    if (t->skew != 0 && t->skew != 1)
        return "the skew value must be 0 or 1";
    if (req_int(rq, "qr_size") < 0)
        return "the qr_size value must be greater than or equal to zero";
    if (key_size <= 0)
        return "the key_size value must be greater than zero";
    return key_size > KEY_SIZE_MAX ? "the key_size value must be at most 512" : NULL;
}

static int read_settings(struct request *rq, struct totp *t)
{
    struct slice algorithm = req_str(rq, "algorithm");
    const char *why;
    int r;

    *t = (struct totp){
        .issuer = req_str(rq, "issuer"),
        .account = req_str(rq, "account_name"),
        .key = req_str(rq, "key"),
        .period_s = req_seconds(rq, "period"),
        .digits = req_int(rq, "digits"),
        .skew = req_int(rq, "skew"),
    };
    r = read_uri(rq, t, &algorithm);
    if (r < 0)
        return r;
    if (totp_algorithm(algorithm, &t->algorithm) < 0)
        return req_fail(rq, 400, "the algorithm value is not valid");
    why = why_not(rq, t);
    return why ? req_fail(rq, 400, "%s", why) : 0;
}

static int out_barcode(struct request *rq, struct slice url)
{
    struct slice png;
    struct err e = {0};
    int r;

    if (req_int(rq, "qr_size") == 0)
        return 0;
    r = totp_qr_png(rq->arena, arena_dup(rq->arena, url.p, url.n),
                    (unsigned)MIN(req_int(rq, "qr_size"), (int64_t)TOTP_QR_MAX + 1), &png, &e);
    if (r == ERR_USAGE)
        return req_fail(rq, 400, "%s", e.msg);
    if (r == 0)
        out_str(rq, "barcode", text_to_base64(rq->arena, png));
    return r;
}

/* Once, at its making, the key may be shown: to be taken into a telephone. */
static int show(struct request *rq, const struct totp *t)
{
    const struct totp_uri u = {
        .issuer = t->issuer,
        .account = t->account,
        .secret = t->key,
        .algorithm = slice_str(totp_algorithm_name(t->algorithm)),
        .digits = arena_fmt(rq->arena, "%" PRId64, t->digits),
        .period = arena_fmt(rq->arena, "%" PRId64, t->period_s),
    };
    struct slice url = totp_uri_text(rq->arena, &u);
    int r;

    if (!url.p)
        return -ENOMEM;
    r = out_barcode(rq, url);
    if (r == 0)
        out_str(rq, "url", url);
    return r;
}

static int generate(struct request *rq, struct totp *t)
{
    uint8_t secret[KEY_SIZE_MAX];
    size_t n = (size_t)req_int(rq, "key_size");

    if (!t->account.n)
        return req_fail(rq, 400, "the account_name value is required for generated keys");
    if (!t->issuer.n)
        return req_fail(rq, 400, "the issuer value is required for generated keys");
    if (memchr(t->issuer.p, ':', t->issuer.n))
        return req_fail(rq, 400, "the issuer value must not contain a colon");
    crypto_random(secret, n);
    t->key = base32_encode(rq->arena, slice_of(secret, n));
    return req_bool(rq, "exported") ? show(rq, t) : 0;
}

static int take_key(struct request *rq, const struct totp *t)
{
    struct slice secret;

    if (!t->key.n)
        return req_fail(rq, 400, "the key value is required");
    if (base32_decode(rq->arena, t->key, &secret) < 0)
        return req_fail(rq, 400, "invalid key value: illegal base32 data");
    return 0;
}

static int write_key(struct request *rq)
{
    bool make = req_bool(rq, "generate");
    struct totp t;
    int r;

    if (make && req_str(rq, "key").n)
        return req_fail(rq, 400, "a key should not be passed if generate is true");
    if (make && req_str(rq, "url").n)
        return req_fail(rq, 400, "a url should not be passed if generate is true");
    r = read_settings(rq, &t);
    if (r == 0)
        r = make ? generate(rq, &t) : take_key(rq, &t);
    return r < 0 ? r : save(rq, &t);
}

/* The key of a code request, and the count of periods it is now. */
static int load_for_code(struct request *rq, struct totp *t, struct slice *ret_secret,
                         uint64_t *ret_counter)
{
    int r = load(rq, t);

    if (r == -ENOENT)
        return req_fail(rq, 400, "unknown key: %s", req_cstr(rq, "name"));
    if (r < 0)
        return r;
    *ret_counter = rq->now_ns / NS_PER_S / (uint64_t)t->period_s;
    return base32_decode(rq->arena, t->key, ret_secret) < 0 ? ERR_DATA_DAMAGED : 0;
}

static int read_code(struct request *rq)
{
    char code[TOTP_DIGITS_MAX + 1];
    struct slice secret;
    uint64_t counter;
    struct totp t;
    int r = load_for_code(rq, &t, &secret, &counter);

    if (r < 0)
        return r;
    totp_code(t.algorithm, secret, counter, (unsigned)t.digits, code);
    out_str(rq, "code", slice_of(arena_dup(rq->arena, code, (size_t)t.digits), (size_t)t.digits));
    return 0;
}

/* RFC 6238, 5.2: a code is good once. "used/NAME" has the periods whose code was taken; those that
 * can match no more are left out when it is written. Two requests with one code conflict there, and
 * the second one finds it taken. */
static int spend(struct request *rq, const struct totp *t, uint64_t now, uint64_t counter)
{
    struct json *before = NULL, *after = json_obj(rq->arena), *counters = json_arr(rq->arena);
    int r = view_get_json(&rq->view, path_of(rq, "used"), &before);

    if (r < 0 && r != -ENOENT)
        return r;
    json_each (c, json_get(before, "counters")) {
        int64_t v = 0;
        json_to_i64(c, &v);
        if ((uint64_t)v == counter)
            return req_fail(rq, 400, "code already used; wait until the next time period");
        if ((uint64_t)v + (uint64_t)t->skew >= now)
            json_add(counters, json_i64(rq->arena, v));
    }
    json_add(counters, json_i64(rq->arena, (int64_t)counter));
    json_set_cstr(after, "counters", counters);
    return view_put_json(&rq->view, path_of(rq, "used"), after);
}

static int write_code(struct request *rq)
{
    struct slice secret, code = slice_trim(req_str(rq, "code"), " \t\r\n");
    uint64_t now, counter;
    struct totp t;
    bool valid;
    int r;

    if (!code.n)
        return req_fail(rq, 400, "the code value is required");
    r = load_for_code(rq, &t, &secret, &now);
    if (r < 0)
        return r;
    valid =
        totp_match(t.algorithm, secret, (unsigned)t.digits, (unsigned)t.skew, now, code, &counter);
    if (valid)
        r = spend(rq, &t, now, counter);
    if (r == 0)
        out_bool(rq, "valid", valid);
    return r;
}

static const struct field key_fields[] = {
    {"generate", F_BOOL, NULL, "Whether vault makes the key"},
    {"exported", F_BOOL, "true", "Whether a generated key is shown once, as url and QR code"},
    {"key_size", F_INT, "20", "Bytes of a generated key"},
    {"url", F_STR, NULL, "An otpauth address with everything"},
    {"key", F_STR, NULL, "The shared key, base32"},
    {"issuer", F_STR, NULL, "The organization that issues the key"},
    {"account_name", F_STR, NULL, "The account the key is for"},
    {"period", F_SECONDS, "30", "How long a code is good"},
    {"algorithm", F_STR, "SHA1", "SHA1, SHA256 or SHA512"},
    {"digits", F_INT, "6", "6 or 8"},
    {"skew", F_INT, "1", "Periods before and after that are good too: 0 or 1"},
    {"qr_size", F_INT, "200", "Pixels of the QR code's side; 0 for none"},
    {.type = F_END},
};
static const struct field code_fields[] = {
    {"code", F_STR, NULL, "The code to check"},
    {.type = F_END},
};

static const struct route routes[] = {
    {"keys/?", .list = list_keys, .help = "The names of the keys"},
    {"keys/@name", .read = read_key, .write = write_key, .del = delete_key, .fields = key_fields,
     .help = "Make, read or delete a key"},
    {"code/@name", .read = read_code, .write = write_code, .fields = code_fields,
     .help = "Make a code, or check one"},
    {NULL},
};

const struct engine totp_engine = {
    .type = "totp",
    .description = "Time-based one-time passwords, made and checked",
    .routes = routes,
};
