#include "rkt/prepare/compose_internal.h"

#include "rkt/appc/docker.h"
#include "rkt/prepare/volume.h"

/* What is known of an app's start lies in a file of that name, beside that of its end: "APP". */
static bool is_start_of(const char *name, const char *app)
{
    size_t n = strlen(app);

    return strncmp(name, app, n) == 0 && strcmp(name + n, "-started") == 0;
}

static int check_names(const char *a, const char *b, struct err *e)
{
    if (strcmp(a, b) == 0)
        return err_say(e, ERR_CONFIG,
                       "error: multiple apps with name %s; give one another with --name", a);
    if (is_start_of(a, b) || is_start_of(b, a))
        return err_say(e, ERR_CONFIG,
                       "apps %s and %s cannot be told apart in one pod; give one another name with "
                       "--name",
                       a, b);
    return 0;
}

int compose_check_names(const struct pod_manifest *m, struct err *e)
{
    int r = 0;

    for (size_t i = 0; i < m->napps; i++)
        for (size_t k = 0; r == 0 && k < i; k++)
            r = check_names(m->apps[i].name, m->apps[k].name, e);
    return r;
}

static int set_volumes(const struct compose *c, struct pod_manifest *m)
{
    int r = 0;

    m->volumes = compose_room(c, c->nvolumes + words_count(c->flags->volumes), sizeof(*m->volumes));
    if (!m->volumes)
        return compose_full(c);
    for (; m->nvolumes < c->nvolumes; m->nvolumes++)
        m->volumes[m->nvolumes] = c->volumes[m->nvolumes];
    for (const char *const *text = c->flags->volumes; r == 0 && text && *text; text++) {
        r = volume_parse(c->a, *text, &m->volumes[m->nvolumes], c->e);
        for (size_t k = 0; r == 0 && k < m->nvolumes; k++)
            if (strcmp(m->volumes[k].name, m->volumes[m->nvolumes].name) == 0)
                r = err_say(c->e, ERR_CONFIG, "--volume: \"%s\" is there twice",
                            m->volumes[k].name);
        m->nvolumes++;
    }
    return r;
}

static struct ac_port *find_port(const struct pod_manifest *m, const char *name)
{
    for (size_t i = 0; i < m->napps; i++)
        for (size_t k = 0; k < m->apps[i].app->nports; k++)
            if (strcmp(m->apps[i].app->ports[k].name, name) == 0)
                return &m->apps[i].app->ports[k];
    return NULL;
}

/* Any port can be named by its number, whether or not an image declares it. */
static struct ac_port *numbered_port(const struct compose *c, const char *name)
{
    struct ac_port *port = compose_room(c, 1, sizeof(*port));

    return port && docker_port_of_name(c->a, name, port) == 0 ? port : NULL;
}

static bool same_ip(const char *a, const char *b)
{
    return !a || !b || strcmp(a, b) == 0;
}

static int check_port(const struct compose *c, const struct pod_manifest *m,
                      struct ac_exposed_port *port)
{
    if (!port->pod_port)
        port->pod_port = find_port(m, port->name);
    if (!port->pod_port)
        port->pod_port = numbered_port(c, port->name);
    if (!port->pod_port)
        return err_say(c->e, ERR_CONFIG,
                       "no app of the pod has a port called \"%s\"; --port=80-tcp:8080 forwards "
                       "the host's port 8080 to the pod's port 80",
                       port->name);
    for (const struct ac_exposed_port *other = m->ports; other < port; other++)
        if (other->host_port == port->host_port && same_ip(other->host_ip, port->host_ip) &&
            strcasecmp(other->pod_port->protocol, port->pod_port->protocol) == 0)
            return err_say(c->e, ERR_CONFIG,
                           "ports \"%s\" and \"%s\" both want port %u of the host", other->name,
                           port->name, port->host_port);
    return 0;
}

static int set_ports(const struct compose *c, struct pod_manifest *m)
{
    int r = 0;

    m->ports = compose_room(c, words_count(c->flags->ports), sizeof(*m->ports));
    if (!m->ports)
        return compose_full(c);
    for (const char *const *text = c->flags->ports; r == 0 && text && *text; text++)
        r = port_parse(c->a, *text, &m->ports[m->nports++], c->e);
    return r;
}

/* Such an image may have been made into an ACI, by docker2aci, which leaves a note. */
static bool is_dockers(const struct image *image)
{
    return !image->is_aci || docker_made(&image->manifest.annotations);
}

int compose_pod_flags(const struct compose *c, struct pod_manifest *m)
{
    return set_volumes(c, m) ?: set_ports(c, m);
}

int compose_finish(const struct compose *c, const struct image *images, struct composed *ret)
{
    struct pod_manifest *m = &ret->manifest, again;
    bool docker[POD_APPS_MAX];
    int r = compose_check_names(m, c->e);

    for (size_t i = 0; i < m->napps; i++)
        docker[i] = is_dockers(&images[i]);
    for (size_t i = 0; r == 0 && i < m->nports; i++)
        r = check_port(c, m, &m->ports[i]);
    if (r == 0)
        r = mounts_complete(c->a, m, docker, &ret->implicit, c->e);
    if (r < 0)
        return r;
    /* Read as the engine will read it, so that what flags brought in is checked as well. */
    struct slice text = pod_manifest_text(c->a, m, false);
    return text.p ? pod_manifest_parse(c->a, text, &again, c->e) : compose_full(c);
}

static int check_count(const struct compose *c, size_t n)
{
    if (n == 0)
        return err_say(c->e, ERR_CONFIG, "pod must contain at least one application");
    if (n > POD_APPS_MAX)
        return err_say(c->e, ERR_LIMIT, "a pod of %zu apps; at most %d are possible", n,
                       POD_APPS_MAX);
    return 0;
}

static int make_room(const struct compose *c, size_t napps, struct composed *ret)
{
    ret->rights.v = compose_room(c, napps * RIGHTS_MAX, sizeof(*ret->rights.v));
    ret->keep_filter = compose_room(c, napps, sizeof(*ret->keep_filter));
    return ret->rights.v && ret->keep_filter ? 0 : compose_full(c);
}

int compose_wishes(const struct compose *c, const struct app_wish *apps, const struct image *images,
                   size_t n, struct composed *ret)
{
    struct pod_manifest *m = &ret->manifest;
    int r = check_count(c, n);

    *ret = (struct composed){.manifest.version = RKT_VERSION};
    if (r == 0)
        r = make_room(c, n, ret);
    if (r < 0)
        return r;
    m->apps = compose_room(c, n, sizeof(*m->apps));
    if (!m->apps || ac_pairs_set(c->a, &m->annotations, AC_MUTABLE, "false") < 0)
        return compose_full(c);
    for (; r == 0 && m->napps < n; m->napps++)
        r = compose_app(c, &apps[m->napps], &images[m->napps], ret, m->napps);
    if (r == 0)
        r = compose_pod_flags(c, m);
    return r == 0 ? compose_finish(c, images, ret) : r;
}

int compose_manifest(const struct compose *c, const struct pod_manifest *from,
                     const struct image *images, struct composed *ret)
{
    struct pod_manifest *m = &ret->manifest;
    int r = check_count(c, from->napps);

    *ret = (struct composed){.manifest = *from};
    if (r == 0)
        r = make_room(c, from->napps, ret);
    for (size_t i = 0; r == 0 && i < m->napps; i++)
        r = compose_complete_app(c, &images[i], ret, i);
    return r == 0 ? compose_finish(c, images, ret) : r;
}
