#include "fleet/kubernetes/drain.h"

#include <poll.h>

#include "base/clock.h"
#include "fleet/core/kube_rules.h"
#include "fleet/kubernetes/kubernetes.h"

#define CORDONED_FILE STATE_DIR "/cordoned"
#define HOLD_FILE     RUN_DIR "/drained" /* It has the end of the hold on the monotonic clock. */
#define HOLD_NS       (600 * NS_PER_S) /* locksmithd gives users who are logged in five minutes. */
#define LOCK          "drain"
#define LOCK_WAIT_MS  5000
#define POLL_MS       1000
#define PROGRESS_NS   (15 * NS_PER_S)

static int set_unschedulable(struct fleet *f, bool value, struct err *e)
{
    struct json *spec = json_obj(&f->a);

    json_set_cstr(spec, "unschedulable", json_bool(&f->a, value));
    return kubernetes_patch_own_node(f, spec, e);
}

static int evict(struct fleet *f, const struct json *meta, struct err *e)
{
    struct arena *a = &f->a;
    const char *name = text_member(a, meta, "name"), *space = text_member(a, meta, "namespace");
    struct json *body = text_object(a, "apiVersion", "policy/v1", "kind", "Eviction", NULL);
    struct json *options = json_obj(a), *response;

    /* A StatefulSet's next pod has the same name. */
    json_set_cstr(options, "preconditions",
                  text_object(a, "uid", text_member(a, meta, "uid"), NULL));
    json_set_cstr(body, "deleteOptions", options);
    json_set_cstr(body, "metadata", text_object(a, "name", name, "namespace", space, NULL));
    const char *path = text_fmt(a, "/api/v1/namespaces/%s/pods/%s/eviction", space, name);
    const int r = json_get(meta, "deletionTimestamp")
                      ? 0
                      : kubernetes_request(f, "POST", path, body, 404, &response, e);
    return r ?: err_say(e, ERR_UNAVAILABLE, "the pod %s/%s has not ended yet", space, name);
}

/* Returns 0 once no pod is left. Each call is a task of its own, so that a long wait takes no
 * memory. */
static int evict_all(const struct fleet *parent, bool for_good, struct err *e)
{
    cleanup_fleet struct fleet f;
    struct json *node = NULL, *pods = NULL;

    fleet_init(&f);
    f.self = parent->self;
    int r = kubernetes_get_own_node(&f, &node, e);
    if (r == ERR_NOT_FOUND)
        return 0;
    if (r == 0 && !json_get_bool(json_get(node, "spec"), "unschedulable", false))
        r = fleet_write_file(&f, CORDONED_FILE, "", 0600, NULL, e)
                ?: set_unschedulable(&f, true, e);
    const char *path =
        text_fmt(&f.a, "/api/v1/pods?fieldSelector=spec.nodeName%%3D%s", f.self.name);
    r = r ?: kubernetes_request(&f, "GET", path, NULL, 0, &pods, e);
    json_each (pod, json_get(pods, "items"))
        if (kube_must_evict(pod, for_good))
            r = evict(&f, json_get(pod, "metadata"), e);
    return r;
}

int drain_begin(struct fleet *f, bool for_good, unsigned timeout_s, struct err *e)
{
    cleanup_close int lock = fleet_lock(LOCK, LOCK_WAIT_MS, e);
    const uint64_t start_ns = clock_mono_ns(&clock_system);
    uint64_t show_ns = start_ns;

    if (lock < 0)
        return lock;
    while (f->roster.n > 1 && evict_all(f, for_good, e) < 0) {
        const uint64_t now_ns = clock_mono_ns(&clock_system);
        if (now_ns - start_ns >= timeout_s * NS_PER_S)
            return err_say(e, ERR_CONFIG, "%s was not drained within %us: %s", f->self.name,
                           timeout_s, e->msg);
        if (now_ns >= show_ns) {
            fprintf(stderr, "    waiting: %s\n", e->msg);
            show_ns = now_ns + PROGRESS_NS;
        }
        poll(NULL, 0, POLL_MS);
    }
    return take_fd(&lock);
}

int drain_and_hold(struct fleet *f, bool for_good, unsigned timeout_s, struct err *e)
{
    cleanup_close int lock = drain_begin(f, for_good, timeout_s, e);
    const uint64_t end_ns = clock_mono_ns(&clock_system) + HOLD_NS;

    return MIN(lock, 0)
               ?: fleet_write_file(f, HOLD_FILE, text_fmt(&f->a, "%" PRIu64, end_ns), 0600, NULL,
                                   e);
}

int drain_end_if_due(struct fleet *f, struct err *e)
{
    const char *end;

    if (drain_check_ended(&(struct err){0}) == 0)
        return 0;
    cleanup_close int lock = fleet_lock(LOCK, 0, e);
    if (lock < 0)
        return lock == ERR_IN_USE ? 0 : lock;
    if (fleet_read_file(f, HOLD_FILE, &end, e) == 0 &&
        strtoull(end, NULL, 10) > clock_mono_ns(&clock_system))
        return 0;
    /* After a quick reboot the Node still counts as ready, and would get pods too early. */
    return kubernetes_check_health(f, e) ?: set_unschedulable(f, false, e) ?: drain_forget(e);
}

int drain_check_ended(struct err *e)
{
    return access(CORDONED_FILE, F_OK) < 0
               ? 0
               : err_say(e, ERR_UNAVAILABLE, "its Node is still cordoned after a drain");
}

int drain_forget(struct err *e)
{
    return fleet_remove_file(CORDONED_FILE, e) ?: fleet_remove_file(HOLD_FILE, e);
}
