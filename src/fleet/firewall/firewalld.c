/* The rules are two policies that precede all zones (firewalld.policy(5)). A zone for the fleet's
 * networks would take them out of the zone that allows SSH. */
#include "fleet/firewall/script.h"

#define INPUT_FILE   "/etc/firewalld/policies/stead-input.xml"
#define FORWARD_FILE "/etc/firewalld/policies/stead-forward.xml"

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

/* firewalld 2 applies no policy between two interfaces that are bound to no zone, such as the pods'
 * bridge and flannel's device. So the pods' networks are bound to the default zone, which they are
 * in anyway, unless the operator has bound them to another. The policy's file lists them. */
static const char unbind_pods[] =
    "zone=$(firewall-cmd --get-default-zone)\n"
    "pods() {\n"
    "    [ ! -e " FORWARD_FILE " ] ||\n"
    "        sed -n 's/.*<source address=\"\\([^\"]*\\)\".*/\\1/p' " FORWARD_FILE "\n"
    "}\n"
    "for network in $(pods); do\n"
    "    ! firewall-cmd -q --permanent --zone \"$zone\" --query-source \"$network\" ||\n"
    "        firewall-cmd -q --permanent --zone \"$zone\" --remove-source \"$network\"\n"
    "done\n";
static const char bind_pods[] =
    "for network in $(pods); do\n"
    "    firewall-cmd --permanent --get-zone-of-source \"$network\" >/dev/null 2>&1 ||\n"
    "        firewall-cmd -q --permanent --zone \"$zone\" --add-source \"$network\"\n"
    "done\n";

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

int firewall_script_firewalld(const struct firewall_script *s, struct err *e)
{
    fprintf(s->out, "%s%s", guard, unbind_pods);
    print_policy(s, false);
    print_policy(s, true);
    fprintf(s->out, "%sfirewall-cmd --reload\n", bind_pods);
    return 0;
}
