/*
 * manifest_app: the `app` section, which images and pods share.
 */
#include "rkt/appc/manifest_shapes.h"

#include "rkt/appc/expect.h"

#define AT(type, field) .at = offsetof(struct type, field)

static const struct shape mount_point_shape = {
    .size = sizeof(struct ac_mount_point),
    .members = (const struct member[]){
        {"name", M_STR, MUST, AT(ac_mount_point, name), .expected = expect_name},
        {"path", M_STR, MUST, AT(ac_mount_point, path), .expected = expect_something},
        {"readOnly", M_BOOL, 0, AT(ac_mount_point, read_only)},
        {.kind = M_END},
    }};

static void one_tcp_port(void *target)
{
    ((struct ac_port *)target)->count = 1;
    ((struct ac_port *)target)->protocol = "tcp";
}

static int check_port(const struct reader *rd, const struct place *at, void *target)
{
    struct ac_port *port = target;

    if (port->count == 0)
        port->count = 1;
    if (port->port + port->count - 1 > 65535)
        return shape_fail(rd, at, "%u ports from %u on go past 65535", port->count, port->port);
    return 0;
}

const struct shape port_shape = {
    .size = sizeof(struct ac_port),
    .defaults = one_tcp_port,
    .check = check_port,
    .members = (const struct member[]){
        {"name", M_STR, MUST, AT(ac_port, name), .expected = expect_name},
        {"protocol", M_STR, 0, AT(ac_port, protocol)},
        {"port", M_U32, MUST, AT(ac_port, port), .min = 1, .max = 65535},
        {"count", M_U32, KEEP, AT(ac_port, count), .max = 65535},
        {"socketActivated", M_BOOL, KEEP, AT(ac_port, socket_activated)},
        {.kind = M_END},
    }};

const struct shape isolator_shape = {
    .size = sizeof(struct ac_isolator),
    .members = (const struct member[]){
        {"name", M_STR, MUST, AT(ac_isolator, name), .expected = expect_identifier},
        {"value", M_JSON, KEEP, AT(ac_isolator, value)},
        {.kind = M_END},
    }};

static int read_handler(const struct reader *rd, const struct place *at, const struct json *v,
                        struct ac_app *app)
{
    struct place name = {at, "name", 0}, exec = {at, "exec", 0};
    const struct json *called = go_member(v, "name");
    struct slice text = called && called->kind == JSON_STR ? called->text : SLICE_EMPTY;
    const struct json *words = go_member(v, "exec");
    const char ***to = slice_eq_str(text, "pre-start")   ? &app->pre_start
                       : slice_eq_str(text, "post-stop") ? &app->post_stop
                                                         : NULL;

    if (!to)
        return shape_fail(rd, &name, "expected \"pre-start\" or \"post-stop\"");
    if (*to)
        return shape_fail(rd, &name, "only one handler of each name is allowed");
    if (!words || (words->kind == JSON_ARR && words->n == 0))
        return 0;
    return shape_read_strs(rd, &exec, words, to);
}

static int read_handlers(const struct reader *rd, const struct place *at, const struct json *v,
                         void *target)
{
    struct place item = {.up = at};
    int r = v->kind == JSON_ARR ? 0 : shape_fail(rd, at, "expected a list");

    json_each (it, v) {
        if (r == 0)
            r = read_handler(rd, &item, it, target);
        item.index++;
    }
    return r;
}

static void write_handler(struct json_writer *w, const char *name, const char *const *exec)
{
    if (!exec)
        return;
    json_write_object(w);
    json_write_key(w, SLICE_LIT("name"));
    json_write_str(w, slice_str(name));
    json_write_key(w, SLICE_LIT("exec"));
    shape_write_strs(w, exec);
    json_write_object_end(w);
}

static void write_handlers(struct json_writer *w, const struct member *m, const void *source)
{
    const struct ac_app *app = source;

    if (!app->pre_start && !app->post_stop)
        return;
    json_write_key(w, slice_str(m->key));
    json_write_array(w);
    write_handler(w, "pre-start", app->pre_start);
    write_handler(w, "post-stop", app->post_stop);
    json_write_array_end(w);
}

static int check_app(const struct reader *rd, const struct place *at, void *target)
{
    static const char *nothing[] = {NULL};
    struct ac_app *app = target;

    if (!app->exec)
        app->exec = nothing;
    return 0;
}

const struct shape app_shape = {
    .size = sizeof(struct ac_app),
    .check = check_app,
    .members = (const struct member[]){
        {"exec", M_STRS, KEEP, AT(ac_app, exec)},
        {"eventHandlers", M_CUSTOM, .read = read_handlers, .write = write_handlers},
        {"user", M_STR, MUST, AT(ac_app, user), .expected = expect_something},
        {"group", M_STR, MUST, AT(ac_app, group), .expected = expect_something},
        {"supplementaryGIDs", M_U32S, 0, AT(ac_app, gids), offsetof(struct ac_app, ngids)},
        {"workingDirectory", M_STR, 0, AT(ac_app, working_dir), .expected = expect_absolute},
        {"environment", M_PAIRS, 0, AT(ac_app, env), .expected = expect_any_variable},
        {"mountPoints", M_LIST, 0, AT(ac_app, mount_points), offsetof(struct ac_app, nmount_points),
         .of = &mount_point_shape},
        {"ports", M_LIST, 0, AT(ac_app, ports), offsetof(struct ac_app, nports), .of = &port_shape},
        {"isolators", M_LIST, 0, AT(ac_app, isolators), offsetof(struct ac_app, nisolators),
         .of = &isolator_shape},
        {"userAnnotations", M_MAP, 0, AT(ac_app, user_annotations)},
        {"userLabels", M_MAP, 0, AT(ac_app, user_labels)},
        {.kind = M_END},
    }};
