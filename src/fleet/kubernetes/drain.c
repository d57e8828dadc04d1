#include "fleet/kubernetes/drain.h"

#include <poll.h>

#include "base/clock.h"
#include "fleet/core/kube_rules.h"
#include "fleet/kubernetes/kubernetes.h"

#define CORDONED_FILE STATE_DIR "/cordoned"
#define OWNERS_FILE                                                                                \
    STATE_DIR "/evicted.json" /* It has their ready pods before the drain, by path. */
#define APPS         "/apis/apps/v1/namespaces/"
#define HOLD_FILE    RUN_DIR "/drained" /* It has the end of the hold on the monotonic clock. */
#define HOLD_NS      (600 * NS_PER_S)   /* locksmithd gives users who are logged in five minutes. */
#define LOCK         "drain"
#define LOCK_WAIT_MS 5000
#define POLL_MS      1000
#define PROGRESS_NS  (15 * NS_PER_S)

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

/* Gives a ReplicaSet's or a StatefulSet's numbers of pods, which are 0 once it is deleted. */
static int count_replicas(struct fleet *f, const char *path, int64_t *ret_ready,
                          int64_t *ret_wanted, struct err *e)
{
    struct json *owner = NULL;
    const int r = kubernetes_request(f, "GET", path, NULL, 404, &owner, e);

    *ret_ready = json_get_i64(json_get(owner, "status"), "readyReplicas", 0);
    *ret_wanted = json_get_i64(json_get(owner, "spec"), "replicas", 0);
    return r;
}

static int note_owners(struct fleet *f, const struct json *meta, struct json *owners, struct err *e)
{
    int64_t ready = 0, wanted = 0;
    int r = 0;

    json_each (owner, json_get(meta, "ownerReferences")) {
        const bool stateful = slice_eq_str(json_get_str(owner, "kind"), "StatefulSet");
        const char *path =
            text_fmt(&f->a, APPS "%s/%s/%s", text_member(&f->a, meta, "namespace"),
                     stateful ? "statefulsets" : "replicasets", text_member(&f->a, owner, "name"));
        if (r < 0 || (!stateful && !slice_eq_str(json_get_str(owner, "kind"), "ReplicaSet")))
            continue;
        r = count_replicas(f, path, &ready, &wanted, e);
        json_set_cstr(owners, path, json_i64(&f->a, ready));
    }
    return r;
}

/* Moving pods away is a way out of a full disk, so that does not stop the drain. */
static int save_owners(struct fleet *f, const struct json *owners, struct err *e)
{
    const char *text = text_copy(&f->a, json_text(&f->a, owners));
    const int r = fleet_write_file(f, OWNERS_FILE, text, 0600, NULL, e);

    if (r != -ENOSPC)
        return r;
    fprintf(stderr, "    warning: nothing will wait for the pods' replacements: %s\n", e->msg);
    return 0;
}

struct drain {
    struct fleet *fleet;
    bool for_good;
    /* The pods of the first list, by their UIDs. A later one ignores the cordon, and so would its
     * successor. */
    struct json *pods;
};

static int choose_pods(struct fleet *f, struct drain *d, const struct json *list, struct err *e)
{
    struct json *pods = json_obj(&f->a), *owners = json_obj(&f->a);
    int r = 0;

    json_each (pod, list) {
        if (r < 0 || !kube_must_evict(pod, d->for_good))
            continue;
        json_set(pods, json_get_str(json_get(pod, "metadata"), "uid"), json_null(&f->a));
        r = note_owners(f, json_get(pod, "metadata"), owners, e);
    }
    r = r ?: save_owners(f, owners, e);
    if (r == 0)
        d->pods = json_clone(&d->fleet->a, pods);
    return r;
}

/* Returns 0 once no pod is left. Each call is a task of its own, so that a long wait takes no
 * memory. */
static int evict_all(struct drain *d, struct err *e)
{
    cleanup_fleet struct fleet f;
    struct json *node = NULL, *list = NULL;

    fleet_init(&f);
    f.self = d->fleet->self;
    int r = kubernetes_get_node(&f, f.self.name, &node, e);
    if (r == ERR_NOT_FOUND)
        return 0;
    if (r == 0 && !json_get_bool(json_get(node, "spec"), "unschedulable", false))
        r = fleet_write_file(&f, CORDONED_FILE, "", 0600, NULL, e)
                ?: set_unschedulable(&f, true, e);
    const char *path =
        text_fmt(&f.a, "/api/v1/pods?fieldSelector=spec.nodeName%%3D%s", f.self.name);
    r = r ?: kubernetes_request(&f, "GET", path, NULL, 0, &list, e);
    if (r == 0 && !d->pods)
        r = choose_pods(&f, d, json_get(list, "items"), e);
    json_each (pod, json_get(list, "items")) {
        const struct json *meta = json_get(pod, "metadata");
        if (kube_must_evict(pod, d->for_good) && json_get_slice(d->pods, json_get_str(meta, "uid")))
            r = evict(&f, meta, e);
    }
    return r;
}

int drain_begin(struct fleet *f, bool for_good, unsigned timeout_s, struct err *e)
{
    cleanup_close int lock = fleet_lock(LOCK, LOCK_WAIT_MS, e);
    const uint64_t start_ns = clock_mono_ns(&clock_system);
    uint64_t show_ns = start_ns;
    struct drain d = {f, for_good};

    if (lock < 0)
        return lock;
    while (f->roster.n > 1 && evict_all(&d, e) < 0) {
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

    if (access(CORDONED_FILE, F_OK) < 0)
        return 0;
    cleanup_close int lock = fleet_lock(LOCK, 0, e);
    if (lock < 0)
        return lock == ERR_IN_USE ? 0 : lock;
    if (fleet_read_file(f, HOLD_FILE, &end, e) == 0 &&
        strtoull(end, NULL, 10) > clock_mono_ns(&clock_system))
        return 0;
    /* After a quick reboot the Node still counts as ready, and would get pods too early. */
    return kubernetes_check_health(f, e) ?: set_unschedulable(f, false, e) ?: fleet_remove_file(CORDONED_FILE, e);
}

int drain_check_ended(struct fleet *f, struct err *e)
{
    struct json *owners = NULL;
    int64_t before = 0, ready = 0, wanted = 0;
    const char *text;

    if (access(CORDONED_FILE, F_OK) == 0)
        return err_say(e, ERR_UNAVAILABLE, "its Node is still cordoned after a drain");
    int r = fleet_read_file(f, OWNERS_FILE, &text, e)
                ?: json_parse_object(&f->a, slice_str(text), &owners, e);
    if (r < 0)
        return r == -ENOENT ? 0 : err_wrap(e, r, OWNERS_FILE);
    json_each (owner, owners) {
        r = r ?: count_replicas(f, text_copy(&f->a, owner->key), &ready, &wanted, e);
        if (r == 0 && json_to_i64(owner, &before) == 0 && ready < MIN(before, wanted))
            return err_say(e, ERR_UNAVAILABLE,
                           "%.*s has %" PRId64 " ready pods, and had %" PRId64
                           " before the drain: repair it, or scale it down",
                           SLICE_ARG(owner->key), ready, before);
    }
    return r ?: fleet_remove_file(OWNERS_FILE, e);
}

int drain_forget(struct err *e)
{
    return fleet_remove_file(CORDONED_FILE, e) ?: fleet_remove_file(HOLD_FILE, e) ?: fleet_remove_file(OWNERS_FILE, e);
}
