/*
 * All CNI plugins are one program, so that they share one copy of the C library. The name under
 * which it is executed chooses the plugin.
 *
 * A renamed copy has the same bytes whichever plugin was copied, so its new name and the network's
 * configuration have to tell. If they do not, the call is refused, because the wrong plugin would
 * silently make another kind of network.
 */
#include "rkt/net/member.h"
#include "rkt/net/plugins/plugin.h"

static const struct {
    const char *name;
    const struct plugin *plugin;
} plugins[] = {
    {"bridge", &plugin_bridge},         {"flannel", &plugin_flannel},
    {"host-local", &plugin_host_local}, {"loopback", &plugin_loopback},
    {"portmap", &plugin_portmap},       {"ptp", &plugin_ptp},
};

/* Only one plugin reads each of these keys of a configuration. */
static const struct {
    const char *key;
    const struct plugin *plugin;
} own_keys[] = {
    {"delegate", &plugin_flannel},   {"subnetFile", &plugin_flannel},
    {"bridge", &plugin_bridge},      {"isDefaultGateway", &plugin_bridge},
    {"isGateway", &plugin_bridge},   {"forceAddress", &plugin_bridge},
    {"hairpinMode", &plugin_bridge}, {"promiscMode", &plugin_bridge},
};

/* Each of the functions that find a plugin returns NULL if it cannot tell. */

static const struct plugin *find_by_name(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(plugins); i++)
        if (strcmp(name, plugins[i].name) == 0)
            return plugins[i].plugin;
    return NULL;
}

/* Finds the plugin in a name such as "stead-bridge" or "ptp.orig". */
static const struct plugin *find_by_part_of_name(const char *name)
{
    const struct plugin *found = NULL;

    for (size_t i = 0; i < ARRAY_LEN(plugins); i++) {
        if (!strcasestr(name, plugins[i].name))
            continue;
        if (found)
            return NULL;
        found = plugins[i].plugin;
    }
    return found;
}

static const struct plugin *find_by_keys(const struct json *conf)
{
    for (size_t i = 0; i < ARRAY_LEN(own_keys); i++)
        if (member(conf, own_keys[i].key))
            return own_keys[i].plugin;
    const bool takes_ports = member(member(conf, "capabilities"), "portMappings") != NULL;
    return takes_ports && !member(conf, "ipam") ? &plugin_portmap : NULL;
}

/* Returns the name of the program's file, behind any symbolic links, or "". The caller frees it. */
static char *own_file_name(void)
{
    cleanup_free char *path = realpath("/proc/self/exe", NULL);

    return xstrdup(path ? strrchr(path, '/') + 1 : "");
}

/* The result does not depend on the command or on prevResult, so that the plugin which has added a
 * pod also deletes it. */
static const struct plugin *find_renamed(struct plugin_call *c, struct err *e)
{
    const char *name = program_invocation_short_name;
    const char *type = member_cstr(&c->a, c->conf, "type");
    const struct json *ipam = member(c->conf, "ipam");
    cleanup_free char *file = own_file_name();
    const struct plugin *plugin = find_by_name(file);

    /* host-local is the only plugin that manages addresses. */
    if (!plugin && ipam && slice_eq_str(member_str(ipam, "type"), name))
        plugin = &plugin_host_local;
    plugin = plugin ?: find_by_part_of_name(file) ?: find_by_part_of_name(name);
    if (!plugin && strcmp(type, name) == 0)
        plugin = find_by_keys(c->conf);
    /* A script with a plugin's name may run the copy. With "ipam", that script could stand for
     * either of the two plugins that get this configuration. */
    if (!plugin && !ipam)
        plugin = find_by_name(type);
    if (!plugin)
        err_say(
            e, ERR_CONFIG,
            "cannot tell which of stead's CNI plugins \"%s\" is a copy of: give the copy a name "
            "that contains the plugin's, such as \"my-ptp\", and make \"%s\" a symbolic link to it",
            name, name);
    return plugin;
}

static int add_renamed(struct plugin_call *c, struct cni_result *result, struct err *e)
{
    const struct plugin *plugin = find_renamed(c, e);

    return plugin ? plugin->add(c, result, e) : ERR_CONFIG;
}

static int del_renamed(struct plugin_call *c, struct err *e)
{
    const struct plugin *plugin = find_renamed(c, e);

    return plugin ? plugin->del(c, e) : ERR_CONFIG;
}

static int check_renamed(struct plugin_call *c, struct err *e)
{
    const struct plugin *plugin = find_renamed(c, e);

    return plugin ? plugin->check(c, e) : ERR_CONFIG;
}

int main(void)
{
    static const struct plugin renamed = {add_renamed, del_renamed, check_renamed};

    return plugin_main(find_by_name(program_invocation_short_name) ?: &renamed);
}
