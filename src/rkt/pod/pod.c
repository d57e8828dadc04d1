#include "rkt/pod/pod.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <time.h>

#include "base/clock.h"
#include "base/file.h"

#define DIR_MODE 0750
/* For those who only look at a lock: one may lose the processor just then, on a busy machine for
 * long. */
#define LOOKERS_NS (2 * NS_PER_S)

static const struct {
    const char *name;
    enum pod_state held, idle; /* by the lock */
} places[PLACES] = {
    [PLACE_EMBRYO] = {"embryo", POD_EMBRYO, POD_EMBRYO},
    [PLACE_PREPARE] = {"prepare", POD_PREPARING, POD_ABORTED_PREPARE},
    [PLACE_PREPARED] = {"prepared", POD_PREPARED, POD_PREPARED},
    [PLACE_RUN] = {"run", POD_RUNNING, POD_EXITED},
    [PLACE_EXITED_GARBAGE] = {"exited-garbage", POD_EXITED_DELETING, POD_EXITED_GARBAGE},
    [PLACE_GARBAGE] = {"garbage", POD_DELETING, POD_GARBAGE},
};

const char *pod_state_text(enum pod_state s)
{
    static const char *const texts[] = {
        [POD_EMBRYO] = "embryo",
        [POD_PREPARING] = "preparing",
        [POD_ABORTED_PREPARE] = "aborted prepare",
        [POD_PREPARED] = "prepared",
        [POD_RUNNING] = "running",
        [POD_DELETING] = "deleting",
        [POD_EXITED_DELETING] = "exited deleting",
        [POD_EXITED] = "exited",
        [POD_EXITED_GARBAGE] = "exited garbage",
        [POD_GARBAGE] = "garbage",
    };

    return texts[s];
}

void pod_close(struct pod *p)
{
    if (!p)
        return;
    if (p->fd >= 0)
        close(p->fd);
    free(p->path);
    free(p);
}

/* ---- opening ------------------------------------------------------------------------------- */

/* Whether somebody holds the folder exclusively: 1, 0 or a negated errno. */
static int is_held(int fd)
{
    if (flock(fd, LOCK_SH | LOCK_NB) < 0)
        return errno == EWOULDBLOCK ? 1 : -errno;
    flock(fd, LOCK_UN);
    return 0;
}

/* A file or a link with the name of a pod is no pod. */
static int open_at(const struct rkt *r, enum pod_place place, const char *uuid, struct pod **ret)
{
    cleanup_free char *path = xasprintf("%s/pods/%s/%s", r->dir, places[place].name, uuid);
    cleanup_close int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    if (fd < 0)
        return errno == ENOTDIR || errno == ELOOP ? -ENOENT : -errno;
    const int held = places[place].held == places[place].idle ? 0 : is_held(fd);
    if (held < 0)
        return held;
    struct pod *p = xcalloc(1, sizeof(*p));
    memcpy(p->uuid, uuid, UUID_TEXT);
    p->state = held ? places[place].held : places[place].idle;
    p->fd = take_fd(&fd);
    p->path = take_ptr(&path);
    *ret = p;
    return 0;
}

int pod_open(const struct rkt *r, enum pod_place first, const char *uuid, struct pod **ret,
             struct err *e)
{
    int rc = -ENOENT;

    *ret = NULL;
    /* In the order of its life: a pod that moves meanwhile is met further on. */
    for (enum pod_place i = first; i < PLACES && rc == -ENOENT; i++)
        rc = open_at(r, i, uuid, ret);
    return rc < 0 ? err_set(e, rc, "open pod \"%s\"", uuid) : 0;
}

char *pod_place_path(const struct rkt *r, enum pod_place place)
{
    return xasprintf("%s/pods/%s", r->dir, places[place].name);
}

/* ---- a new one ------------------------------------------------------------------------------ */

static int uuid_new(char out[static UUID_TEXT], struct err *e)
{
    uint8_t b[16];

    if (getrandom(b, sizeof(b), 0) != sizeof(b))
        return err_set(e, -errno, "get random bytes for a UUID");
    b[0] &= 0x7f; /* It begins with a digit, so a name such as "db" is never taken for it. */
    b[6] = (b[6] & 0x0f) | 0x40; /* RFC 4122, version 4 */
    b[8] = (b[8] & 0x3f) | 0x80;
    snprintf(out, UUID_TEXT, "%02x%02x%02x%02x-%02x%02x-%02x%02x-%02x%02x-%02x%02x%02x%02x%02x%02x",
             b[0], b[1], b[2], b[3], b[4], b[5], b[6], b[7], b[8], b[9], b[10], b[11], b[12], b[13],
             b[14], b[15]);
    return 0;
}

static int make_place(const struct rkt *r, enum pod_place place, struct err *e)
{
    cleanup_free char *dir = pod_place_path(r, place);
    int rc = file_make_dirs(AT_FDCWD, dir, DIR_MODE);

    return rc < 0 ? err_set(e, rc, "make %s", dir) : 0;
}

/* All with the first pod: on a full disk they could not be made, and nothing be thrown away. */
static int make_places(const struct rkt *r, struct err *e)
{
    cleanup_free char *last = pod_place_path(r, PLACES - 1);
    int rc = 0;

    for (enum pod_place i = 0; rc == 0 && i < PLACES && access(last, F_OK) < 0; i++)
        rc = make_place(r, i, e);
    return rc;
}

/* Where the folder of that state lies. */
static enum pod_place place_of(enum pod_state s)
{
    enum pod_place i = 0;

    while (places[i].held != s && places[i].idle != s)
        i++;
    return i;
}

int pod_new(const struct rkt *r, struct pod **ret, struct err *e)
{
    char uuid[UUID_TEXT];
    int rc = uuid_new(uuid, e);

    if (rc == 0)
        rc = make_places(r, e);
    if (rc == 0)
        rc = make_place(r, PLACE_EMBRYO, e);
    if (rc < 0)
        return rc;
    /* Made where nobody looks at locks, so that it is never seen in prepare/ without one. */
    cleanup_free char *path = xasprintf("%s/pods/embryo/%s", r->dir, uuid);
    if (mkdir(path, DIR_MODE) < 0)
        return err_set(e, -errno, "make the pod's folder %s", path);
    cleanup_pod struct pod *p = NULL;
    rc = open_at(r, PLACE_EMBRYO, uuid, &p);
    if (!p || (rc = pod_lock(p)) < 0)
        return err_set(e, rc, "lock the pod's folder %s", path);
    rc = pod_move(r, p, POD_PREPARING, e);
    if (rc == 0)
        *ret = take_ptr(&p);
    return rc;
}

/* ---- moving ---------------------------------------------------------------------------------- */

int pod_lock(struct pod *p)
{
    const struct timespec pause = {.tv_nsec = 200000};
    uint64_t end_ns = clock_mono_ns(&clock_system) + LOOKERS_NS;

    while (!p->locked) {
        p->locked = flock(p->fd, LOCK_EX | LOCK_NB) == 0;
        if (p->locked)
            break;
        if (errno != EWOULDBLOCK)
            return -errno;
        if (is_held(p->fd) != 0 || clock_mono_ns(&clock_system) > end_ns)
            return -EBUSY;
        nanosleep(&pause, NULL); /* only shared locks: somebody looks at the state */
    }
    return 0;
}

int pod_move(const struct rkt *r, struct pod *p, enum pod_state to, struct err *e)
{
    enum pod_place place = place_of(to);
    cleanup_free char *dir = pod_place_path(r, place);
    cleanup_free char *path = xasprintf("%s/%s", dir, p->uuid);

    assert(p->locked);
    int rc = rename(p->path, path) < 0 ? -errno : 0;
    if (rc == -ENOENT && access(dir, F_OK) < 0) { /* the first pod to come here */
        rc = make_place(r, place, e);
        if (rc < 0)
            return rc;
        rc = rename(p->path, path) < 0 ? -errno : 0;
    }
    if (rc < 0)
        return err_set(e, rc, "move pod \"%s\" to %s", p->uuid, dir);
    free(p->path);
    p->path = take_ptr(&path);
    p->state = to;
    return 0;
}

/* ---- reading --------------------------------------------------------------------------------- */

int pod_read_manifest(const struct pod *p, struct arena *a, struct pod_manifest *ret, struct err *e)
{
    cleanup_buf struct buf text;

    buf_init(&text, MANIFEST_MAX);
    int r = file_read(p->fd, "pod", &text);
    if (r < 0)
        return err_set(e, r, "read the manifest of pod \"%s\"", p->uuid);
    const void *copy = arena_dup(a, text.p, text.n); /* what is parsed points into it */
    if (!copy)
        return err_set(e, -ENOMEM, "read the manifest of pod \"%s\"", p->uuid);
    r = pod_manifest_parse(a, slice_of(copy, text.n), ret, e);
    return r < 0 ? err_wrap(e, r, "manifest of pod \"%s\"", p->uuid) : 0;
}
