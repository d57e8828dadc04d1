#include "vault/auth/jwt_checks.h"

#define DEFAULT_LEEWAY_S 150
#define DEFAULT_SKEW_S   60
#define TIME_MAX_S       1e12 /* the year 33658; sums stay far from overflow */

static int reject(struct err *e, const char *why)
{
    return err_set(e, ERR_MALFORMED, "%s", why);
}

/* A NumericDate, RFC 7519 section 2: fractions are allowed. *ret_given false: not there. */
static int numeric_date(const struct json *claims, const char *name, int64_t *ret, bool *ret_given)
{
    const struct json *v = json_get(claims, name);
    char text[40] = {0};

    *ret = 0;
    *ret_given = v && v->kind != JSON_NULL;
    if (!*ret_given)
        return 0;
    if (v->kind != JSON_NUM || v->text.n >= sizeof text)
        return -EINVAL;
    memcpy(text, v->text.p, v->text.n);
    double d = strtod(text, NULL);
    if (!(d >= 0 && d <= TIME_MAX_S))
        return -EINVAL;
    *ret = (int64_t)d;
    return 0;
}

static int64_t leeway(int64_t asked, int64_t def)
{
    int64_t s = asked == 0 ? def : MAX(asked, (int64_t)0);

    return MIN(s, (int64_t)TIME_MAX_S);
}

int jwt_check_times(const struct json *claims, int64_t now_s, const struct jwt_leeway *l,
                    struct err *e)
{
    int64_t exp, nbf, iat, skew = leeway(l->skew, DEFAULT_SKEW_S);
    bool has_exp, has_nbf, has_iat;

    if (numeric_date(claims, "exp", &exp, &has_exp) < 0 ||
        numeric_date(claims, "nbf", &nbf, &has_nbf) < 0 ||
        numeric_date(claims, "iat", &iat, &has_iat) < 0)
        return reject(e, "exp, nbf and iat must be numbers of seconds");
    if (!has_exp && !has_nbf && !has_iat)
        return reject(e, "no issued at (iat), not before (nbf), or expiration time (exp) "
                         "claims in token");
    if (!has_exp)
        exp = MAX(nbf, iat) + leeway(l->expiration, DEFAULT_LEEWAY_S);
    if (!has_nbf)
        nbf = has_iat ? iat : exp - leeway(l->not_before, DEFAULT_LEEWAY_S);
    if (now_s > exp + skew)
        return reject(e, "invalid expiration time (exp) claim: token is expired");
    if (now_s < nbf - skew)
        return reject(e, "invalid not before (nbf) claim: token not yet valid");
    if (has_iat && now_s < iat - skew)
        return reject(e, "invalid issued at (iat) claim: token issued in the future");
    return 0;
}

static bool among(struct slice s, const struct slice *list, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (slice_eq(s, list[i]))
            return true;
    return false;
}

int jwt_check_audience(const struct json *claims, const struct slice *bound, size_t n,
                       struct err *e)
{
    const struct json *aud = json_get(claims, "aud");
    bool any = aud && (aud->kind == JSON_STR ? aud->text.n > 0 : aud->kind != JSON_NULL && aud->n);

    if (!n)
        return any ? reject(e, "audience claim found in JWT but no audiences bound to the role")
                   : 0;
    if (aud && aud->kind == JSON_STR && among(aud->text, bound, n))
        return 0;
    if (aud && aud->kind == JSON_ARR)
        json_each (item, aud)
            if (item->kind == JSON_STR && among(item->text, bound, n))
                return 0;
    return reject(e, "invalid audience (aud) claim: audience claim does not match any bound "
                     "audience");
}

/* One token of a pointer against a name: "~1" is '/', "~0" is '~'. */
static bool token_is(struct slice token, struct slice name)
{
    size_t j = 0;

    for (size_t i = 0; i < token.n; i++, j++) {
        uint8_t c = token.p[i];
        if (c == '~' && i + 1 < token.n && (token.p[i + 1] == '0' || token.p[i + 1] == '1'))
            c = token.p[++i] == '1' ? '/' : '~';
        if (j >= name.n || name.p[j] != c)
            return false;
    }
    return j == name.n;
}

static const struct json *child(const struct json *of, struct slice token)
{
    const struct json *found = NULL;
    size_t i = 0, index = 0;

    if (of->kind == JSON_ARR) {
        for (size_t k = 0; k < token.n; k++) {
            if (token.p[k] < '0' || token.p[k] > '9' || k > 8)
                return NULL;
            index = index * 10 + (token.p[k] - '0');
        }
        json_each (item, of)
            if (token.n && i++ == index)
                return item;
        return NULL;
    }
    if (of->kind == JSON_OBJ)
        json_each (m, of)
            if (token_is(token, m->key))
                found = m;
    return found;
}

const struct json *jwt_claim(const struct json *claims, struct slice name)
{
    const struct json *at = claims;

    if (!name.n || name.p[0] != '/')
        return json_get_slice(claims, name);
    while (at && name.n) {
        name = slice_skip(name, 1);
        const uint8_t *slash = name.n ? memchr(name.p, '/', name.n) : NULL;
        struct slice token = slice_of(name.p, slash ? (size_t)(slash - name.p) : name.n);
        at = child(at, token);
        name = slice_skip(name, token.n);
    }
    return at;
}
