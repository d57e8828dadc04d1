#include "drill/experiment/variables.h"

#include <ctype.h>
#include <strings.h>

#include "drill/experiment/drill_limits.h"

static const struct member env_members[] = {{"type", IS_TEXT, true},
                                            {"key", IS_TEXT, true},
                                            {"default", IS_ANY, false},
                                            {"env_var_type", IS_TEXT, false},
                                            {0}};
static const struct member vault_members[] = {
    {"type", IS_TEXT, true}, {"path", IS_TEXT, true}, {"key", IS_TEXT, false}, {0}};

static bool has_type(const struct json *v, const char *type)
{
    return slice_eq_str(json_get_str(v, "type"), type);
}

/* Returns NULL if there is no such type, or the text is not of it. */
static struct json *convert(struct arena *a, const char *type, const char *text)
{
    bool whole = strcmp(type, "int") == 0 || strcmp(type, "integer") == 0;
    struct json *v = NULL;
    int64_t number;

    if (!*type || strcmp(type, "str") == 0 || strcmp(type, "string") == 0 ||
        strcmp(type, "bytes") == 0)
        return json_cstr(a, text);
    if (strcmp(type, "bool") == 0)
        return json_bool(a, strcasecmp(text, "false") != 0 && strcmp(text, "0") != 0 &&
                                strcasecmp(text, "no") != 0);
    if (json_parse(a, slice_str(text), &v, &(struct err){0}) < 0)
        return NULL;
    if (whole)
        return v->kind == JSON_NUM && json_to_i64(v, &number) == 0 ? v : NULL;
    if (strcmp(type, "float") == 0 || strcmp(type, "number") == 0)
        return v->kind == JSON_NUM ? v : NULL;
    return strcmp(type, "json") == 0 ? v : NULL;
}

int variables_add_flag(struct arena *a, struct json *object, const char *flag, struct err *e)
{
    char *name = arena_dup(a, flag, strlen(flag)), *value = name ? strchr(name, '=') : NULL, *type;
    struct json *v;

    if (!value || value == name)
        return err_say(e, ERR_USAGE, "--var takes NAME=VALUE or NAME:TYPE=VALUE");
    *value++ = 0;
    type = strrchr(name, ':');
    if (type)
        *type++ = 0;
    v = convert(a, type ?: "", value);
    if (!v)
        return err_say(e, ERR_USAGE,
                       "--var %s: the value is not of the type '%s' (the types are str, int, "
                       "float, bool and json)",
                       name, type ?: "str");
    json_set_cstr(object, name, v);
    return 0;
}

static int from_env(struct arena *a, const struct json *v, const struct variable_sources *sources,
                    bool secret, struct json **ret, struct err *e)
{
    const char *key = document_text(a, document_get(v, "key")), *value = sources->getenv(key),
               *type = document_text(a, document_get(v, "env_var_type"));
    const struct json *fallback = json_get(v, "default");
    int r = document_check(v, env_members, "a value from the environment", e);

    if (r < 0)
        return r;
    if (!value && !fallback && secret)
        return document_fail(e, v, "set the environment variable %s", key);
    if (!value && !fallback)
        return document_fail(e, v, "give --var %.*s=VALUE, or set the environment variable %s",
                             (int)v->key.n, (const char *)v->key.p, key);
    if (!value && (!*type || fallback->kind != JSON_STR))
        *ret = json_clone(a, fallback);
    else
        *ret = convert(a, type, value ?: document_text(a, fallback));
    return *ret ? 0 : document_fail(e, v, "the value of %s is not of the type '%s'", key, type);
}

static int load_configuration(struct arena *a, const struct json *configuration,
                              const struct variable_sources *sources, struct variables *vars,
                              struct err *e)
{
    json_each (item, configuration) {
        const struct json *given = json_get_slice(sources->configuration, item->key);
        struct json *value = NULL;
        int r = 0;

        if (given)
            value = json_clone(a, given);
        else if (has_type(item, "env"))
            r = from_env(a, item, sources, false, &value, e);
        else if (has_type(item, "probe"))
            r = document_fail(e, item, "configuration from a probe is not supported; use --var");
        else
            value = json_clone(a, item);
        if (r < 0)
            return r;
        if (value && (slice_eq_str(item->key, "vault_token") ||
                      slice_eq_str(item->key, "vault_role_secret")))
            json_add(vars->secrets, json_clone(a, value));
        json_set(vars->values, item->key, value);
    }
    return 0;
}

static int from_vault(struct arena *a, const struct json *v, const struct variable_sources *sources,
                      const struct variables *vars, struct json **ret, struct err *e)
{
    const char *key = document_text(a, document_get(v, "key"));
    struct json *data = NULL;
    int r = document_check(v, vault_members, "a secret from Vault", e);

    if (r < 0)
        return r;
    r = sources->read_vault(a, vars->values, document_text(a, json_get(v, "path")), &data, e);
    if (r < 0)
        return err_wrap(e, r, "line %u: read the secret from Vault", v->line);
    if (*key && !json_get(data, key))
        return document_fail(e, v, "the secret in Vault has no key '%s'", key);
    *ret = json_clone(a, *key ? json_get(data, key) : data);
    return 0;
}

/* Copies v with each reference replaced by its value, or by the value that --var-file gives. */
static int resolve_secret(struct arena *a, const struct json *v, const struct json *given,
                          const struct variable_sources *sources, struct variables *vars,
                          struct json **ret, struct err *e)
{
    int r = 0;

    if (given || v->kind != JSON_OBJ) {
        *ret = json_clone(a, given ?: v);
    } else if (has_type(v, "env")) {
        r = from_env(a, v, sources, true, ret, e);
    } else if (has_type(v, "vault")) {
        r = from_vault(a, v, sources, vars, ret, e);
    } else {
        *ret = json_obj(a);
        for (const struct json *item = v->first; item && r == 0; item = item->next) {
            struct json *value = NULL;

            r = resolve_secret(a, item, NULL, sources, vars, &value, e);
            json_set(*ret, item->key, value);
        }
        return r;
    }
    if (r == 0 && *ret)
        json_add(vars->secrets, json_clone(a, *ret));
    return r;
}

static void define(struct arena *a, struct variables *vars, struct slice name, const struct json *v)
{
    if (vars->values->n <= VARIABLES_MAX && !json_get_slice(vars->values, name))
        json_set(vars->values, name, json_clone(a, v));
}

int variables_load(struct arena *a, const struct json *experiment,
                   const struct variable_sources *sources, struct variables *ret, struct err *e)
{
    const struct json *configuration = document_get(experiment, "configuration");
    int r;

    *ret = (struct variables){json_obj(a), json_arr(a)};
    if (arena_failed(a) || (configuration && configuration->n > VARIABLES_MAX))
        return document_fail(e, configuration, "there are too many variables");
    r = load_configuration(a, configuration, sources, ret, e);
    if (r < 0)
        return r;
    json_each (scope, document_get(experiment, "secrets")) {
        struct json *value = NULL;

        r = resolve_secret(a, scope, json_get_slice(sources->secrets, scope->key), sources, ret,
                           &value, e);
        if (r < 0)
            return r;
        if (value && value->kind != JSON_OBJ)
            define(a, ret, scope->key, value);
        else
            json_each (item, value)
                define(a, ret, item->key, item);
        if (arena_failed(a) || ret->values->n > VARIABLES_MAX)
            return document_fail(e, scope, "there are too many variables");
    }
    return 0;
}

/* Returns the length of the $name or ${name} that text begins with, or 0. */
static size_t find_reference(struct slice text, struct slice *ret_name)
{
    size_t start = text.n > 1 && text.p[1] == '{' ? 2 : 1, end = start;

    if (!text.n || text.p[0] != '$')
        return 0;
    while (end < text.n &&
           (text.p[end] == '_' || isalpha(text.p[end]) || (end > start && isdigit(text.p[end]))))
        end++;
    if (end == start || (start == 2 && (end == text.n || text.p[end] != '}')))
        return 0;
    *ret_name = slice_of(text.p + start, end - start);
    return end + start - 1;
}

static struct json *substitute_text(struct arena *a, const struct variables *vars,
                                    struct slice text)
{
    const size_t whole = text.n;
    cleanup_buf struct buf out;
    int r = 0;

    buf_init(&out, a->max);
    while (text.n && r == 0 && !arena_failed(a)) {
        struct slice name;
        size_t n = find_reference(text, &name);
        const struct json *value = n ? json_get_slice(vars->values, name) : NULL;

        if (value && n == whole && text.p[1] == '{')
            return json_clone(a, value);
        r = value ? buf_append_str(&out, document_text(a, value)) : buf_append(&out, text.p, 1);
        text = slice_skip(text, value ? n : slice_starts(text, SLICE_LIT("$$")) ? 2 : 1);
    }
    if (r < 0)
        a->failed = true;
    return json_clone(a, &(struct json){.kind = JSON_STR, .text = buf_slice(&out)});
}

static void set_lines(struct json *v, uint32_t line)
{
    v->line = line;
    json_each (item, v)
        set_lines(item, line);
}

struct json *variables_substitute(struct arena *a, const struct variables *vars,
                                  const struct json *v)
{
    struct json *copy;

    if (!v || arena_failed(a))
        return NULL;
    if (v->kind != JSON_ARR && v->kind != JSON_OBJ)
        copy = v->kind == JSON_STR ? substitute_text(a, vars, v->text) : json_clone(a, v);
    else
        copy = v->kind == JSON_ARR ? json_arr(a) : json_obj(a);
    if (!copy)
        return NULL;
    set_lines(copy, v->line);
    json_each (item, v)
        if (v->kind == JSON_ARR)
            json_add(copy, variables_substitute(a, vars, item));
        else
            json_set(copy, item->key, variables_substitute(a, vars, item));
    return copy;
}
