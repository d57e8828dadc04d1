#include "confd/resource.h"

#include <ctype.h>
#include <dirent.h>
#include <grp.h>
#include <pwd.h>
#include <strings.h>

#include "base/file.h"
#include "base/log.h"
#include "base/utf8.h"
#include "template/paths.h"
#include "wire/config/toml.h"

#define FOLDERS_DEEP_MAX 50 /* below conf.d: a link that leads back ends there */

/* What may stand in [template]. */
struct given {
    const struct json *src, *dest, *keys, *prefix, *mode, *uid, *gid, *owner, *group, *check_cmd,
        *reload_cmd;
};
static const struct {
    const char *name;
    size_t at;
    enum json_kind kind;
    const char *wants;
} members[] = {
#define MEMBER(name, kind, wants) {#name, offsetof(struct given, name), kind, wants}
    MEMBER(src, JSON_STR, "a string"),
    MEMBER(dest, JSON_STR, "a string"),
    MEMBER(keys, JSON_ARR, "a list"),
    MEMBER(prefix, JSON_STR, "a string"),
    MEMBER(mode, JSON_STR, "a string such as \"0644\""),
    MEMBER(uid, JSON_NUM, "a number; names stand in owner"),
    MEMBER(gid, JSON_NUM, "a number; names stand in group"),
    MEMBER(owner, JSON_STR, "a string"),
    MEMBER(group, JSON_STR, "a string"),
    MEMBER(check_cmd, JSON_STR, "a string"),
    MEMBER(reload_cmd, JSON_STR, "a string"),
#undef MEMBER
};

/* Settings become C strings, which a NUL would cut short. */
static int refuse_nul(const struct json *v, const char *name, struct err *e)
{
    if (v->kind == JSON_STR && v->text.n && memchr(v->text.p, 0, v->text.n))
        return err_say(e, ERR_CONFIG, "line %u: %s: expected a string without NUL", v->line, name);
    return 0;
}

static int sort_out(const struct json *table, const char *file, struct arena *a, struct given *ret,
                    struct err *e)
{
    *ret = (struct given){0};
    json_each (v, table) {
        const char *key = arena_dup(a, v->key.p, v->key.n);
        size_t i = 0;
        while (key && i < ARRAY_LEN(members) && strcasecmp(key, members[i].name) != 0)
            i++;
        if (!key || i == ARRAY_LEN(members)) {
            log_printf(LOG_WARN, "%s, line %u: '%s' is no setting and has no effect", file, v->line,
                       key ? key : "");
            continue;
        }
        if (v->kind != members[i].kind)
            return err_say(e, ERR_CONFIG, "line %u: %s: expected %s", v->line, key,
                           members[i].wants);
        if (refuse_nul(v, key, e) < 0)
            return ERR_CONFIG;
        *(const struct json **)(void *)((char *)ret + members[i].at) = v;
    }
    return 0;
}

static const char *string(struct arena *a, const struct json *v)
{
    const char *s = v ? arena_dup(a, v->text.p, v->text.n) : "";

    return s ? s : "";
}

/* strconv.ParseUint with base 0: "0644", "0o644", "420". */
static int take_mode(struct arena *a, const struct json *v, mode_t *ret, struct err *e)
{
    const char *text = string(a, v);
    char *end;

    *ret = MODE_KEEP;
    if (!*text)
        return 0;
    bool octal = text[0] == '0' && (text[1] | 0x20) == 'o';
    unsigned long mode = strtoul(text + (octal ? 2 : 0), &end, octal ? 8 : 0);
    if (*end || end == text || mode > 07777)
        return err_say(e, ERR_CONFIG, "line %u: mode '%s': expected a number such as \"0644\"",
                       v->line, text);
    *ret = (mode_t)mode;
    return 0;
}

/* The number of a user or group: given as such, by name, or ours. Upstream ignores names, so a
 * resource that works there may have one that cannot be used. That only gives a warning. */
static int take_id(struct arena *a, const char *file, const struct json *number,
                   const struct json *name, bool group, unsigned *ret, struct err *e)
{
    const char *text = string(a, name), *what = group ? "group" : "user";
    int64_t id = -1;

    *ret = group ? getegid() : geteuid();
    if (number && (json_to_i64(number, &id) < 0 || id < -1 || id >= UINT32_MAX))
        return err_say(e, ERR_CONFIG, "line %u: no number of a %s", number->line, what);
    if (number && name) {
        log_printf(LOG_WARN, "%s, line %u: the %s is also given by number, which counts", file,
                   name->line, what);
    } else if (name) {
        errno = 0;
        const struct passwd *pw = group ? NULL : getpwnam(text);
        const struct group *gr = group ? getgrnam(text) : NULL;
        if (pw || gr)
            id = gr ? (int64_t)gr->gr_gid : (int64_t)pw->pw_uid;
        else if (errno && errno != ENOENT)
            return err_set(e, -errno, "line %u: look up the %s '%s'", name->line, what, text);
        else
            log_printf(LOG_WARN,
                       "%s, line %u: this machine has no %s '%s', so the file gets that of confd",
                       file, name->line, what, text);
    }
    if (id >= 0)
        *ret = (unsigned)id;
    return 0;
}

/* The names of variables know no case, and '_' is '/' in them. */
static struct slice as_variable(struct slice key)
{
    uint8_t *p = (uint8_t *)(uintptr_t)key.p; /* path_join made it for us */

    for (size_t i = 0; i < key.n; i++)
        p[i] = p[i] == '_' ? '/' : (uint8_t)tolower(p[i]);
    return key;
}

static int take_keys(struct arena *a, const struct json *keys, const struct conf *c,
                     struct resource *ret, struct err *e)
{
    ret->wishes = arena_alloc(a, (keys ? keys->n : 0) * sizeof *ret->wishes);
    json_each (it, keys) {
        if (it->kind != JSON_STR)
            return err_say(e, ERR_CONFIG, "line %u: keys: expected strings", it->line);
        if (refuse_nul(it, "keys", e) < 0)
            return ERR_CONFIG;
        struct slice key = path_join(a, ret->prefix, it->text);
        if (ret->wishes && key.p)
            ret->wishes[ret->nwishes++] = strcmp(c->backend, "env") == 0 ? as_variable(key) : key;
    }
    return 0;
}

/* The prefix of the command line takes the place of the file's. */
static void take_prefix(struct arena *a, const struct json *v, const struct conf *c,
                        struct resource *ret)
{
    struct slice prefix = *c->prefix ? slice_str(c->prefix) : v ? v->text : SLICE_EMPTY;
    uint8_t *rooted = arena_alloc(a, prefix.n + 1);

    if (prefix.n && prefix.p[0] == '/') {
        ret->prefix = slice_of(arena_dup(a, prefix.p, prefix.n), prefix.n);
    } else if (rooted) {
        rooted[0] = '/';
        if (prefix.n)
            memcpy(rooted + 1, prefix.p, prefix.n);
        ret->prefix = slice_of(rooted, prefix.n + 1);
    }
}

int resource_parse(struct arena *a, const char *file, struct slice text, const struct conf *c,
                   struct resource *ret, struct err *e)
{
    struct json *root;
    struct given g;
    int r = toml_parse(a, text, &root, e);

    *ret = (struct resource){.file = arena_dup(a, file, strlen(file))};
    if (r == 0)
        r = sort_out(json_get(root, "template"), file, a, &g, e);
    if (r < 0)
        return r;
    if (!g.src || !g.src->text.n)
        return err_say(e, ERR_CONFIG, "empty src template");
    if (!g.dest || !g.dest->text.n)
        return err_say(e, ERR_CONFIG, "empty dest");
    struct json *src = json_fmt(a, "%s/templates/%s", c->confdir, string(a, g.src));
    ret->src = string(a, src);
    ret->dest = string(a, g.dest);
    ret->check_cmd = string(a, g.check_cmd);
    ret->reload_cmd = string(a, g.reload_cmd);
    take_prefix(a, g.prefix, c, ret);
    r = take_keys(a, g.keys, c, ret, e);
    if (r == 0)
        r = take_mode(a, g.mode, &ret->mode, e);
    if (r == 0)
        r = take_id(a, file, g.uid, g.owner, false, &ret->uid, e);
    if (r == 0)
        r = take_id(a, file, g.gid, g.group, true, &ret->gid, e);
    return r == 0 && arena_failed(a) ? err_say(e, ERR_LIMIT, "too many templates") : r;
}

static void load_one(struct arena *a, const char *path, const struct conf *c,
                     struct resource ***tail, size_t *ret_bad)
{
    cleanup_buf struct buf text = {.max = TOML_BYTES_MAX};
    struct resource *res = arena_alloc(a, sizeof *res);
    struct err e = {0};
    int r = file_read(AT_FDCWD, path, &text);
    text.n =
        utf8_unify_lines(text.p, text.n).n; /* a shell takes no CR in commands of several lines */
    struct slice kept = slice_of(arena_dup(a, text.p, text.n), text.n);

    log_printf(LOG_DEBUG, "Loading template resource from %s", path);
    if (r < 0)
        err_set(&e, r, "read");
    else if (!res || !kept.p)
        r = err_say(&e, ERR_LIMIT, "too many templates");
    else
        r = resource_parse(a, path, kept, c, res, &e);
    if (r < 0) {
        log_printf(LOG_ERROR, "Cannot process template resource %s - %s", path, e.msg);
        ++*ret_bad;
        return;
    }
    **tail = res;
    *tail = &res->next;
}

static int no_hidden(const struct dirent *d)
{
    return strcmp(d->d_name, ".") != 0 && strcmp(d->d_name, "..") != 0;
}

static int load_folder(struct arena *a, const char *folder, const struct conf *c, int deep,
                       struct resource ***tail, size_t *ret_bad, struct err *e)
{
    struct dirent **names;
    int n = scandir(folder, &names, no_hidden, alphasort), r = 0;

    if (n < 0)
        return err_set(e, -errno, "%s", folder);
    for (int i = 0; i < n; i++) {
        cleanup_free char *path = xasprintf("%s/%s", folder, names[i]->d_name);
        size_t len = strlen(names[i]->d_name);
        struct stat st;
        if (r < 0)
            ;
        else if (stat(path, &st) < 0)
            r = errno == ENOENT || errno == ELOOP ? 0 : err_set(e, -errno, "%s", path);
        else if (S_ISDIR(st.st_mode) && deep < FOLDERS_DEEP_MAX)
            r = load_folder(a, path, c, deep + 1, tail, ret_bad, e);
        else if (S_ISREG(st.st_mode) && len >= 4 && strcmp(names[i]->d_name + len - 4, "toml") == 0)
            load_one(a, path, c, tail, ret_bad);
        free(names[i]);
    }
    free(names);
    return r;
}

int resource_load_all(struct arena *a, const struct conf *c, struct resource **ret, size_t *ret_bad,
                      struct err *e)
{
    cleanup_free char *folder = xasprintf("%s/conf.d", c->confdir);
    struct resource **tail = ret;

    *ret = NULL;
    *ret_bad = 0;
    if (access(c->confdir, F_OK) < 0 && errno == ENOENT) {
        log_printf(LOG_WARN, "Cannot load template resources: confdir '%s' does not exist",
                   c->confdir);
        return 0;
    }
    int r = load_folder(a, folder, c, 0, &tail, ret_bad, e);
    if (r == 0 && !*ret && *ret_bad == 0)
        log_printf(LOG_WARN, "Found no templates");
    return r;
}
