#include <arpa/inet.h>
#include <poll.h>

#include "base/clock.h"
#include "fleet/backup/backup_key.h"
#include "fleet/backup/offsite.h"
#include "fleet/client/api.h"
#include "fleet/client/host.h"
#include "fleet/cmd/command.h"
#include "fleet/cmd/invite.h"
#include "fleet/config/settings_file.h"
#include "fleet/core/address.h"
#include "fleet/kubernetes/kubernetes.h"
#include "fleet/machine/converge.h"
#include "fleet/machine/service.h"
#include "fleet/machine/standalone.h"
#include "fleet/pki/ca.h"
#include "fleet/trust/trusted.h"
#include "fleet/trust/trust.h"
#include "fleet/trust/recovery_key.h"

/* The connect timeout for the old servers. It allows for one lost packet. */
#define PROBE_MS         1500
#define HELLO_TIMEOUT_MS 5000
#define DIRECTORY_MARK   "/restored-"

struct options {
    char *name, *address, *kubernetes, *settings, *key_file;
    bool set_data_aside, force, dry_run;
};

/* clang-format off */
static const struct opt table[] = {
    OPT_STR("name", struct options, name, .arg = "NAME", .help = "this machine's name in the fleet (default: its host name)"),
    OPT_STR("address", struct options, address, .arg = "IP", .help = "where the other machines reach this one (default: an old server's address if it has one, or else its address on the default route)"),
    OPT_STR("kubernetes", struct options, kubernetes, .arg = "DIR", .help = "where this machine has Kubernetes' programs (default: as on the fleet's servers)"),
    OPT_STR("settings", struct options, settings, .arg = "FILE", .help = "a file for 'stead config load' that names the S3 store; without another argument, its newest backup is restored"),
    OPT_STR("key-file", struct options, key_file, .arg = "FILE", .help = "a file with the backup-key of an encrypted backup (default: that of --settings)"),
    OPT_BOOL("set-data-aside", struct options, set_data_aside, .help = "go on although this machine's etcd or vault has data, which then stays unused in its directory"),
    OPT_BOOL("force", struct options, force, .help = "go on although an etcd of an unknown fleet listens at an old server's address, or the backup's time is in the future"),
    OPT_DRY_RUN(struct options),
    OPT_END,
};
/* clang-format on */

/* Begins a connection. Returns its descriptor, or -1 if it has failed already. */
static int begin_connection(const char *address, uint16_t port)
{
    struct sockaddr_storage sa = address_socket(address, port);
    cleanup_close int fd = socket(sa.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0 || (connect(fd, (struct sockaddr *)&sa, sizeof sa) < 0 && errno != EINPROGRESS))
        return -1;
    return take_fd(&fd);
}

/* Waits for the connection until the deadline, and closes it. */
static bool was_accepted(int connection, uint64_t deadline_ns)
{
    cleanup_close int fd = connection;
    const uint64_t now_ns = MIN(clock_mono_ns(&clock_system), deadline_ns);
    struct pollfd p = {fd, POLLOUT};

    return fd >= 0 && poll(&p, 1, (int)((deadline_ns - now_ns) / NS_PER_MS)) == 1 &&
           p.revents == POLLOUT;
}

/* Returns 1 if the agent is a server of the fleet, 0 if not, or a failure. The names of all of a
 * fleet's CAs have its id, so it is recognized after a rotation too. */
static int serves_fleet(struct fleet *f, const char *address, const char *id, struct err *e)
{
    struct json *hello = NULL;
    const int r = api_hello(f, address, HELLO_TIMEOUT_MS, &hello, e);
    cleanup_x509 X509 *ca = r < 0 ? NULL : x509_read_pem(json_get_str(hello, "ca"));

    if (!ca)
        return r ?: ERR_MALFORMED;
    return slice_eq_str(json_get_str(hello, "role"), role_names[ROLE_SERVER]) &&
           strstr(text_copy(&f->a, x509_common_name(&f->a, ca)), id);
}

/* Checks that none of the backup's servers still runs. Two fleets with one CA would share the
 * workers, and revoke each other's leases. */
static int check_old_servers(struct fleet *f, const struct options *o, const struct roster *old,
                             struct err *e)
{
    const uint64_t deadline_ns = clock_mono_ns(&clock_system) + PROBE_MS * NS_PER_MS;
    struct probe {
        const struct machine *server;
        int agent_fd, etcd_fd;
    } probes[SERVERS_MAX];
    size_t n = 0;
    int r = 0;

    roster_each_server (m, old)
        if (n < SERVERS_MAX && host_check_address(m->address, &(struct err){0}) < 0)
            probes[n++] = (struct probe){m, begin_connection(m->address, PORT_AGENT),
                                         begin_connection(m->address, PORT_ETCD_PEER)};
    for (const struct probe *p = probes; p < probes + n; p++) {
        const struct machine *m = p->server;
        const bool agent = was_accepted(p->agent_fd, deadline_ns);
        const bool etcd = was_accepted(p->etcd_fd, deadline_ns);
        const int serves =
            agent && r == 0 ? serves_fleet(f, m->address, old->settings.id, e) : ERR_UNAVAILABLE;
        if (serves > 0)
            r = err_say(e, ERR_CONFIG,
                        "a server of this fleet still responds at %s, and a restore would make two "
                        "fleets: join that one, or first turn it off or type 'stead leave --local' "
                        "on it",
                        m->address);
        else if (r == 0 && serves < 0 && etcd && !o->force)
            r = err_say(e, ERR_CONFIG,
                        "an etcd still listens at %s, the address of the server %s: turn that "
                        "machine off or, if it is not of this fleet, give --force",
                        m->address, m->name);
        else if (r == 0 && !agent && !etcd)
            fprintf(stderr,
                    "note: the old server %s does not respond at %s. A firewall would look the "
                    "same, so make sure that it is off.\n",
                    m->name, m->address);
    }
    return r;
}

/* The name of the data directories records which backup is being restored. */
static const char *directory_prefix(struct fleet *f, const struct manifest *m)
{
    return text_fmt(&f->a, DIRECTORY_MARK "%.8s-", m->digest);
}

static int prepare_new(struct fleet *f, const struct options *o, const struct manifest *m,
                       struct err *e)
{
    const char *name = text_fmt(&f->a, "%s%s", directory_prefix(f, m), fleet_random_hex(f, 4));
    const char *address = o->address, *unused;

    roster_each_server (server, &m->roster)
        if (!address && host_check_address(server->address, e) == 0)
            address = server->address;
    f->self = (struct machine){.role = ROLE_SERVER, .key = ""};
    f->roster.settings = m->roster.settings;
    f->etcd_dir = text_fmt(&f->a, "/var/lib/stead-etcd%s", name);
    f->vault_dir = text_fmt(&f->a, "/var/lib/stead-vault%s", name);
    int r =
        host_describe(f, o->name, address, NULL, e) ?: roster_check_new(&f->roster, &f->self, e);
    if (r == 0 && !o->set_data_aside)
        r = standalone_check_unused(
            f,
            "After a restore it has the backup's data instead: choose a blank machine, or give "
            "--set-data-aside, which deletes nothing",
            e);
    return r ?: standalone_vault_dir(f, &unused, e);
}

static int prepare_again(struct fleet *f, const struct options *o, const struct manifest *m,
                         struct err *e)
{
    if (strstr(f->etcd_dir, directory_prefix(f, m)) &&
        strcmp(o->name ?: f->self.name, f->self.name) == 0 &&
        strcmp(address_canonical(&f->a, o->address ?: f->self.address), f->self.address) == 0)
        return 0;
    return err_say(e, ERR_CONFIG,
                   "'stead restore' was typed with another backup, name or address before: type "
                   "that again, or undo it with 'stead leave'");
}

static void advise_on_policy(struct fleet *f)
{
    const int64_t serial = f->roster.settings.trust.serial;
    struct err why = {0};

    if (!serial)
        return;
    printf("\nThe fleet has the backup's trust policy, with the serial %" PRId64
           ". If you have a later one, apply that,\nor the TPMs, releases and keys that you have "
           "deleted since are accepted again.\n",
           serial);
    if (trust_check_self(f, &why) < 0)
        printf("\nThis server gets no further certificates: %s.\nAdd it with 'stead trust learn "
               "--role server' to your latest policy, or else to a copy of\n" TPM_POLICY_FILE
               ", and sign and apply that.\n",
               why.msg);
}

static int print_result(struct fleet *f, const struct manifest *m, struct err *e)
{
    const char *addresses = "";
    const int r = invite_print_first(f, e);

    roster_each_server (server, &m->roster)
        addresses = text_join(&f->a, addresses, ", ", server->address);
    if (r == 0 && f->roster.n > 1)
        printf(
            "\nThe old workers come back by themselves once a server has an old server's address "
            "(%s).\nOtherwise, type 'stead move --server %s' on each. Release 0.3 lacks that "
            "command, so upgrade such a worker first.\nA worker that joined after the backup has "
            "to join "
            "again. So do all, if the certificate authority was replaced after it.\n",
            addresses, f->self.address);
    if (strcmp(f->roster.settings.issuer, m->roster.settings.issuer) != 0)
        puts("\nThe fleet has another certificate authority than the backup. Copy " CA_FILE
             " to each old worker, and give it to the clients outside the fleet.");
    recovery_key_advise(f);
    advise_on_policy(f);
    if (m->lacks_revocations)
        puts(
            "\nWARNING: The tokens and other rights that were revoked in vault while etcd was full "
            "work again.\nRevoke them again now. The old servers' audit logs show them.");
    return r;
}

/* A restore can fail after it has made this machine a member, so the repeated command has to accept
 * that stage. */
static int load(struct fleet *f, const struct goal *goal, struct err *e)
{
    const int r = converge_load(f, goal, e);

    if (r != ERR_CONFIG || f->stage != STAGE_MEMBER || !strstr(f->etcd_dir, DIRECTORY_MARK))
        return r;
    return err_say(e, r,
                   "the last restore here has finished, and 'stead token' prints the lines for the "
                   "next machines.\nIf you want another restore: %s",
                   e->msg);
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    struct restoring from = {args[0], .shares = json_arr(&f->a)};
    const struct manifest *m = &from.manifest;
    const struct goal goal = {{STAGE_RESTORING}, o->dry_run, .restoring = &from};
    cleanup_close int fetched = -1;
    struct json *settings = NULL;

    if (args[0] ? args[1] != NULL : !o->settings)
        return err_say(e, ERR_USAGE, "expected FILE; 'stead restore --help' has more");
    int r = o->settings ? settings_file_read(f, o->settings, &settings, e) : 0;
    r = r ?: backup_key_given(f, o->key_file, settings, &from.key, e);
    r = r ?: load(f, &goal, e) ?: offsite_fetch(&f->a, settings, from.key, &from.path, &fetched, e);
    r = r ?: archive_read_file(&f->a, from.path, from.key, NULL, NULL, &from.manifest, e);
    if (r < 0)
        return r;
    if (fleet_now_s() < m->time_s - CERT_BACKDATE_S && !o->force)
        return err_say(
            e, ERR_CONFIG,
            "this machine's clock is behind the time of the backup: set it, as with "
            "'timedatectl set-ntp true', or give --force if the backup's time was wrong");
    archive_warn(m);
    f->etcd_limits = m->etcd_limits;
    r = f->stage == STAGE_NONE ? prepare_new(f, o, m, e) : prepare_again(f, o, m, e);
    r = r ?: kubernetes_choose(f, o->kubernetes, e) ?: host_check_pod_network(f, f->self.address, e);
    r = r ?: trusted_check_machine(f, e);
    r = r ?: service_check_all(f, e) ?: check_old_servers(f, o, &m->roster, e);
    return r ?: converge(f, &goal, e) ?: o->dry_run ? 0 : print_result(f, m, e);
}

const struct command command_restore = {
    "restore",
    "FILE",
    "Makes this machine the first server of the fleet that 'stead backup' has saved in FILE, with "
    "its data, users and certificate authority. The old servers have to be gone. It asks for the "
    "unseal keys, or reads them from standard input, and prints the lines to type on the next "
    "machines.\n\n"
    "FILE may be s3://BUCKET/KEY, with the variables that 'stead backup --help' names. With "
    "s3://BUCKET/ or "
    "s3://BUCKET/PREFIX/, the command only lists the backups there.\n\n"
    "No data on this machine is changed or deleted. If the command is interrupted, type it again, "
    "or undo it with 'stead leave'.\n",
    COMMAND_OPTIONS(table, struct options),
    .n_arguments = -1,
    .run = run,
    .exclusive = true,
};
