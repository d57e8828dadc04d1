#include "rkt/cli/cmd_pod.h"

#include "base/clock.h"
#include "rkt/cli/human.h"
#include "rkt/cli/table.h"
#include "rkt/cli/view.h"

#define ERRORS_MAX 100 /* told one by one */

struct listing {
    const struct list_flags *flags;
    enum format format;
    struct table table;
    struct buf json;
    uint64_t now_ns;
    bool has_names; /* The table has a last column for them. */
    char *errors[ERRORS_MAX];
    size_t nerrors;
};

static void add_error(struct listing *l, const struct err *e)
{
    if (l->nerrors < ERRORS_MAX)
        l->errors[l->nerrors] = xstrdup(e->msg);
    l->nerrors++;
}

static void print_errors(const struct listing *l)
{
    static const char line[] = "----------------------------------------";

    if (l->nerrors == 0)
        return;
    cli_note("%zu error(s) encountered when listing pods:", l->nerrors);
    cli_note("%s", line);
    for (size_t i = 0; i < MIN(l->nerrors, (size_t)ERRORS_MAX); i++) {
        cli_note("%s", l->errors[i]);
        cli_note("%s", line);
    }
    cli_note("misc:");
    cli_note("  rkt's appc version: " APPC_VERSION);
}

/* A time as the table shows it; nothing when it has not come. */
static const char *when(const struct listing *l, uint64_t ns, char out[static HUMAN_MAX])
{
    return l->flags->full ? human_time(ns, out) : human_ago(ns, l->now_ns, out);
}

/* "example.com/hello:1.0.0" */
static const char *image_name(const struct pod_app *app, char *out, size_t size)
{
    const char *version = ac_pairs_get(&app->image_labels, "version");

    snprintf(out, size, "%s%s%s", app->image_name ? app->image_name : "-", version ? ":" : "",
             version ? version : "");
    return out;
}

/* A row: of the pod's first app (or of none, app NULL), or of a further one. */
static void add_row(struct listing *l, const struct view *v, const struct pod_app *app, bool first,
                    struct arena *a)
{
    char name[1024], text[HUMAN_MAX];
    struct table *t = &l->table;

    table_cell(t, "%.*s", !first ? 0 : l->flags->full ? UUID_TEXT : 8, v->pod->uuid);
    table_cell(t, "%s", app ? app->name : "-");
    table_cell(t, "%s", app ? image_name(app, name, sizeof(name)) : "-");
    if (l->flags->full)
        table_cell(t, "%.19s", app && app->image_id ? app->image_id : "-");
    table_cell(t, "%s", first ? pod_state_text(v->pod->state) : "");
    table_cell(t, "%s", first ? when(l, v->created_ns, text) : "");
    table_cell(t, "%s", first && v->started_ns ? when(l, v->started_ns, text) : "");
    table_cell(t, "%s", first ? view_networks(v, a) : "");
    if (l->has_names)
        table_cell(t, "%s", first ? v->name : "");
    table_row_end(t);
}

static int add_pod(struct listing *l, const struct pod *p, struct arena *a, struct err *e)
{
    struct view v;
    int r = view_read(p, a, &v, e);

    if (r < 0)
        return r;
    if (l->format == FORMAT_TEXT) {
        if (v.manifest.napps == 0)
            add_row(l, &v, NULL, true, a);
        for (size_t i = 0; i < v.manifest.napps; i++)
            add_row(l, &v, &v.manifest.apps[i], i == 0, a);
        return 0;
    }
    r = view_read_apps(&v, a, e);
    if (r < 0)
        return r;
    struct slice text = json_text(a, view_json(&v, a));
    if (!text.p || arena_failed(a))
        return err_set(e, -ENOMEM, "pod \"%s\"", p->uuid);
    if (l->json.n > 1)
        buf_append_byte(&l->json, ',');
    r = buf_append_slice(&l->json, text);
    return r < 0 ? err_set(e, r, "pod \"%s\"", p->uuid) : 0;
}

static void add_all(struct listing *l, const struct rkt *r, const struct pod_id *ids, size_t n)
{
    struct arena a;

    arena_init(&a, VIEW_MEMORY_MAX);
    for (size_t i = 0; i < n; i++) {
        cleanup_pod struct pod *p = NULL;
        struct err e = {0};
        const int rc = pod_open(r, ids[i].place, ids[i].uuid, &p, &e);
        if (p ? add_pod(l, p, &a, &e) < 0 : rc != -ENOENT)
            add_error(l, &e);
        arena_reset(&a);
    }
    arena_deinit(&a);
}

/* Without names the table is upstream's, which scripts read. */
static bool any_has_name(const struct rkt *r, const struct pod_id *ids, size_t n)
{
    char name[POD_NAME_MAX];

    for (size_t i = 0; i < n; i++) {
        cleanup_pod struct pod *p = NULL;
        if (pod_open(r, ids[i].place, ids[i].uuid, &p, NULL) == 0 &&
            pod_name_read(p, name, NULL) == 0 && *name)
            return true;
    }
    return false;
}

static void add_legend(struct listing *l)
{
    static const char *const titles[] = {"UUID",  "APP",     "IMAGE NAME", "IMAGE ID",
                                         "STATE", "CREATED", "STARTED",    "NETWORKS"};

    for (size_t i = 0; i < ARRAY_LEN(titles); i++)
        if (l->flags->full || strcmp(titles[i], "IMAGE ID") != 0)
            table_cell(&l->table, "%s", titles[i]);
    if (l->has_names)
        table_cell(&l->table, "POD NAME");
    table_row_end(&l->table);
}

static int print(struct listing *l, struct err *e)
{
    if (l->format == FORMAT_TEXT) {
        int r = table_print(&l->table, stdout);
        return r < 0 ? err_set(e, r, "print the table") : 0;
    }
    buf_append_byte(&l->json, ']');
    return format_print(buf_slice(&l->json), l->format, e);
}

int list_run(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
{
    struct listing l = {.flags = flags, .now_ns = clock_wall_ns(&clock_system)};
    cleanup_free struct pod_id *ids = NULL;
    size_t n;
    int rc = format_parse(l.flags->format, &l.format, e);

    if (rc == 0)
        rc = pod_list(r, PLACE_PREPARE, PLACE_EXITED_GARBAGE, &ids, &n, e);
    if (rc < 0)
        return rc;
    l.has_names = l.format == FORMAT_TEXT && any_has_name(r, ids, n);
    table_init(&l.table);
    buf_init(&l.json, LISTING_MAX);
    buf_append_byte(&l.json, '[');
    if (!l.flags->no_legend)
        add_legend(&l);
    add_all(&l, r, ids, n);
    rc = print(&l, e);
    print_errors(&l);
    table_deinit(&l.table);
    buf_deinit(&l.json);
    for (size_t i = 0; i < MIN(l.nerrors, (size_t)ERRORS_MAX); i++)
        free(l.errors[i]);
    return rc;
}
