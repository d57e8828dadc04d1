#include "locksmith/daemon.h"

#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>

#include "base/clock.h"
#include "base/gotext.h"
#include "base/log.h"
#include "base/shell.h"
#include "locksmith/bus.h"
#include "locksmith/coordinator.h"
#include "locksmith/fleet.h"
#include "locksmith/lock.h"
#include "locksmith/users.h"
#include "locksmith/window.h"

#define NAME         "locksmithd"
#define RETRY_MAX_NS (300 * NS_PER_S)
#define REBOOT_NS    (7 * 86400 * NS_PER_S) /* what a machine may take to go down */
#define OUTPUT_MAX   4096                   /* of a command, in the log */
#define COMMAND_NS   (3600 * NS_PER_S)      /* no command keeps a reboot waiting for longer */

enum strategy { REBOOT, ETCD_LOCK, FLEET_LOCK, BEST_EFFORT, OFF };
static const char *const strategies[] = {"reboot", "etcd-lock", "fleet-lock", "best-effort", "off"};

struct daemon {
    const struct conf *conf;
    enum strategy strategy;
    struct window window;
    bool has_window;
    struct coordinator coordinator;
    struct bus *bus;
    int signals;
    char machine[64];
    bool owes;         /* the lock may be held from before the reboot */
    uint64_t give_ns;  /* when to give it back */
    uint64_t pause_ns; /* the last pause after a failure */
};

/*
 * Small things.
 */

static uint64_t now_ns(void)
{
    return clock_mono_ns(&clock_system);
}

/* 0, or -EINTR: a signal asks to end. What comes over the bus meanwhile is taken in. */
static int pause_for(struct daemon *d, uint64_t ns)
{
    uint64_t end = now_ns() + ns, now;

    while ((now = now_ns()) < end) {
        struct pollfd p[] = {{.fd = d->signals, .events = POLLIN},
                             {.fd = d->bus ? bus_fd(d->bus) : -1, .events = POLLIN}};
        uint64_t ms = (end - now) / NS_PER_MS + 1;
        int n = poll(p, ARRAY_LEN(p), (int)MIN(ms, (uint64_t)INT32_MAX));
        struct err e;
        if (n > 0 && p[0].revents)
            return -EINTR;
        if (n > 0 && p[1].revents) {
            if (bus_take(d->bus, &e) < 0)
                return err_set(&e, -EPIPE, "bus");
            return 0;
        }
    }
    return 0;
}

/* The next pause after a failure: doubled up to five minutes. */
static uint64_t back_off(struct daemon *d)
{
    d->pause_ns = MIN(d->pause_ns ? 2 * d->pause_ns : d->conf->retry_ns, RETRY_MAX_NS);
    return d->pause_ns;
}

static int failed(struct daemon *d, const char *what, const char *why)
{
    char text[GOTEXT_MAX];
    uint64_t ns = back_off(d);

    log_warn(NAME, what, LOG_STR("error", why), LOG_STR("retry-in", go_duration(ns, text)));
    return pause_for(d, ns);
}

static void set_state(struct daemon *d, const char *state)
{
    struct err e;

    if (coordinator_set(&d->coordinator, state, &e) < 0)
        log_error(NAME, "could not update the state file", LOG_STR("state", state),
                  LOG_STR("error", e.msg));
}

/* An empty command is good. */
static int run_command(struct daemon *d, const char *command, struct err *e)
{
    cleanup_buf struct buf out = {.max = OUTPUT_MAX};

    if (!*command)
        return 0;
    int r = shell_run(command, COMMAND_NS, d->signals, &out, e);
    if (r < 0 && r != -EINTR && out.n)
        err_wrap(e, r, "%.*s", (int)out.n, (const char *)out.p);
    return r;
}

/*
 * The ticket: in etcd, or with a server that speaks FleetLock.
 */

static bool needs_ticket(const struct daemon *d)
{
    return d->strategy == ETCD_LOCK || d->strategy == FLEET_LOCK;
}

enum ticket_wish { HELD, TAKE, GIVE };

static int ask_store(struct daemon *d, enum ticket_wish wish, struct err *e)
{
    struct semaphore s;
    struct lock *l;
    int r = lock_open(d->conf, d->conf->group, &l, e);

    if (r < 0)
        return r;
    if (wish == TAKE)
        r = lock_take(l, d->machine, e);
    else if (wish == GIVE)
        r = lock_give(l, d->machine, e);
    else if ((r = lock_read(l, &s, e)) == 0)
        r = semaphore_find(&s, slice_str(d->machine)) != NULL;
    lock_close(l);
    return r;
}

/* HELD: 1 or 0. A server of FleetLock does not tell, and is told anew that all is well. */
static int ticket(struct daemon *d, enum ticket_wish wish, struct err *e)
{
    if (d->strategy != FLEET_LOCK)
        return ask_store(d, wish, e);
    if (wish == HELD)
        return 1;
    return fleet_ask(d->conf->fleet_url, wish == TAKE ? FLEET_PRE_REBOOT : FLEET_STEADY_STATE,
                     d->conf->group, d->machine, e);
}

/*
 * After a reboot: the ticket is given back.
 */

/* Once the machine is well again, as after-command tells. */
static int give_back(struct daemon *d)
{
    char text[GOTEXT_MAX];
    struct err e = {0};
    int r = ticket(d, HELD, &e);

    if (r == 1)
        r = run_command(d, d->conf->after_command, &e);
    else if (r == 0)
        d->owes = false;
    if (r == 0 && d->owes)
        r = ticket(d, GIVE, &e);
    if (r == -EINTR)
        return r;
    if (r < 0) {
        d->give_ns = now_ns() + back_off(d);
        log_error(NAME, "Unlocking old locks failed", LOG_STR("error", e.msg),
                  LOG_STR("retry-in", go_duration(d->pause_ns, text)));
        return 0;
    }
    if (d->owes)
        log_info(NAME, "Unlocked existing lock for this machine");
    d->owes = false;
    d->pause_ns = 0;
    return 0;
}

/*
 * Until a reboot is needed.
 */

static bool sentinel_says_so(struct daemon *d)
{
    const struct conf *c = d->conf;
    struct err e;

    if (*c->sentinel && access(c->sentinel, F_OK) == 0)
        return true;
    return *c->sentinel_command && run_command(d, c->sentinel_command, &e) == 0;
}

static int wait_for_need(struct daemon *d)
{
    const struct conf *c = d->conf;
    bool looks = *c->sentinel || *c->sentinel_command;
    uint64_t look_ns = 0;
    int r = 0;

    while (r == 0) {
        uint64_t now = now_ns();
        if (d->bus && bus_needs_reboot(d->bus))
            return 0;
        if (looks && now >= look_ns) {
            if (sentinel_says_so(d))
                return 0;
            look_ns = now_ns() + c->sentinel_ns;
        }
        if (d->owes && now >= d->give_ns)
            r = give_back(d);
        uint64_t next = MIN(looks ? look_ns : UINT64_MAX, d->owes ? d->give_ns : UINT64_MAX);
        now = now_ns();
        if (r == 0 && next > now)
            r = pause_for(d, MIN(next - now, REBOOT_NS));
    }
    return r;
}

/*
 * The reboot.
 */

static int wait_for_window(struct daemon *d)
{
    char text[GOTEXT_MAX];
    int64_t s;

    while (d->has_window && (s = window_wait_s(&d->window, time(NULL))) > 0) {
        log_info(NAME, "Waiting for the reboot window",
                 LOG_STR("for", go_duration((uint64_t)s * NS_PER_S, text)));
        uint64_t end = now_ns() + (uint64_t)s * NS_PER_S;
        for (uint64_t now; (now = now_ns()) < end;) {
            int r = pause_for(d, end - now);
            if (r < 0)
                return r;
        }
    }
    return 0;
}

/* Everything that has to be so before the machine may go. 0; -EINTR; other negatives: not yet. */
static int get_ready(struct daemon *d, const char **ret_what, struct err *e)
{
    int r;

    *ret_what = "The machine is not ready for a reboot";
    r = run_command(d, d->conf->check_command, e);
    if (r < 0)
        return r;
    if (needs_ticket(d)) {
        *ret_what = "Failed to acquire lock";
        r = ticket(d, TAKE, e);
        if (r < 0)
            return r;
    }
    *ret_what = "The command before a reboot has failed";
    r = run_command(d, d->conf->before_command, e);
    if (r < 0 && r != -EINTR && needs_ticket(d))
        ticket(d, GIVE, &(struct err){0});
    return r;
}

static int tell_users(struct daemon *d)
{
    char text[GOTEXT_MAX], message[GOTEXT_MAX + 32];
    uint64_t end = now_ns() + d->conf->login_delay_ns;

    go_duration(d->conf->login_delay_ns, text);
    snprintf(message, sizeof message, "System reboot in %s!", text);
    if (users_tell(d->conf->utmp, message) == 0)
        return 0;
    log_info(NAME, "Logins detected, delaying reboot", LOG_STR("for", text));
    for (uint64_t now; (now = now_ns()) < end;) {
        int r = pause_for(d, end - now);
        if (r < 0)
            return r;
    }
    return 0;
}

static int reboot_now(struct daemon *d, struct err *e)
{
    int r = 0;

    if (*d->conf->reboot_command)
        return run_command(d, d->conf->reboot_command, e);
    if (!d->bus)
        r = bus_open(&d->bus, e);
    if (r == 0)
        r = bus_reboot(d->bus, e);
    if (r < 0 && needs_ticket(d)) /* nobody is to wait for a machine that stays up */
        ticket(d, GIVE, &(struct err){0});
    return r;
}

static int conduct(struct daemon *d, struct err *e)
{
    const char *what;
    int r;

    set_state(d, "reboot-planned");
    d->pause_ns = 0;
    /* After each failure the window may have passed. */
    while ((r = wait_for_window(d)) == 0 && (r = get_ready(d, &what, e)) < 0 && r != -EINTR) {
        r = failed(d, what, e->msg);
        if (r < 0)
            break;
    }
    if (r >= 0)
        r = tell_users(d);
    if (r < 0)
        return r;
    r = reboot_now(d, e);
    if (r < 0)
        return r;
    log_info(NAME, "Reboot sent. Going to sleep.");
    set_state(d, "rebooting");
    for (uint64_t end = now_ns() + REBOOT_NS, now; (now = now_ns()) < end && r == 0;)
        r = pause_for(d, end - now);
    return r < 0 ? r : err_say(e, ERR_UNAVAILABLE, "Tried to reboot but did not!");
}

/*
 * The beginning.
 */

static int read_strategy(struct daemon *d, struct err *e)
{
    const char *text = getenv("REBOOT_STRATEGY");

    d->strategy = REBOOT;
    for (size_t i = 0; text && *text; i++) {
        if (i == ARRAY_LEN(strategies))
            return err_say(e, ERR_CONFIG,
                           "unknown strategy: %s; REBOOT_STRATEGY is reboot, etcd-lock, "
                           "fleet-lock, best-effort or "
                           "off",
                           text);
        if (strcmp(text, strategies[i]) == 0) {
            d->strategy = (enum strategy)i;
            break;
        }
    }
    if (d->strategy == FLEET_LOCK && !*d->conf->fleet_url)
        return err_say(e, ERR_CONFIG, "the strategy fleet-lock needs -fleet-lock-url");
    return 0;
}

/* Of this program's variables, or those that it had before them. */
static const char *window_setting(const char *given, const char *old_name)
{
    const char *old = getenv(old_name);

    return *given ? given : old ? old : "";
}

static int read_window(struct daemon *d, struct err *e)
{
    const char *start = window_setting(d->conf->window_start, "REBOOT_WINDOW_START");
    const char *length = window_setting(d->conf->window_length, "REBOOT_WINDOW_LENGTH");
    time_t now = time(NULL);
    char next[40];
    struct tm tm;

    if (!*start != !*length)
        return err_say(
            e, ERR_CONFIG,
            "Either both or neither $REBOOT_WINDOW_START and $REBOOT_WINDOW_LENGTH must be set");
    if (!*start) {
        log_info(NAME, "No configured reboot window");
        return 0;
    }
    int r = window_parse(start, length, &d->window, e);
    if (r < 0)
        return err_wrap(e, r, "Error parsing reboot window");
    d->has_window = true;
    now = window_next(&d->window, now);
    localtime_r(&now, &tm);
    strftime(next, sizeof next, "%Y-%m-%d %H:%M:%S %z", &tm);
    log_info(NAME, "Reboot window", LOG_STR("start", start), LOG_STR("length", length),
             LOG_STR("next", next));
    return 0;
}

/* best-effort: with the lock if there is a store to ask. */
static void settle_strategy(struct daemon *d)
{
    struct err e;

    if (d->strategy != BEST_EFFORT)
        return;
    d->strategy = ask_store(d, HELD, &e) < 0 ? REBOOT : ETCD_LOCK;
}

/* The bus is asked unless something else tells when a reboot is needed. */
static int listen(struct daemon *d, struct err *e)
{
    cleanup_free char *operation = NULL;
    int r = 0;

    if (!*d->conf->sentinel && !*d->conf->sentinel_command) {
        r = bus_open(&d->bus, e);
        if (r == 0)
            r = bus_listen(d->bus, &operation, e);
    }
    if (r == 0)
        log_info(NAME, "locksmithd starting",
                 LOG_STR("currentOperation", operation ? operation : ""),
                 LOG_STR("strategy", strategies[d->strategy]));
    return r;
}

static int catch_signals(void)
{
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGTERM);
    sigprocmask(SIG_BLOCK, &set, NULL);
    return signalfd(-1, &set, SFD_CLOEXEC);
}

static int live(struct daemon *d, struct err *e)
{
    int r = read_window(d, e);

    if (r == 0 && lock_machine_id(d->machine) < 0)
        r = err_say(e, ERR_CONFIG, "Cannot read machine-id");
    if (r == 0)
        r = coordinator_open(&d->coordinator, d->conf->state_file, strategies[d->strategy], e);
    if (r < 0)
        return err_wrap(e, r, "unable to become 'update coordinator'");
    settle_strategy(d);
    r = listen(d, e);
    if (r < 0)
        return r;
    d->owes = needs_ticket(d);
    d->give_ns = now_ns() + d->conf->retry_ns;
    set_state(d, "running");
    r = wait_for_need(d);
    return r < 0 ? r : conduct(d, e);
}

int daemon_run(const struct conf *c)
{
    struct daemon d = {.conf = c, .coordinator = {.fd = -1}};
    struct err e = {0};

    log_setup(c->debug ? LOG_DEBUG : LOG_INFO, LOG_KV, STDERR_FILENO);
    int r = read_strategy(&d, &e);
    if (r == 0 && d.strategy == OFF) {
        if (coordinator_open(&d.coordinator, c->state_file, strategies[OFF], &e) == 0)
            set_state(&d, "disabled");
        coordinator_close(&d.coordinator);
        log_info(NAME, "Reboot strategy is \"off\" - locksmithd is exiting.");
        return 0;
    }
    d.signals = catch_signals();
    if (r == 0)
        r = live(&d, &e);
    if (r == -EINTR)
        log_info(NAME, "Received interrupt/termination signal - locksmithd is exiting.");
    else
        log_error(NAME, *e.msg ? e.msg : err_text(r));
    bus_close(d.bus);
    coordinator_close(&d.coordinator);
    return r == -EINTR ? 0 : 1;
}
