#include "locksmith/daemon.h"

#include <poll.h>
#include <signal.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/duration.h"
#include "base/log.h"
#include "base/process.h"
#include "locksmith/coordinator.h"
#include "locksmith/local.h"
#include "locksmith/reboot.h"
#include "locksmith/users.h"

#define NAME         "locksmithd"
#define RETRY_MAX_NS (300 * NS_PER_S)
#define REBOOT_NS    (7 * 86400 * NS_PER_S) /* what a machine may take to go down */

enum strategy { REBOOT, ETCD_LOCK, FLEET_LOCK, BEST_EFFORT, OFF };
static const char *const strategies[] = {"reboot", "etcd-lock", "fleet-lock", "best-effort", "off"};
static const enum lock_kind locks[] = {LOCK_NONE, LOCK_ETCD, LOCK_FLEET, LOCK_IF_STORE, LOCK_NONE};

/* What has to be undone while the machine stays up. */
enum pending {
    NOTHING,
    OLD_TICKET, /* it may hold a ticket from before this program started */
    NEW_TICKET, /* it has asked for a ticket, and is still in service */
    DRAINED,    /* before-command has been started */
};

struct daemon {
    const struct conf *conf;
    enum strategy strategy;
    struct window window;
    struct coordinator coordinator;
    struct local_names names;
    struct reboot reboot;
    enum pending pending;
    uint64_t give_ns;       /* when to undo what is pending */
    uint64_t give_pause_ns; /* the last pause after that has failed */
};

/*
 * Small things.
 */

/* 0, or -EINTR: a signal asks to end. What comes over the bus meanwhile is taken in. */
static int pause_for(struct daemon *d, uint64_t ns)
{
    uint64_t end = clock_mono_ns(&clock_system) + ns, now;

    while ((now = clock_mono_ns(&clock_system)) < end) {
        struct pollfd p[] = {{.fd = d->reboot.signals, .events = POLLIN},
                             {.fd = d->reboot.bus ? bus_fd(d->reboot.bus) : -1, .events = POLLIN}};
        uint64_t ms = (end - now) / NS_PER_MS + 1;
        int n = poll(p, ARRAY_LEN(p), (int)MIN(ms, (uint64_t)INT32_MAX));
        struct err e;
        if (n > 0 && p[0].revents)
            return -EINTR;
        if (n > 0 && p[1].revents) {
            if (bus_take(d->reboot.bus, &e) < 0)
                return err_set(&e, -EPIPE, "bus");
            return 0;
        }
    }
    return 0;
}

/* As pause_for, but a message on the bus does not end it. */
static int sleep_for(struct daemon *d, uint64_t ns)
{
    int r = 0;

    for (uint64_t end = clock_mono_ns(&clock_system) + ns, now;
         r == 0 && (now = clock_mono_ns(&clock_system)) < end;)
        r = pause_for(d, end - now);
    return r;
}

/* The next pause after a failure: doubled up to five minutes. */
static uint64_t back_off(const struct daemon *d, uint64_t last_ns)
{
    const struct backoff retry = {.first = d->conf->retry_ns, .max = RETRY_MAX_NS, .factor = 2};

    return backoff_next(&retry, last_ns);
}

static void set_state(struct daemon *d, const char *state)
{
    struct err e;

    if (coordinator_set(&d->coordinator, state, &e) < 0)
        log_error(NAME, "could not update the state file", LOG_STR("state", state),
                  LOG_STR("error", e.msg));
}

/*
 * Giving the ticket back.
 */

/* The only place where the daemon gives a ticket back. A machine that has rebooted or was drained
 * has to be healthy first, as after-command tells. 1: it was given back; 0: there was none. */
static int release(struct daemon *d, struct err *e)
{
    int r = 0;

    /* The host name may be set some time after the boot. */
    local_read_host(&d->names);
    if (d->pending == OLD_TICKET && (r = reboot_holds_ticket(&d->reboot, e)) <= 0)
        return r;
    if (d->pending != NEW_TICKET && (r = reboot_run(&d->reboot, d->conf->after_command, e)) < 0)
        return r;
    return reboot_give_ticket(&d->reboot, e);
}

/* Undoes what is pending, or plans another try. 0, or -EINTR. */
static int give_back(struct daemon *d)
{
    char text[DURATION_CHARS];
    struct err e = {0};
    int r = release(d, &e);

    if (r == -EINTR)
        return r;
    if (r == 1)
        log_info(NAME, "Unlocked existing lock for this machine");
    d->give_pause_ns = back_off(d, d->give_pause_ns);
    d->give_ns = clock_mono_ns(&clock_system) + d->give_pause_ns;
    if (r < 0) {
        log_error(NAME, "Unlocking old locks failed", LOG_STR("error", e.msg),
                  LOG_STR("retry-in", duration_format(d->give_pause_ns, text)));
    } else if (d->reboot.lock != LOCK_IF_STORE) {
        d->pending = NOTHING;
        d->reboot.machine.just_booted = false;
        d->give_ns = d->give_pause_ns = 0;
    } else {
        d->pending = OLD_TICKET; /* a store that starts late may have one */
    }
    return 0;
}

/* Waits until end_ns at the latest, and gives the ticket back if that is due. */
static int wait_a_while(struct daemon *d, uint64_t end_ns)
{
    const uint64_t now = clock_mono_ns(&clock_system);

    if (d->pending != NOTHING && now >= d->give_ns)
        return give_back(d);
    if (d->pending != NOTHING)
        end_ns = MIN(end_ns, d->give_ns);
    return end_ns > now ? pause_for(d, MIN(end_ns - now, REBOOT_NS)) : 0;
}

static int wait_for(struct daemon *d, uint64_t ns)
{
    const uint64_t end_ns = clock_mono_ns(&clock_system) + ns;
    int r;

    do
        r = wait_a_while(d, end_ns);
    while (r == 0 && clock_mono_ns(&clock_system) < end_ns);
    return r;
}

/*
 * Until a reboot is needed.
 */

/* 1, 0, or -EINTR. */
static int sentinel_says_so(struct daemon *d)
{
    const struct conf *c = d->conf;
    struct err e;

    if (*c->sentinel && access(c->sentinel, F_OK) == 0)
        return 1;
    if (!*c->sentinel_command)
        return 0;
    int r = reboot_run(&d->reboot, c->sentinel_command, &e);
    return r == -EINTR ? r : r == 0;
}

static int wait_for_need(struct daemon *d)
{
    const struct conf *c = d->conf;
    uint64_t look_ns = *c->sentinel || *c->sentinel_command ? 0 : UINT64_MAX;
    int r = 0;

    while (r == 0 && !(d->reboot.bus && bus_needs_reboot(d->reboot.bus))) {
        if (clock_mono_ns(&clock_system) >= look_ns) {
            r = sentinel_says_so(d);
            look_ns = clock_mono_ns(&clock_system) + c->sentinel_ns;
        }
        if (r == 0)
            r = wait_a_while(d, look_ns);
    }
    return MIN(r, 0);
}

/*
 * The reboot.
 */

static int wait_for_window(struct daemon *d)
{
    char text[DURATION_CHARS];
    int64_t s;
    int r = 0;

    while (r == 0 && d->reboot.window && (s = window_wait_s(d->reboot.window, time(NULL))) > 0) {
        log_info(NAME, "Waiting for the reboot window",
                 LOG_STR("for", duration_format((uint64_t)s * NS_PER_S, text)));
        r = wait_for(d, (uint64_t)s * NS_PER_S);
    }
    return r;
}

static int check(struct daemon *d, struct err *e)
{
    return reboot_run(&d->reboot, d->conf->check_command, e);
}

static int permit(struct daemon *d, struct err *e)
{
    return reboot_run(&d->reboot, d->conf->permit_command, e);
}

static int take_ticket(struct daemon *d, struct err *e)
{
    /* A request that fails may have been carried out all the same. */
    if (d->pending == NOTHING)
        d->pending = NEW_TICKET;
    local_read_host(&d->names);
    return reboot_take_ticket(&d->reboot, e);
}

static int check_window(struct daemon *d, struct err *e)
{
    return reboot_check_window(&d->reboot, e);
}

static int drain(struct daemon *d, struct err *e)
{
    d->pending = DRAINED;
    d->give_ns = d->give_pause_ns = 0;
    return reboot_run(&d->reboot, d->conf->before_command, e);
}

static int tell_users(struct daemon *d, struct err *e)
{
    char text[DURATION_CHARS], message[DURATION_CHARS + 32];

    duration_format(d->conf->login_delay_ns, text);
    snprintf(message, sizeof message, "System reboot in %s!", text);
    if (users_tell(d->conf->utmp, message) == 0)
        return 0;
    log_info(NAME, "Logins detected, delaying reboot", LOG_STR("for", text));
    d->reboot.delayed_s = (time_t)(d->conf->login_delay_ns / NS_PER_S);
    int r = sleep_for(d, d->conf->login_delay_ns);
    return r < 0 ? err_set(e, r, "wait for the users") : 0;
}

#define CALLED_OFF "The reboot is called off"

/* What comes before a reboot, in this order. Each returns 0, -EINTR, or why it has failed. */
static const struct step {
    int (*run)(struct daemon *d, struct err *e);
    const char *failure;
} steps[] = {
    {permit, "A reboot is not permitted now"},
    {check, "The machine is not ready for a reboot"},
    {take_ticket, "Failed to acquire lock"},
    {check_window, CALLED_OFF},
    {permit, CALLED_OFF},
    {drain, "The command before a reboot has failed"},
    {check_window, CALLED_OFF},
    {permit, CALLED_OFF},
    {tell_users, CALLED_OFF},
};

/* Returns what reboot_now does. With REBOOT_NOT_ALLOWED, *ret_failed is the step that has failed,
 * or NULL if all have passed. */
static int try_reboot(struct daemon *d, const struct step **ret_failed, struct err *e)
{
    d->reboot.delayed_s = 0;
    for (const struct step *s = steps; s < steps + ARRAY_LEN(steps); s++) {
        int r = reboot_check_signals(&d->reboot, e);
        if (r == 0)
            r = s->run(d, e);
        *ret_failed = s;
        if (r < 0)
            return r == -EINTR ? r : REBOOT_NOT_ALLOWED;
    }
    *ret_failed = NULL;
    local_read_host(&d->names);
    return reboot_now(&d->reboot, e);
}

static int wait_to_retry(struct daemon *d, const struct step *failed, uint64_t ns, struct err *e)
{
    char text[DURATION_CHARS];

    log_warn(NAME, failed ? failed->failure : CALLED_OFF, LOG_STR("error", e->msg),
             LOG_STR("retry-in", duration_format(ns, text)));
    *e = (struct err){0};
    /* A machine that only waits for its turn has nothing to give back between two tries. */
    if (failed && failed->run == take_ticket && d->pending == NEW_TICKET)
        return sleep_for(d, ns);
    return wait_for(d, ns);
}

static int conduct(struct daemon *d, struct err *e)
{
    const struct step *failed;
    uint64_t pause_ns = 0;
    int r;

    set_state(d, "reboot-planned");
    /* After each failure the window may have passed. */
    while ((r = wait_for_window(d)) == 0 && (r = try_reboot(d, &failed, e)) == REBOOT_NOT_ALLOWED) {
        pause_ns = back_off(d, pause_ns);
        r = wait_to_retry(d, failed, pause_ns, e);
        if (r < 0)
            break;
    }
    if (r == REBOOT_REFUSED) /* nobody is to wait for a machine that stays up */
        return give_back(d) ?: ERR_UNAVAILABLE;
    /* After a signal or a reboot that is not confirmed, the machine may be on its way down. It
     * keeps its ticket, and the next start gives it back. */
    if (r < 0)
        return r;
    log_info(NAME, "Reboot sent. Going to sleep.");
    set_state(d, "rebooting");
    /* The shutdown may end the bus before it ends this process, which is no failure. */
    bus_close(d->reboot.bus);
    d->reboot.bus = NULL;
    r = sleep_for(d, REBOOT_NS);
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
    d->reboot.window = &d->window;
    now = window_next(&d->window, now);
    localtime_r(&now, &tm);
    strftime(next, sizeof next, "%Y-%m-%d %H:%M:%S %z", &tm);
    log_info(NAME, "Reboot window", LOG_STR("start", start), LOG_STR("length", length),
             LOG_STR("next", next));
    return 0;
}

static void warn_of_settings(const struct daemon *d)
{
    const struct conf *c = d->conf;

    if (d->strategy == REBOOT && (conf_names_store(c) || *c->fleet_url))
        log_warn(NAME, "The strategy reboot takes no lock. To use one, set REBOOT_STRATEGY to "
                       "etcd-lock or fleet-lock.");
}

/* The bus is asked unless something else tells when a reboot is needed. */
static int listen(struct daemon *d, struct err *e)
{
    cleanup_free char *operation = NULL;
    int r = 0;

    if (!*d->conf->sentinel && !*d->conf->sentinel_command) {
        r = bus_open(&d->reboot.bus, e);
        if (r == 0)
            r = bus_listen(d->reboot.bus, &operation, e);
    }
    if (r == 0)
        log_info(NAME, "locksmithd starting",
                 LOG_STR("currentOperation", operation ? operation : ""),
                 LOG_STR("strategy", strategies[d->strategy]));
    return r;
}

static int live(struct daemon *d, struct err *e)
{
    int r = read_window(d, e);

    if (r == 0)
        r = local_machine(&d->names, &d->reboot.machine, e);
    if (r == 0)
        r = coordinator_open(&d->coordinator, d->conf->state_file, strategies[d->strategy], e);
    if (r < 0)
        return err_wrap(e, r, "unable to become 'update coordinator'");
    warn_of_settings(d);
    r = listen(d, e);
    if (r < 0)
        return r;
    d->reboot.lock = locks[d->strategy];
    d->reboot.machine.just_booted = true;
    d->pending = d->reboot.lock == LOCK_NONE ? NOTHING : OLD_TICKET;
    d->give_ns = clock_mono_ns(&clock_system) + d->conf->retry_ns;
    set_state(d, "running");
    r = wait_for_need(d);
    return r < 0 ? r : conduct(d, e);
}

int daemon_run(const struct conf *c)
{
    static const int caught[] = {SIGINT, SIGTERM};
    struct daemon d = {.conf = c, .coordinator = {.fd = -1}, .reboot = {.conf = c}};
    struct err e = {0};

    log_setup(c->debug ? LOG_DEBUG : LOG_INFO, LOG_KV, STDERR_FILENO);
    int r = read_strategy(&d, &e);
    if (r == 0 && d.strategy == OFF) {
        if (coordinator_open(&d.coordinator, c->state_file, strategies[OFF], &e) == 0)
            set_state(&d, "disabled");
        coordinator_close(&d.coordinator);
        if (c->stay_when_off) {
            log_info(NAME, "Reboot strategy is \"off\" - locksmithd is idle.");
            pause();
        }
        log_info(NAME, "Reboot strategy is \"off\" - locksmithd is exiting.");
        return 0;
    }
    d.reboot.signals = process_catch_signals(caught, ARRAY_LEN(caught), 0);
    if (r == 0)
        r = live(&d, &e);
    if (r == -EINTR)
        log_info(NAME, "Received interrupt/termination signal - locksmithd is exiting.");
    else
        log_error(NAME, *e.msg ? e.msg : err_text(r));
    bus_close(d.reboot.bus);
    coordinator_close(&d.coordinator);
    return r == -EINTR ? 0 : 1;
}
