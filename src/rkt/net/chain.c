#include "rkt/net/chain.h"

#include <stdio.h>

#include "rkt/net/member.h"

/* The members of "runtimeConfig" that the plugin names among its capabilities, or NULL. */
static const struct json *runtime_for(struct arena *a, const struct json *plugin,
                                      const struct json *all)
{
    struct json *own = NULL;

    json_each (it, all) {
        const char *name = arena_dup(a, it->key.p, it->key.n);
        if (!name || !net_conf_capable(plugin, name))
            continue;
        own = own ?: json_obj(a);
        json_set_cstr(own, name, json_clone(a, it));
    }
    return own;
}

static int run(struct arena *a, const struct chain *c, const char *command, size_t i,
               const struct json *prev, struct json **ret, struct err *e)
{
    const struct json *plugin = c->conf->plugins[i];
    const char *type = member_cstr(a, plugin, "type");
    struct cni_call call = c->call;
    char program[PATH_MAX];

    call.command = command;
    *ret = NULL;
    int r = cni_find(call.path, type, program, e);
    if (r < 0)
        return r;
    const struct json *runtime = runtime_for(a, plugin, c->runtime);
    struct slice conf = net_conf_stdin(a, c->conf, i, prev, runtime);
    if (!conf.p || arena_failed(a))
        return err_set(e, -ENOMEM, "write the configuration for plugin %s", type);
    if (c->debug)
        fprintf(stderr, "networking: executing net-plugin %s\n", type);
    return cni_exec(a, program, &call, conf, ret, e);
}

int chain_add(struct arena *a, const struct chain *c, struct json **ret, size_t *ret_unmade,
              struct err *e)
{
    const struct json *prev = NULL;

    *ret = NULL;
    *ret_unmade = 0;
    for (size_t i = 0; i < c->conf->nplugins; i++) {
        int r = run(a, c, "ADD", i, prev, ret, e);
        if (r < 0) {
            *ret_unmade = c->conf->nplugins - i;
            return r;
        }
        prev = *ret;
    }
    return 0;
}

int chain_del(struct arena *a, const struct chain *c, const struct json *result, size_t unmade,
              struct err *e)
{
    /* Before 0.4.0 there was no such member. */
    const struct json *prev = c->conf->version < CNI_0_4_0 ? NULL : result;
    int failure = 0;

    for (size_t i = c->conf->nplugins; i-- > 0;) {
        struct json *answer;
        const bool counts = !failure && c->conf->nplugins - i > unmade;
        int r = run(a, c, "DEL", i, prev, &answer, counts ? e : NULL);
        failure = counts ? r : failure;
    }
    return failure;
}
