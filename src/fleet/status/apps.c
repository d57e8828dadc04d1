#include "fleet/status/apps.h"

#include "base/clock.h"
#include "fleet/kubernetes/kubernetes.h"
#include "fleet/machine/service.h"
#include "fleet/status/pods.h"

/* How often the applications are observed. With 1,000 Nodes, the API servers get 33 requests a
 * second, which their caches serve. */
#define PERIOD_NS (30 * NS_PER_S)
/* The limit on pages of unscheduled pods. New and gated pods fill pages too, and a report has to be
 * quick. */
#define PAGES_MAX 8

static int list_pods(struct fleet *f, struct app_list *list, struct err *e)
{
    struct json *pods = NULL, *uuids = NULL, *containers = json_obj(&f->a);
    const int r = kubernetes_list_own_pods(f, &pods, e) ?: pods_list(f, &uuids, e);

    if (r < 0)
        return r;
    json_each (uuid, uuids) {
        struct json *running = NULL;
        int64_t pid;
        if (pod_describe(f, text_copy(&f->a, uuid->text), &running, &pid) < 0)
            continue;
        json_each (app, json_get(running, "apps"))
            json_set(containers, json_get_str(app, "name"), json_null(&f->a));
    }
    json_each (pod, json_get(pods, "items"))
        app_add_pod(&f->a, list, pod, containers, fleet_now_s());
    return 0;
}

/* Unscheduled pods belong to no machine, so etcd's leader reports them, and no restart waits for
 * them. */
static int list_unscheduled(struct fleet *f, const struct facts *facts, struct app_list *list,
                            struct err *e)
{
    const size_t before = list->n;
    const char *page = "";

    if (!settings_have_kubernetes(&f->roster.settings) || !facts->etcd.leader ||
        facts->etcd.leader != facts->etcd.id)
        return 0;
    for (int i = 0; i < PAGES_MAX && list->n == before && (i == 0 || *page); i++) {
        struct json *pods = NULL;
        const int r = kubernetes_list_unscheduled_pods(f, page, &pods, e);
        if (r < 0)
            return r;
        json_each (pod, json_get(pods, "items"))
            app_add_unscheduled(&f->a, list, pod, fleet_now_s());
        page = text_member(&f->a, json_get(pods, "metadata"), "continue");
    }
    return 0;
}

void apps_observe(struct fleet *f, bool ask_kubernetes, struct facts *facts)
{
    struct app_list list = {0};
    struct json *served = NULL;
    struct err e = {0};

    if (f->stage != STAGE_MEMBER)
        return;
    cleanup_close int lock = fleet_lock("apps", 0, &e);
    const int unread = fleet_read_json(f, APPS_FILE, &served, &e);
    if (unread < 0)
        served = NULL;
    int r = apps_list_units(f, served, &list, &e);
    if (r == 0 && settings_have_kubernetes(&f->roster.settings))
        r = ask_kubernetes ? list_pods(f, &list, &e)
                           : err_say(&e, ERR_UNAVAILABLE, "Kubernetes was not asked");
    const bool is_damaged = unread < 0 && unread != -ENOENT;
    if (is_damaged)
        served = app_assume_served(&f->a, &list);
    served = app_await(&f->a, &list, r == 0, served, list.n || r < 0 ? service_epoch(f) : "");
    json_sort(served);
    /* A failed write is ignored. A full disk is reported separately, and the update daemon, whose
     * unit makes the file read-only, leaves it to the agent. A damaged record stays until all
     * applications could be listed. */
    if (lock >= 0 && (!is_damaged || r == 0))
        (void)fleet_write_record(f, APPS_FILE, served, NULL);
    r = r ?: list_unscheduled(f, facts, &list, &e);
    facts->apps = list.v;
    facts->n_apps = list.n;
    facts->apps_failure = r < 0 ? text_fmt(&f->a, "%s", e.msg) : NULL;
}

void apps_remember(struct fleet *f)
{
    apps_observe(f, true, &(struct facts){0});
}

void apps_remember_if_due(struct fleet *f)
{
    static uint64_t due_ns;

    if (clock_mono_ns(&clock_system) < due_ns)
        return;
    apps_remember(f);
    due_ns = clock_mono_ns(&clock_system) + PERIOD_NS;
}
