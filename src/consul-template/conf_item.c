#include "consul-template/conf_item.h"

#include <grp.h>
#include <pwd.h>

#include "base/clock.h"
#include "base/gotext.h"
#include "base/log.h"
#include "consul-template/conf_value.h"

#define COMMAND_NS (30 * NS_PER_S)

static struct item *add(struct conf *c)
{
    const bool full = !(c->nitems & (c->nitems - 1)); /* it doubles */
    struct item *all = full ? arena_alloc(&c->arena, (2 * c->nitems + 1) * sizeof *all) : c->items;

    if (!all)
        return NULL;
    if (full && c->nitems)
        memcpy(all, c->items, c->nitems * sizeof *all);
    all[c->nitems] = (struct item){.command = "",
                                   .timeout_ns = COMMAND_NS,
                                   .fatal = -1,
                                   .mode = -1,
                                   .uid = -1,
                                   .gid = -1,
                                   .make_dirs = true};
    c->items = all;
    return &all[c->nitems++];
}

int conf_item_flag(struct conf *c, const char *text, struct err *e)
{
    size_t in = strcspn(text, ":"), out = text[in] ? strcspn(text + in + 1, ":") : 0;
    const char *rest = text + in + (text[in] != 0) + out;
    struct item *it = add(c);

    if (!it)
        return err_set(e, ERR_LIMIT, "too many templates");
    if (!in || (!out && !c->dry))
        return err_set(e, ERR_USAGE, "-template '%s': expected IN:OUT or IN:OUT:COMMAND", text);
    it->source = arena_dup(&c->arena, text, in);
    it->dest = arena_dup(&c->arena, text + in + (text[in] != 0), out);
    it->command = arena_dup(&c->arena, rest + (*rest != 0), strlen(rest + (*rest != 0)));
    return it->source && it->dest && it->command ? 0 : err_set(e, ERR_LIMIT, "too much");
}

/*
 * Blocks.
 */

#define FIELD(member) offsetof(struct item, member)
static const struct {
    const char *key;
    enum conf_type type;
    size_t at;
} fields[] = {
    {"source", CONF_TEXT, FIELD(source)},
    {"contents", CONF_BYTES, FIELD(contents)},
    {"destination", CONF_TEXT, FIELD(dest)},
    {"left_delimiter", CONF_TEXT, FIELD(left)},
    {"right_delimiter", CONF_TEXT, FIELD(right)},
    {"user", CONF_NAME, FIELD(user)},
    {"group", CONF_NAME, FIELD(group)},
    {"uid", CONF_ID, FIELD(uid)},
    {"gid", CONF_ID, FIELD(gid)},
    {"perms", CONF_MODE, FIELD(mode)},
    {"create_dest_dirs", CONF_TRUTH, FIELD(make_dirs)},
    {"backup", CONF_TRUTH, FIELD(backup)},
    {"error_on_missing_key", CONF_TRUTH, FIELD(error_on_missing_key)},
    {"command", CONF_COMMAND, FIELD(command)},
    {"command_timeout", CONF_DURATION, FIELD(timeout_ns)},
    {"exec.command", CONF_COMMAND, FIELD(command)},
    {"exec.timeout", CONF_DURATION, FIELD(timeout_ns)},
    {"exec.env.pristine", CONF_TRUTH, FIELD(env.pristine)},
    {"exec.env.custom", CONF_WORDS, FIELD(env.custom)},
    {"exec.env.allowlist", CONF_WORDS, FIELD(env.allow)},
    {"exec.env.whitelist", CONF_WORDS, FIELD(env.allow)},
    {"exec.env.denylist", CONF_WORDS, FIELD(env.deny)},
    {"exec.env.blacklist", CONF_WORDS, FIELD(env.deny)},
    {"error_fatal", CONF_CHOICE, FIELD(fatal)},
    {"wait", CONF_WAIT, FIELD(wait)},
    {"function_denylist", CONF_WORDS, FIELD(denied)},
    {"function_blacklist", CONF_WORDS, FIELD(denied)},
    {"sandbox_path", CONF_TEXT, FIELD(sandbox)},
};

static int read_fields(struct conf *c, struct item *it, const char *prefix, const struct json *v,
                       struct err *e);

static int read_field(struct conf *c, struct item *it, const char *prefix, const struct json *v,
                      struct err *e)
{
    cleanup_free char *key = conf_name(prefix, v);

    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        if (strcmp(key, fields[i].key) == 0)
            return conf_store(c, fields[i].type, (char *)it + fields[i].at, v, e);
    if (strcmp(key, "exec") == 0)
        return read_fields(c, it, "exec.", v, e);
    if (strcmp(key, "exec.env") == 0)
        return read_fields(c, it, "exec.env.", v, e);
    if (strcmp(prefix, "exec.") != 0)
        return err_set(e, ERR_CONFIG, "line %u: template: there is no setting '%s'", v->line, key);
    log_printf(LOG_WARN, "line %u: template: %s has no effect here", v->line, key);
    return 0;
}

static int read_fields(struct conf *c, struct item *it, const char *prefix, const struct json *v,
                       struct err *e)
{
    int r = conf_is_block(v) ? 0 : conf_wrong(v, "a block", e);

    conf_each_block (one, v)
        json_each (field, one)
            if (r == 0 && field->kind != JSON_NULL)
                r = read_field(c, it, prefix, field, e);
    return r;
}

static bool is_id(const char *text, int64_t *ret)
{
    return go_parse_int(text, 10, ret, NULL) == 0 && *ret >= 0 && *ret < UINT32_MAX;
}

int conf_item_owner(struct item *it, struct err *e)
{
    if (it->user && *it->user) {
        const struct passwd *pw = getpwnam(it->user);
        if (pw)
            it->uid = pw->pw_uid;
        else if (!is_id(it->user, &it->uid))
            return err_set(e, ERR_CONFIG, "there is no user '%s'", it->user);
    }
    if (it->group && *it->group) {
        const struct group *gr = getgrnam(it->group);
        if (gr)
            it->gid = gr->gr_gid;
        else if (!is_id(it->group, &it->gid))
            return err_set(e, ERR_CONFIG, "there is no group '%s'", it->group);
    }
    return 0;
}

static int read_item(struct conf *c, const struct json *v, const char *variable, struct err *e)
{
    struct item *item = add(c);

    if (!item)
        return err_set(e, ERR_LIMIT, "too many templates");
    item->dest = variable;
    item->is_variable = variable != NULL;
    int r = read_fields(c, item, "", v, e);
    if (r < 0)
        return r;
    if (!item->source == !item->contents.p)
        return err_set(e, ERR_CONFIG, "line %u: template: expected either source or contents",
                       v->line);
    if (item->mode == 0) /* As upstream has it, this asks for the default. */
        item->mode = -1;
    if (!item->dest)
        return err_set(e, ERR_CONFIG, "line %u: template: destination is missing", v->line);
    if (variable && item->dest != variable)
        return err_set(e, ERR_CONFIG, "line %u: env_template has no destination", v->line);
    return conf_item_owner(item, e);
}

int conf_item_read(struct conf *c, const struct json *v, const char *variable, struct err *e)
{
    int r = 0;

    conf_each_block (one, v)
        if (r == 0)
            r = read_item(c, one, variable, e);
    return r;
}
