#include "wire/etcd_quota.h"

#include <inttypes.h>
#include <strings.h>

#include "base/utf8.h"
#include "base/util.h"

#define ROLE_PREFIX "stead-quota:"

const char *const quota_kind_names[QUOTA_KINDS] = {"prefix", "outside", "user"};

bool quota_parse_limit(struct slice text, struct quota_spec *io)
{
    static const struct {
        const char *name;
        uint64_t factor;
    } units[] = {{"", 1},           {"%", 1},          {"B", 1},
                 {"kB", 1000},      {"MB", 1000000},   {"GB", 1000000000},
                 {"KiB", 1U << 10}, {"MiB", 1U << 20}, {"GiB", 1U << 30}};
    uint64_t number = 0;
    size_t digits = 0;

    for (; digits < text.n && text.p[digits] >= '0' && text.p[digits] <= '9'; digits++) {
        if (number > QUOTA_BYTES_MAX / 10)
            return false;
        number = number * 10 + (uint64_t)(text.p[digits] - '0');
    }
    for (size_t i = 0; digits && i < ARRAY_LEN(units); i++) {
        const size_t n = strlen(units[i].name);
        if (text.n != digits + n ||
            strncasecmp((const char *)text.p + digits, units[i].name, n) != 0)
            continue;
        io->percent = units[i].name[0] == '%';
        io->limit = number * units[i].factor;
        return number <= (io->percent ? 100 : QUOTA_BYTES_MAX / units[i].factor);
    }
    return false;
}

/* Takes the text up to the next colon. Without a colon, both it and the rest are empty. */
static struct slice take_field(struct slice *io)
{
    const uint8_t *colon = memchr(io->p, ':', io->n);
    const struct slice field = slice_of(io->p, colon ? (size_t)(colon - io->p) : 0);

    *io = slice_skip(*io, colon ? field.n + 1 : io->n);
    return field;
}

bool quota_parse_role(struct slice role, struct quota_spec *ret)
{
    if (!slice_starts(role, SLICE_LIT(ROLE_PREFIX)) || !utf8_valid(role) ||
        memchr(role.p, 0, role.n))
        return false;
    ret->name = slice_skip(role, strlen(ROLE_PREFIX));
    const struct slice kind = take_field(&ret->name);
    for (ret->kind = 0; ret->kind < QUOTA_KINDS; ret->kind++)
        if (slice_eq_str(kind, quota_kind_names[ret->kind]))
            return quota_parse_limit(take_field(&ret->name), ret) && ret->name.n;
    return false;
}

char *quota_role(const struct quota_spec *q)
{
    return xasprintf(ROLE_PREFIX "%s:%" PRIu64 "%s:%.*s", quota_kind_names[q->kind], q->limit,
                     q->percent ? "%" : "", SLICE_ARG(q->name));
}

uint64_t quota_limit_bytes(const struct quota_spec *q, uint64_t backend_quota_bytes)
{
    if (!q->percent)
        return q->limit;
    return backend_quota_bytes ? backend_quota_bytes / 100 * q->limit : QUOTA_BYTES_MAX;
}
