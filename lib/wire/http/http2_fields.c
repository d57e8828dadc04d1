#include "wire/http/http2_fields.h"

#include <nghttp2/nghttp2.h>

#include "wire/http/http.h"

enum rule { ANY, NEVER, METHOD, SCHEME, PATH, AUTHORITY, STATUS, HOST, LENGTH, TE };

#define ONCE_REQUIRED (1u << METHOD | 1u << SCHEME | 1u << PATH)
#define PSEUDO        (ONCE_REQUIRED | 1u << AUTHORITY | 1u << STATUS)

/* By the name's length, so that most fields are told apart without a comparison. */
static const struct {
    const char *name;
    enum rule rule;
} rules[][4] = {
    [2] = {{"te", TE}},
    [4] = {{"host", HOST}},
    [5] = {{":path", PATH}},
    [7] = {{":method", METHOD}, {":scheme", SCHEME}, {":status", STATUS}, {"upgrade", NEVER}},
    [10] = {{":authority", AUTHORITY}, {"connection", NEVER}, {"keep-alive", NEVER}},
    [14] = {{"content-length", LENGTH}},
    [16] = {{"proxy-connection", NEVER}},
    [17] = {{"transfer-encoding", NEVER}},
};

static enum rule rule_for(struct slice name)
{
    for (size_t i = 0; name.n < ARRAY_LEN(rules) && i < ARRAY_LEN(rules[0]); i++)
        if (rules[name.n][i].name && memcmp(rules[name.n][i].name, name.p, name.n) == 0)
            return rules[name.n][i].rule;
    return name.p[0] == ':' ? NEVER : ANY;
}

static bool take_length(struct http2_fields *f, struct slice v)
{
    f->length = 0;
    for (size_t i = 0; i < v.n; i++)
        if (v.p[i] < '0' || v.p[i] > '9' || __builtin_mul_overflow(f->length, 10, &f->length) ||
            __builtin_add_overflow(f->length, v.p[i] - '0', &f->length))
            return false;
    return v.n > 0;
}

static bool value_fits(struct http2_fields *f, enum rule rule, struct slice v)
{
    switch (rule) {
    case METHOD:
        f->connect = slice_eq_str(v, "CONNECT");
        return nghttp2_check_method(v.p, v.n);
    case PATH:
        return nghttp2_check_path(v.p, v.n) && v.n &&
               (v.p[0] == '/' || slice_eq_str(v, "*")); /* the server itself */
    case SCHEME:
        return v.n > 0;
    case STATUS:
        f->informational = v.n && v.p[0] == '1';
        return v.n == 3;
    case LENGTH:
        return take_length(f, v);
    case TE:
        return http_token_is(v, "trailers");
    default:
        return true;
    }
}

/* Names in capitals are an error, other odd ones the sender's own matter. */
static bool has_capitals(struct slice name)
{
    for (size_t i = 0; i < name.n; i++)
        if (name.p[i] >= 'A' && name.p[i] <= 'Z')
            return true;
    return false;
}

static bool take(struct http2_fields *f, enum rule rule, struct slice v)
{
    bool once = rule != ANY && rule != TE;

    if (rule == NEVER || (once && f->seen & 1u << rule) || !value_fits(f, rule, v))
        return false;
    if (once)
        f->seen |= 1u << rule;
    return true;
}

static bool take_field(struct http2_fields *f, struct slice name, struct slice value, bool good)
{
    bool pseudo = name.n && name.p[0] == ':';

    if (pseudo ? !good || f->no_pseudo : !good && has_capitals(name))
        f->malformed = true;
    f->no_pseudo |= !pseudo;
    if (!good || f->malformed)
        return false;
    f->malformed = !take(f, rule_for(name), value);
    return !f->malformed;
}

bool http2_fields_take(struct http2_fields *f, struct slice name, struct slice value)
{
    return take_field(f, name, value,
                      nghttp2_check_header_name(name.p, name.n) &&
                          nghttp2_check_header_value_rfc9113(value.p, value.n));
}

bool http2_fields_take_valid(struct http2_fields *f, struct slice name, struct slice value)
{
    return take_field(f, name, value, true);
}

bool http2_fields_request(const struct http2_fields *f)
{
    unsigned want = f->connect ? 1u << METHOD | 1u << AUTHORITY : ONCE_REQUIRED;

    return !f->malformed && (f->seen & (want | ONCE_REQUIRED | 1u << STATUS)) == want;
}

bool http2_fields_answer(const struct http2_fields *f)
{
    return !f->malformed && (f->seen & PSEUDO) == 1u << STATUS;
}

bool http2_fields_trailers(const struct http2_fields *f)
{
    return !f->malformed && !(f->seen & PSEUDO);
}
