/* Keys of etcd, files, the environment. */
#include "base/file.h"
#include "consul-template/funcs.h"
#include "base/clock.h"
#include "template/gotime.h"

/*
 * Keys. They are etcd's, as they are written there.
 */

static const char *const pair_fields[] = {
    "Path", "Key", "Value", "CreateIndex", "ModifyIndex", "LockIndex", "Flags", "Session", NULL};
static const struct value_type pair_type = {.name = PAIR_TYPE, .fields = pair_fields};

static struct value whole(int64_t v)
{
    return (struct value){.kind = VALUE_UINT64, .u = (uint64_t)v};
}

static struct value pair_value(struct arena *a, const struct keys_item *it, struct slice key)
{
    const size_t nfields = ARRAY_LEN(pair_fields) - 1;
    struct value_struct *s = arena_alloc(a, sizeof *s);
    struct value *f = arena_alloc(a, nfields * sizeof *f);
    const struct slice path = keys_key(it), value = keys_value(it);
    const uint8_t *kept = arena_dup(a, it->bytes, it->key_len + it->value_len);

    if (!s || !f || !kept)
        return value_none();
    f[0] = value_public(value_str(slice_of(kept, path.n)));
    f[1] = value_public(value_str(slice_of(kept + (key.p - path.p), key.n)));
    f[2] = value_str(slice_of(kept + path.n, value.n));
    f[3] = whole(it->create_revision);
    f[4] = whole(it->mod_revision);
    f[5] = f[6] = whole(0);
    f[7] = value_cstr("");
    *s = (struct value_struct){&pair_type, f};
    return value_of_struct(s);
}

/* The key's item, or NULL; *ret_ready: whether that is known. */
static const struct keys_item *find(struct template_call *c, bool *ret_ready)
{
    struct run *run = c->ctx;
    const struct dep *dep = deps_get(run->deps, DEP_KEY, c->args[0].s);

    run_use(run, &dep->version);
    run->missing += !dep->ready;
    *ret_ready = dep->ready;
    return dep->ready ? keys_get(deps_keys(run->deps), c->args[0].s) : NULL;
}

static int return_value(struct template_call *c, const struct keys_item *it)
{
    const struct slice v = keys_value(it);

    c->ret = value_str(slice_of(arena_dup(c->arena, v.p, v.n), v.n));
    return c->ret.s.p ? 0 : -ENOBUFS;
}

/* Waits until the key is there. */
static int call_key(struct template_call *c)
{
    struct run *run = c->ctx;
    bool ready;

    c->ret = value_cstr("");
    if (!c->args[0].s.n)
        return 0;
    const struct keys_item *it = find(c, &ready);
    run->missing += ready && !it;
    return it ? return_value(c, it) : 0;
}

static int call_key_exists(struct template_call *c)
{
    bool ready;

    c->ret = value_bool(c->args[0].s.n && find(c, &ready));
    return 0;
}

static int call_key_or_default(struct template_call *c)
{
    const struct keys_item *it;
    bool ready;

    c->ret = c->args[1];
    it = c->args[0].s.n ? find(c, &ready) : NULL;
    return it && it->value_len ? return_value(c, it) : 0;
}

/* All below a folder, or what stands right in it. safe: waits until there is something. */
static int list(struct template_call *c, bool deep, bool safe)
{
    struct run *run = c->ctx;
    struct slice dir = c->args[0].s;
    const struct dep *dep = dir.n ? deps_get(run->deps, DEP_DIR, dir) : NULL;
    const struct keys *keys = deps_keys(run->deps);
    struct value_list *l = value_list_new(c->arena, PAIR_TYPE, 0);

    c->ret = value_of_list(l);
    if (dep)
        run_use(run, &dep->version);
    if (!l || !dep || !dep->ready) {
        run->missing += dep && !dep->ready;
        return l ? 0 : -ENOBUFS;
    }
    const size_t from = keys_seek(keys, dir);
    size_t to = from, n = 0;
    while (to < keys->n && slice_starts(keys_key(keys->items[to]), dir))
        to++;
    l = value_list_new(c->arena, PAIR_TYPE, to - from);
    if (!l)
        return -ENOBUFS;
    for (size_t i = from; i < to; i++) {
        struct slice key = slice_skip(keys_key(keys->items[i]), dir.n);
        if (key.n && key.p[0] != '/' && dir.p[dir.n - 1] != '/')
            continue; /* "ab" is not below "a" */
        while (key.n && key.p[0] == '/')
            key = slice_skip(key, 1);
        if (!key.n || key.p[key.n - 1] == '/' || (!deep && memchr(key.p, '/', key.n)))
            continue;
        l->items[n] = pair_value(c->arena, keys->items[i], key);
        if (l->items[n++].kind == VALUE_NONE)
            return -ENOBUFS;
    }
    l->n = n;
    run->missing += safe && !n;
    c->ret = value_of_list(l);
    return 0;
}

static int call_ls(struct template_call *c)
{
    return list(c, false, false);
}

static int call_safe_ls(struct template_call *c)
{
    return list(c, false, true);
}

static int call_tree(struct template_call *c)
{
    return list(c, true, false);
}

static int call_safe_tree(struct template_call *c)
{
    return list(c, true, true);
}

/*
 * Files and the environment.
 */

/* Reads the file at an absolute path, and fails if any component has become a symbolic link since
 * the path was resolved. Overwrites path. Returns what file_read does. */
static int read_without_links(char *path, struct buf *out)
{
    cleanup_close int fd = open("/", O_PATH | O_CLOEXEC);
    char *rest = path + 1;

    if (fd < 0)
        return -errno;
    while (rest) {
        cleanup_close int parent = take_fd(&fd);
        const char *name = strsep(&rest, "/");
        const int flags = rest ? O_PATH | O_DIRECTORY : O_RDONLY;
        fd = openat(parent, name, flags | O_NOFOLLOW | O_CLOEXEC);
        if (fd < 0)
            return -errno;
    }
    return file_read_fd(fd, out);
}

/* By where links lead. */
static int read_in_sandbox(struct template_call *c, const char *sandbox, const char *path,
                           struct buf *out)
{
    cleanup_free char *folder = realpath(sandbox, NULL);
    cleanup_free char *real = folder ? realpath(path, NULL) : NULL;

    if (!real)
        return run_fail_on_file(c, -errno, folder ? c->args[0] : template_words(sandbox));
    const size_t n = folder[1] ? strlen(folder) : 0;
    if (strncmp(real, folder, n) != 0 || real[n] != '/')
        return template_fail(c, ERR_CONFIG, "'%v' is outside of sandbox", c->args[0]);
    int r = n ? read_without_links(real, out) : file_read(AT_FDCWD, real, out);
    return r < 0 ? run_fail_on_file(c, r, c->args[0]) : 0;
}

static int call_file(struct template_call *c)
{
    struct run *run = c->ctx;
    const struct slice path = slice_trim(c->args[0].s, " \t\r\n");
    struct buf text;

    c->ret = value_cstr("");
    if (!path.n)
        return 0;
    const char *label = template_label(c, 0);
    if (!label || !func_text(c, 0))
        return -ENOBUFS;
    const struct dep *dep = deps_get_file(run->deps, path, label);
    run_use(run, &dep->version);
    run->missing += !dep->ready;
    if (!dep->ready)
        return 0;
    buf_init(&text, c->arena->max);
    const char *sandbox = run->item->sandbox;
    int r = read_in_sandbox(c, sandbox && *sandbox ? sandbox : "/", dep->name, &text);
    int copied = template_return(c, &text);
    return r < 0 ? r : copied;
}

static int env(struct template_call *c, const char *otherwise)
{
    const char *name = func_text(c, 0), *v = name ? getenv(name) : NULL;

    c->ret = value_cstr(v ? v : otherwise);
    return !name ? -ENOBUFS : v || otherwise ? 0 : 1;
}

static int call_env(struct template_call *c)
{
    return env(c, "");
}

static int call_must_env(struct template_call *c)
{
    int r = env(c, NULL);

    if (r == 0 && !c->ret.s.n)
        r = 1;
    return r == 1 ? template_fail(c, ERR_CONFIG, "required environment variable %v is empty",
                                  c->args[0])
                  : r;
}

static int call_env_or_default(struct template_call *c)
{
    int r = env(c, NULL);

    if (r == 1)
        c->ret = c->args[1];
    return MIN(r, 0);
}

/* timestamp; timestamp "unix"; timestamp LAYOUT */
static int call_timestamp(struct template_call *c)
{
    const int64_t now = (int64_t)(clock_wall_ns(&clock_system) / NS_PER_S);
    const struct value moment = value_time(c->arena, now, 0, 0, "UTC");
    const struct value layout = c->n ? c->args[0] : value_cstr("2006-01-02T15:04:05Z07:00");
    const struct template_func *f;
    struct buf text;

    if (c->n > 1)
        return template_fail(c, ERR_CONFIG,
                             "timestamp: wrong number of arguments, expected 0 or 1, but got %v",
                             template_count(c->n));
    if (moment.kind == VALUE_NONE)
        return -ENOBUFS;
    if (slice_eq_str(layout.s, "unix")) {
        buf_init(&text, c->arena->max);
        buf_printf(&text, "%" PRId64, now);
        return template_return(c, &text);
    }
    for (f = moment.st->type->methods; strcmp(f->name, "Format") != 0; f++)
        ;
    struct template_call format = *c;
    format.args = &layout;
    format.n = 1;
    format.self = moment.st;
    int r = f->call(&format);
    c->ret = format.ret;
    return r;
}

const struct template_func store_funcs[] = {
    {"key", "string", call_key},
    {"keyExists", "string", call_key_exists},
    {"keyOrDefault", "string,string", call_key_or_default},
    {"ls", "string", call_ls},
    {"safeLs", "string", call_safe_ls},
    {"tree", "string", call_tree},
    {"safeTree", "string", call_safe_tree},
    {"file", "string", call_file},
    {"env", "string", call_env},
    {"mustEnv", "string", call_must_env},
    {"envOrDefault", "string,string", call_env_or_default},
    {"timestamp", "...string", call_timestamp},
    {NULL},
};
