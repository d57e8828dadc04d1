#include "rkt/cli/view.h"

#include "base/clock.h"
#include "wire/json/json_indent.h"
#include "rkt/pod/mutable.h"

int view_read(const struct pod *p, struct arena *a, struct view *ret, struct err *e)
{
    *ret =
        (struct view){.pod = p, .created_ns = pod_created_ns(p), .started_ns = pod_started_ns(p)};
    const int r = pod_name_read(p, ret->name, e) ?: pod_manifest_seen(p, a, &ret->manifest, e);

    ret->is_mutable = pod_is_mutable(p) == 1;
    return r < 0 ? r : net_info_read(p->fd, a, &ret->nets, &ret->nnets, e);
}

int view_read_apps(struct view *v, struct arena *a, struct err *e)
{
    int r = 0;

    v->apps = arena_alloc(a, (v->manifest.napps + 1) * sizeof *v->apps);
    if (!v->apps)
        return err_set(e, -ENOMEM, "pod \"%s\"", v->pod->uuid);
    for (size_t i = 0; r == 0 && i < v->manifest.napps; i++)
        r = pod_app_seen(v->pod, v->manifest.apps[i].name, &v->apps[i], e);
    return r;
}

const char *view_networks(const struct view *v, struct arena *a)
{
    cleanup_buf struct buf text;

    buf_init(&text, NET_INFO_MAX);
    /* A network is recorded before it is made, so one without an address may have failed. */
    for (const struct net_info *n = v->nets; n && n < v->nets + v->nnets; n++)
        if (*n->ip || v->started_ns)
            buf_printf(&text, "%s%s%s%s", text.n ? ", " : "", n->name, *n->ip ? ":ip4=" : "",
                       n->ip);
    const char *copy = arena_dup(a, text.p, text.n);
    return copy ? copy : "";
}

/* ---- JSON: empty members are left out ------------------------------------------------------- */

static void set_str(struct json *obj, struct arena *a, const char *key, const char *s)
{
    if (s && *s)
        json_set_cstr(obj, key, json_fmt(a, "%s", s));
}

static void set_time(struct json *obj, struct arena *a, const char *key, uint64_t t)
{
    if (t)
        json_set_cstr(obj, key, json_i64(a, (int64_t)t));
}

static void set_map(struct json *obj, struct arena *a, const char *key, const struct ac_pairs *p)
{
    struct json *map = json_obj(a);

    for (size_t i = 0; i < p->n; i++)
        json_set_cstr(map, p->v[i].name, json_cstr(a, p->v[i].value));
    if (p->n)
        json_set_cstr(obj, key, map);
}

static struct json *networks_json(const struct view *v, struct arena *a)
{
    struct json *list = json_arr(a);

    for (size_t i = 0; i < v->nnets; i++) {
        const struct net_info *n = &v->nets[i];
        struct json *net = json_obj(a);
        json_set_cstr(net, "netName", json_cstr(a, n->name));
        json_set_cstr(net, "netConf", json_cstr(a, n->conf));
        json_set_cstr(net, "pluginPath", json_cstr(a, n->plugin));
        json_set_cstr(net, "ifName", json_cstr(a, n->ifname));
        json_set_cstr(net, "ip", json_cstr(a, n->ip));
        json_set_cstr(net, "args", json_cstr(a, n->args));
        json_set_cstr(net, "mask", json_cstr(a, n->mask));
        json_add(list, net);
    }
    return list;
}

static void set_mounts(struct json *obj, const struct view *v, const struct pod_app *app,
                       struct arena *a)
{
    struct json *list = json_arr(a);

    for (size_t i = 0; i < app->nmounts; i++) {
        const struct ac_volume *volume = pod_manifest_volume(&v->manifest, app->mounts[i].volume);
        if (!volume || volume->empty)
            continue;
        struct json *m = json_obj(a);
        json_set_cstr(m, "name", json_cstr(a, volume->name));
        json_set_cstr(m, "container_path", json_cstr(a, app->mounts[i].path));
        json_set_cstr(m, "host_path", json_cstr(a, volume->source));
        json_set_cstr(m, "read_only", json_bool(a, volume->read_only));
        json_add(list, m);
    }
    if (list && list->n)
        json_set_cstr(obj, "mounts", list);
}

static const char *app_state(const struct pod *p, const struct app_seen *seen)
{
    if (seen->exited)
        return "exited";
    if (p->state == POD_PREPARED || (p->state == POD_RUNNING && !seen->started_ns))
        return "created";
    return p->state == POD_RUNNING ? "running" : "unknown"; /* it ended while nobody looked */
}

struct json *view_app_json(const struct view *v, const struct pod_app *app, struct arena *a)
{
    struct json *obj = json_obj(a);
    const struct app_seen seen = v->apps[app - v->manifest.apps];

    json_set_cstr(obj, "name", json_cstr(a, app->name));
    json_set_cstr(obj, "state", json_cstr(a, app_state(v->pod, &seen)));
    set_time(obj, a, "created_at",
             v->is_mutable ? pod_app_added_ns(v->pod, app->name) : v->created_ns);
    set_time(obj, a, "started_at", seen.started_ns);
    set_time(obj, a, "finished_at", seen.finished_ns);
    if (seen.exited)
        json_set_cstr(obj, "exit_code", json_i64(a, seen.code));
    set_str(obj, a, "reason", seen.reason);
    set_str(obj, a, "image_id", app->image_id);
    set_mounts(obj, v, app, a);
    if (app->app) {
        set_map(obj, a, "user_annotations", &app->app->user_annotations);
        set_map(obj, a, "user_labels", &app->app->user_labels);
    }
    return obj;
}

struct json *view_json(const struct view *v, struct arena *a)
{
    struct json *obj = json_obj(a), *names = json_arr(a), *apps = json_arr(a);

    json_set_cstr(obj, "name", json_cstr(a, v->pod->uuid));
    json_set_cstr(obj, "state", json_cstr(a, pod_state_text(v->pod->state)));
    set_str(obj, a, "pod_name", v->name);
    if (v->nnets)
        json_set_cstr(obj, "networks", networks_json(v, a));
    for (size_t i = 0; i < v->manifest.napps; i++) {
        json_add(names, json_cstr(a, v->manifest.apps[i].name));
        json_add(apps, view_app_json(v, &v->manifest.apps[i], a));
    }
    if (v->manifest.napps) {
        json_set_cstr(obj, "app_names", names);
        json_set_cstr(obj, "apps", apps);
    }
    set_time(obj, a, "created_at", v->created_ns / NS_PER_S);
    set_time(obj, a, "started_at", v->started_ns / NS_PER_S);
    set_map(obj, a, "user_annotations", &v->manifest.user_annotations);
    set_map(obj, a, "user_labels", &v->manifest.user_labels);
    return obj;
}

/* ---- --format ---------------------------------------------------------------------------------
 */

int format_parse(const char *text, enum format *ret, struct err *e)
{
    static const char *const names[] = {"", "json", "json-pretty"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (strcmp(text ? text : "", names[i]) == 0) {
            *ret = (enum format)i;
            return 0;
        }
    }
    return err_set(e, ERR_USAGE,
                   "invalid argument \"%s\" for --format=%s: Invalid format option: %s", text, text,
                   text);
}

int format_print(struct slice json, enum format f, struct err *e)
{
    cleanup_buf struct buf pretty;

    buf_init(&pretty, LISTING_MAX * 4);
    if (f == FORMAT_JSON_PRETTY) {
        int r = json_indent(json, "\t", &pretty);
        if (r < 0)
            return err_set(e, r, "indent the answer");
        json = buf_slice(&pretty);
    }
    fwrite(json.p, 1, json.n, stdout);
    putchar('\n');
    return 0;
}
