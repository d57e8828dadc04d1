/* conf_registration: the block service_registration. */
#include "kube/pod.h"
#include "vault/server/conf_internal.h"

static const struct conf_key keys[] = {
    {"namespace", V_STR, offsetof(struct server_conf, registration.namespace)},
    {"pod_name", V_STR, offsetof(struct server_conf, registration.pod)},
    {NULL, V_SKIP, 0},
};

static int take_name(const char *key, const char *variable, const char **name, struct err *e)
{
    const char *value = getenv(variable);

    if (value && *value)
        *name = value;
    return kube_is_name(slice_str(*name))
               ? 0
               : err_say(e, ERR_CONFIG, "expected a valid name in %s or %s", key, variable);
}

int conf_take_registration(struct server_conf *c, const char *file, const struct json *kind,
                           struct err *e)
{
    struct slice server;

    if (!slice_eq_str(kind->key, "kubernetes"))
        return err_say(e, ERR_CONFIG, "only the type \"kubernetes\" is supported");
    int r = conf_take_keys(c, file, keys, kind, c, e);
    if (r == 0)
        r = take_name("namespace", "VAULT_K8S_NAMESPACE", &c->registration.namespace, e);
    if (r == 0)
        r = take_name("pod_name", "VAULT_K8S_POD_NAME", &c->registration.pod, e);
    if (r == 0)
        r = kube_pod_server(&c->arena, &server, e);
    c->registration.enabled = r == 0;
    return r;
}
