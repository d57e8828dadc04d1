#include "rkt/cli/names.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "base/file.h"
#include "rkt/appc/docker.h"

#define TREES_MAX (1 << 20) /* bytes of a list of trees: LAYERS_MAX of them are 40 KiB */

/* Not synced: after a crash of the machine no pod runs. */
static int put(const struct pod *p, const char *name, const struct buf *text, struct err *e)
{
    cleanup_close int fd =
        openat(p->fd, name, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0644);
    int r = fd < 0 ? -errno : file_write_fd(fd, buf_slice(text));

    return r < 0 ? err_set(e, r, "write %s/%s", p->path, name) : 0;
}

static int copy_of_host(const struct pod *p, const char *name, const char *path, struct err *e)
{
    cleanup_buf struct buf text;

    buf_init(&text, DNS_FILE_MAX);
    int r = file_read(AT_FDCWD, path, &text);
    return r < 0 ? err_set(e, r, "read the host's %s", path) : put(p, name, &text, e);
}

static int put_hosts(const struct pod *p, const char *hostname, const struct dns_want *w,
                     struct err *e)
{
    cleanup_buf struct buf text;

    buf_init(&text, DNS_FILE_MAX);
    int r = dns_hosts_text(&text, hostname, w);
    return r < 0 ? err_set(e, r, "make the pod's hosts file") : put(p, "hosts", &text, e);
}

static int put_hostname(const struct pod *p, const char *hostname, struct err *e)
{
    cleanup_buf struct buf text;

    buf_init(&text, HOSTNAME_TEXT + 1);
    buf_printf(&text, "%s\n", hostname);
    return put(p, "hostname", &text, e);
}

static int put_resolv(const struct pod *p, const struct dns *dns, struct err *e)
{
    cleanup_buf struct buf text;

    buf_init(&text, DNS_FILE_MAX);
    int r = dns_resolv_text(&text, dns, NULL);
    if (r == -EINVAL)
        return err_say(e, ERR_CONFIG, DNS_LINE_BREAK);
    return r < 0 ? err_set(e, r, "make the pod's resolv.conf") : put(p, "resolv.conf", &text, e);
}

int names_prepare(const struct pod *p, struct err *e)
{
    char name[HOSTNAME_TEXT];
    int r = dns_hostname(NULL, p->uuid, name, e);

    if (r == 0)
        r = put_hostname(p, name, e);
    if (r == 0)
        r = put(p, DNS_OF_HOST_FILE, &(struct buf){0}, e);
    return r < 0 ? r : put_hosts(p, name, NULL, e);
}

/* 1: the tree has such a file with something in it; 0: it says that there is none, or an empty one;
 * -ENOENT: it says nothing. Links of the image lead nowhere but into it. */
static int tree_has(const struct rkt *r, const char *id, const char *file)
{
    const struct open_how how = {.flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT};
    cleanup_free char *path = xasprintf("%s/cas/tree/%s/rootfs", r->dir, id);
    cleanup_close int root = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    cleanup_close int fd = -1;
    struct stat st;

    do /* EAGAIN means that a rename or mount somewhere on the machine has coincided with it. */
        fd = root < 0 ? -1 : (int)syscall(SYS_openat2, root, file, &how, sizeof(how));
    while (fd < 0 && root >= 0 && errno == EAGAIN);
    if (fd < 0 || fstat(fd, &st) < 0)
        return -ENOENT;
    return S_ISREG(st.st_mode) && st.st_size > 0;
}

/* The topmost tree that says anything decides. */
static bool image_has(const struct rkt *r, const struct pod *p, const char *app, const char *file)
{
    cleanup_free char *path = xasprintf("appsinfo/%s/treeStoreID", app);
    cleanup_buf struct buf text;
    int has = -ENOENT;

    buf_init(&text, TREES_MAX);
    if (file_read(p->fd, path, &text) < 0 || !buf_cstr(&text))
        return false;
    char *rest = (char *)text.p;
    for (char *id; has < 0 && (id = strsep(&rest, "\n"));)
        has = *id ? tree_has(r, id, file) : has;
    return has == 1;
}

/* Docker always covers these files, so in its images they are what the builder's machine left. */
static bool any_has(const struct rkt *r, const struct pod *p, const struct pod_manifest *m,
                    const char *file)
{
    bool has = false;

    for (size_t i = 0; i < m->napps && !has; i++)
        has = !docker_made(&m->apps[i].annotations) && image_has(r, p, m->apps[i].name, file);
    return has;
}

void names_prefer_images(const struct rkt *r, const struct pod *p, const struct pod_manifest *m)
{
    if (any_has(r, p, m, "etc/hosts"))
        unlinkat(p->fd, "hosts", 0);
    if (any_has(r, p, m, "etc/resolv.conf"))
        unlinkat(p->fd, DNS_OF_HOST_FILE, 0);
}

int names_write(const struct pod *p, const struct dns_want *w, const char *hostname, struct err *e)
{
    bool renamed = hostname && *hostname;
    char name[HOSTNAME_TEXT];
    int r = dns_hostname(hostname, p->uuid, name, e);

    if (r == 0 && w->resolv == DNS_HOST)
        r = copy_of_host(p, "resolv.conf", "/etc/resolv.conf", e);
    else if (r == 0 && w->resolv == DNS_STAGE0)
        r = put_resolv(p, &w->dns, e);
    if (r == 0 && renamed)
        r = put_hostname(p, name, e);
    if (r < 0)
        return r;
    if (w->hosts == DNS_HOST)
        return copy_of_host(p, "hosts", "/etc/hosts", e);
    /* The one of prepare has the old name in it. */
    if (w->hosts == DNS_STAGE0 || (renamed && faccessat(p->fd, "hosts", F_OK, 0) == 0))
        return put_hosts(p, name, w, e);
    return 0;
}
