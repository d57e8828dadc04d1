#include "fleet/kubernetes/drain.h"

#include <poll.h>

#include "base/clock.h"
#include "fleet/kubernetes/drain_plan.h"
#include "fleet/kubernetes/kubernetes.h"

#define CORDONED_FILE STATE_DIR "/cordoned"
#define OWNERS_FILE                                                                                \
    STATE_DIR "/evicted.json" /* Each evicted pod's owner, with its earlier ready count. */
#define APPS "/apis/apps/v1/namespaces/"
/* This file says until when the Node stays cordoned for a reboot, on the monotonic clock. */
#define HOLD_FILE RUN_DIR "/drained"
/* How long the Node stays cordoned for a reboot. locksmithd gives users who are logged in five
 * minutes. */
#define HOLD_NS      (600 * NS_PER_S)
#define LOCK         "drain"
#define LOCK_WAIT_MS 5000
#define POLL_MS      1000
#define PROGRESS_NS  (15 * NS_PER_S)
/* This file describes a blocked drain: "why" it is stuck, the uptime "until_s" before which no
 * reboot is tried, whether it has "evicted" any pod, and whether it was stopped "by_plan". */
#define BLOCKED_FILE RUN_DIR "/drain-blocked.json"
/* Reboots pause this long after a drain was called off, because each attempt holds the reboot lock
 * for minutes, and may take pods down again. */
#define PAUSE_S (INT64_C(4) * 3600)
/* An operator such as a database's gets this long to change its budget when it sees the cordon. */
#define OPERATOR_WAIT_NS (120 * NS_PER_S)
/* How many refusals to list the budgets are tolerated. An API server that is starting refuses
 * everything for a moment. */
#define DENIALS_MAX 5
#define RECHECK_S   20

static int set_unschedulable(struct fleet *f, bool value, struct err *e)
{
    struct json *spec = json_obj(&f->a);

    json_set_cstr(spec, "unschedulable", json_bool(&f->a, value));
    return kubernetes_patch_own_node(f, spec, e);
}

/* Sets *has_evicted if the API has accepted an eviction. It fails as long as the pod is listed. */
static int evict(struct fleet *f, const struct json *meta, bool *has_evicted, struct err *e)
{
    struct arena *a = &f->a;
    const char *name = text_member(a, meta, "name"), *space = text_member(a, meta, "namespace");
    struct json *body = text_object(a, "apiVersion", "policy/v1", "kind", "Eviction", NULL);
    struct json *options = json_obj(a), *response;

    /* The eviction names the pod's UID, because a StatefulSet's next pod has the same name. */
    json_set_cstr(options, "preconditions",
                  text_object(a, "uid", text_member(a, meta, "uid"), NULL));
    json_set_cstr(body, "deleteOptions", options);
    json_set_cstr(body, "metadata", text_object(a, "name", name, "namespace", space, NULL));
    const char *path = text_fmt(a, "/api/v1/namespaces/%s/pods/%s/eviction", space, name);
    const bool is_ending = json_get(meta, "deletionTimestamp") != NULL;
    const int r = is_ending ? 0 : kubernetes_request(f, "POST", path, body, 404, &response, e);
    *has_evicted |= r == 0 && !is_ending;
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
        const char *name = text_member(&f->a, owner, "name");
        const char *path = text_fmt(&f->a, APPS "%s/%s/%s", text_member(&f->a, meta, "namespace"),
                                    stateful ? "statefulsets" : "replicasets", name);
        if (r < 0 || !drain_is_object_name(name) ||
            (!stateful && !slice_eq_str(json_get_str(owner, "kind"), "ReplicaSet")))
            continue;
        r = count_replicas(f, path, &ready, &wanted, e);
        json_set_cstr(owners, path, json_i64(&f->a, ready));
    }
    return r;
}

/* Adds the owners that still lack replacements after an earlier drain. Their pods have left the
 * Node, so a repeated drain would not find them. */
static int note_earlier_owners(struct fleet *f, struct json *owners, struct err *e)
{
    const struct json *earlier = fleet_read_record(f, OWNERS_FILE);
    int64_t before = 0, ready = 0, wanted = 0;
    int r = 0;

    json_each (owner, earlier) {
        r = r ?: count_replicas(f, text_copy(&f->a, owner->key), &ready, &wanted, e);
        if (r == 0 && json_to_i64(owner, &before) == 0 && ready < MIN(before, wanted))
            json_set(owners, owner->key, json_i64(&f->a, before));
    }
    return r;
}

/* Saves the owners of the pods to be evicted. A full disk does not stop the drain, because moving
 * pods away may cure it. */
static int save_owners(struct fleet *f, const struct json *chosen_owners, struct err *e)
{
    struct json *owners = json_clone(&f->a, chosen_owners);
    const int r =
        note_earlier_owners(f, owners, e) ?: fleet_write_record(f, OWNERS_FILE, owners, e);

    if (r != -ENOSPC)
        return r;
    fprintf(stderr, "    warning: nothing will wait for the pods' replacements: %s\n", e->msg);
    return 0;
}

/* Each phase ends before the next begins. The budgets are checked before both groups of pods. */
enum phase { PLAN_ALL, EVICT_MOVABLE, PLAN_BOUND, EVICT_BOUND, DRAINED };

struct drain {
    struct fleet *fleet;
    enum drain_kind kind;
    enum phase phase;
    /* The pods of the first listing, as drain_plan_choice gives them. A pod that arrives later is
     * left alone: it ignores the cordon, and so would its replacement. */
    struct json *chosen;
    struct json *owners; /* Their owners, which stay known if a pod is deleted during the drain. */
    enum drain_verdict verdict; /* The result of the last check of the disruption budgets. */
    bool has_evicted;
    unsigned denials; /* How often the API server has refused to list the budgets. */
};

static int choose_pods(struct fleet *f, struct drain *d, const struct drain_plan *plan,
                       struct err *e)
{
    struct json *owners = json_obj(&f->a);
    int r = 0;

    for (size_t i = 0; r == 0 && i < plan->n; i++)
        r = note_owners(f, json_get(plan->pods[i].object, "metadata"), owners, e);
    if (r == 0) {
        d->chosen = drain_plan_choice(&d->fleet->a, plan);
        d->owners = json_clone(&d->fleet->a, owners);
    }
    return r;
}

static bool plans_are_off(const struct fleet *f)
{
    return slice_eq_str(settings_shared(&f->roster.settings, PLAN_DRAINS_KEY), "false");
}

static int check_budgets(struct fleet *f, struct drain *d, const struct drain_plan *plan,
                         struct err *e)
{
    const bool has_plan = d->kind != DRAIN_WITHOUT_PLAN && !plans_are_off(d->fleet);
    const int r = has_plan ? drain_plan_check(f, plan, e) : DRAIN_ALLOWED;

    d->verdict = r < 0 ? DRAIN_ALLOWED : (enum drain_verdict)r;
    if (r != ERR_PERMISSION_DENIED)
        return r > 0 ? ERR_UNAVAILABLE : r;
    if (++d->denials < DENIALS_MAX)
        return r;
    if (d->phase == PLAN_ALL)
        fprintf(stderr, "    warning: the drain is not planned: %s\n", e->msg);
    return 0;
}

/* Returns 0 once no pod of the phase is left. */
static int evict_group(struct fleet *f, struct drain *d, const struct drain_plan *plan,
                       struct err *e)
{
    int r = 0;

    for (const struct drain_pod *p = plan->pods; p < plan->pods + plan->n; p++) {
        if (p->is_bound != (d->phase == EVICT_BOUND))
            continue;
        r = evict(f, json_get(p->object, "metadata"), &d->has_evicted, e);
    }
    return r;
}

/* Returns 0 once no pod is left. Each call is a task of its own, so that a long wait takes no
 * memory. */
static int advance(struct drain *d, struct err *e)
{
    cleanup_fleet struct fleet f;
    struct drain_plan plan = {0};
    struct json *node = NULL;

    fleet_init(&f);
    f.self = d->fleet->self;
    int r = kubernetes_get_node(&f, f.self.name, &node, e);
    if (r == ERR_NOT_FOUND)
        return 0;
    if (r == 0 && !json_get_bool(json_get(node, "spec"), "unschedulable", false))
        r = fleet_write_file(&f, CORDONED_FILE, "", 0600, NULL, e)
                ?: set_unschedulable(&f, true, e);
    r = r ?: drain_plan_read(&f, d->kind == DRAIN_FOR_GOOD, d->chosen, &plan, e);
    if (r == 0 && !d->chosen)
        r = choose_pods(&f, d, &plan, e);
    while (r == 0 && d->phase != DRAINED) {
        const bool plans = d->phase == PLAN_ALL || d->phase == PLAN_BOUND;
        r = plans ? check_budgets(&f, d, &plan, e) : evict_group(&f, d, &plan, e);
        /* A drain that the budgets hold back evicts nothing, so it leaves nothing to wait for. */
        if (r == 0 && d->phase == PLAN_ALL)
            r = save_owners(&f, d->owners, e);
        if (r == 0)
            d->phase++;
    }
    return r;
}

/* Records a blocked drain. A failure to write is ignored, since it costs only the pause of reboots
 * and the warning. */
static void record_blocked(const struct drain *d, const char *why)
{
    struct fleet *f = d->fleet;
    struct json *record = text_object(&f->a, "why", text_printable(&f->a, why), NULL);

    json_set_cstr(record, "until_s", json_i64(&f->a, fleet_uptime_s() + PAUSE_S));
    json_set_cstr(record, "evicted", json_bool(&f->a, d->has_evicted));
    json_set_cstr(record, "by_plan", json_bool(&f->a, d->verdict != DRAIN_ALLOWED));
    (void)fleet_write_record(f, BLOCKED_FILE, record, &(struct err){0});
}

static int call_off(const struct drain *d, uint64_t waited_ns, struct err *e)
{
    /* A drain that has only failed to reach the API server has done no harm, so it causes no pause
     * of reboots. */
    if (d->has_evicted || d->verdict != DRAIN_ALLOWED)
        record_blocked(d, e->msg);
    return err_say(e, ERR_CONFIG, "%s was not drained within %us%s: %s", d->fleet->self.name,
                   (unsigned)(waited_ns / NS_PER_S),
                   d->has_evicted ? "" : ", and no pod was evicted", e->msg);
}

int drain_begin(struct fleet *f, enum drain_kind kind, unsigned timeout_s, struct err *e)
{
    cleanup_close int lock = fleet_lock(LOCK, LOCK_WAIT_MS, e);
    const uint64_t start_ns = clock_mono_ns(&clock_system), timeout_ns = timeout_s * NS_PER_S;
    uint64_t show_ns = start_ns;
    struct drain d = {f, kind};
    bool was_never = false;

    if (lock < 0)
        return lock;
    while (f->roster.n > 1 && advance(&d, e) < 0) {
        const uint64_t now_ns = clock_mono_ns(&clock_system);
        const bool is_never = d.verdict == DRAIN_NEVER;
        const uint64_t limit_ns = is_never ? MIN(timeout_ns, OPERATOR_WAIT_NS) : timeout_ns;
        if (now_ns - start_ns >= limit_ns)
            return call_off(&d, now_ns - start_ns, e);
        if (is_never && !was_never)
            record_blocked(&d, e->msg);
        if (was_never && !is_never)
            (void)fleet_remove_file(BLOCKED_FILE, &(struct err){0});
        was_never = is_never;
        if (now_ns >= show_ns) {
            fprintf(stderr, "    waiting: %s\n", e->msg);
            show_ns = now_ns + PROGRESS_NS;
        }
        poll(NULL, 0, POLL_MS);
    }
    return fleet_remove_file(BLOCKED_FILE, e) ?: take_fd(&lock);
}

const char *drain_warning(struct fleet *f)
{
    const char *why = text_member(&f->a, fleet_read_record(f, BLOCKED_FILE), "why");

    return *why ? text_fmt(&f->a, DRAIN_WARNING "%s", why) : NULL;
}

static int64_t pause_left_s(const struct json *record)
{
    return json_get_i64(record, "until_s", 0) - fleet_uptime_s();
}

int drain_check_not_paused(struct fleet *f, struct err *e)
{
    const struct json *record = fleet_read_record(f, BLOCKED_FILE);
    const int64_t left_s = pause_left_s(record);

    if (left_s <= 0)
        return 0;
    return err_say(e, ERR_UNAVAILABLE,
                   "the last drain was called off, so the next waits up to %" PRId64 " min: %s",
                   left_s / 60 + 1, text_member(&f->a, record, "why"));
}

/* A drain that failed after it had evicted pods may fail again although the budgets allow it. So
 * its pause does not end early, unless the plan has stopped it and the next drain has no plan. */
static bool is_still_blocked(struct fleet *f)
{
    const struct json *record = fleet_read_record(f, BLOCKED_FILE);
    const bool has_evicted = json_get_bool(record, "evicted", false);
    struct drain_plan plan;
    struct err e = {0};

    if (plans_are_off(f) && (!has_evicted || json_get_bool(record, "by_plan", false)))
        return false;
    if (has_evicted)
        return pause_left_s(record) > 0;
    return (drain_plan_read(f, false, NULL, &plan, &e) ?: drain_plan_check(f, &plan, &e)) !=
           DRAIN_ALLOWED;
}

int drain_unblock_if_due(struct fleet *f, struct err *e)
{
    static int64_t due_s;

    if (fleet_uptime_s() < due_s || access(BLOCKED_FILE, F_OK) < 0)
        return 0;
    due_s = fleet_uptime_s() + RECHECK_S;
    cleanup_close int lock = fleet_lock(LOCK, 0, e);
    if (lock < 0)
        return lock == ERR_IN_USE ? 0 : lock;
    return is_still_blocked(f) ? 0 : fleet_remove_file(BLOCKED_FILE, e);
}

int drain_and_hold(struct fleet *f, enum drain_kind kind, unsigned timeout_s, struct err *e)
{
    cleanup_close int lock = drain_begin(f, kind, timeout_s, e);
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
    /* The Node is uncordoned only once its programs are healthy. After a quick reboot it still
     * counts as ready, and would get pods too early. */
    return kubernetes_check_health(f, e) ?: set_unschedulable(f, false, e) ?: fleet_remove_file(CORDONED_FILE, e);
}

int drain_check_ended(struct fleet *f, struct err *e)
{
    struct json *owners = NULL;
    int64_t before = 0, ready = 0, wanted = 0;

    if (access(CORDONED_FILE, F_OK) == 0)
        return err_say(e, ERR_UNAVAILABLE, "its Node is still cordoned after a drain");
    int r = fleet_read_json(f, OWNERS_FILE, &owners, e);
    if (r == ERR_MALFORMED)
        return err_say(e, r, "%s; check that the evicted pods run again, and remove it", e->msg);
    if (r < 0)
        return r == -ENOENT ? 0 : r;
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
    static const char *const files[] = {CORDONED_FILE, HOLD_FILE, OWNERS_FILE, BLOCKED_FILE};
    int r = 0;

    for (size_t i = 0; r == 0 && i < ARRAY_LEN(files); i++)
        r = fleet_remove_file(files[i], e);
    return r;
}
