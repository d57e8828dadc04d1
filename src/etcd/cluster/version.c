#include "etcd/cluster/version.h"

#include "etcd/cluster/cluster.h"
#include "wire/etcd_version.h"

#define NEWEST_RELEASE "3.7.4" /* of VERSION_NEWEST: the one that ours was compared with */
#define OLDEST_MAJOR   3       /* upstream's MinClusterVersion, until all have answered */

static bool take_number(struct slice *io, unsigned *ret)
{
    size_t n = 0;

    for (*ret = 0; n < io->n && n < 4 && io->p[n] >= '0' && io->p[n] <= '9'; n++)
        *ret = *ret * 10 + (unsigned)(io->p[n] - '0');
    *io = slice_skip(*io, n);
    return n > 0;
}

bool version_parse(struct slice text, struct version *ret)
{
    struct version v;

    *ret = (struct version){0};
    if (!take_number(&text, &v.major) || !text.n || text.p[0] != '.')
        return false;
    text = slice_skip(text, 1);
    if (!take_number(&text, &v.minor) || (text.n && text.p[0] != '.'))
        return false;
    *ret = v;
    return true;
}

int version_cmp(struct version a, struct version b)
{
    if (a.major != b.major)
        return a.major < b.major ? -1 : 1;
    return a.minor < b.minor ? -1 : a.minor > b.minor;
}

struct version version_of(const char *text)
{
    struct version v;

    version_parse(slice_str(text ? text : ""), &v);
    return v;
}

struct version version_for_peers(struct version now, struct version others)
{
    struct version v = version_cmp(others, now) > 0 ? others : now;

    if (version_cmp(v, VERSION_NEWEST) > 0)
        return VERSION_NEWEST;
    return v.minor ? v : (struct version){3, 5};
}

struct version_report version_for_clients(const struct cluster *c)
{
    const char *agreed = c->version;
    struct version now = version_of(agreed);

    if (version_cmp(now, VERSION_NEWEST) >= 0)
        return (struct version_report){NEWEST_RELEASE, agreed, agreed};
    bool undecided = !now.major || (c->n == 1 && version_cmp(now, VERSION_OLDEST) < 0);
    return (struct version_report){ETCD_VERSION, undecided ? ETCD_API_VERSION ".0" : agreed,
                                   ETCD_API_VERSION ".0"};
}

const char *version_why_not_down(struct version now, struct version to)
{
    if (!to.major)
        return "etcdserver: wrong downgrade target version format";
    if (to.major != now.major || to.minor + 1 != now.minor || version_cmp(to, VERSION_OLDEST) < 0)
        return "etcdserver: invalid downgrade target version";
    return NULL;
}

bool version_survives_going_down(struct version member, struct version to)
{
    return member.major &&
           (version_cmp(member, (struct version){3, 6}) >= 0 || version_cmp(member, to) <= 0);
}

struct version version_decide(struct version now, const struct version *servers, size_t n)
{
    static const struct version none, oldest = {OLDEST_MAJOR, 0};
    struct version lowest = none;

    for (size_t i = 0; i < n; i++) {
        if (!servers[i].major)
            return now.major ? none : oldest;
        if (!lowest.major || version_cmp(servers[i], lowest) < 0)
            lowest = servers[i];
    }
    /* It only goes up by itself. */
    return version_cmp(now, lowest) < 0 ? lowest : none;
}
