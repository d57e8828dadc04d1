#include <dirent.h>
#include <stdio.h>

#include "base/file.h"
#include "rkt/net/conf.h"

/* What upstream ships, for those who configure nothing. */
static const struct {
    const char *name, *file, *text;
} built_in[] = {
    {"default", "99-default.conf",
     "{\"cniVersion\":\"0.1.0\",\"name\":\"default\",\"type\":\"ptp\",\"ipMasq\":true,"
     "\"ipam\":{\"type\":\"host-local\",\"subnet\":\"172.16.28.0/24\","
     "\"routes\":[{\"dst\":\"0.0.0.0/0\"}]}}"},
    {"default-restricted", "99-default-restricted.conf",
     "{\"cniVersion\":\"0.1.0\",\"name\":\"default-restricted\",\"type\":\"ptp\",\"ipMasq\":false,"
     "\"hostOnly\":true,"
     "\"ipam\":{\"type\":\"host-local\",\"subnet\":\"172.31.0.0/16\"}}"},
};

static const struct net_choice *choice_of(const struct net_choices *c, const char *name)
{
    for (size_t i = 0; i < c->n; i++)
        if (strcmp(c->v[i].name, name) == 0)
            return &c->v[i];
    return NULL;
}

struct nets { /* what is loaded so far */
    struct arena *a;
    const struct net_choices *choices;
    struct net_conf *v;
    size_t n;
};

/* Takes the network if it is chosen and not there yet; the first of a name counts. */
static int take(struct nets *nets, const struct net_conf *c, struct err *e)
{
    const struct net_choice *choice = choice_of(nets->choices, c->name);

    if (!choice && !nets->choices->all)
        return 0;
    for (size_t i = 0; i < nets->n; i++)
        if (strcmp(nets->v[i].name, c->name) == 0)
            return 0;
    if (nets->n == NETS_MAX)
        return err_set(e, ERR_LIMIT, "more than %d networks", NETS_MAX);
    nets->v[nets->n] = *c;
    if (choice)
        nets->v[nets->n].args = choice->args;
    nets->n++;
    return 0;
}

int net_conf_read(struct arena *a, int dirfd, const char *path, struct net_conf *ret, struct err *e)
{
    const char *file = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
    cleanup_buf struct buf text;

    buf_init(&text, NET_CONF_MAX);
    int r = file_read(dirfd, path, &text);
    if (r < 0)
        return err_set(e, r, "read it");
    void *copy = arena_dup(a, text.p, text.n);
    const char *name = arena_dup(a, file, strlen(file));
    if (!copy || !name)
        return err_set(e, -ENOMEM, "read it");
    return net_conf_parse(a, name, slice_of(copy, text.n), ret, e);
}

static int load_file(struct nets *nets, int dirfd, const char *file, struct err *e)
{
    struct net_conf c;

    return net_conf_read(nets->a, dirfd, file, &c, e) ?: take(nets, &c, e);
}

static int is_conf(const struct dirent *entry)
{
    const char *dot = strrchr(entry->d_name, '.');

    return dot && (strcmp(dot, ".conf") == 0 || strcmp(dot, ".conflist") == 0);
}

/* By bytes, not by the locale, so that the order is the same everywhere. */
static int by_name(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

static int load_folder(struct nets *nets, const char *path, struct err *e)
{
    cleanup_close int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct dirent **files = NULL;

    if (fd < 0)
        return errno == ENOENT ? 0 : err_set(e, -errno, "open '%s'", path);
    int n = scandirat(fd, ".", &files, is_conf, by_name);
    int r = n < 0 ? err_set(e, -errno, "list '%s'", path) : 0;
    if (n > NET_FILES_MAX)
        r = err_set(e, ERR_LIMIT, "'%s' has %d networks, at most %d are allowed", path, n,
                    NET_FILES_MAX);
    for (int i = 0; i < n; i++) {
        if (r == 0) {
            r = load_file(nets, fd, files[i]->d_name, e);
            if (r < 0)
                err_wrap(e, r, "error loading %s/%s", path, files[i]->d_name);
        }
        free(files[i]);
    }
    free(files);
    return r;
}

static int load_built_in(struct nets *nets, struct err *e)
{
    for (size_t i = 0; i < ARRAY_LEN(built_in); i++) {
        struct net_conf c;
        if (!choice_of(nets->choices, built_in[i].name) &&
            !(nets->choices->all && i == 0)) /* "all" has the first of them */
            continue;
        int r = net_conf_parse(nets->a, built_in[i].file, slice_str(built_in[i].text), &c, e);
        if (r == 0)
            r = take(nets, &c, e);
        if (r < 0)
            return r;
    }
    return 0;
}

static int check_missing(const struct nets *nets, struct err *e)
{
    char missing[ERR_MSG_MAX] = "";
    size_t at = 0;

    for (size_t i = 0; i < nets->choices->n; i++) {
        const char *name = nets->choices->v[i].name;
        bool found = strcmp(name, "all") == 0;
        for (size_t j = 0; j < nets->n; j++)
            found = found || strcmp(nets->v[j].name, name) == 0;
        if (!found && at < sizeof(missing))
            at +=
                (size_t)snprintf(missing + at, sizeof(missing) - at, "%s%s", at ? ", " : "", name);
    }
    return at ? err_set(e, ERR_CONFIG, "networks not found: %s", missing) : 0;
}

int net_conf_load(struct arena *a, const char *folder, const struct net_choices *choices,
                  struct net_conf *ret, size_t *ret_n, struct err *e)
{
    struct nets nets = {.a = a, .choices = choices, .v = ret};
    cleanup_free char *path = xasprintf("%s/net.d", folder);
    int r = load_folder(&nets, path, e);

    if (r == 0)
        r = load_built_in(&nets, e);
    if (r == 0)
        r = check_missing(&nets, e);
    *ret_n = nets.n;
    return r;
}
