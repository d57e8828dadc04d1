#include "rkt/net/plugins/ipam.h"

#include "rkt/net/member.h"

static const char *type_of(struct plugin_call *c)
{
    return member_cstr(&c->a, member(c->conf, "ipam"), "type");
}

bool ipam_wanted(const struct plugin_call *c)
{
    return member_str(member(c->conf, "ipam"), "type").n > 0;
}

static int run(struct plugin_call *c, struct json **ret, struct err *e)
{
    const char *type = type_of(c);
    char program[PATH_MAX];

    if (!type[0] || strchr(type, '/'))
        return err_set(e, ERR_CONFIG, "\"ipam\": \"type\": expected the name of a plugin");
    c->env.wait_ms = CNI_WAIT_MS * 3 / 4; /* before we are killed ourselves, and it stays behind */
    int r = cni_find(c->env.path, type, program, e);
    return r < 0 ? r : cni_exec(&c->a, program, &c->env, c->text, ret, e);
}

int ipam_add(struct plugin_call *c, struct cni_result *result, struct err *e)
{
    struct json *answer;
    int r = run(c, &answer, e);

    if (r == 0)
        r = cni_result_decode(&c->a, answer, result, e);
    if (r == 0 && result->nips == 0)
        r = err_set(e, ERR_UNAVAILABLE, "IPAM plugin returned missing IP config");
    return r;
}

int ipam_del(struct plugin_call *c, struct err *e)
{
    struct json *answer;

    return ipam_wanted(c) ? run(c, &answer, e) : 0;
}

int ipam_check(struct plugin_call *c, struct err *e)
{
    return ipam_del(c, e); /* the command is in the environment */
}
