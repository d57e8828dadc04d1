#include "fleet/status/app_rules.h"

#include "base/rfc3339.h"

/* An application that needs longer than this to start makes the fleet degraded. A restart still
 * waits for it. */
#define START_MAX_S 300
/* A unit counts as serving once it has run for a second, plus one for each restart up to this many.
 * So a slow crash loop shows in the end, and a few failures during a boot cost little time. */
#define SETTLE_MAX_S  60u
#define LOOP_RESTARTS 3

static void add(struct arena *a, struct app_list *list, struct app_fact app)
{
    if (list->n == list->capacity) {
        list->capacity = 2 * list->capacity + 8;
        struct app_fact *v = arena_alloc(a, list->capacity * sizeof *v);
        assert(v);
        list->v = list->n ? memcpy(v, list->v, list->n * sizeof *v) : v;
    }
    list->v[list->n++] = app;
}

bool app_is_command(const char *line)
{
    static const char separators[] = " \t\n;";
    bool after_rkt = false, may_be_program = true;

    while (*(line += strspn(line, separators))) {
        const struct slice word = slice_of(line, strcspn(line, separators));
        const uint8_t *slash = memrchr(word.p, '/', word.n);
        const struct slice base = slash ? slice_skip(word, (size_t)(slash + 1 - word.p)) : word;
        const bool is_run = slice_eq_str(word, "run") || slice_eq_str(word, "run-prepared");
        if (after_rkt && is_run)
            return true;
        if (may_be_program && slice_eq_str(base, "announce"))
            return true;
        after_rkt |= slice_eq_str(base, "rkt");
        may_be_program = slice_eq_str(base, "stead");
        line += word.n;
    }
    return false;
}

static struct app_fact judge_unit(const struct app_unit *u)
{
    const enum app_state starts = u->age_s > START_MAX_S ? APP_FAILS : APP_STARTS;
    const bool young = u->age_s <= MIN(u->restarts, SETTLE_MAX_S);

    if (strcmp(u->active_state, "failed") == 0)
        return (struct app_fact){u->name, "has failed", APP_FAILS};
    if (strstr(u->sub_state, "auto-restart") || (young && u->restarts >= LOOP_RESTARTS))
        return (struct app_fact){u->name, "keeps restarting", APP_FAILS};
    if (strcmp(u->active_state, "inactive") == 0)
        return (struct app_fact){u->name, "has not been started", starts};
    if (strcmp(u->active_state, "deactivating") == 0)
        return (struct app_fact){u->name, "is stopping", starts};
    if (u->unannounced)
        return (struct app_fact){u->name, "does not listen, or cannot be announced", starts};
    if (young || strcmp(u->active_state, "activating") == 0)
        return (struct app_fact){u->name, "is starting", starts};
    return (struct app_fact){u->name};
}

void app_add_unit(struct arena *a, struct app_list *list, const struct app_unit *u)
{
    const bool failed = strcmp(u->active_state, "failed") == 0;
    const bool inactive = strcmp(u->active_state, "inactive") == 0;

    /* systemd calls a unit failed if its pod ends with the status 143 when it is stopped. */
    const bool failed_on_stop = failed && u->stopped;
    const bool is_at_rest = inactive && !u->skipped;
    if (!u->has_job && (failed_on_stop || is_at_rest))
        return;
    /* A failed unit named run-* is left out. systemd-run gives such a name to a command that was
     * run once, and that nothing starts again. */
    if (failed && strncmp(u->name, "run-", strlen("run-")) == 0)
        return;
    if (failed || !u->oneshot)
        add(a, list, judge_unit(u));
}

static const char *pod_name(struct arena *a, const struct json *pod)
{
    const struct json *meta = json_get(pod, "metadata");

    return text_fmt(a, "%s/%s", text_member(a, meta, "namespace"), text_member(a, meta, "name"));
}

static bool has_lasted(const struct json *condition, int64_t now_s)
{
    int64_t since_s = 0;

    return rfc3339_read_seconds(json_get_str(condition, "lastTransitionTime"), &since_s) == 0 &&
           now_s - since_s > START_MAX_S;
}

void app_add_unscheduled(struct arena *a, struct app_list *list, const struct json *pod,
                         int64_t now_s)
{
    json_each (condition, json_get(json_get(pod, "status"), "conditions")) {
        if (!slice_eq_str(json_get_str(condition, "reason"), "Unschedulable") ||
            !has_lasted(condition, now_s))
            continue;
        const char *why = text_fmt(a, "is pending: %s", text_member(a, condition, "message"));
        add(a, list, (struct app_fact){pod_name(a, pod), why, APP_FAILS});
    }
}

void app_add_pod(struct arena *a, struct app_list *list, const struct json *pod,
                 const struct json *containers, int64_t now_s)
{
    const struct json *meta = json_get(pod, "metadata"), *status = json_get(pod, "status");
    const struct slice phase = json_get_str(status, "phase");
    struct app_fact app = {pod_name(a, pod), "is not ready", APP_STARTS};
    bool ready = false, runs = false;

    /* Jobs, and pods that were evicted or are being deleted, are not meant to serve. */
    if (!slice_eq_str(json_get_str(json_get(pod, "spec"), "restartPolicy"), "Always") ||
        json_get_str(meta, "deletionTimestamp").n || slice_eq_str(phase, "Failed") ||
        slice_eq_str(phase, "Succeeded"))
        return;
    json_each (condition, json_get(status, "conditions")) {
        if (!slice_eq_str(json_get_str(condition, "type"), "Ready"))
            continue;
        ready = slice_eq_str(json_get_str(condition, "status"), "True");
        if (!ready && has_lasted(condition, now_s))
            app.state = APP_FAILS;
    }
    json_each (container, json_get(status, "containerStatuses")) {
        const char *id = strrchr(text_member(a, container, "containerID"), '/');
        const char *reason =
            text_member(a, json_get(json_get(container, "state"), "waiting"), "reason");
        runs |= id && json_get(containers, id + 1);
        /* A container that has terminated twice counts as crashing, because after each crash
         * kubelet takes many seconds to report CrashLoopBackOff again. */
        if (json_get(json_get(container, "state"), "terminated") &&
            json_get(json_get(container, "lastState"), "terminated"))
            reason = "CrashLoopBackOff";
        if (strstr(reason, "BackOff") || strstr(reason, "Err"))
            app = (struct app_fact){app.name, text_fmt(a, "is not ready: %s", reason), APP_FAILS};
    }
    add(a, list, ready && runs ? (struct app_fact){app.name} : app);
}

struct json *app_await(struct arena *a, struct app_list *list, bool complete,
                       const struct json *served, const char *epoch)
{
    struct json *next = json_obj(a), *missing = served ? json_clone(a, served) : json_obj(a);

    for (size_t i = 0; i < list->n; i++) {
        struct app_fact *app = &list->v[i];
        const char *last = served ? text_member(a, served, app->name) : epoch;
        app->awaited = *last && (app->state == APP_STARTS ||
                                 (app->state == APP_FAILS && strcmp(last, epoch) != 0));
        if (app->awaited || app->state == APP_SERVES)
            json_set_cstr(next, app->name, json_cstr(a, app->awaited ? last : epoch));
        json_remove(missing, slice_str(app->name));
    }
    if (complete)
        return next;
    json_each (last, missing) {
        json_set(next, last->key, json_clone(a, last));
        if (!slice_eq_str(last->text, epoch))
            add(a, list,
                (struct app_fact){text_copy(a, last->key), "cannot be checked", APP_STARTS, true});
    }
    return next;
}

struct json *app_assume_served(struct arena *a, const struct app_list *list)
{
    struct json *served = json_obj(a);

    for (size_t i = 0; i < list->n; i++)
        json_set_cstr(served, list->v[i].name, json_cstr(a, "unknown"));
    return served;
}
