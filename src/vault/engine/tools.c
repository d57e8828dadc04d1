#include "vault/engine/tools.h"

#include "base/base64.h"
#include "base/hex.h"
#include "crypto/digest.h"
#include "vault/core/go_text.h"

/* quote: what upstream puts around the name, which differs. */
static int read_format(struct request *rq, const char *quote, bool *ret_hex)
{
    *ret_hex = slice_eq_str(req_str(rq, "format"), "hex");
    if (*ret_hex || slice_eq_str(req_str(rq, "format"), "base64"))
        return 0;
    return req_fail(rq, 400, "unsupported encoding format %s%s%s; must be \"hex\" or \"base64\"",
                    quote, req_cstr(rq, "format"), quote);
}

static void out_bytes(struct request *rq, const char *name, const uint8_t *p, size_t n, bool hex)
{
    size_t len = hex ? 2 * n : base64_encoded_len(n);
    char *text = arena_alloc(rq->arena, len);

    if (!text)
        return;
    if (hex)
        hex_encode(p, n, text);
    else
        base64_encode(p, n, text);
    out_str(rq, name, slice_of(text, len));
}

static bool is_source(struct slice s)
{
    return !s.n || slice_eq_str(s, "platform") || slice_eq_str(s, "seal") || slice_eq_str(s, "all");
}

/* "random/32" and "random/platform/32" both stand, so that policies can speak of either: one name
 * alone is a source if it is one, else a count. */
static int random_count(struct request *rq, int64_t *ret)
{
    struct slice source = req_str(rq, "source"), count = req_str(rq, "urlbytes");

    if (!count.n && is_source(source)) {
        *ret = req_int(rq, "bytes");
        return 0;
    }
    if (!count.n) {
        count = source;
        source = SLICE_EMPTY;
    }
    if (text_integer(count, TOOLS_RANDOM_MAX, ret) < 0)
        return req_fail(rq, 400,
                        "error parsing url-set byte count: strconv.Atoi: parsing \"%.*s\": invalid "
                        "syntax",
                        (int)count.n, (const char *)count.p);
    if (!is_source(source))
        return req_fail(rq, 400,
                        "unsupported entropy source \"%s\"; must be \"platform\" or \"seal\", or "
                        "\"all\"",
                        req_cstr(rq, "source"));
    return 0;
}

static int tools_random(struct request *rq)
{
    uint8_t *p;
    int64_t n;
    bool hex;
    int r = random_count(rq, &n);

    if (r < 0)
        return r;
    if (n < 1)
        return req_fail(rq, 400, "\"bytes\" cannot be less than 1");
    if (n > TOOLS_RANDOM_MAX)
        return req_fail(rq, 400, "\"bytes\" should be less than %d", TOOLS_RANDOM_MAX);
    r = read_format(rq, "\"", &hex);
    if (r < 0)
        return r;
    p = arena_alloc(rq->arena, (size_t)n);
    if (!p)
        return -ENOMEM;
    crypto_random(p, (size_t)n);
    out_bytes(rq, "random_bytes", p, (size_t)n, hex);
    return 0;
}

/* Everything signing knows but SHA-1, as upstream. */
static int hash_digest(struct request *rq, enum digest *ret)
{
    struct slice name = req_str(rq, "urlalgorithm");

    if (!name.n)
        name = req_str(rq, "algorithm");
    if (digest_parse(name, ret) == 0 && *ret != DIGEST_SHA1)
        return 0;
    return req_fail(rq, 400, "unsupported algorithm %.*s", (int)name.n, (const char *)name.p);
}

static int tools_hash(struct request *rq)
{
    struct slice input, text = req_str(rq, "input");
    uint8_t sum[DIGEST_MAX];
    enum digest d;
    bool hex;
    int r = text_base64(rq->arena, text, &input);

    if (r == -EINVAL)
        return req_fail(rq, 400,
                        "unable to decode input as base64: illegal base64 data at input byte %zu",
                        text_base64_bad_at(text));
    if (r == 0)
        r = read_format(rq, "", &hex);
    if (r == 0)
        r = hash_digest(rq, &d);
    if (r < 0)
        return r;
    digest_sum(d, input, sum);
    out_bytes(rq, "sum", sum, digest_bytes(d), hex);
    return 0;
}

static const struct field random_fields[] = {
    {"urlbytes", F_STR, NULL, "The number of bytes to generate (POST URL parameter)"},
    {"bytes", F_INT, "32", "The number of bytes to generate (POST body parameter)"},
    {"format", F_STR, "base64", "Encoding format to use: hex or base64"},
    {"source", F_STR, NULL, "Source of randomness: platform, seal, or all"},
    {.type = F_END},
};
static const struct field hash_fields[] = {
    {"input", F_STR, NULL, "The base64-encoded input data"},
    {"algorithm", F_STR, "sha2-256", "Algorithm to use (POST body parameter)"},
    {"urlalgorithm", F_STR, NULL, "Algorithm to use (POST URL parameter)"},
    {"format", F_STR, "hex", "Encoding format to use: hex or base64"},
    {.type = F_END},
};

#define RANDOM_ROUTE(path)                                                                         \
    {path, .write = tools_random, .fields = random_fields, .help = "Generate random bytes"}
#define HASH_ROUTE(path)                                                                           \
    {path, .write = tools_hash, .fields = hash_fields, .help = "Generate a hash sum for input data"}

const struct route tools_routes[] = {
    RANDOM_ROUTE("tools/random"),
    RANDOM_ROUTE("tools/random/:source"),
    RANDOM_ROUTE("tools/random/:source/:urlbytes"),
    HASH_ROUTE("tools/hash"),
    HASH_ROUTE("tools/hash/:urlalgorithm"),
    {NULL},
};

const struct route tools_transit_routes[] = {
    RANDOM_ROUTE("random"),
    RANDOM_ROUTE("random/:source"),
    RANDOM_ROUTE("random/:source/:urlbytes"),
    HASH_ROUTE("hash"),
    HASH_ROUTE("hash/:urlalgorithm"),
    {NULL},
};
