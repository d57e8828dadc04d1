/*
 * locksmithctl: the lock that lets a cluster's machines reboot one after another. locksmithd, the
 * same program by another name, takes it by itself. Command line and outputs are those of the
 * original.
 */
#include <stdarg.h>

#include "base/duration.h"
#include "base/help.h"
#include "base/clock.h"
#include "base/gotext.h"
#include "base/version.h"
#include "locksmith/bus.h"
#include "locksmith/conf.h"
#include "locksmith/daemon.h"
#include "locksmith/local.h"
#include "locksmith/lock.h"
#include "locksmith/reboot.h"
#include "locksmith/serve.h"

#define UPSTREAM "0.6.2"
#define SERVE_AT "127.0.0.1:9090" /* airlock's port */

struct command {
    const char *name, *arguments, *summary, *description;
    int (*run)(const struct conf *c, int argc, char **argv);
};
static const struct command commands[];

static int PRINTF_LIKE(1, 2) complain(const char *fmt, ...);

static int complain(const char *fmt, ...)
{
    va_list args;

    va_start(args, fmt);
    vfprintf(stderr, fmt, args);
    va_end(args);
    fputc('\n', stderr);
    return 1;
}

static int open_lock(const struct conf *c, struct lock **ret)
{
    struct err e = {0};

    if (lock_open(c, c->group, ret, &e) == 0)
        return 0;
    return complain("Error initializing etcd client: %s", e.msg);
}

/* The machine that is meant: the one that is named, or this. */
static int which_machine(int argc, char **argv, struct local_names *own, struct machine *ret)
{
    struct err e;

    if (argc > 1)
        return complain("Only one machine-id may be given.");
    if (argc) {
        *ret = (struct machine){.id = argv[0]};
        return 0;
    }
    if (local_machine(own, ret, &e) < 0)
        return complain("%s", e.msg);
    ret->just_booted = true; /* a command cannot know that it has not */
    return 0;
}

/*
 * status
 */

/* "3h12m", to the minute where there are any. */
static void print_age(int64_t seconds)
{
    char out[DURATION_CHARS];
    int64_t rounded = seconds >= 60 ? seconds / 60 * 60 : MAX(seconds, 0);
    const char *text = duration_format((uint64_t)rounded * NS_PER_S, out);
    int n = (int)strlen(text) - (seconds >= 60 ? 2 : 0); /* "0s" */

    printf("\t%.*s", n, text);
}

static int run_status(const struct conf *c, int argc, char **argv)
{
    int64_t now = (int64_t)(clock_wall_ns(&clock_system) / NS_PER_S);
    bool ages = argc && strcmp(argv[0], "--ages") == 0;
    struct semaphore s;
    struct err e = {0};
    struct lock *l;

    if (open_lock(c, &l))
        return 1;
    if (lock_read(l, &s, &e) < 0) {
        lock_close(l);
        return complain("Error setting value: %s", e.msg);
    }
    printf("Available: %" PRIi64 "\nMax: %" PRIi64 "\n", s.free, s.max);
    if (s.n)
        printf("\nMACHINE ID%s\n", ages ? "\tHELD FOR" : "");
    for (size_t i = 0; i < s.n; i++) {
        printf("%.*s", (int)s.tickets[i].holder.n, (const char *)s.tickets[i].holder.p);
        if (ages && s.tickets[i].since)
            print_age(now - s.tickets[i].since);
        putchar('\n');
    }
    lock_close(l);
    return 0;
}

/*
 * lock, unlock, set-max
 */

static int run_lock(const struct conf *c, int argc, char **argv)
{
    struct local_names own;
    struct machine machine;
    struct err e = {0};
    struct lock *l;

    if (which_machine(argc, argv, &own, &machine) || open_lock(c, &l))
        return 1;
    int r = lock_take(l, &machine, &e);
    lock_close(l);
    return r < 0 ? complain("Error locking: %s", e.msg) : 0;
}

static int run_unlock(const struct conf *c, int argc, char **argv)
{
    struct local_names own;
    struct machine machine;
    struct err e = {0};
    struct lock *l;

    if (which_machine(argc, argv, &own, &machine) || open_lock(c, &l))
        return 1;
    int r = lock_give(l, &machine, &e);
    lock_close(l);
    return r < 0 ? complain("Error unlocking: %s", e.msg) : 0;
}

static int run_set_max(const struct conf *c, int argc, char **argv)
{
    int64_t max, old;
    struct err e = {0};
    struct lock *l;

    if (argc != 1)
        return complain("New maximum value must be set.");
    if (go_parse_int(argv[0], 10, &max, &e) < 0)
        return complain("Invalid maximum value: %s", argv[0]);
    if (open_lock(c, &l))
        return 1;
    int r = lock_set_max(l, max, &old, &e);
    lock_close(l);
    if (r < 0)
        return complain("Error setting value: %s", e.msg);
    printf("Old-Max: %" PRIi64 "\nMax: %" PRIi64 "\n", old, max);
    return 0;
}

/*
 * reboot, send-need-reboot
 */

static int run_reboot(const struct conf *c, int argc, char **argv)
{
    struct reboot rb = {.conf = c, .lock = LOCK_ETCD, .signals = -1};
    struct local_names own;
    struct err e = {0};
    struct lock *l = NULL;

    if (geteuid() != 0)
        return complain("Must be root to initiate reboot.");
    if (which_machine(0, NULL, &own, &rb.machine))
        return 1;
    /* People type "now" as they do for shutdown, and it names no other machine. */
    for (int i = 0; i < argc; i++)
        if (strcmp(argv[i], rb.machine.id) != 0 && strcmp(argv[i], "now") != 0)
            return complain("Only this machine can be rebooted, and \"%s\" is not its machine-id.",
                            argv[i]);
    if (open_lock(c, &l))
        return 1;
    if (bus_open(&rb.bus, &e) < 0) {
        lock_close(l);
        return complain("Error initializing login connection: %s", e.msg);
    }
    const int taken = lock_take(l, &rb.machine, &e);
    const int r = taken < 0 ? REBOOT_NOT_ALLOWED : reboot_now(&rb, &e);
    if (r != 0)
        complain("Error %s: %s", r == REBOOT_NOT_ALLOWED ? "locking" : "rebooting", e.msg);
    /* A ticket that was there before stays, and so does that of a machine that may go down. */
    if (taken == 0 && r > 0 && lock_give(l, &rb.machine, &e) < 0 && e.code != ERR_KEY_NOT_FOUND)
        complain("Error unlocking: %s", e.msg);
    bus_close(rb.bus);
    lock_close(l);
    return r != 0;
}

static int run_send_need_reboot(const struct conf *c, int argc, char **argv)
{
    struct err e = {0};
    struct bus *b;

    if (bus_open(&b, &e) < 0)
        return complain("error connecting to system dbus: %s", e.msg);
    int r = bus_say_need_reboot(b, &e);
    bus_close(b);
    return r < 0 ? complain("%s", e.msg) : 0;
}

/*
 * serve
 */

static int run_serve(const struct conf *c, int argc, char **argv)
{
    struct err e = {0};

    if (serve(c, argc ? argv[0] : SERVE_AT, &e) < 0)
        return complain("Error serving: %s", e.msg);
    return 0;
}

/*
 * help
 */

static const struct command *find(const char *name)
{
    for (const struct command *c = commands; c->name; c++)
        if (strcmp(c->name, name) == 0)
            return c;
    return NULL;
}

static void print_commands(void)
{
    printf("NAME:\n\tlocksmithctl - Manage the cluster wide reboot lock.\n\n"
           "USAGE:\n\tlocksmithctl [global options] <command> [command options] [arguments...]\n\n"
           "VERSION:\n\t" UPSTREAM " (stead %s)\n\nCOMMANDS:\n",
           stead_version);
    for (const struct command *c = commands; c->name; c++)
        help_printf(stdout, "\t%-18s  %s\n", c->name, c->summary);
    printf("\nGLOBAL OPTIONS:\n");
    opt_print_help(ctl_rows, stdout);
    printf("\nRun \"locksmithctl help <command>\" for more details on a specific command.\n");
}

static int run_help(const struct conf *c, int argc, char **argv)
{
    const struct command *of = argc ? find(argv[0]) : NULL;

    if (!argc) {
        print_commands();
        return 0;
    }
    if (!of) {
        printf("Unrecognized command: %s\n", argv[0]);
        return 1;
    }
    help_printf(stdout,
                "NAME:\n\t%s - %s\n\nUSAGE:\n\tlocksmithctl %s %s\n\nDESCRIPTION:\n\t%s\n\n"
                "For help on global options run \"locksmithctl help\"\n",
                of->name, of->summary, of->name, of->arguments, of->description);
    return 0;
}

static const struct command commands[] = {
    {"help", "[COMMAND]", "Show a list of commands or help for one command",
     "Show a list of commands or detailed help for one command", run_help},
    {"lock", "<machine-id>", "Lock this machine or a given machine-id for reboot.",
     "Lock is for manual locking of the reboot lock for this machine or a given\n\tmachine-id. A "
     "machine that holds it keeps it.",
     run_lock},
    {"reboot", "", "Reboot honoring reboot locks.",
     "Reboots at once after taking a reboot lock. Unlock after a successful reboot, or\n\tlet "
     "locksmithd do it.",
     run_reboot},
    {"send-need-reboot", "", "send a 'need reboot' signal over dbus.",
     "Send a fake 'need reboot' signal to test locksmithd\n\twithout a full update cycle via "
     "update "
     "engine.\n\tA locksmithd that has a sentinel, as the package's has, ignores the signal.\n\t"
     "Create the sentinel file instead.",
     run_send_need_reboot},
    {"serve", "[HOST:PORT]", "Serve the reboot locks to machines that speak FleetLock.",
     "Each group of FleetLock is a locksmith group, and \"default\" the default one.\n\tListens "
     "at " SERVE_AT " unless told otherwise.",
     run_serve},
    {"set-max", "UNIT", "Set the maximum number of lock holders",
     "Set the maximum number of machines that can be rebooting at a given time. This\n\tcan be set "
     "at "
     "any time and will not affect current holders of the lock.",
     run_set_max},
    {"status", "[--ages]", "Get the status of the cluster wide reboot lock.",
     "Status returns the number of locks that are held and available and a list of\n\tthe holders; "
     "with --ages also for how long.",
     run_status},
    {"unlock", "<machine-id>", "Unlock this machine or a given machine-id for reboot.",
     "Unlock is for manual unlocking of the reboot lock for this machine or a given\n\tmachine-id. "
     "locksmithd does it by itself after a reboot.",
     run_unlock},
    {NULL},
};

/*
 * The program.
 */

static int run_command(struct conf *c, int argc, char **argv)
{
    static char help[] = "help";
    char *name = argc ? argv[0] : help;
    const struct command *found = find(name);
    struct err e;

    if (!found) {
        printf("locksmithctl: unknown subcommand: \"%s\"\nRun 'locksmithctl help' for usage.\n",
               name);
        return 2;
    }
    for (int i = 1; i < argc; i++)
        if (argv[i][0] == '-' && !(found->run == run_status && strcmp(argv[i], "--ages") == 0)) {
            complain("flag provided but not defined: %s; options for all commands stand before the "
                     "command",
                     argv[i]);
            return 2;
        }
    if (found->run != run_help && found->run != run_send_need_reboot &&
        conf_add_client_settings(c, &e) < 0) {
        complain("locksmithctl: %s", e.msg);
        return 1;
    }
    return found->run(c, MAX(argc - 1, 0), argv + 1);
}

int main(int argc, char **argv)
{
    const char *slash = strrchr(argv[0], '/'), *name = slash ? slash + 1 : argv[0];
    bool daemon = strcmp(name, "locksmithd") == 0, help = false;
    char **words = xcalloc((size_t)argc + 1, sizeof *words);
    struct conf c = {0};
    struct opt_set set;
    struct err e = {0};
    int n = 0, code;

    opt_init(&set, daemon ? daemon_rows : ctl_rows, &c, daemon ? "LOCKSMITHD_" : "LOCKSMITHCTL_");
    int r = opt_parse_args(&set, argc, argv, true, words, &n, &help, &e);
    if (r == 0)
        r = opt_parse_env(&set, environ, false, &e);
    if (r < 0) {
        complain("%s: %s", name, e.msg);
        code = 2;
    } else if (c.version) {
        printf("%s version %s (stead %s)\n", name, UPSTREAM, stead_version);
        code = 0;
    } else if (daemon && help) {
        printf("usage: locksmithd [OPTION]...\n\n"
               "Reboots this machine when an update needs it and it is its turn.\n\n");
        opt_print_help(daemon_rows, stdout);
        code = 0;
    } else {
        code = daemon ? daemon_run(&c) : run_command(&c, help ? 0 : n, words);
    }
    opt_free(&set);
    free(words);
    return code;
}
