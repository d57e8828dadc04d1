#include "rkt/prepare/limits.h"

#include "rkt/appc/types.h"

struct merge {
    struct arena *a;
    struct ac_app *app;
    struct err *e;
};

static int full(const struct merge *m)
{
    return err_say(m->e, ERR_LIMIT, "the isolators are too large");
}

static void drop(struct ac_app *app, const char *name)
{
    size_t kept = 0;

    for (size_t i = 0; i < app->nisolators; i++)
        if (strcmp(app->isolators[i].name, name) != 0)
            app->isolators[kept++] = app->isolators[i];
    app->nisolators = kept;
}

#define FLAGS_ISOLATORS_MAX 8 /* kinds that flags can set, and limits_set_gain */

/* In the place of any of that name; there is room for those of all flags. */
static int put(const struct merge *m, const char *name, struct json *value)
{
    if (!value || arena_failed(m->a))
        return full(m);
    drop(m->app, name);
    m->app->isolators[m->app->nisolators++] = (struct ac_isolator){name, value};
    return 0;
}

/* The array is shared with the image's manifest, which stays as it is. */
static int make_room(const struct merge *m)
{
    size_t n = m->app->nisolators;
    struct ac_isolator *v = arena_alloc(m->a, (n + FLAGS_ISOLATORS_MAX) * sizeof(*v));

    if (!v)
        return full(m);
    if (n)
        memcpy(v, m->app->isolators, n * sizeof(*v));
    m->app->isolators = v;
    return 0;
}

/* name: "resource/FLAG". */
static int put_resource(const struct merge *m, const char *name, const char *quantity)
{
    struct json *value = json_obj(m->a);
    int64_t milli;

    if (ac_quantity(slice_str(quantity), &milli) < 0 || milli == 0)
        return err_say(
            m->e, ERR_CONFIG,
            "--%s: expected a quantity like \"500m\", \"2\" or \"64Mi\", found \"%.32s\"",
            name + strlen("resource/"), quantity);
    json_set_cstr(value, "request", json_cstr(m->a, quantity));
    json_set_cstr(value, "limit", json_cstr(m->a, quantity));
    return put(m, name, value);
}

static int put_memory(const struct merge *m, const char *quantity)
{
    int64_t milli;

    if (ac_quantity(slice_str(quantity), &milli) == 0 && milli < MEMORY_MIN * 1000LL)
        return err_say(m->e, ERR_CONFIG,
                       "memory limit of %lld bytes too low. Try a reasonable value, such as "
                       "--memory=16M",
                       (long long)milli / 1000);
    return put_resource(m, "resource/memory", quantity);
}

/* The text goes into the manifest as the number it is; isolators_decode says what is wrong. */
static int put_number(const struct merge *m, const char *name, const char *flag, const char *text)
{
    struct json *value;

    if (json_parse(m->a, slice_str(text), &value, NULL) < 0 || value->kind != JSON_NUM)
        return err_say(m->e, ERR_CONFIG, "--%s: expected a number, found \"%.32s\"", flag, text);
    return put(m, name, value);
}

static struct json *set_of(struct arena *a, const char *const *names)
{
    struct json *set = json_arr(a), *value = json_obj(a);

    for (; *names; names++)
        json_add(set, json_cstr(a, *names));
    json_set_cstr(value, "set", set);
    return value;
}

static int put_caps(const struct merge *m, const struct app_flags *f)
{
    static const char *const retain = "os/linux/capabilities-retain-set",
                             *const remove = "os/linux/capabilities-remove-set";

    if (f->caps_retain && f->caps_remove)
        return err_say(m->e, ERR_CONFIG,
                       "error: cannot use both --caps-retain and --caps-remove on the same image");
    if (!f->caps_retain && !f->caps_remove)
        return 0;
    drop(m->app, retain);
    drop(m->app, remove);
    return f->caps_retain ? put(m, retain, set_of(m->a, f->caps_retain))
                          : put(m, remove, set_of(m->a, f->caps_remove));
}

#define SECCOMP_FLAG_MAX 65536 /* bytes: all of Linux' calls by name take some 6000 */

/* "mode=retain|remove[,errno=EXXX],NAME,..." */
static int put_seccomp(const struct merge *m, const char *text)
{
    const char *name = NULL;
    struct json *value = json_obj(m->a), *set = json_arr(m->a);

    if (strlen(text) > SECCOMP_FLAG_MAX)
        return err_say(m->e, ERR_LIMIT, "--seccomp: more than %d bytes", SECCOMP_FLAG_MAX);
    for (size_t n; *text; text += n + (text[n] != 0)) {
        n = strcspn(text, ",");
        struct slice word = slice_of(text, n);
        if (slice_eq_str(word, "mode=retain"))
            name = "os/linux/seccomp-retain-set";
        else if (slice_eq_str(word, "mode=remove"))
            name = "os/linux/seccomp-remove-set";
        else if (slice_starts(word, SLICE_LIT("errno=")))
            json_set_cstr(value, "errno", json_str(m->a, slice_skip(word, strlen("errno="))));
        else if (slice_starts(word, SLICE_LIT("mode=")))
            break;
        else if (word.n)
            json_add(set, json_str(m->a, word));
    }
    if (!name || *text)
        return err_say(m->e, ERR_CONFIG,
                       "--seccomp: expected mode=retain or mode=remove, then "
                       "system calls; errno=EXXX is optional");
    json_set_cstr(value, "set", set);
    drop(m->app, "os/linux/seccomp-retain-set");
    drop(m->app, "os/linux/seccomp-remove-set");
    return put(m, name, value);
}

static int put_all(const struct merge *m, const struct app_flags *f)
{
    int r = f->memory ? put_memory(m, f->memory) : 0;

    if (r == 0 && f->cpu)
        r = put_resource(m, "resource/cpu", f->cpu);
    if (r == 0 && f->cpu_shares)
        r = put_number(m, "os/linux/cpu-shares", "cpu-shares", f->cpu_shares);
    if (r == 0 && f->oom_score_adj)
        r = put_number(m, "os/linux/oom-score-adj", "oom-score-adj", f->oom_score_adj);
    if (r == 0)
        r = put_caps(m, f);
    return r == 0 && f->seccomp ? put_seccomp(m, f->seccomp) : r;
}

/* So that the engine does not refuse what the user has let pass. */
static void drop_unknown(struct ac_app *app)
{
    size_t kept = 0;

    for (size_t i = 0; i < app->nisolators; i++)
        if (isolator_known(app->isolators[i].name))
            app->isolators[kept++] = app->isolators[i];
    app->nisolators = kept;
}

int limits_apply(struct arena *a, const struct app_flags *flags, bool lenient, struct ac_app *app,
                 struct app_limits *ret, struct err *e)
{
    const struct merge m = {a, app, e};
    int r = make_room(&m);

    if (r == 0)
        r = put_all(&m, flags);
    if (r == 0 && lenient)
        drop_unknown(app);
    return r == 0 ? isolators_decode(a, app->isolators, app->nisolators, lenient, ret, e) : r;
}

int limits_set_gain(struct arena *a, struct ac_app *app, bool may, struct err *e)
{
    static const char *const name = "os/linux/no-new-privileges";
    const struct merge m = {a, app, e};

    drop(app, name);
    return may ? put(&m, name, json_bool(a, false)) : 0;
}

int limits_set_no_new_privs(struct arena *a, struct ac_app *app, bool value, struct err *e)
{
    return put(&(struct merge){a, app, e}, "os/linux/no-new-privileges", json_bool(a, value));
}
