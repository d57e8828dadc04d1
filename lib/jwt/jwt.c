#include "jwt/jwt.h"

#include "jwt/jwt_text.h"

/*
 * header.payload.signature
 */

static bool next_part(struct slice *rest, bool last, struct slice *ret)
{
    const uint8_t *dot = rest->n ? memchr(rest->p, '.', rest->n) : NULL;

    if (last ? dot != NULL : !dot)
        return false;
    *ret = slice_of(rest->p, dot ? (size_t)(dot - rest->p) : rest->n);
    *rest = slice_skip(*rest, dot ? ret->n + 1 : rest->n);
    return ret->n > 0;
}

/* Two members of one name would let two readers see two different tokens: RFC 7515 section 4. */
static int check_members(const struct json *obj, const char *what, struct err *e)
{
    /* Each is compared with each, and nobody has proved anything yet. */
    if (obj->n > JWT_MEMBERS_MAX)
        return err_set(e, ERR_LIMIT, "%s has more than %d members", what, JWT_MEMBERS_MAX);
    json_each (m, obj)
        if (json_get_slice(obj, m->key) != m)
            return err_set(e, ERR_MALFORMED, "%s names a member twice", what);
    return 0;
}

static int part_object(struct arena *a, struct slice part, const char *what,
                       const struct json **ret, struct err *e)
{
    struct slice text;
    struct json *obj;

    if (jwt_base64url(a, part, &text) < 0)
        return err_set(e, ERR_MALFORMED, "%s is not base64url", what);
    if (!text.n || json_parse_exact(a, text, &obj, NULL) < 0)
        return err_set(e, ERR_MALFORMED, "%s is no JSON object", what);
    *ret = obj;
    return check_members(obj, what, e);
}

static int check_header(struct jwt *t, struct err *e)
{
    t->alg = json_get_str(t->header, "alg");
    t->kid = json_get_str(t->header, "kid");
    if (!t->alg.n)
        return err_set(e, ERR_MALFORMED, "header has no alg");
    /* We understand no extension, and these must be understood: section 4.1.11. */
    if (json_get(t->header, "crit"))
        return err_set(e, ERR_MALFORMED, "header asks for extensions (crit)");
    return 0;
}

int jwt_parse(struct arena *a, struct slice text, struct jwt *ret, struct err *e)
{
    struct slice rest = text, header, payload, signature;

    *ret = (struct jwt){0};
    if (text.n > JWT_TEXT_MAX)
        return err_set(e, ERR_LIMIT, "longer than %u bytes", JWT_TEXT_MAX);
    if (!next_part(&rest, false, &header) || !next_part(&rest, false, &payload) ||
        !next_part(&rest, true, &signature))
        return err_set(e, ERR_MALFORMED, "expected three parts divided by dots");
    ret->signed_part = slice_of(text.p, header.n + 1 + payload.n);
    int r = part_object(a, header, "header", &ret->header, e);
    if (r == 0)
        r = part_object(a, payload, "payload", &ret->claims, e);
    if (r < 0)
        return r;
    if (jwt_base64url(a, signature, &ret->signature) < 0)
        return err_set(e, ERR_MALFORMED, "signature is not base64url");
    return check_header(ret, e);
}

/*
 * Claims.
 */

#define DEFAULT_LEEWAY_S 150
#define DEFAULT_SKEW_S   60
#define TIME_MAX_S       1e12 /* the year 33658; sums stay far from overflow */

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
        return jwt_reject(e, "exp, nbf and iat must be numbers of seconds");
    if (!has_exp && !has_nbf && !has_iat)
        return jwt_reject(e, "no issued at (iat), not before (nbf), or expiration time (exp) "
                             "claims in token");
    if (!has_exp)
        exp = MAX(nbf, iat) + leeway(l->expiration, DEFAULT_LEEWAY_S);
    if (!has_nbf)
        nbf = has_iat ? iat : exp - leeway(l->not_before, DEFAULT_LEEWAY_S);
    if (now_s > exp + skew)
        return jwt_reject(e, "invalid expiration time (exp) claim: token is expired");
    if (now_s < nbf - skew)
        return jwt_reject(e, "invalid not before (nbf) claim: token not yet valid");
    if (has_iat && now_s < iat - skew)
        return jwt_reject(e, "invalid issued at (iat) claim: token issued in the future");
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
        return any ? jwt_reject(e, "audience claim found in JWT but no audiences bound to the role")
                   : 0;
    if (aud && aud->kind == JSON_STR && among(aud->text, bound, n))
        return 0;
    if (aud && aud->kind == JSON_ARR)
        json_each (item, aud)
            if (item->kind == JSON_STR && among(item->text, bound, n))
                return 0;
    return jwt_reject(e, "invalid audience (aud) claim: audience claim does not match any bound "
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
