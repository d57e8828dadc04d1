#include "base/clock.h"
#include "base/process.h"
#include "fleet/client/etcd.h"
#include "fleet/client/unit.h"
#include "fleet/cmd/command.h"
#include "fleet/core/balancers.h"
#include "fleet/core/pod_network.h"
#include "fleet/firewall/script.h"
#include "fleet/machine/service.h"
#include "fleet/machine/found.h"

#define LISTENERS_PREFIX "vulcand/listeners/"
/* The size limit of nft's listing. kube-proxy has some kilobytes of rules for each service. */
#define RULESET_MAX     (64u << 20)
#define LIST_TIMEOUT_NS (60 * NS_PER_S)

enum kind { NFTABLES, UFW, FIREWALLD, KINDS };
static const char *const kind_names[] = {"nftables", "ufw", "firewalld", "active", NULL};
static int (*const writers[KINDS])(const struct firewall_script *, struct err *) = {
    firewall_script_nftables, firewall_script_ufw, firewall_script_firewalld};

struct options {
    char *role, *pod_network;
    char **from, **clients, **services, **backends, **listeners;
    int kind;
    bool apply, remove, detect;
};

/* clang-format off */
static const struct opt table[] = {
    OPT_BOOL("apply", struct options, apply, .help = "run the commands instead of printing them"),
    OPT_BOOL("remove", struct options, remove, .help = "take stead's rules out again"),
    OPT_ENUM("for", struct options, kind, .choices = kind_names, .def = "active", .help = "which firewall gets the rules"),
    OPT_LIST("from", struct options, from, .arg = "CIDR,...", .help = "the networks of the fleet's machines, also of future ones (default: those that were last applied, or anywhere)"),
    OPT_LIST("clients", struct options, clients, .arg = "CIDR,...", .help = "with --from, further networks that may use the agent, etcd, vault, DNS and Kubernetes' API"),
    OPT_STR("role", struct options, role, .arg = "ROLE", .help = "worker or server, for a machine that is in no fleet yet"),
    OPT_LIST("services", struct options, services, .arg = "NAME,...", .help = "some of flannel, skydns, vulcand, locksmith and kubernetes, or none (default: the fleet's, or all but kubernetes)"),
    OPT_STR("pod-network", struct options, pod_network, .arg = "CIDR,...", .help = "the addresses of pods (default: the fleet's, or " DEFAULT_POD_NETWORK ")"),
    OPT_LIST("flannel-backend", struct options, backends, .arg = "TYPE,...", .help = "some of vxlan, wireguard, host-gw, ipip and udp (default: the fleet's, or vxlan)"),
    OPT_LIST("listeners", struct options, listeners, .arg = "PORT,...", .help = "the load balancer's public ports, or none (default: 8181 and the fleet's listeners)"),
    OPT_BOOL("detect", struct options, detect, .hidden = true, .help = "only name the active firewalls, for 'stead join --ssh'"),
    OPT_END,
};
/* clang-format on */

static bool is_none(char *const *list)
{
    return list && list[0] && !list[1] && strcmp(list[0], "none") == 0;
}

static int choose_role(struct fleet *f, const struct options *o, enum role *ret, struct err *e)
{
    *ret = f->self.role;
    if (o->role && role_parse(o->role, ret, e) < 0)
        return err_say(e, ERR_USAGE, "--role is worker or server");
    if (!o->role && f->stage == STAGE_NONE)
        return err_say(e, ERR_USAGE,
                       "this machine is in no fleet yet: give --role worker or --role server");
    if (f->stage != STAGE_NONE && *ret != f->self.role)
        return err_say(e, ERR_USAGE, "this machine is a %s: leave out --role",
                       role_names[f->self.role]);
    return 0;
}

static int choose_services(struct fleet *f, char *const *given, struct err *e)
{
    if (!given && f->stage != STAGE_NONE)
        return 0;
    struct json *chosen = f->roster.settings.services = json_arr(&f->a);
    for (const struct service *s = services; !given && s->name; s++)
        json_add(chosen, json_cstr(&f->a, s->name));
    for (char *const *name = is_none(given) ? NULL : given; name && *name; name++) {
        const struct service *s = service_find(*name);
        if (s ? !s->optional || s->part_of : strcmp(*name, "kubernetes") != 0)
            return err_say(e, ERR_USAGE, "--services: '%s' is no optional service", *name);
        json_add(chosen, json_cstr(&f->a, *name));
    }
    /* A new cluster will have all addons. */
    if (f->stage == STAGE_NONE) {
        f->roster.settings.kubernetes.addons = settings_have_kubernetes(&f->roster.settings);
        f->roster.settings.kubernetes.disabled = "";
    }
    return 0;
}

static int choose_sources(struct fleet *f, const struct options *o, struct firewall_needs *n,
                          struct err *e)
{
    int r = o->clients && !o->from ? err_say(e, ERR_USAGE, "--clients needs --from") : 0;

    for (char **text = o->from; r == 0 && text && *text; text++)
        r = firewall_add_networks(&n->machines, *text, e);
    for (char **text = o->clients; r == 0 && text && *text; text++)
        r = firewall_add_networks(&n->clients, *text, e);
    if (r < 0 || !o->from)
        return r;
    return n->machines.n ? firewall_check_covered(&n->machines, &f->roster, "--from", e)
                         : err_say(e, ERR_USAGE, "--from is empty");
}

static int add_backend(struct fleet *f, struct firewall_needs *n, const char *type, struct err *e)
{
    struct json *config = json_obj(&f->a);

    json_set_cstr(config, "Backend", text_object(&f->a, "Type", type, NULL));
    return firewall_add_backend(&f->a, n, config, e);
}

/* flannel's configuration is read from flanneld's local copy, which also works on a worker, and
 * while a firewall blocks etcd. */
static int choose_flannel(struct fleet *f, const struct options *o, struct firewall_needs *n,
                          struct err *e)
{
    const char *usual = f->stage == STAGE_NONE ? DEFAULT_POD_NETWORK : n->settings->pod_network,
               *text = "";
    struct json *state = NULL, *config = NULL;

    if (!settings_have_service(n->settings, "flannel"))
        return o->backends || o->pod_network
                   ? err_say(e, ERR_USAGE, "--flannel-backend and --pod-network need flannel")
                   : 0;
    int r = firewall_add_networks(&n->pods, o->pod_network ?: usual, e);
    for (char **type = o->backends; r == 0 && type && *type; type++)
        r = add_backend(f, n, *type, e);
    if (r < 0 || o->backends)
        return r;
    if (f->stage != STAGE_MEMBER)
        return add_backend(f, n, pod_network_backend(n->settings), e);
    r = fleet_read_file(f, FLANNEL_STATE_FILE, &text, e)
            ?: json_parse_object(&f->a, slice_str(text), &state, e);
    r = r ?: json_parse_object(&f->a, json_get_str(state, "config"), &config, e);
    r = r ?: firewall_add_backend(&f->a, n, config, e);
    return r < 0 ? err_wrap(e, ERR_CONFIG, "give --flannel-backend, because the fleet's is unknown")
                 : 0;
}

static int choose_listeners(struct fleet *f, char *const *given, struct firewall_needs *n,
                            struct err *e)
{
    __attribute__((cleanup(key_tree_deinit))) struct key_tree keys = {0};
    struct kv *kv = NULL;

    n->named = f->stage != STAGE_NONE && balancers_name(n->settings, f->self.name);
    if ((n->role != ROLE_SERVER && !n->named) || !settings_have_service(n->settings, "vulcand"))
        return given ? err_say(e, ERR_USAGE, "--listeners is for a server with vulcand") : 0;
    int r = given ? 0 : firewall_add_default_listener(&f->a, n, e);
    for (char *const *port = is_none(given) ? NULL : given; r == 0 && port && *port; port++)
        r = firewall_add_port(&n->listeners, *port, e);
    if (given || f->stage != STAGE_MEMBER)
        return r;
    f->etcd_cert = n->named ? PKI_DIR "/vulcand.pem" : NULL;
    r = r ?: etcd_connect(f, &kv, e) ?: kv_list(kv, SLICE_LIT(LISTENERS_PREFIX), &keys, e);
    key_tree_for_prefix (entry, &keys, SLICE_LIT(LISTENERS_PREFIX)) {
        struct json *listener = NULL;
        r = r ?: json_parse_object(&f->a, key_entry_value(entry), &listener, e);
        r = r ?: firewall_add_listener(&f->a, n, listener, e);
    }
    return r < 0 ? err_wrap(e, ERR_CONFIG, "give --listeners, because the fleet's cannot be read")
                 : 0;
}

static int choose_rules(struct fleet *f, const struct options *o, const struct firewall_rule **ret,
                        struct err *e)
{
    struct firewall_needs n = {.settings = &f->roster.settings};

    if (o->remove && (o->role || o->pod_network || o->from || o->clients || o->services ||
                      o->backends || o->listeners))
        return err_say(e, ERR_USAGE, "--remove takes only --apply and --for");
    if (o->remove)
        return 0;
    int r = fleet_load(f, e) ?: choose_role(f, o, &n.role, e) ?: choose_services(f, o->services, e);
    r = r ?: choose_sources(f, o, &n, e) ?: choose_flannel(f, o, &n, e);
    r = r ?: firewall_check_families(&n, e) ?: choose_listeners(f, o->listeners, &n, e);
    if (r == 0)
        *ret = firewall_rules(&f->a, &n);
    return r;
}

static bool has_line(struct fleet *f, const char *path, const char *start)
{
    const char *text = "";

    return fleet_read_file(f, path, &text, NULL) == 0 &&
           strstr(text_fmt(&f->a, "\n%s", text), text_fmt(&f->a, "\n%s", start));
}

/* Lists the chains of nftables. If nft is not installed, there are taken to be none. */
static int survey(struct fleet *f, struct firewall_survey *ret, struct err *e)
{
    const struct process_conf nft = {
        (const char *const[]){"nft", "--json", "--terse", "list", "ruleset", NULL},
        .output = PROCESS_CAPTURE_STDOUT};
    cleanup_buf struct buf out = {.max = RULESET_MAX};
    struct process_result result;
    const int r = process_run(&nft, &(struct process_limits){LIST_TIMEOUT_NS}, &out, &result, e);

    if (r < 0)
        return r == -ENOENT ? 0 : r;
    if (result.status || result.truncated)
        return err_say(e, ERR_CONFIG, "'nft list ruleset' has failed");
    return firewall_survey(&f->a, buf_slice(&out), ret, e);
}

/* A packet has to pass every firewall, so all that are active get the rules. */
static int choose_kinds(struct fleet *f, int kind, bool ret[static KINDS],
                        struct firewall_survey *ret_found, struct err *e)
{
    struct firewall_survey found = {0};

    if (kind == UFW || kind == FIREWALLD) {
        ret[kind] = true;
        return 0;
    }
    const int r = survey(f, &found, e) ?: unit_is_running(f, "firewalld", e);
    if (r < 0)
        return r;
    *ret_found = found;
    ret[NFTABLES] = found.chains != NULL;
    if (kind == NFTABLES)
        return found.chains ? 0
                            : err_say(e, ERR_CONFIG,
                                      "no input or forward chain of nftables drops by default: "
                                      "load your ruleset first");
    ret[FIREWALLD] = r > 0;
    ret[UFW] = has_line(f, "/etc/ufw/ufw.conf", "ENABLED=yes");
    return 0;
}

static int print_active(struct fleet *f, struct err *e)
{
    struct firewall_survey found = {0};
    bool active[KINDS] = {0};
    const char *names = "";
    const int r = choose_kinds(f, KINDS, active, &found, e);

    for (size_t i = 0; i < KINDS; i++)
        if (active[i])
            names = text_join(&f->a, names, " and ", kind_names[i]);
    puts(!*names && found.iptables_drops ? "iptables" : names);
    return r;
}

static int check_kinds(int kind, const bool chosen[static KINDS],
                       const struct firewall_survey *found, struct err *e)
{
    if (kind == KINDS && found->iptables_drops && !chosen[UFW] && !chosen[FIREWALLD])
        return err_say(e, ERR_CONFIG,
                       "iptables drops packets, and stead cannot add rules to it; '--for ufw' "
                       "prints what to open");
    if (!chosen[NFTABLES] && !chosen[UFW] && !chosen[FIREWALLD])
        return err_say(e, ERR_CONFIG,
                       "found neither ufw, firewalld nor a chain of nftables that drops by "
                       "default; --for names a firewall that is still off. A fleet can also close "
                       "its own: see 'stead init --help'");
    return 0;
}

static int apply(const char *script, struct err *e)
{
    const struct process_conf sh = {(const char *const[]){"sh", NULL}, .input = slice_str(script),
                                    .output = PROCESS_OUTPUT_TO_STDERR};
    struct process_result result;
    const int r = process_run(&sh, &(struct process_limits){PROCESS_NO_TIMEOUT}, NULL, &result, e);

    if (r == 0 && result.status)
        return err_say(e, ERR_CONFIG, "a command has failed, so the rules may be incomplete");
    return r;
}

static char **words_of(struct arena *a, const struct json *array)
{
    char **words =
        array && array->n ? (char **)arena_alloc(a, (array->n + 1) * sizeof *words) : NULL;
    size_t n = 0;

    if (!words)
        return NULL;
    json_each (word, array)
        words[n++] = arena_dup(a, word->text.p, word->text.n);
    words[n] = NULL;
    return words;
}

static struct json *array_of(struct arena *a, char *const *words)
{
    struct json *array = json_arr(a);

    for (; words && *words; words++)
        json_add(array, json_cstr(a, *words));
    return array;
}

/* Takes missing options from the last run. The command is run again for each new listener, and must
 * not then open the ports to everybody. */
static int recall_last_run(struct fleet *f, struct options *o, struct err *e)
{
    struct json *last = NULL;
    const char *listeners = "";
    const int r = o->remove ? -ENOENT : fleet_read_json(f, FIREWALL_STATE_FILE, &last, e);

    /* With --from, a damaged state file is no error: the run does not need it, and replaces it. */
    if (r < 0)
        return r == -ENOENT || o->from ? 0 : err_say(e, r, "%s; give --from again", e->msg);
    json_each (port, json_get(last, "listeners"))
        listeners = text_join(&f->a, listeners, ",", text_copy(&f->a, port->text));
    if (*listeners && !o->listeners)
        fprintf(stderr,
                "Warning: the last run had --listeners %s, and this one opens all of the fleet's "
                "listeners. Give the option again to keep your choice.\n",
                listeners);
    if (o->from)
        return 0;
    o->from = words_of(&f->a, json_get(last, "from"));
    o->clients = o->clients ?: words_of(&f->a, json_get(last, "clients"));
    return 0;
}

static bool opens_wireguard(const struct firewall_rule *rule)
{
    while (rule && !(rule->protocol == FIREWALL_UDP && rule->port == PORT_WIREGUARD))
        rule = rule->next;
    return rule != NULL;
}

static int remember_run(struct fleet *f, const struct options *o, const struct firewall_rule *rules,
                        struct err *e)
{
    struct json *last = json_obj(&f->a);

    /* The state file is written even without --from, because it tells `stead join --ssh` that the
     * rules were applied. */
    if (o->remove)
        return fleet_remove_file(FIREWALL_STATE_FILE, e);
    json_set_cstr(last, "from", array_of(&f->a, o->from));
    json_set_cstr(last, "clients", array_of(&f->a, o->clients));
    json_set_cstr(last, "listeners", array_of(&f->a, o->listeners));
    json_set_cstr(last, "balancer",
                  json_bool(&f->a, f->stage != STAGE_NONE &&
                                       balancers_name(&f->roster.settings, f->self.name)));
    json_set_cstr(last, "wireguard", json_bool(&f->a, opens_wireguard(rules)));
    json_set_cstr(last, "kubernetes",
                  json_bool(&f->a, settings_have_kubernetes(&f->roster.settings)));
    return fleet_write_file(f, FIREWALL_STATE_FILE, text_copy(&f->a, json_text(&f->a, last)), 0644,
                            NULL, e);
}

/* The write callback of a custom stream. A stream of open_memstream would lose text without an
 * error when it runs out of memory. */
static ssize_t append_to_buf(void *buf, const char *text, size_t n)
{
    return buf_append(buf, text, n) < 0 ? 0 : (ssize_t)n;
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    struct options given = *(const struct options *)options, *o = &given;
    struct firewall_script s = {&f->a};
    struct firewall_survey found = {0};
    cleanup_buf struct buf written = {.max = RULESET_MAX};
    const char *names = "";
    bool chosen[KINDS] = {0};

    /* After su and under cron, root's PATH lacks the directory of nft and ufw. */
    setenv("PATH", text_fmt(&f->a, "%s:/usr/sbin", getenv("PATH") ?: "/usr/bin"), 1);
    if (o->detect)
        return print_active(f, e);
    /* This command has its own lock, because a join that holds the usual lock may be waiting for
     * these very rules. */
    cleanup_close int lock = fleet_lock("firewall", 0, e);
    int r = MIN(lock, 0) ?: recall_last_run(f, o, e) ?: choose_rules(f, o, &s.rules, e);
    r = r ?: choose_kinds(f, o->kind, chosen, &found, e) ?: check_kinds(o->kind, chosen, &found, e);
    if (r < 0)
        return r;
    s.chains = found.chains;
    if (!(s.out = fopencookie(&written, "w", (cookie_io_functions_t){.write = append_to_buf})))
        return err_set(e, -errno, "write the commands");
    fprintf(s.out, "#!/bin/sh\nset -e\n");
    for (size_t i = 0; r == 0 && i < KINDS; i++) {
        if (!chosen[i])
            continue;
        names = text_join(&f->a, names, " and ", kind_names[i]);
        r = writers[i](&s, e);
    }
    const bool cut = ferror(s.out);
    if (fclose(s.out) != 0 || cut)
        return err_set(e, -ENOBUFS, "write the commands");
    const char *script = text_copy(&f->a, buf_slice(&written));
    if (r == 0 && o->apply)
        r = apply(script, e) ?: remember_run(f, o, s.rules, e);
    if (r < 0)
        return r;
    if (o->apply)
        printf("The fleet's rules are %s %s.\n", o->remove ? "removed from" : "in", names);
    else
        printf("%s", script);
    if (s.rules && f->stage == STAGE_NONE)
        fprintf(stderr, "Type this again once the machine is in a fleet, whose networks and "
                        "listeners may differ.\n");
    if (s.rules && found.output_drops)
        fprintf(stderr, "Warning: an output chain drops by default, and stead adds no rules to it. "
                        "It has to accept packets to loopback, the fleet's machines and pods.\n");
    if (s.rules && !o->from)
        fprintf(stderr, "Warning: without --from, anybody may connect to these ports, and send "
                        "packets to pods.\n");
    /* The suggested command prints a newline first, because the last line of nftables.conf may lack
     * one. */
    if (s.rules && chosen[NFTABLES] && !has_line(f, "/etc/nftables.conf", FIREWALL_NFT_INCLUDE))
        fprintf(stderr,
                "To keep the rules after a reboot, type:\n  printf '\\n" FIREWALL_NFT_INCLUDE
                "\\n' >>/etc/nftables.conf\n");
    return 0;
}

const struct command command_firewall = {
    "firewall",
    .help = "Prints the commands that let a fleet's traffic through this machine's firewall: "
            "nftables, ufw or firewalld. "
            "Before 'stead init' or 'stead join', give --role.\n\n"
            "The rules only accept, and no firewall is turned on, so SSH stays as it is. They "
            "replace those of the last run. "
            "Type the command again after adding a listener to the load balancer.\n",
    COMMAND_OPTIONS(table, struct options),
    .run = run,
};
