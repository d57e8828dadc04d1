/* Functions of upstream that are not here say why. */
#include "consul-template/funcs.h"

static int call_consul(struct template_call *c)
{
    return template_fail(c, ERR_CONFIG,
                         "it asks Consul, which is not spoken here; key, ls and tree read etcd");
}

static int call_nomad(struct template_call *c)
{
    return template_fail(c, ERR_CONFIG, "it asks Nomad, which is not spoken here");
}

#define CONSUL(name) {name, "..." VALUE_ANY, call_consul}
#define NOMAD(name)  {name, "..." VALUE_ANY, call_nomad}
const struct template_func foreign_funcs[] = {
    CONSUL("service"),
    CONSUL("services"),
    CONSUL("node"),
    CONSUL("nodes"),
    CONSUL("datacenters"),
    CONSUL("connect"),
    CONSUL("caLeaf"),
    CONSUL("caRoots"),
    CONSUL("partitions"),
    CONSUL("peerings"),
    CONSUL("exportedServices"),
    CONSUL("importedServices"),
    CONSUL("byTag"),
    CONSUL("byPort"),
    CONSUL("byMeta"),
    NOMAD("nomadService"),
    NOMAD("nomadServices"),
    NOMAD("nomadVar"),
    NOMAD("nomadVarList"),
    NOMAD("nomadVarListSafe"),
    NOMAD("nomadVarExists"),
    {NULL},
};
