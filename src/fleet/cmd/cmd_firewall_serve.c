/* stead firewall serve: the service that keeps a closed firewall's rules up to date. */
#include <linux/netfilter.h>
#include <sys/stat.h>

#include "base/crc32c.h"
#include "base/log.h"
#include "base/notify.h"
#include "fleet/client/host.h"
#include "fleet/cmd/command.h"
#include "fleet/network/closed_firewall.h"
#include "fleet/network/public_ports.h"
#include "fleet/machine/found.h"
#include "net/nft.h"

/* How often the rules are updated. TCP repeats a joining machine's first connection attempts after
 * this time anyway (RFC 6298). */
#define PERIOD_S 1

struct service {
    /* The rules and the address from the last state of the fleet that could be read. */
    char *fleet_rules, *address;
    char *rules; /* The rules that are loaded, or NULL. */
    uint32_t files_digest, host_digest;
    int netfilter_fd;
};

static void replace(char **text, const char *by)
{
    free(*text);
    *text = xstrdup(by);
}

/* Returns a digest that changes when one of the input files is replaced. None of them is edited in
 * place. */
static uint32_t digest_of_files(void)
{
    static const char *const paths[] = {ROSTER_FILE, STATE_FILE, CLOSED_MARK_FILE,
                                        FLANNEL_STATE_FILE};
    uint32_t digest = 0;

    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        struct stat st = {0};
        (void)stat(paths[i], &st);
        digest = crc32c(digest, &st.st_ino, sizeof st.st_ino);
        digest = crc32c(digest, &st.st_mtim, sizeof st.st_mtim);
    }
    return digest;
}

static uint32_t digest_of_host(const struct closed_host *host,
                               const struct listening_socket *sockets)
{
    uint32_t digest = crc32c(0, host->uplinks, strlen(host->uplinks) + 1);

    digest = crc32c(digest, host->address, strlen(host->address));
    for (; sockets; sockets = sockets->next)
        digest = crc32c(digest, &sockets->inode, sizeof sockets->inode);
    return digest;
}

/* A damaged file must neither open the firewall, nor keep the rules from following SSH. Returns 0,
 * 1 if the firewall is no longer wanted, or a failure. */
static int read_fleet(struct service *s, struct fleet *f, struct err *e)
{
    const char *rules = NULL;
    const int r = fleet_load(f, e);

    if (r < 0) {
        if (!s->fleet_rules && fleet_read_file(f, CLOSED_SAVED_FILE, &rules, NULL) == 0 && *rules)
            replace(&s->fleet_rules, rules);
        if (s->fleet_rules)
            log_warn("firewall", "the last rules stay in use", LOG_STR("error", e->msg));
        return s->fleet_rules ? 0 : r;
    }
    if (f->stage == STAGE_NONE || !closed_is_wanted(f))
        return closed_remove_table(f, e) ?: 1;
    rules = closed_rules_of_fleet(&f->a, &f->roster, &f->self,
                                  fleet_read_record(f, FLANNEL_STATE_FILE));
    replace(&s->fleet_rules, rules);
    replace(&s->address, f->self.address);
    if (fleet_write_file(f, CLOSED_SAVED_FILE, rules, 0600, NULL, e) < 0)
        log_warn("firewall", "the rules are not saved", LOG_STR("error", e->msg));
    return 0;
}

static void on_rule(void *found, const struct nlmsghdr *h)
{
    *(bool *)found = true;
}

/* Whether the firewall's table still exists. Loading the usual /etc/nftables.conf deletes all
 * tables. */
static bool is_loaded(const struct service *s)
{
    bool found = false;

    return nft_dump_on(s->netfilter_fd, NFT_MSG_GETRULE, NFPROTO_INET, CLOSED_TABLE, "input",
                       on_rule, &found) == 0 &&
           found;
}

static int load_rules(struct service *s, struct fleet *f, const struct closed_host *host,
                      struct err *e)
{
    const char *rules = text_fmt(&f->a, "%s%s", s->fleet_rules, closed_rules_of_host(&f->a, host));

    if (s->rules && strcmp(s->rules, rules) == 0 && is_loaded(s))
        return 0;
    const int r = closed_load(f, rules, e);
    if (r < 0)
        return r;
    log_info("firewall", "loaded the rules", LOG_STR("found_ports", host->ports));
    replace(&s->rules, rules);
    return 0;
}

/* Brings the rules up to date. Returns 0, 1 if the firewall is no longer wanted, or a failure. */
static int follow(struct service *s, struct err *e)
{
    cleanup_fleet struct fleet f;
    const struct listening_socket *sockets = NULL;
    const uint32_t files_digest = digest_of_files();
    const bool files_differ = !s->rules || files_digest != s->files_digest;
    struct closed_host host = {"", "", ""};
    bool has_address = false;

    fleet_init(&f);
    int r = files_differ ? read_fleet(s, &f, e) : 0;
    const char *address = s->address ?: "";
    r = r ?: host_find_uplinks(&f, address, &host.uplinks, &has_address, e);
    r = r ?: sockets_list(&f.a, &sockets, e);
    if (r != 0)
        return r;
    host.address = has_address ? address : "";
    const uint32_t host_digest = digest_of_host(&host, sockets);
    if (files_differ || host_digest != s->host_digest || !is_loaded(s))
        r = public_ports_find(&f, sockets, &host.ports, e) ?: load_rules(s, &f, &host, e);
    s->files_digest = files_digest;
    s->host_digest = host_digest;
    return r;
}

static int run(struct fleet *unused, const void *options, char **args, struct err *e)
{
    struct service s = {.netfilter_fd = nl_open(NETLINK_NETFILTER)};

    if (s.netfilter_fd < 0)
        return err_set(e, s.netfilter_fd, "open netlink");
    int r = follow(&s, e);
    if (r >= 0)
        notify_tell(NOTIFY_READY);
    while (r == 0) {
        sleep(PERIOD_S);
        r = follow(&s, e);
    }
    if (r < 0)
        notify_problem(e->msg);
    else
        log_info("firewall", "the firewall is open, as the settings say");
    close(s.netfilter_fd);
    free(s.rules);
    free(s.fleet_rules);
    free(s.address);
    return MIN(r, 0);
}

const struct command command_firewall_serve = {
    "firewall serve",
    .help = "Runs the service stead-firewall, which '--close-firewall' starts. It follows the "
            "fleet's machines, and the ports of SSH and of the load balancer.\n",
    .run = run,
};
