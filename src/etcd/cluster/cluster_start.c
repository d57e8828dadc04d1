/* The cluster as its first members are told of it. */
#include "etcd/cluster/cluster.h"
#include "etcd/cluster/member_id.h"

/* The next "name=url" of a list; names may be repeated, blanks around them do not count. */
static bool take_pair(struct slice *io, struct slice *ret_name, struct slice *ret_url)
{
    while (io->n) {
        const uint8_t *comma = memchr(io->p, ',', io->n);
        size_t n = comma ? (size_t)(comma - io->p) : io->n;
        const uint8_t *equals = memchr(io->p, '=', n);
        size_t name = equals ? (size_t)(equals - io->p) : n;
        *ret_name = slice_trim(slice_of(io->p, name), " \t");
        *ret_url = slice_trim(slice_skip(slice_of(io->p, n), MIN(name + 1, n)), " \t");
        *io = slice_skip(*io, MIN(n + 1, io->n));
        if (ret_name->n || ret_url->n)
            return true;
    }
    return false;
}

static struct member *find_name(struct member *list, size_t n, struct slice name)
{
    for (size_t i = 0; i < n; i++)
        if (slice_eq_str(name, list[i].name))
            return &list[i];
    return NULL;
}

static char *copy_text(struct slice s)
{
    return xasprintf("%.*s", (int)s.n, (const char *)s.p);
}

static void add_url(struct member *m, struct slice url)
{
    size_t n = urls_count(m->peer_urls);

    m->peer_urls = xrealloc(m->peer_urls, (n + 2) * sizeof *m->peer_urls);
    m->peer_urls[n] = copy_text(url);
    m->peer_urls[n + 1] = NULL;
}

/* Members by name, in the list's order, without ids. */
static int gather(struct slice list, struct member *ret, size_t *ret_n, struct err *e)
{
    struct slice name, url;

    while (take_pair(&list, &name, &url)) {
        struct member *m = find_name(ret, *ret_n, name);
        if (!name.n || !url.n)
            return err_set(e, ERR_CONFIG, "--initial-cluster: '%.*s' is no NAME=URL",
                           (int)(name.n ? name.n : url.n), (const char *)(name.n ? name.p : url.p));
        if (!m && *ret_n == RAFT_MEMBERS_MAX)
            return err_set(e, ERR_CONFIG, "--initial-cluster names more than %d members",
                           RAFT_MEMBERS_MAX);
        if (!m) {
            m = &ret[(*ret_n)++];
            *m = (struct member){.name = copy_text(name)};
        }
        add_url(m, url);
    }
    return 0;
}

static int add(struct cluster *c, struct member *m, const char *token, struct err *e)
{
    struct member_change x = {.type = RAFT_ADD_VOTER, .member = *m};

    x.member.id = member_id_make(m->peer_urls, token);
    if (cluster_judge(c, &x) < 0)
        return err_set(e, ERR_CONFIG, "--initial-cluster: member '%s' has a URL of another one",
                       m->name);
    cluster_apply(c, &x);
    return 0;
}

int cluster_from_list(const char *list, const char *token, struct cluster *ret, struct err *e)
{
    struct member members[RAFT_MEMBERS_MAX];
    size_t n = 0;
    int r = gather(slice_str(list), members, &n, e);

    *ret = (struct cluster){0};
    for (size_t i = 0; i < n; i++) {
        if (r == 0)
            r = add(ret, &members[i], token, e);
        free(members[i].name);
        urls_free(members[i].peer_urls);
    }
    if (r < 0)
        cluster_deinit(ret);
    return r;
}

uint64_t cluster_first_id(const struct cluster *c)
{
    uint64_t ids[RAFT_MEMBERS_MAX];
    size_t n = MIN(c->n, (size_t)RAFT_MEMBERS_MAX);

    for (size_t i = 0; i < n; i++)
        ids[i] = c->members[i].id;
    return cluster_id_make(ids, n);
}

/* --- who we are in the list --- */

static int find_self(const struct cluster_told *t, const struct cluster *list, struct member **ret,
                     struct err *e)
{
    *ret = NULL;
    for (size_t i = 0; i < list->n; i++)
        if (strcmp(list->members[i].name, t->name) == 0)
            *ret = &list->members[i];
    if (!*ret)
        return err_set(e, ERR_CONFIG,
                       "couldn't find local name \"%s\" in the initial cluster configuration: "
                       "--initial-cluster must name every member, this one too",
                       t->name);
    if (!urls_equal((*ret)->peer_urls, t->peer_urls) &&
        !(t->urls_alike && t->urls_alike((*ret)->peer_urls, t->peer_urls)))
        return err_set(e, ERR_CONFIG,
                       "--initial-cluster has %s=%s but --initial-advertise-peer-urls says %s: "
                       "both must list the same URLs",
                       t->name, (*ret)->peer_urls[0], t->peer_urls[0]);
    return 0;
}

/* The one member there is may be called as it likes. */
static void begin_alone(const struct cluster_told *t, struct cluster *ret)
{
    struct member_change x = {.type = RAFT_ADD_VOTER,
                              .member = {.id = member_id_make(t->peer_urls, t->token),
                                         .name = (char *)(uintptr_t)t->name,
                                         .peer_urls = (char **)(uintptr_t)t->peer_urls}};

    cluster_deinit(ret);
    cluster_apply(ret, &x);
}

int cluster_begin(const struct cluster_told *t, struct cluster *ret, struct member **ret_self,
                  struct err *e)
{
    int r = cluster_from_list(t->list ? t->list : "", t->token, ret, e);

    if (r < 0)
        return r;
    if (ret->n > 1) {
        r = find_self(t, ret, ret_self, e);
    } else {
        begin_alone(t, ret);
        *ret_self = &ret->members[0];
    }
    if (r < 0)
        cluster_deinit(ret);
    return r;
}
