/* The rules are two policies that precede all zones (firewalld.policy(5)). A zone for the fleet's
 * networks would take them out of the zone that allows SSH. */
#include "fleet/firewall/script.h"

#define INPUT_FILE   "/etc/firewalld/policies/stead-input.xml"
#define FORWARD_FILE "/etc/firewalld/policies/stead-forward.xml"
/* This file has a line "ZONE NETWORK" for each source that stead has added. */
#define SOURCES_FILE "/etc/firewalld/stead-sources"

/* This script stops if firewalld has changes that are not permanent. A new policy needs a reload,
 * which would drop them. */
static const char guard[] =
    "firewall-cmd --state\n"
    "settings() {\n"
    "    for kind in zones policies; do firewall-cmd \"$@\" --list-all-$kind; done |\n"
    "        sed '/interfaces:/d; s/ (.*//'\n"
    "}\n"
    "if [ \"$(settings)\" != \"$(settings --permanent)\" ]; then\n"
    "    echo \"firewalld's runtime and permanent settings differ, so a reload could close a "
    "port.\" >&2\n"
    "    echo \"First type 'firewall-cmd --runtime-to-permanent' or 'firewall-cmd --reload'.\" "
    ">&2\n"
    "    exit 1\n"
    "fi\n";

/* This script takes back the sources that the last run has added, unless the operator has moved
 * them since. firewall-cmd exits with 2 for a network that is in no zone. */
static const char unbind_pods[] =
    "default=$(firewall-cmd --get-default-zone)\n"
    "find_zone() {\n"
    "    zone=$(firewall-cmd --permanent --get-zone-of-source \"$1\" 2>&1) && return\n"
    "    [ $? = 2 ] || { echo \"$zone\" >&2; exit 1; }\n"
    "    zone=\n"
    "}\n"
    "touch " SOURCES_FILE "\n"
    "unbound=\n"
    "while read -r added_to network; do\n"
    "    find_zone \"$network\"\n"
    "    [ \"$zone\" = \"$added_to\" ] || continue\n"
    "    firewall-cmd --permanent --zone \"$zone\" --remove-source \"$network\" >/dev/null\n"
    "    unbound=\"$unbound $network\"\n"
    "done <" SOURCES_FILE "\n"
    "rm " SOURCES_FILE "\n";

/* firewalld 2 applies no policy between two interfaces that are bound to no zone, such as the pods'
 * bridge and flannel's device. So a network of pods becomes a source of the default zone. Where
 * other zones are active, it could override them, so there the operator has to choose. A source
 * that the last run had added stays, and follows the default zone. */
static const char bind_pods[] =
    "zones=$(firewall-cmd --list-all-zones && firewall-cmd --permanent --list-all-zones)\n"
    "others=$(echo \"$zones\" | sed -En '/^[^ ]/h; /^  (interfaces|sources): ./{g; p}' |\n"
    "    sed \"s/ .*//; \\,^$default\\$,d\")\n"
    "bind_pods() {\n"
    "    find_zone \"$1\"\n"
    "    [ -z \"$zone\" ] || return 0\n"
    "    if [ -z \"$others\" ] || echo \"$unbound\" | grep -qwF \"$1\"; then\n"
    "        echo \"$default $1\" >>" SOURCES_FILE "\n"
    "        firewall-cmd --permanent --zone \"$default\" --add-source \"$1\" >/dev/null\n"
    "        return\n"
    "    fi\n"
    "    echo \"warning: firewalld 2 forwards the pods' traffic only if they are in a zone.\" >&2\n"
    "    echo \"You have several. Unless one has the pods' interfaces, choose one:\" >&2\n"
    "    echo \"  firewall-cmd --permanent --zone ZONE --add-source $1\" >&2\n"
    "    echo \"  firewall-cmd --reload\" >&2\n"
    "}\n";

static void print_rule(FILE *out, const struct firewall_rule *rule, uint8_t family)
{
    char text[CIDR_TEXT];

    if (rule->network.ip.family && rule->network.ip.family != family)
        return;
    fprintf(out, "  <rule family=\"ipv%d\">", family == AF_INET ? 4 : 6);
    if (rule->network.ip.family)
        fprintf(out, "<%s address=\"%s\"/>", rule->to_network ? "destination" : "source",
                cidr_text(&rule->network, text));
    if (rule->port)
        fprintf(out, "<port protocol=\"%s\" port=\"%u\"/>",
                rule->protocol == FIREWALL_TCP ? "tcp" : "udp", rule->port);
    else if (rule->protocol == FIREWALL_ICMP)
        fprintf(out, "<protocol value=\"%s\"/>", family == AF_INET ? "icmp" : "ipv6-icmp");
    else if (rule->protocol == FIREWALL_IPIP)
        fprintf(out, "<protocol value=\"4\"/>");
    fprintf(out, "<accept/></rule> <!-- %s -->\n", rule->purpose);
}

static void print_policy(const struct firewall_script *s, bool forward)
{
    const char *path = forward ? FORWARD_FILE : INPUT_FILE;

    if (!s->rules) {
        fprintf(s->out, "rm -f %s\n", path);
        return;
    }
    fprintf(s->out,
            "cat >%s.new <<END\n<policy target=\"CONTINUE\">\n"
            "  <ingress-zone name=\"ANY\"/><egress-zone name=\"%s\"/>\n",
            path, forward ? "ANY" : "HOST");
    for (const struct firewall_rule *rule = s->rules; rule; rule = rule->next) {
        if (rule->forward != forward)
            continue;
        print_rule(s->out, rule, AF_INET);
        print_rule(s->out, rule, AF_INET6);
    }
    fprintf(s->out, "</policy>\nEND\nmv %s.new %s\n", path, path);
}

static void print_sources(const struct firewall_script *s)
{
    char text[CIDR_TEXT];

    if (s->rules)
        fprintf(s->out, "%s", bind_pods);
    for (const struct firewall_rule *rule = s->rules; rule; rule = rule->next)
        if (rule->forward && !rule->to_network)
            fprintf(s->out, "bind_pods %s\n", cidr_text(&rule->network, text));
}

int firewall_script_firewalld(const struct firewall_script *s, struct err *e)
{
    fprintf(s->out, "%s%s", guard, unbind_pods);
    print_policy(s, false);
    print_policy(s, true);
    print_sources(s);
    fprintf(s->out, "firewall-cmd --reload\n");
    return 0;
}
