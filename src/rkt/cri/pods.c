#include "rkt/cri/calls.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/inotify.h>

#include "base/file.h"
#include "base/log.h"
#include "base/process.h"
#include "rkt/cri/host_ports.h"
#include "rkt/net/files.h"
#include "rkt/net/result.h"
#include "rkt/pod/seen.h"
#include "wire/pb/pb.h"

/* the limit on a stored request in bytes, the same as on the request itself */
#define STORED_MAX    (16 << 20)
#define NET_ARENA_MAX (4 << 20)
#define STATUS_DIR    "stage1/rootfs/rkt/status"
/* A pod whose next change no event will announce is read at this interval. */
#define RETRY_MS 200
/* The exit code for a container whose machine or whole pod went down while it ran. */
#define CODE_LOST 255
/* the exit code for a container that could not be started, as in containerd */
#define CODE_START 128

struct pods {
    struct cri *cri;
    struct list sandboxes;
    int inotify;
    uv_poll_t poll;
    uv_timer_t retry, ports;
    unsigned closing; /* handles */
    bool misses_one;  /* A pod could not be read at all, so all are read again soon. */
    int failure;      /* the error of the last scan of all pods, which has been logged */
};

struct sandbox *pods_next(const struct pods *pods, const struct sandbox *s)
{
    struct list *next = s ? s->link.next : pods->sandboxes.next;

    return next == &pods->sandboxes ? NULL : container_of(next, struct sandbox, link);
}

struct container *sandbox_next(const struct sandbox *s, const struct container *c)
{
    struct list *next = c ? c->link.next : s->containers.next;

    return next == &s->containers ? NULL : container_of(next, struct container, link);
}

static int found_one(const char *kind, const char *id, size_t matches, struct err *e)
{
    if (!*id)
        return err_say(e, -EINVAL, "the id of the %s is missing", kind);
    if (matches > 1)
        return err_say(e, -EINVAL, "the id of more than one %s begins with \"%.64s\"", kind, id);
    return matches ? 0 : err_say(e, CRI_NOT_FOUND, "%s \"%.64s\" not found", kind, id);
}

int pods_find_sandbox(const struct pods *pods, const char *id, struct sandbox **ret, struct err *e)
{
    size_t matches = 0;

    pods_each (s, pods) {
        if (strncmp(s->id, id, strlen(id)) == 0 && matches++ == 0)
            *ret = s;
    }
    return found_one("sandbox", id, matches, e);
}

int pods_find_container(const struct pods *pods, const char *id, struct container **ret,
                        struct err *e)
{
    size_t matches = 0;

    pods_each (s, pods) {
        sandbox_each (c, s) {
            if (strncmp(c->id, id, strlen(id)) == 0 && matches++ == 0)
                *ret = c;
        }
    }
    return found_one("container", id, matches, e);
}

/* A pod that is being removed counts as gone. */
static int open_pod(const struct cri *cri, const char *id, struct pod **ret, struct err *e)
{
    const int r = pod_open(cri->rkt, PLACE_RUN, id, ret, e);

    if (r < 0 || (*ret)->state == POD_RUNNING || (*ret)->state == POD_EXITED)
        return r;
    pod_close(take_ptr(ret));
    return -ENOENT;
}

int sandbox_open(const struct cri *cri, const struct sandbox *s, struct pod **ret, struct err *e)
{
    const int r = open_pod(cri, s->id, ret, e);

    return r == -ENOENT ? err_say(e, CRI_NOT_FOUND, "sandbox \"%s\" not found", s->id) : r;
}

bool sandbox_is_gone(const struct cri *cri, const struct sandbox *s)
{
    cleanup_pod struct pod *p = NULL;

    return sandbox_open(cri, s, &p, NULL) == CRI_NOT_FOUND;
}

/* ---- reading a pod --------------------------------------------------------------------------- */

/* The caller frees the message with drop. */
static int load(const struct pod *p, const char *path, const ProtobufCMessageDescriptor *kind,
                void *ret)
{
    cleanup_buf struct buf bytes = {.max = STORED_MAX};
    const int r = file_read(p->fd, path, &bytes);
    ProtobufCMessage *m = r < 0 ? NULL : protobuf_c_message_unpack(kind, NULL, bytes.n, bytes.p);

    memcpy(ret, &m, sizeof(void *));
    return r ?: m ? 0 : -EBADMSG;
}

static void drop(void *message)
{
    protobuf_c_message_free_unpacked(message, NULL);
}

static const char *reason_of(const struct app_seen *seen)
{
    if (strcmp(seen->reason, "out-of-memory") == 0)
        return "OOMKilled";
    if (strcmp(seen->reason, "start-failed") == 0)
        return "StartError";
    return !seen->exited ? "Unknown" : seen->code ? "Error" : "Completed";
}

static void set_state(Cri__ContainerStatus *status, const struct sandbox *s, struct app_seen seen)
{
    status->started_at = (int64_t)seen.started_ns;
    status->state = seen.started_ns ? CRI__CONTAINER_STATE__RUNNING : CRI__CONTAINER_STATE__CREATED;
    if (!seen.exited && (!seen.started_ns || s->phase != PHASE_ENDED))
        return;
    status->state = CRI__CONTAINER_STATE__EXITED;
    status->finished_at = (int64_t)(seen.exited ? seen.finished_ns : seen.started_ns);
    status->reason = xstrdup(reason_of(&seen));
    status->exit_code = strcmp(status->reason, "StartError") == 0 ? CODE_START
                        : seen.exited                             ? seen.code
                                                                  : CODE_LOST;
}

static void drop_container(struct container *c)
{
    list_del(&c->link);
    drop(c->status);
    buf_deinit(&c->list_item);
    free(c);
}

static void announce(struct container *c, const Cri__ContainerStatus *before)
{
    const Cri__ContainerStatus *now = c->status;
    struct cri *cri = c->sandbox->pods->cri;

    if (!before)
        events_send(cri, c->sandbox, c->id, CRI__EVENT_TYPE__CREATED_EVENT);
    if (now->started_at && !(before && before->started_at))
        events_send(cri, c->sandbox, c->id, CRI__EVENT_TYPE__STARTED_EVENT);
    if (now->finished_at && !(before && before->finished_at))
        events_send(cri, c->sandbox, c->id, CRI__EVENT_TYPE__STOPPED_EVENT);
}

/* c is NULL for a container that is not known yet. */
static int read_container(struct sandbox *s, const struct pod *p, const char *id,
                          struct container *c)
{
    cleanup_free char *path = xasprintf("appsinfo/%s/" CONTAINER_FILE, id);
    Cri__ContainerStatus *status, *before = c ? c->status : NULL;
    struct app_seen seen;
    int r = load(p, path, &cri__container_status__descriptor, &status);

    r = r ?: status->metadata ? pod_app_seen(p, id, &seen, NULL) : -EBADMSG;
    if (r < 0)
        drop(status);
    /* A container whose file a power cut has damaged is skipped. Its app is removed with the ended
     * sandbox. */
    if (r == -EBADMSG && !c && s->phase == PHASE_ENDED)
        return 0;
    if (r == -ENOENT && c) {
        list_del(&c->link);
        events_send(s->pods->cri, s, c->id, CRI__EVENT_TYPE__DELETED_EVENT);
        drop_container(c);
    }
    if (r < 0)
        return r == -ENOENT ? 0 : r;
    if (!c) {
        c = xcalloc(1, sizeof *c);
        c->sandbox = s;
        memcpy(c->id, id, CONTAINER_ID_CHARS);
        list_add_tail(&s->containers, &c->link);
    }
    set_state(c->status = status, s, seen);
    buf_deinit(&c->list_item);
    announce(c, before);
    drop(before);
    return 0;
}

static bool is_known(const struct sandbox *s, const char *id)
{
    sandbox_each (c, s) {
        if (strcmp(c->id, id) == 0)
            return true;
    }
    return false;
}

static int read_containers(struct sandbox *s, const struct pod *p)
{
    int failure = 0;

    list_for_each (it, &s->containers) {
        struct container *c = container_of(it, struct container, link);
        failure = read_container(s, p, c->id, c) ?: failure;
    }
    const int fd = openat(p->fd, "appsinfo", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *d = fd < 0 ? NULL : fdopendir(fd);
    if (!d)
        return errno == ENOENT ? failure : -errno;
    for (struct dirent *entry; (entry = file_next_entry(d, &failure));)
        if (strlen(entry->d_name) == CONTAINER_ID_CHARS && !is_known(s, entry->d_name))
            failure = read_container(s, p, entry->d_name, NULL) ?: failure;
    closedir(d);
    return failure;
}

static int read_addresses(struct sandbox *s, const struct pod *p)
{
    struct cni_result result = {0};
    struct net_made made;
    struct arena a;

    arena_init(&a, NET_ARENA_MAX);
    const int r = net_made_read(&a, p->fd, "eth0", &made);
    if (made.result && cni_result_decode(&a, made.result, &result, NULL) == 0)
        for (size_t i = 0; i < MIN(result.nips, (size_t)SANDBOX_IPS_MAX); i++)
            ip_text(&result.ips[i].address.ip, s->ips[i]);
    arena_deinit(&a);
    return r;
}

/* ---- following a pod ------------------------------------------------------------------------- */

static void free_handle(uv_handle_t *handle)
{
    free(handle);
}

static void forget_process(struct sandbox *s)
{
    int fd;

    if (!s->process)
        return;
    uv_fileno((uv_handle_t *)s->process, &fd);
    uv_close((uv_handle_t *)take_ptr(&s->process), free_handle);
    close(fd);
}

static void on_process_ended(uv_poll_t *poll, int status, int events)
{
    struct sandbox *s = poll->data;

    forget_process(s);
    pods_refresh(s->pods, s->id);
}

/* The recorded PID is the pod's parent only while the pod's lock is held, so the lock is checked
 * after the process has been opened. */
static int watch_process(struct sandbox *s, const struct pod *p)
{
    const pid_t parent = pod_parent_pid(p);
    cleanup_close int fd = parent < 0 ? parent : process_watch(parent);
    cleanup_pod struct pod *again = NULL;
    const int r = fd < 0 ? fd : pod_open(s->pods->cri->rkt, PLACE_RUN, s->id, &again, NULL);

    if (r < 0 && r != -ENOENT)
        return r;
    if (r < 0 || again->state != POD_RUNNING)
        return -ESRCH;
    s->process = xmalloc(sizeof *s->process);
    uv_poll_init(&s->pods->cri->daemon.loop, s->process, take_fd(&fd));
    s->process->data = s;
    uv_poll_start(s->process, UV_READABLE, on_process_ended);
    return 0;
}

/* The pod's addresses are read before it counts as ready, because kubelet replaces a ready sandbox
 * that has no address. */
static int await_start(struct sandbox *s, const struct pod *p)
{
    s->pid = pod_pid(p);
    if (s->pid == -ENOENT || s->pid == -EINVAL) /* The pod has not written its PID yet. */
        return 0;
    const int r = s->pid < 0 ? s->pid : read_addresses(s, p) ?: watch_process(s, p);

    s->phase = r == 0 ? PHASE_READY : r == -ESRCH ? PHASE_ENDING : PHASE_STARTING;
    return r == -ESRCH ? 0 : r;
}

static int set_phase(struct sandbox *s, const struct pod *p)
{
    const enum sandbox_phase before = s->phase;
    int r = 0;

    if (p->state != POD_RUNNING) {
        s->phase = PHASE_ENDED;
        forget_process(s);
    } else if (before == PHASE_READY && !s->process) {
        s->phase = PHASE_ENDING;
    } else if (before == PHASE_STARTING) {
        r = await_start(s, p);
    }
    if (s->phase != PHASE_READY)
        memset(s->ips, 0, sizeof s->ips);
    if (before == PHASE_STARTING && s->phase == PHASE_READY) {
        events_send(s->pods->cri, s, s->id, CRI__EVENT_TYPE__CREATED_EVENT);
        events_send(s->pods->cri, s, s->id, CRI__EVENT_TYPE__STARTED_EVENT);
    }
    if (before == PHASE_READY && s->phase != PHASE_READY)
        events_send(s->pods->cri, s, s->id, CRI__EVENT_TYPE__STOPPED_EVENT);
    return r;
}

static void drop_sandbox(struct sandbox *s)
{
    list_for_each (it, &s->containers)
        drop_container(container_of(it, struct container, link));
    if (s->watch >= 0)
        inotify_rm_watch(s->pods->inotify, s->watch);
    forget_process(s);
    list_del(&s->link);
    drop(s->request);
    free(s);
}

/* A sandbox whose stored request a power cut has damaged is listed under its id, so that kubelet
 * finds that it belongs to no pod and removes it. */
static Cri__RunSandboxRequest *make_up_request(const char *id)
{
    Cri__RunSandboxRequest request = CRI__RUN_SANDBOX_REQUEST__INIT;
    Cri__SandboxConfig config = CRI__SANDBOX_CONFIG__INIT;
    Cri__SandboxMetadata metadata = CRI__SANDBOX_METADATA__INIT;
    cleanup_buf struct buf bytes = {.max = STORED_MAX};

    metadata.name = metadata.uid = metadata.namespace_name = pb_text(id);
    config.metadata = &metadata;
    request.config = &config;
    return pb_pack(&request.base, &bytes) < 0
               ? NULL
               : cri__run_sandbox_request__unpack(NULL, bytes.n, bytes.p);
}

/* Returns -ENOENT for a pod that no CRI server has made. */
static int add_sandbox(struct pods *pods, const struct pod *p, struct sandbox **ret)
{
    Cri__RunSandboxRequest *request;
    int r = load(p, SANDBOX_FILE, &cri__run_sandbox_request__descriptor, &request);

    if (r == -EBADMSG || (r == 0 && !(request->config && request->config->metadata))) {
        drop(request);
        request = make_up_request(p->uuid);
        r = request ? 0 : -ENOMEM;
    }
    if (r < 0)
        return r;
    struct sandbox *s = xmalloc(sizeof *s);
    *s = (struct sandbox){
        .pods = pods, .request = request, .created_ns = pod_created_ns(p), .watch = -1};
    memcpy(s->id, p->uuid, sizeof s->id);
    list_init(&s->containers);
    list_add_tail(&pods->sandboxes, &s->link);
    r = cgroup_place_read(p->fd, s->id, &s->cgroups, NULL);
    if (r < 0)
        drop_sandbox(s);
    else
        *ret = s;
    return r;
}

/* The inotify watch is added before the pod is read, so that no change is missed in between. */
static int read_sandbox(struct sandbox *s, const struct pod *p)
{
    cleanup_free char *path = xasprintf("%s/" STATUS_DIR, p->path);
    int r = 0;

    if (s->watch < 0) {
        s->watch =
            inotify_add_watch(s->pods->inotify, path, IN_CLOSE_WRITE | IN_DELETE | IN_DELETE_SELF);
        r = s->watch < 0 ? -errno : 0;
    }
    r = set_phase(s, p) ?: r;
    return read_containers(s, p) ?: r;
}

static void read_stale(struct pods *pods)
{
    list_for_each (it, &pods->sandboxes) {
        const struct sandbox *s = container_of(it, struct sandbox, link);
        if (s->is_stale)
            pods_refresh(pods, s->id);
    }
}

static void on_ports(uv_timer_t *timer)
{
    const struct pods *pods = timer->data;

    host_ports_check(pods->cri);
}

static void on_retry(uv_timer_t *timer)
{
    struct pods *pods = timer->data;

    read_stale(pods);
    if (pods->misses_one && pods_scan(pods, NULL) < 0)
        uv_timer_start(timer, on_retry, RETRY_MS, 0);
}

/* A pod that cannot be read stays as it was last seen, and is read again soon. */
void pods_refresh(struct pods *pods, const char *id)
{
    struct sandbox *s = NULL;

    (void)pods_find_sandbox(pods, id, &s, NULL);
    cleanup_pod struct pod *p = NULL;
    int r = open_pod(pods->cri, id, &p, NULL);
    if (r == -ENOENT && s) {
        events_send(pods->cri, s, s->id, CRI__EVENT_TYPE__DELETED_EVENT);
        drop_sandbox(take_ptr(&s));
    }
    if (r == 0 && !s)
        r = add_sandbox(pods, p, &s);
    if (r == 0)
        r = read_sandbox(s, p);
    if (r < 0 && r != -ENOENT && (s ? s->failure : pods->failure) != r)
        log_error("cri", "cannot read a pod", LOG_STR("pod", id), LOG_STR("error", err_text(r)));
    if (s) {
        s->failure = r;
        s->is_stale = r < 0 || s->phase == PHASE_STARTING || s->phase == PHASE_ENDING;
    } else if (r != -ENOENT) {
        pods->failure = r;
        pods->misses_one = true;
    }
    if ((pods->misses_one || (s && s->is_stale)) && !uv_is_active((uv_handle_t *)&pods->retry))
        uv_timer_start(&pods->retry, on_retry, RETRY_MS, 0);
}

static void on_inotify(uv_poll_t *poll, int status, int events)
{
    struct pods *pods = poll->data;
    _Alignas(struct inotify_event) char bytes[16384];
    const ssize_t n = read(pods->inotify, bytes, sizeof bytes);

    for (ssize_t at = 0; at < n;) {
        const struct inotify_event *event = (const void *)(bytes + at);
        pods_each (s, pods)
            s->is_stale |= s->watch == event->wd || event->mask & IN_Q_OVERFLOW;
        at += (ssize_t)(sizeof *event + event->len);
    }
    read_stale(pods);
}

int pods_scan(struct pods *pods, struct err *e)
{
    cleanup_free struct pod_id *ids = NULL;
    size_t n = 0;
    const int r = pod_list(pods->cri->rkt, PLACE_RUN, PLACE_RUN, &ids, &n, e);

    pods->misses_one = r < 0;
    for (size_t i = 0; i < n; i++)
        pods_refresh(pods, ids[i].uuid);
    return r;
}

int pods_new(struct cri *cri, struct pods **ret, struct err *e)
{
    const int inotify = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);

    if (inotify < 0)
        return err_set(e, -errno, "watch the pods (fs.inotify.max_user_instances)");
    struct pods *pods = *ret = xcalloc(1, sizeof *pods);
    pods->cri = cri;
    pods->inotify = inotify;
    list_init(&pods->sandboxes);
    uv_timer_init(&cri->daemon.loop, &pods->retry);
    uv_poll_init(&cri->daemon.loop, &pods->poll, inotify);
    uv_timer_init(&cri->daemon.loop, &pods->ports);
    pods->poll.data = pods->retry.data = pods->ports.data = pods;
    uv_timer_start(&pods->ports, on_ports, HOST_PORTS_PERIOD_MS, HOST_PORTS_PERIOD_MS);
    uv_poll_start(&pods->poll, UV_READABLE, on_inotify);
    return pods_scan(pods, e);
}

static void on_closed(uv_handle_t *handle)
{
    struct pods *pods = handle->data;

    if (--pods->closing > 0)
        return;
    close(pods->inotify);
    free(pods);
}

void pods_close(struct pods *pods)
{
    if (!pods)
        return;
    list_for_each (it, &pods->sandboxes)
        drop_sandbox(container_of(it, struct sandbox, link));
    pods->closing = 3;
    uv_close((uv_handle_t *)&pods->ports, on_closed);
    uv_close((uv_handle_t *)&pods->poll, on_closed);
    uv_close((uv_handle_t *)&pods->retry, on_closed);
}
