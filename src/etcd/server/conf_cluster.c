/* Whether what the settings say of the cluster can be done. */
#include "etcd/cluster/cluster.h"
#include "etcd/server/conf.h"

static bool is_set(const char *text)
{
    return text && *text;
}

int etcd_conf_check_cluster(const struct etcd_conf *c, struct err *e)
{
    const char *state = is_set(c->initial_cluster_state) ? c->initial_cluster_state : "new";
    int ways = is_set(c->initial_cluster) + is_set(c->discovery) + is_set(c->discovery_token) +
               is_set(c->discovery_srv);

    if (is_set(c->proxy) && strcmp(c->proxy, "off") != 0)
        return err_set(e, ERR_CONFIG,
                       "--proxy %s serves what other members store, and there are no proxies: "
                       "this one would keep a store of its own. Let clients ask the members, or "
                       "remove it to run one",
                       c->proxy);
    if (is_set(c->discovery_token) != is_set(c->discovery_endpoints))
        return err_set(e, ERR_CONFIG,
                       "both --discovery-token and --discovery-endpoints must be set");
    if (ways > 1)
        return err_set(e, ERR_CONFIG,
                       "multiple discovery or bootstrap flags are set. Choose one of "
                       "\"initial-cluster\", \"discovery\", \"discovery-token\" or "
                       "\"discovery-srv\"");
    if (strcmp(state, "new") != 0 && strcmp(state, "existing") != 0)
        return err_set(e, ERR_CONFIG, "--initial-cluster-state '%s': expected new or existing",
                       state);
    return 0;
}

bool etcd_conf_joins(const struct etcd_conf *c)
{
    return c->initial_cluster_state && strcmp(c->initial_cluster_state, "existing") == 0;
}

size_t etcd_conf_listed_members(const struct etcd_conf *c)
{
    struct cluster list;

    if (!is_set(c->initial_cluster) || cluster_from_list(c->initial_cluster, "", &list, NULL) < 0)
        return 0;
    size_t n = list.n;
    cluster_deinit(&list);
    return n;
}

const char *etcd_conf_flag_of_others(const struct etcd_conf *c)
{
    return is_set(c->discovery)              ? "--discovery"
           : is_set(c->discovery_token)      ? "--discovery-token"
           : is_set(c->discovery_srv)        ? "--discovery-srv"
           : etcd_conf_listed_members(c) > 1 ? "--initial-cluster"
                                             : NULL;
}

bool etcd_conf_names_itself(const struct etcd_conf *c)
{
    struct cluster list;

    if (!is_set(c->initial_cluster) || cluster_from_list(c->initial_cluster, "", &list, NULL) < 0)
        return true;
    bool named = list.n != 1 || strcmp(list.members[0].name, c->name) == 0;
    cluster_deinit(&list);
    return named;
}
