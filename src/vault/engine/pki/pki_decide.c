#include "vault/engine/pki/pki_decide.h"

#include "base/util.h"

#define SHOWN(s) (int)MIN((s).n, (size_t)255), (const char *)((s).p ? (s).p : (const uint8_t *)"")

struct deciding {
    struct arena *arena;
    const struct pki_role *role;
    const struct pki_ask *ask;
    struct x509_cert *cert;
    struct err *e;
};

static bool has_at(struct slice s)
{
    return s.n && memchr(s.p, '@', s.n);
}

static bool from_csr(const struct deciding *d)
{
    return d->ask->csr && d->role->use_csr_sans;
}

static int by_bytes(const void *a, const void *b)
{
    return slice_cmp(*(const struct slice *)a, *(const struct slice *)b);
}

/* Sorted, each once, none empty. */
static void tidy_list(struct slice_list *l)
{
    size_t n = 0;

    if (l->n)
        qsort(l->v, l->n, sizeof(*l->v), by_bytes);
    for (size_t i = 0; i < l->n; i++)
        if (l->v[i].n && (n == 0 || !slice_eq(l->v[n - 1], l->v[i])))
            l->v[n++] = l->v[i];
    l->n = n;
}

/* A copy with room for one more. */
static int list_copy(struct arena *a, const struct slice_list *from, size_t more,
                     struct slice_list *ret)
{
    ret->v = arena_alloc(a, (from->n + more + 1) * sizeof(*ret->v));
    if (!ret->v)
        return -ENOMEM;
    if (from->n)
        memcpy(ret->v, from->v, from->n * sizeof(*ret->v));
    ret->n = from->n;
    return 0;
}

/* A common name or alternative name: an address, or a DNS name if it can be one. */
static int add_name(struct deciding *d, struct slice s)
{
    struct x509_sans *sans = &d->cert->sans;

    if (has_at(s)) {
        sans->emails.v[sans->emails.n++] = s;
        return 0;
    }
    if (!pki_name_fits_dns(s)) {
        err_set(d->e, ERR_USAGE, "idna: invalid label \"%.*s\"", SHOWN(s));
        return -EINVAL;
    }
    if (pki_hostname_ok(s))
        sans->dns.v[sans->dns.n++] = s;
    return 0;
}

static int gather_names(struct deciding *d)
{
    static const struct slice_list none;
    const struct pki_ask *ask = d->ask;
    const struct x509_sans *csr = from_csr(d) ? &ask->csr->sans : NULL;
    size_t more = csr ? 1 : 1 + ask->alt_names.n;
    struct x509_sans *sans = &d->cert->sans;
    int r = list_copy(d->arena, csr ? &csr->dns : &none, more, &sans->dns);

    if (r == 0)
        r = list_copy(d->arena, csr ? &csr->emails : &none, more, &sans->emails);
    struct slice cn = d->cert->subject.cn;
    if (r == 0 && cn.n && !ask->exclude_cn && (!ask->for_ca || has_at(cn) || pki_name_fits_dns(cn)))
        r = add_name(d, cn);
    for (size_t i = 0; r == 0 && !csr && i < ask->alt_names.n; i++)
        if (ask->alt_names.v[i].n)
            r = add_name(d, ask->alt_names.v[i]);
    return r;
}

static int take_cn(struct deciding *d)
{
    const struct x509_request *csr = d->ask->csr;
    struct slice cn = SLICE_EMPTY;

    if (csr && d->role->use_csr_common_name)
        cn = csr->subject.cn;
    if (cn.n == 0)
        cn = d->ask->cn;
    if (cn.n == 0 && d->role->require_cn) {
        err_set(d->e, ERR_USAGE,
                "the common_name field is required, or must be provided in a CSR with "
                "\"use_csr_common_name\" set to true, unless \"require_cn\" is set to false");
        return -EINVAL;
    }
    d->cert->subject.cn = cn;
    return 0;
}

static int check_list(struct deciding *d, const struct slice_list *l, const char *what)
{
    for (size_t i = 0; i < l->n; i++)
        if (!pki_name_allowed(d->role, d->ask->display_name, l->v[i])) {
            err_set(d->e, ERR_USAGE, "%s %.*s not allowed by this role", what, SHOWN(l->v[i]));
            return -EINVAL;
        }
    return 0;
}

static int check_names(struct deciding *d)
{
    struct slice cn = d->cert->subject.cn;

    if (cn.n && !pki_cn_allowed(d->role, d->ask->display_name, cn)) {
        err_set(d->e, ERR_USAGE, "common name %.*s not allowed by this role", SHOWN(cn));
        return -EINVAL;
    }
    if (check_list(d, &d->cert->sans.dns, "subject alternate name") < 0)
        return -EINVAL;
    return check_list(d, &d->cert->sans.emails, "email address");
}

static int take_serial_number(struct deciding *d)
{
    struct slice s = d->ask->serial_number;

    if (s.n == 0 && d->ask->csr && !slice_eq_str(d->role->serial_number_source, "json"))
        s = d->ask->csr->subject.serial_number;
    if (s.n && !pki_globs(&d->role->allowed_serial_numbers, s)) {
        err_set(d->e, ERR_USAGE, "serial_number %.*s not allowed by this role", SHOWN(s));
        return -EINVAL;
    }
    d->cert->subject.serial_number = s;
    return 0;
}

static int take_user_ids(struct deciding *d)
{
    struct slice_list ids = d->ask->user_ids;

    if (ids.n == 0 && d->ask->csr)
        ids = d->ask->csr->subject.user_ids;
    for (size_t i = 0; i < ids.n; i++)
        if (!pki_globs(&d->role->allowed_user_ids, ids.v[i])) {
            err_set(d->e, ERR_USAGE, "user_id %.*s is not allowed by this role", SHOWN(ids.v[i]));
            return -EINVAL;
        }
    d->cert->subject.user_ids = ids;
    return 0;
}

static int other_refused(struct deciding *d, enum pki_other_verdict v,
                         const struct x509_other_san *o)
{
    if (v == PKI_OTHER_BAD_OID)
        err_set(d->e, ERR_USAGE, "other SAN OID %.*s not allowed by this role", SHOWN(o->oid));
    else
        err_set(d->e, ERR_USAGE, "other SAN %.*s not allowed for OID %.*s by this role",
                SHOWN(o->value), SHOWN(o->oid));
    return -EINVAL;
}

static int take_other_sans(struct deciding *d)
{
    const struct slice_list *asked = &d->ask->other_sans;
    const struct x509_sans *csr = from_csr(d) ? &d->ask->csr->sans : NULL;
    size_t from = csr ? csr->nothers : 0, n = from + asked->n;
    struct x509_other_san *o = arena_alloc(d->arena, (n + 1) * sizeof(*o));

    if (!o)
        return -ENOMEM;
    if (from)
        memcpy(o, csr->others, from * sizeof(*o));
    for (size_t i = 0; i < asked->n; i++)
        if (pki_other_san_parse(asked->v[i], &o[from + i]) < 0) {
            err_set(d->e, ERR_USAGE,
                    "could not parse requested other SAN: expected <oid>;<type>:<value> with type "
                    "UTF8, found \"%.*s\"",
                    SHOWN(asked->v[i]));
            return -EINVAL;
        }
    for (size_t i = 0; i < n; i++) {
        enum pki_other_verdict v = pki_other_san_allowed(d->role, &o[i]);

        if (v != PKI_OTHER_OK)
            return other_refused(d, v, &o[i]);
    }
    d->cert->sans.others = o;
    d->cert->sans.nothers = n;
    return 0;
}

/* Go prints a list as "[a b]". */
static struct slice joined(struct arena *a, const struct slice_list *l)
{
    struct slice s = SLICE_LIT("[");

    for (size_t i = 0; i < l->n; i++)
        s = arena_fmt(a, "%.*s%s%.*s", (int)s.n, s.p, i ? " " : "", SHOWN(l->v[i]));
    return arena_fmt(a, "%.*s]", (int)s.n, s.p);
}

static int asked_ips(struct deciding *d)
{
    const struct slice_list *l = &d->ask->ip_sans;
    struct x509_sans *sans = &d->cert->sans;

    if (l->n && !d->role->allow_ip_sans) {
        err_set(d->e, ERR_USAGE,
                "IP Subject Alternative Names are not allowed in this role, but was provided %.*s",
                SHOWN(joined(d->arena, l)));
        return -EINVAL;
    }
    sans->ips = arena_alloc(d->arena, (l->n + 1) * sizeof(*sans->ips));
    if (!sans->ips)
        return -ENOMEM;
    for (size_t i = 0; i < l->n; i++)
        if (x509_ip_parse(l->v[i], &sans->ips[sans->nips++]) < 0) {
            err_set(d->e, ERR_USAGE, "the value \"%.*s\" is not a valid IP address",
                    SHOWN(l->v[i]));
            return -EINVAL;
        }
    return 0;
}

static int take_ips(struct deciding *d)
{
    const struct x509_sans *csr;

    if (!from_csr(d))
        return asked_ips(d);
    csr = &d->ask->csr->sans;
    if (csr->nips && !d->role->allow_ip_sans) {
        err_set(d->e, ERR_USAGE,
                "IP Subject Alternative Names are not allowed in this role, but "
                "was provided some via CSR");
        return -EINVAL;
    }
    d->cert->sans.ips = csr->ips;
    d->cert->sans.nips = csr->nips;
    return 0;
}

static int take_uris(struct deciding *d)
{
    bool csr = from_csr(d);
    const struct slice_list *l = csr ? &d->ask->csr->sans.uris : &d->ask->uri_sans;

    if (l->n && d->role->allowed_uri_sans.n == 0) {
        err_set(d->e, ERR_USAGE,
                "URI Subject Alternative Names are not allowed in this role, but were provided via "
                "%s",
                csr ? "CSR" : "the API");
        return -EINVAL;
    }
    for (size_t i = 0; i < l->n; i++) {
        if (!pki_globs(&d->role->allowed_uri_sans, l->v[i])) {
            err_set(d->e, ERR_USAGE,
                    "URI Subject Alternative Names were provided via %s which are not valid for "
                    "this role",
                    csr ? "CSR" : "the API");
            return -EINVAL;
        }
        if (!memchr(l->v[i].p, ':', l->v[i].n)) {
            err_set(d->e, ERR_USAGE,
                    "the provided URI Subject Alternative Name \"%.*s\" is not a valid URI",
                    SHOWN(l->v[i]));
            return -EINVAL;
        }
    }
    d->cert->sans.uris = *l;
    return 0;
}

static int take_rest(struct deciding *d)
{
    const struct pki_role *role = d->role;
    struct x509_subject *s = &d->cert->subject;
    const struct {
        const struct slice_list *from;
        struct slice_list *to;
    } lists[] = {
        {&role->country, &s->country},
        {&role->organization, &s->organization},
        {&role->ou, &s->ou},
        {&role->locality, &s->locality},
        {&role->province, &s->province},
        {&role->street_address, &s->street_address},
        {&role->postal_code, &s->postal_code},
    };

    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        if (list_copy(d->arena, lists[i].from, 0, lists[i].to) < 0)
            return -ENOMEM;
        tidy_list(lists[i].to);
    }
    tidy_list(&d->cert->sans.dns);
    tidy_list(&d->cert->sans.emails);
    return 0;
}

int pki_decide_names(struct arena *a, const struct pki_role *role, const struct pki_ask *ask,
                     struct x509_cert *ret, struct err *e)
{
    static int (*const steps[])(struct deciding *) = {
        take_cn,         gather_names, check_names, take_serial_number,
        take_other_sans, take_ips,     take_uris,   take_user_ids,
    };
    struct deciding d = {a, role, ask, ret, e};

    if (ask->alt_names.n + ask->ip_sans.n + ask->uri_sans.n + ask->other_sans.n > PKI_NAMES_MAX) {
        err_set(e, ERR_USAGE, "more than %d alternative names asked for", PKI_NAMES_MAX);
        return -EINVAL;
    }
    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        int r = steps[i](&d);

        if (r < 0)
            return r;
    }
    return take_rest(&d);
}
