/* Times, usages and keys of the certificate to be made. */
#include "base/rfc3339.h"
#include "base/util.h"
#include "vault/core/request.h"
#include "vault/engine/pki/pki_decide.h"
#include "vault/engine/pki/pki_policy.h"

static int64_t max_ttl(const struct pki_role *role, const struct pki_bounds *b)
{
    return role->max_ttl > 0 ? role->max_ttl : b->max_ttl_s;
}

static void end_by_ttl(struct arena *a, const struct pki_role *role, int64_t ttl,
                       const struct pki_bounds *b, int64_t *ret, struct slice *ret_warning)
{
    int64_t max = max_ttl(role, b);

    if (ttl == 0)
        ttl = role->ttl > 0 ? role->ttl : b->default_ttl_s;
    if (ttl > max) {
        struct slice asked = duration_text(a, ttl), used = duration_text(a, max);

        *ret_warning = arena_fmt(a,
                                 "TTL \"%.*s\" is longer than permitted maxTTL \"%.*s\", so maxTTL "
                                 "is being used",
                                 (int)asked.n, asked.p, (int)used.n, used.p);
        ttl = max;
    }
    *ret = MIN(ttl, PKI_TIME_MAX_S - b->now_s) + b->now_s;
}

/* The end that a client names is bounded as one by ttl is. */
static void cut_end(struct arena *a, const struct pki_role *role, const struct pki_bounds *b,
                    int64_t *end, struct slice *ret_warning)
{
    int64_t last = MIN(max_ttl(role, b), PKI_TIME_MAX_S - b->now_s) + b->now_s;
    char asked[RFC3339_CHARS], used[RFC3339_CHARS];

    if (*end <= last)
        return;
    rfc3339_write_seconds(*end, asked);
    rfc3339_write_seconds(last, used);
    *ret_warning = arena_fmt(a,
                             "not_after \"%s\" is later than the permitted maxTTL allows, so "
                             "\"%s\" is being used",
                             asked, used);
    *end = last;
}

static int within_ca(const struct pki_bounds *b, int64_t *end, struct err *e)
{
    char asked[RFC3339_CHARS], ca[RFC3339_CHARS];

    if (!b->has_ca || *end <= b->ca_not_after_s || b->leaf == PKI_LEAF_PERMIT)
        return 0;
    if (b->leaf == PKI_LEAF_TRUNCATE) {
        *end = b->ca_not_after_s;
        return 0;
    }
    rfc3339_write_seconds(*end, asked);
    rfc3339_write_seconds(b->ca_not_after_s, ca);
    err_set(e, ERR_USAGE,
            "cannot satisfy request, as TTL would result in notAfter of %s that is beyond the "
            "expiration of the CA certificate at %s",
            asked, ca);
    return -EINVAL;
}

int pki_decide_times(struct arena *a, const struct pki_role *role, const struct pki_ask *ask,
                     const struct pki_bounds *b, struct x509_cert *ret, struct slice *ret_warning,
                     struct err *e)
{
    struct slice fixed = role->not_after.n ? role->not_after : ask->not_after;

    *ret_warning = SLICE_EMPTY;
    ret->not_before_s = b->now_s - role->not_before_duration;
    if (ask->ttl_s < 0 || (ask->for_ca && role->not_before_duration < 0)) {
        err_set(e, ERR_USAGE, "%s must not be negative",
                ask->ttl_s < 0 ? "ttl" : "not_before_duration");
        return -EINVAL;
    }
    if (ask->ttl_s > 0 && fixed.n) {
        err_set(e, ERR_USAGE,
                "either ttl or not_after should be provided. Both should not be "
                "provided in the same request.");
        return -EINVAL;
    }
    if (!fixed.n) {
        end_by_ttl(a, role, ask->ttl_s, b, &ret->not_after_s, ret_warning);
    } else if (rfc3339_read_seconds(fixed, &ret->not_after_s) < 0 || ret->not_after_s < 0 ||
               ret->not_after_s > PKI_TIME_MAX_S) {
        err_set(e, ERR_USAGE,
                "not_after \"%.*s\" is no time of RFC 3339, such as "
                "2030-01-02T15:04:05Z",
                (int)MIN(fixed.n, (size_t)64), fixed.p);
        return -EINVAL;
    }
    if (fixed.n && !role->not_after.n) /* the role's own is the operator's word */
        cut_end(a, role, b, &ret->not_after_s, ret_warning);
    int64_t asked_s = ret->not_after_s;
    if (within_ca(b, &ret->not_after_s, e) < 0)
        return -EINVAL;
    if (ret->not_after_s <= MAX(ret->not_before_s, b->now_s)) {
        err_set(e, ERR_USAGE, "the certificate would have expired already: %s is in the past",
                ret->not_after_s < asked_s ? "the expiration of the CA certificate" : "not_after");
        return -EINVAL;
    }
    if (ask->for_ca && ret->not_after_s < asked_s)
        *ret_warning =
            SLICE_LIT("the intermediate's notAfter was truncated to the issuer's notAfter");
    return 0;
}

static void add_eku(struct slice_list *l, struct slice oid)
{
    for (size_t i = 0; i < l->n; i++)
        if (slice_eq(l->v[i], oid))
            return;
    l->v[l->n++] = oid;
}

static int take_policies(struct arena *a, const struct slice_list *texts, struct x509_cert *ret)
{
    ret->policies = arena_alloc(a, (texts->n + 1) * sizeof(*ret->policies));
    ret->npolicies = texts->n;
    int r = ret->policies ? 0 : -ENOMEM;
    for (size_t i = 0; r == 0 && i < texts->n; i++)
        r = pki_policy_parse(a, texts->v[i], &ret->policies[i]);
    return r;
}

int pki_decide_usage(struct arena *a, const struct pki_role *role, struct x509_cert *ret)
{
    const struct {
        bool set;
        const char *name;
    } flags[] = {
        {role->server_flag, "ServerAuth"},
        {role->client_flag, "ClientAuth"},
        {role->code_signing_flag, "CodeSigning"},
        {role->email_protection_flag, "EmailProtection"},
    };
    size_t max = ARRAY_LEN(flags) + role->ext_key_usage.n + role->ext_key_usage_oids.n;

    ret->eku.v = arena_alloc(a, max * sizeof(*ret->eku.v));
    ret->eku.n = 0;
    if (!ret->eku.v)
        return -ENOMEM;
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        if (flags[i].set)
            add_eku(&ret->eku, slice_str(pki_ext_key_usage(slice_str(flags[i].name))));
    for (size_t i = 0; i < role->ext_key_usage.n; i++) {
        const char *oid = pki_ext_key_usage(role->ext_key_usage.v[i]);

        if (oid)
            add_eku(&ret->eku, slice_str(oid));
    }
    for (size_t i = 0; i < role->ext_key_usage_oids.n; i++)
        add_eku(&ret->eku, role->ext_key_usage_oids.v[i]);
    ret->key_usage = pki_key_usage(&role->key_usage);
    ret->basic_constraints = role->basic_constraints_valid_for_non_ca;
    return take_policies(a, &role->policy_identifiers, ret);
}

int pki_decide_key(const struct pki_role *role, const struct pkey_public *pub, struct err *e)
{
    if (pub->kind == PKEY_RSA && pub->bits < PKI_RSA_BITS_MIN) {
        err_set(e, ERR_USAGE, "RSA keys < %d bits are unsafe and not supported: got %d",
                PKI_RSA_BITS_MIN, pub->bits);
        return -EINVAL;
    }
    if (slice_eq_str(role->key_type, "any"))
        return 0;
    if (!slice_eq_str(role->key_type, pki_kind_name(pub->kind))) {
        err_set(e, ERR_USAGE, "role requires keys of type %.*s", (int)role->key_type.n,
                role->key_type.p);
        return -EINVAL;
    }
    if (pub->kind != PKEY_ED25519 && pub->bits < role->key_bits) {
        err_set(e, ERR_USAGE,
                "role requires a minimum of a %" PRId64 "-bit key, but CSR's key is %d bits",
                role->key_bits, pub->bits);
        return -EINVAL;
    }
    return 0;
}
