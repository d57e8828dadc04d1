#include "stead/up.h"

#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <sys/wait.h>

#include "base/client_env.h"
#include "base/clock.h"
#include "base/notify.h"
#include "base/opt.h"
#include "base/process.h"
#include "stead/instances.h"
#include "stead/port.h"
#include "stead/readiness.h"

#define STOP_GRACE_MS 10000 /* from SIGTERM to SIGKILL */
#define KILL_EVERY_MS 20    /* ... which is sent again to what was started meanwhile */

static const struct opt up_opts[] = {
    OPT_STR("dir", struct up_conf, dir, .arg = "DIR",
            .help = "where the services keep their data (default /var/lib/stead for root, else "
                    "~/.local/share/stead)"),
    OPT_STR("client-url", struct up_conf, client_url, .def = "http://127.0.0.1:2379", .arg = "URL",
            .help = "where etcd serves its clients"),
    OPT_STR("peer-url", struct up_conf, peer_url, .def = "http://127.0.0.1:2380", .arg = "URL",
            .help = "the name etcd's member goes by among members"),
    OPT_STR("vault-addr", struct up_conf, vault_addr, .arg = "URL",
            .help = "where vault serves (default http://127.0.0.1:8200); written into its settings "
                    "at the first start"),
    OPT_U64(
        "members", struct up_conf, members, .def = "1", .min = 1, .max = MEMBERS_MAX, .arg = "N",
        .help =
            "members of etcd, as a cluster on this machine: the second serves two ports above the "
            "first, and so on"),
    OPT_LIST("services", struct up_conf, services, .arg = "NAME,...",
             .help = "which services to bring up (default: all)"),
    OPT_ENUM("log-level", struct up_conf, log_level, .def = "warn", .choices = service_log_levels,
             .help = "what the services log"),
    OPT_END};

struct up {
    struct up_conf conf;
    struct instances chosen;
    int signal_fd;
    int ready_fd;     /* services say there that they serve */
    char *ready_name; /* what they know it by */
    bool told;        /* our own service manager knows that all of them do */
    bool stopping;
    uint64_t kill_at_ms; /* while stopping */
};

static uint64_t now_ms(void)
{
    return clock_mono_ns(&clock_system) / NS_PER_MS;
}

/* ---- the data directories ---- */

static int default_dir(char **ret, struct err *e)
{
    const char *home = getenv("HOME");

    if (geteuid() != 0 && (!home || !*home))
        return err_set(e, ERR_USAGE, "--dir is needed: HOME is not set");
    *ret = geteuid() == 0 ? xstrdup("/var/lib/stead") : xasprintf("%s/.local/share/stead", home);
    return 0;
}

/* ---- one service ---- */

static void tell_about(const struct up *u, size_t i)
{
    const struct instance *x = &u->chosen.all[i];

    printf("%s  %s\n    %s\n    data  %s\n    try   ", x->row->program, x->url, x->row->what,
           x->data_dir);
    /* The fleet's authority does not know this server. The file adds nothing to http://. */
    if (client_env_path() && strncmp(x->url, "https:", 6) == 0)
        printf("%s= ", CLIENT_ENV_VARIABLE);
    const char *place = strstr(x->row->try_this, "%s");
    printf("%.*s%s%s\n", (int)(place - x->row->try_this), x->row->try_this, x->url, place + 2);
    fflush(stdout);
}

static size_t count_in(const struct up *u, enum service_state state)
{
    size_t n = 0;

    for (size_t i = 0; i < u->chosen.n; i++)
        n += u->chosen.all[i].service.state == state;
    return n;
}

static void hear_ready(struct up *u)
{
    for (pid_t pid; (pid = readiness_next(u->ready_fd)) > 0;)
        for (size_t i = 0; i < u->chosen.n; i++)
            if (u->chosen.all[i].service.pid == pid &&
                u->chosen.all[i].service.state == SERVICE_STARTING) {
                service_on_listening(&u->chosen.all[i].service, now_ms());
                tell_about(u, i);
            }
    if (!u->told && count_in(u, SERVICE_UP) + count_in(u, SERVICE_STOPPED) == u->chosen.n) {
        u->told = true;
        notify_tell(NOTIFY_READY);
    }
}

/* ---- events ---- */

static void tell_end(const struct up *u, const struct service *s, int status)
{
    if (u->stopping)
        return;
    if (WIFSIGNALED(status))
        fprintf(stderr, "stead: %s was ended by signal %d (%s)", s->name, WTERMSIG(status),
                strsignal(WTERMSIG(status)));
    else
        fprintf(stderr, "stead: %s ended with exit status %d", s->name, WEXITSTATUS(status));
    if (s->state == SERVICE_FAILED)
        fprintf(stderr, "; it never came up in %d tries, its own messages say why\n",
                SERVICE_TRIES_MAX);
    else
        fprintf(stderr, "; starting it again in %" PRIu64 " ms\n", service_wait_ms(s, now_ms()));
}

static void start_service(struct up *u, size_t i)
{
    struct instance *x = &u->chosen.all[i];
    cleanup_free char *notify = xasprintf("NOTIFY_SOCKET=%s", u->ready_name);
    const char *args[SERVICE_ARGS_MAX];
    const struct process_conf conf = {
        .path = x->path,
        .argv = args,
        .env_extra = (const char *const[]){notify, NULL},
        .dir = x->row->runs_in_data_dir ? x->data_dir : NULL,
        .output = PROCESS_OUTPUT_TO_STDERR, /* Standard output is for our own messages. */
        .inherit_fds = true,
        .own_group = true,               /* Ctrl-C is ours to pass on. */
        .parent_death_signal = SIGTERM}; /* Without us, nobody would supervise it. */
    struct err e;
    pid_t pid;

    x->row->command(&x->conf, x->data_dir, args);
    if (process_start(&conf, &pid, &e) == 0) {
        service_on_started(&x->service, pid);
        return;
    }
    fprintf(stderr, "stead: %s\n", e.msg);
    service_on_ended(&x->service, now_ms());
    tell_end(u, &x->service, W_EXITCODE(127, 0));
}

static void reap(struct up *u)
{
    for (size_t i = 0; i < u->chosen.n; i++) {
        struct service *s = &u->chosen.all[i].service;
        int status;
        if (!service_runs(s) || waitpid(s->pid, &status, WNOHANG) != s->pid)
            continue;
        service_on_ended(s, now_ms());
        tell_end(u, s, status);
    }
}

static void signal_services(struct up *u, int sig)
{
    for (size_t i = 0; i < u->chosen.n; i++) {
        if (service_runs(&u->chosen.all[i].service))
            kill(u->chosen.all[i].service.pid, sig);
    }
}

static void stop_all(struct up *u)
{
    if (u->stopping)
        return;
    puts("stopping");
    fflush(stdout);
    notify_send(NOTIFY_STOPPING);
    u->stopping = true;
    u->kill_at_ms = now_ms() + STOP_GRACE_MS;
    for (size_t i = 0; i < u->chosen.n; i++)
        service_stop(&u->chosen.all[i].service);
    signal_services(u, SIGTERM);
}

static void handle_signals(struct up *u)
{
    struct signalfd_siginfo info;

    while (read(u->signal_fd, &info, sizeof(info)) == (ssize_t)sizeof(info)) {
        if (info.ssi_signo == SIGCHLD)
            reap(u);
        else
            stop_all(u);
    }
}

/* How long nothing is to be done unless a signal comes. */
static int wait_ms(const struct up *u)
{
    uint64_t now = now_ms(), wait = 60000;

    for (size_t i = 0; i < u->chosen.n; i++)
        wait = MIN(wait, service_wait_ms(&u->chosen.all[i].service, now));
    if (!u->stopping && count_in(u, SERVICE_FAILED) > 0)
        return 0; /* Its last try did not start, so no signal will come. */
    if (u->stopping)
        wait = MIN(wait, u->kill_at_ms > now ? u->kill_at_ms - now : KILL_EVERY_MS);
    return (int)wait;
}

/* Serves until all is stopped; the exit status. */
static int run(struct up *u)
{
    while (count_in(u, SERVICE_STOPPED) + count_in(u, SERVICE_FAILED) < u->chosen.n) {
        for (size_t i = 0; i < u->chosen.n; i++)
            if (service_is_due(&u->chosen.all[i].service, now_ms()))
                start_service(u, i);
        struct pollfd in[] = {{.fd = u->signal_fd, .events = POLLIN},
                              {.fd = u->ready_fd, .events = POLLIN}};
        if (poll(in, ARRAY_LEN(in), wait_ms(u)) > 0) {
            hear_ready(u);
            handle_signals(u);
        }
        if (count_in(u, SERVICE_FAILED) > 0)
            stop_all(u);
        if (u->stopping && now_ms() >= u->kill_at_ms)
            signal_services(u, SIGKILL);
    }
    return count_in(u, SERVICE_FAILED) > 0 ? 1 : 0;
}

/* ---- the command ---- */

static int prepare(struct up *u, struct err *e)
{
    struct place peer;
    static const int caught[] = {SIGINT, SIGTERM, SIGCHLD};
    int r = place_parse(u->conf.peer_url, &peer, e);

    if (r < 0)
        return err_wrap(e, r, "--peer-url");
    if (u->conf.dir && !*u->conf.dir) /* a script's variable that was not set */
        return err_set(e, ERR_USAGE, "--dir is empty: name a directory, or leave the flag out");
    if (!u->conf.dir)
        r = default_dir(&u->conf.dir, e);
    if (r < 0 || (r = instances_choose(&u->conf, now_ms(), &u->chosen, e)) < 0 ||
        (r = instances_prepare(&u->chosen, e)) < 0 ||
        (r = readiness_open(&u->ready_fd, &u->ready_name, e)) < 0)
        return r;
    u->signal_fd = process_catch_signals(caught, ARRAY_LEN(caught), SFD_NONBLOCK);
    return u->signal_fd < 0 ? err_set(e, u->signal_fd, "signalfd") : 0;
}

static void usage(void)
{
    puts("usage: stead up [--dir DIR]\n\n"
         "Brings the services of this node up in the foreground, says where they listen,\n"
         "restarts what dies, and stops cleanly on Ctrl-C.\n");
    opt_print_help(up_opts, stdout);
    puts("\nData is in DIR/etcd and DIR/vault. Logs go to standard error.\n"
         "vault comes up sealed after every start. Unseal it with\n"
         "'VAULT_ADDR=http://127.0.0.1:8200 stead vault operator unseal'.\n\n"
         "By default nothing uses TLS, and only this machine can connect.\n"
         "TLS for vault: set tls_cert_file and tls_key_file in DIR/vault/vault.hcl, and\n"
         "remove tls_disable. For etcd: give an https:// --client-url, and set\n"
         "ETCD_CERT_FILE and ETCD_KEY_FILE (or ETCD_AUTO_TLS=true) in the environment.\n"
         "Other settings of etcd come the same way.\n\n"
         "As a service, once installed: systemctl enable --now stead");
}

static int parse(struct opt_set *set, int argc, char **argv, bool *ret_help, struct err *e)
{
    cleanup_free char **words = xcalloc((size_t)argc + 1, sizeof(char *));
    int nwords = 0;
    int r = opt_parse_args(set, argc, argv, false, words, &nwords, ret_help, e);

    if (r == 0 && !*ret_help && nwords > 0)
        return err_set(e, ERR_USAGE, "stead up takes no argument, '%s' was given", words[0]);
    return r;
}

int up_main(int argc, char **argv, struct err *e)
{
    struct up u = {.signal_fd = -1, .ready_fd = -1};
    struct opt_set set;
    bool help = false;

    opt_init(&set, up_opts, &u.conf, NULL);
    int r = parse(&set, argc, argv, &help, e);
    if (r == 0 && help)
        usage();
    else if (r == 0 && (r = prepare(&u, e)) == 0)
        r = run(&u);
    instances_free(&u.chosen);
    free(u.ready_name);
    if (u.ready_fd >= 0)
        close(u.ready_fd);
    if (u.signal_fd >= 0)
        close(u.signal_fd);
    opt_free(&set);
    return r;
}
