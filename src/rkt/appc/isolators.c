#include "rkt/appc/isolators.h"

#include "rkt/appc/expect.h"
#include "rkt/appc/shape.h"
#include "rkt/appc/types.h"

struct decoder {
    struct reader rd;
    struct app_limits *to;
    uint64_t caps_retain, caps_remove;
    bool caps_retained;
};

typedef int decode_fn(struct decoder *d, const struct place *at, const struct json *v);

/* The "limit" of a resource; a request without one asks for nothing we enforce. */
static int decode_limit(struct decoder *d, const struct place *at, const struct json *v,
                        int64_t *ret_milli)
{
    const struct json *limit = go_member(v, "limit");
    const struct place place = {at, "limit", 0};

    *ret_milli = 0;
    if (v->kind != JSON_OBJ)
        return shape_fail(&d->rd, at, "expected an object like {\"limit\": \"1\"}");
    if (json_get_bool(v, "default", false))
        return shape_fail(&d->rd, at, "\"default\" is not allowed here");
    if (!limit)
        return 0;
    if (limit->kind != JSON_STR && limit->kind != JSON_NUM)
        return shape_fail(&d->rd, &place, "expected a quantity like \"500m\" or \"1Gi\"");
    int r = ac_quantity(limit->text, ret_milli);
    if (r < 0 || *ret_milli == 0)
        return shape_fail(&d->rd, &place,
                          r == -ERANGE ? "%.*s is out of range"
                                       : "expected a quantity like \"500m\" or \"1Gi\", found "
                                         "\"%.*s\"",
                          (int)MIN(limit->text.n, 64U), (const char *)limit->text.p);
    return 0;
}

static int decode_cpu(struct decoder *d, const struct place *at, const struct json *v)
{
    int64_t milli;
    int r = decode_limit(d, at, v, &milli);

    d->to->cpu_milli = (uint64_t)milli;
    return r;
}

static int decode_memory(struct decoder *d, const struct place *at, const struct json *v)
{
    int64_t milli;
    int r = decode_limit(d, at, v, &milli);

    d->to->memory_bytes = ((uint64_t)milli + 999) / 1000;
    return r;
}

static int decode_number(struct decoder *d, const struct place *at, const struct json *v,
                         int64_t min, int64_t max, int64_t *ret)
{
    if (v->kind != JSON_NUM || json_to_i64(v, ret) < 0 || *ret < min || *ret > max)
        return shape_fail(&d->rd, at, "expected a whole number from %lld to %lld", (long long)min,
                          (long long)max);
    return 0;
}

static int decode_cpu_shares(struct decoder *d, const struct place *at, const struct json *v)
{
    int64_t n = 0;
    int r = decode_number(d, at, v, 2, 262144, &n);

    d->to->cpu_shares = (uint64_t)n;
    return r;
}

static int decode_oom_score(struct decoder *d, const struct place *at, const struct json *v)
{
    int64_t n = 0;
    int r = decode_number(d, at, v, -1000, 1000, &n);

    d->to->oom_score_adj = (int)n;
    d->to->oom_score_given = true;
    return r;
}

static int decode_no_new_privs(struct decoder *d, const struct place *at, const struct json *v)
{
    if (v->kind != JSON_BOOL)
        return shape_fail(&d->rd, at, "expected true or false");
    d->to->no_new_privs = v->truth;
    d->to->may_gain_privs = !v->truth;
    return 0;
}

/* The strings of "set". */
static int decode_set(struct decoder *d, const struct place *at, const struct json *v,
                      const char ***ret)
{
    const struct json *set = go_member(v, "set");
    const struct place place = {at, "set", 0};

    if (!set || set->kind != JSON_ARR)
        return shape_fail(&d->rd, &place, "expected a list of names");
    return shape_read_strs(&d->rd, &place, set, ret);
}

static int decode_caps(struct decoder *d, const struct place *at, const struct json *v,
                       uint64_t *ret)
{
    const char **set = NULL;
    int r = decode_set(d, at, v, &set);

    for (; r == 0 && *set; set++) {
        int cap = cap_number(slice_str(*set));
        if (cap < 0)
            return shape_fail(&d->rd, at, "there is no capability \"%s\"", *set);
        *ret |= 1ULL << cap;
    }
    return r;
}

static int decode_caps_retain(struct decoder *d, const struct place *at, const struct json *v)
{
    d->caps_retained = true;
    d->caps_retain = 0;
    return decode_caps(d, at, v, &d->caps_retain);
}

/* Several such isolators add up, so that a later one gives nothing back. */
static int decode_caps_remove(struct decoder *d, const struct place *at, const struct json *v)
{
    return decode_caps(d, at, v, &d->caps_remove);
}

/* "EPERM": a name like it; whether there is such an errno is known where the filter is made. */
static bool errno_valid(const char *s)
{
    return s[0] == 'E' && s[1] && strspn(s, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789") == strlen(s);
}

static int decode_seccomp(struct decoder *d, const struct place *at, const struct json *v, int mode)
{
    const struct json *code = go_member(v, "errno");
    const struct place place = {at, "errno", 0};

    if (d->to->seccomp != SECCOMP_DEFAULT)
        return shape_fail(&d->rd, at, "too many seccomp isolators specified");
    d->to->seccomp = mode;
    int r = decode_set(d, at, v, &d->to->syscalls);
    if (r < 0 || !code || code->kind == JSON_NULL || (code->kind == JSON_STR && !code->text.n))
        return r;
    r = shape_read_str(&d->rd, &place, code, &d->to->seccomp_errno);
    if (r == 0 && !errno_valid(d->to->seccomp_errno))
        return shape_fail(&d->rd, &place, "expected a name like \"EPERM\", found \"%s\"",
                          d->to->seccomp_errno);
    return r;
}

static int decode_seccomp_retain(struct decoder *d, const struct place *at, const struct json *v)
{
    return decode_seccomp(d, at, v, SECCOMP_RETAIN);
}

static int decode_seccomp_remove(struct decoder *d, const struct place *at, const struct json *v)
{
    return decode_seccomp(d, at, v, SECCOMP_REMOVE);
}

#define SYSCTLS_MAX 4096 /* Each is compared with those before it. Linux has about 1,000. */

static int decode_sysctls(struct decoder *d, const struct place *at, const struct json *v)
{
    const struct shape sysctls = {.size = sizeof(struct ac_pairs),
                                  .members =
                                      (const struct member[]){{"sysctl", M_MAP}, {.kind = M_END}}};
    struct json *holder = json_obj(d->rd.a);
    struct json *copy = json_clone(d->rd.a, v);

    if (!holder || !copy)
        return err_set(d->rd.e, ERR_LIMIT, "the manifest is too large");
    json_set_cstr(holder, "sysctl", copy);
    struct ac_pairs more = {0};
    bool first = d->to->sysctls.n == 0;
    int r = shape_read(&d->rd, at, &sysctls, holder, first ? &d->to->sysctls : &more);
    if (r == 0 && d->to->sysctls.n + more.n > SYSCTLS_MAX)
        return err_set(d->rd.e, ERR_LIMIT, "an app may set at most %d sysctls", SYSCTLS_MAX);
    for (size_t i = 0; r == 0 && i < more.n; i++)
        if (ac_pairs_set(d->rd.a, &d->to->sysctls, more.v[i].name, more.v[i].value) < 0)
            r = err_set(d->rd.e, ERR_LIMIT, "the manifest is too large");
    return r;
}

/* What the specification knows; without a function: what we cannot enforce. */
static const struct {
    const char *name;
    decode_fn *decode;
} known[] = {
    {"resource/cpu", decode_cpu},
    {"resource/memory", decode_memory},
    {"os/linux/cpu-shares", decode_cpu_shares},
    {"os/linux/oom-score-adj", decode_oom_score},
    {"os/linux/no-new-privileges", decode_no_new_privs},
    {"os/linux/capabilities-retain-set", decode_caps_retain},
    {"os/linux/capabilities-remove-set", decode_caps_remove},
    {"os/linux/seccomp-retain-set", decode_seccomp_retain},
    {"os/linux/seccomp-remove-set", decode_seccomp_remove},
    {"os/unix/sysctl", decode_sysctls},
};

bool isolator_known(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(known); i++)
        if (strcmp(known[i].name, name) == 0)
            return true;
    return false;
}

const char *isolator_name(size_t n)
{
    return n < ARRAY_LEN(known) ? known[n].name : NULL;
}

static int decode_one(struct decoder *d, const struct ac_isolator *v, bool lenient)
{
    const struct place at = {.key = v->name};
    static const struct json nothing = {.kind = JSON_NULL};

    for (unsigned i = 0; i < ARRAY_LEN(known); i++)
        if (strcmp(known[i].name, v->name) == 0)
            return known[i].decode(d, &at, v->value ? v->value : &nothing);
    if (lenient)
        return 0;
    return err_set(d->rd.e, -EOPNOTSUPP, "isolator %s cannot be enforced here", v->name);
}

int isolators_decode(struct arena *a, const struct ac_isolator *v, size_t n, bool lenient,
                     struct app_limits *ret, struct err *e)
{
    struct decoder d = {.rd = {a, e}, .to = ret};

    *ret = (struct app_limits){0};
    for (size_t i = 0; i < n; i++) {
        int r = decode_one(&d, &v[i], lenient);
        if (r < 0)
            return r;
    }
    if (d.caps_retained && d.caps_remove)
        return err_set(e, ERR_MALFORMED, "capabilities are retained and removed: one of the two");
    ret->caps = d.caps_retained ? d.caps_retain : CAPS_DEFAULT & ~d.caps_remove;
    return 0;
}
