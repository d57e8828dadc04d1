#include "consul-template/runner.h"

#include <poll.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/duration.h"
#include "base/file.h"
#include "base/log.h"
#include "base/log_file.h"
#include "base/log_syslog.h"
#include "base/notify.h"
#include "base/process.h"
#include "consul-template/child.h"
#include "consul-template/persist.h"
#include "consul-template/render.h"

#define GO_ON INT32_MIN /* what came ends nothing */

/* The delays before a file or a command that failed is tried again. */
static const struct backoff retry_backoff = {.first = NS_PER_S, .max = 60 * NS_PER_S, .factor = 2};

/* The waiting of one file, or of all that have no wait of their own. */
struct quiet {
    uint64_t news, seen;          /* changes that wait: now, and at the last look */
    uint64_t until_ns, latest_ns; /* 0: nothing waits */
};
struct runner {
    const struct conf *conf;
    const struct runner_service *service; /* once it has started */
    struct login *login;
    struct asker *asker;
    struct deps *deps;
    struct target *targets;
    struct quiet *quiets; /* of each target, and behind them the common one */
    size_t n;
    struct child child;
    int signals;
    int ending;  /* what a signal during a command has asked for, or GO_ON */
    int wake;    /* readable with a signal, when the child has ended, or when Vault was asked */
    bool untidy; /* there may be secrets that no template uses any more */
    bool told_ready;
    bool news_for_child;
    uint64_t pause_ns; /* after the last failure; 0: all is well */
    uint64_t retry_ns; /* when it is over; UINT64_MAX: none is under way */
};

/*
 * Files.
 */

static struct quiet *quiet_of(const struct runner *r, size_t i)
{
    return &r->quiets[r->targets[i].item->wait.min_ns ? i : r->n];
}

/* Each change begins the shorter time of a wait anew. */
static void count_news(struct runner *r, uint64_t now)
{
    for (size_t i = 0; i < r->n; i++)
        quiet_of(r, i)->news += r->targets[i].made ? target_news(&r->targets[i]) : 0;
    for (size_t i = 0; i <= r->n; i++) {
        const struct wait *w = i < r->n ? &r->targets[i].item->wait : &r->conf->wait_all;
        struct quiet *q = &r->quiets[i];
        if (q->news > q->seen) {
            q->latest_ns = q->latest_ns ?: now + w->max_ns;
            q->until_ns = MIN(now + w->min_ns, q->latest_ns);
        }
        q->seen = q->news;
        q->news = 0;
        if (q->until_ns <= now || r->conf->once)
            *q = (struct quiet){0};
    }
}

static bool all_made(const struct runner *r)
{
    for (size_t i = 0; i < r->n; i++)
        if (!r->targets[i].made)
            return false;
    return true;
}

static bool is_used(void *ctx, const uint64_t *version)
{
    const struct runner *r = ctx;

    for (const struct target *t = r->targets; t < r->targets + r->n; t++) {
        if (t->failed)
            return true; /* what it uses is not known */
        for (size_t i = 0; i < t->uses.n; i++)
            if (t->uses.all[i].version == version)
                return true;
    }
    return false;
}

/* Whether the file shares a certificate and its key with one that cannot be made at present. It
 * stays as it is then, so that the two remain a pair. */
static bool is_held(const struct runner *r, const struct target *t)
{
    for (const struct target *other = r->targets; other < r->targets + r->n; other++)
        if (other->made && (other->due || other->failed) && target_awaits(t, other))
            return !t->due && !t->failed;
    return false;
}

/* A failure is told and marked. 0, or one that ends the program. */
static int make(struct runner *r, struct target *t, struct err *e)
{
    const struct conf *c = r->conf;
    struct err one;
    int made = target_make(t, r->deps, c->dry, &one);

    r->untidy = true;
    if (made > 0) {
        t->command = *t->item->command ? COMMAND_OWED : COMMAND_DONE;
        r->news_for_child = !c->child_stays;
    }
    if (made >= 0)
        return 0;
    log_printf(LOG_ERROR, "(runner) %s", one.msg);
    const bool fatal = c->once || (t->item->fatal < 0 ? c->template_fatal : t->item->fatal);
    return fatal ? err_say(e, made, "%s", one.msg) : 0;
}

/* As make, of all that are due. The second pass is for files that a later one has held. */
static int make_due(struct runner *r, struct err *e)
{
    bool whole = true;
    int failure = 0;

    count_news(r, clock_mono_ns(&clock_system));
    for (int pass = 0; pass < 2; pass++)
        for (size_t i = 0; i < r->n; i++) {
            struct target *t = &r->targets[i];
            const bool waits = t->made && quiet_of(r, i)->until_ns;
            if (!waits && ((t->due && pass == 0) || target_news(t)) && !is_held(r, t))
                failure = make(r, t, e) ?: failure;
            whole &= !t->due;
        }
    if (r->untidy && whole)
        r->untidy = !secrets_keep_only(deps_secrets(r->deps), is_used, r);
    return failure;
}

/*
 * Commands.
 */

/* Whether the file has a certificate whose key another file lacks yet, or the other way round. A
 * program that is told to read them now would fail. */
static bool is_unpaired(const struct runner *r, const struct target *t)
{
    for (const struct target *other = r->targets; other < r->targets + r->n; other++)
        if (other != t && target_awaits(t, other))
            return true;
    return false;
}

static bool all_paired(const struct runner *r)
{
    for (size_t i = 0; i < r->n; i++)
        if (is_unpaired(r, &r->targets[i]))
            return false;
    return true;
}

/* Whether all files with this command are there, and none is about to change. */
static bool may_run(const struct runner *r, const char *command)
{
    for (const struct target *t = r->targets; t < r->targets + r->n; t++)
        if (strcmp(t->item->command, command) == 0 &&
            (!t->made || (t->due && deps_want(r->deps)) || is_unpaired(r, t)))
            return false;
    return true;
}

static int take_signal(struct runner *r);

/* A reload waits for the command. A signal that ends the program leaves it running: -EINTR. */
static int run_command(struct runner *r, const struct item *it, struct err *e)
{
    char timeout[DURATION_CHARS];
    struct child command;

    log_printf(LOG_INFO, "(runner) executing command \"%s\" from \"%s\"", it->command, it->dest);
    child_init(&command, r->conf);
    int failure = child_start_command(&command, it, e);
    while (command.fd >= 0 && (failure = child_wait_command(&command, r->signals, e)) == -EINTR) {
        const int code = take_signal(r);
        r->ending = code == GO_ON ? r->ending : code;
        if (code == RUNNER_INTERRUPTED) {
            close(command.fd);
            return -EINTR;
        }
    }
    if (failure == ERR_DEADLINE)
        err_say(e, failure, "took longer than %s", duration_format(it->timeout_ns, timeout));
    return failure < 0 ? err_wrap(e, ERR_CONFIG, "failed to execute command \"%s\" from \"%s\"",
                                  it->command, it->dest)
                       : 0;
}

/* What has to run after changes, each once. Failures are told and marked. 0, -EINTR, or one that
 * ends the program. */
static int run_commands(struct runner *r, struct err *e)
{
    int failure = 0;

    for (const struct target *t = r->targets; t < r->targets + r->n; t++) {
        if (t->command != COMMAND_OWED || !may_run(r, t->item->command))
            continue;
        int ran = run_command(r, t->item, e);
        if (ran == -EINTR)
            return ran;
        if (ran < 0) {
            log_printf(LOG_ERROR, "(runner) %s", e->msg);
            failure = ran;
        }
        for (struct target *same = r->targets; same < r->targets + r->n; same++)
            if (strcmp(same->item->command, t->item->command) == 0)
                same->command = ran < 0 ? COMMAND_FAILED : COMMAND_DONE;
    }
    return r->conf->once ? failure : 0;
}

static bool all_have_run(const struct runner *r)
{
    for (size_t i = 0; i < r->n; i++)
        if (r->targets[i].command != COMMAND_DONE)
            return false;
    return true;
}

static int watch(struct runner *r, int fd)
{
    struct epoll_event event = {.events = EPOLLIN};

    return epoll_ctl(r->wake, EPOLL_CTL_ADD, fd, &event);
}

static bool child_needs_tending(const struct runner *r)
{
    return *r->conf->exec && !r->conf->dry && (!r->child.pid || r->news_for_child);
}

/* The child starts, or learns of the change. */
static int tend_child(struct runner *r, struct err *e)
{
    int failure = 0;

    if (!child_needs_tending(r))
        return 0;
    r->news_for_child = false;
    for (size_t i = 0, n = 0; i < r->n; i++)
        if (r->targets[i].variable)
            r->child.variables[n++] = r->targets[i].variable;
    int before = r->child.pid;
    failure = before ? child_reload(&r->child, e) : child_start(&r->child, e);
    if (failure == 0 && r->child.pid != before)
        watch(r, r->child.fd);
    return failure;
}

/*
 * Signals.
 */

static int catch_signals(const struct conf *c)
{
    const int stop = conf_signal(c->kill_signal), reload = conf_signal(c->reload_signal);
    const int caught[] = {SIGINT,   SIGTERM, SIGHUP,  SIGQUIT, SIGUSR1, SIGUSR2,
                          SIGWINCH, SIGALRM, SIGTTIN, SIGTTOU, stop,    reload};
    const int fd = process_catch_signals(caught, ARRAY_LEN(caught), 0);

    /* A script's "&" has SIGINT ignored, and nohup SIGHUP: the child must not inherit that. */
    for (size_t i = 0; i < ARRAY_LEN(caught); i++)
        if (caught[i] > 0)
            signal(caught[i], SIG_DFL);
    signal(SIGPIPE, SIG_IGN);
    return fd;
}

/* What runner_run ends with, or GO_ON. */
static int take_signal(struct runner *r)
{
    struct pollfd p = {.fd = r->signals, .events = POLLIN};
    struct signalfd_siginfo info;

    if (poll(&p, 1, 0) <= 0 || read(r->signals, &info, sizeof info) != sizeof info)
        return GO_ON;
    const int signal = (int)info.ssi_signo;
    if (signal == conf_signal(r->conf->reload_signal)) {
        fprintf(stderr, "Reloading configuration...\n");
        return RUNNER_RELOAD;
    }
    /* Upstream hands SIGTERM to the child, and without one does nothing. */
    if (signal == conf_signal(r->conf->kill_signal) ||
        (signal == SIGTERM && (!r->child.pid || r->conf->agent))) {
        fprintf(stderr, "Cleaning up...\n");
        return RUNNER_INTERRUPTED;
    }
    if (!r->conf->agent)
        child_signal(&r->child, signal);
    return GO_ON;
}

/* The same, for the child's end too. */
static int woken(struct runner *r)
{
    int code = take_signal(r);

    if (code != GO_ON)
        return code;
    if (r->service && eventfd_read(r->service->doubt_fd, &(eventfd_t){0}) == 0)
        login_doubt_later(r->login);
    code = child_ended(&r->child);
    if (code < 0)
        return GO_ON;
    log_printf(LOG_INFO, "(child) ended with %d", code);
    return code;
}

/*
 * The loop.
 */

/* What has failed is due again after a pause that grows. */
static void plan_retry(struct runner *r)
{
    bool any = false;

    for (size_t i = 0; i < r->n; i++)
        any |= r->targets[i].failed || r->targets[i].command == COMMAND_FAILED;
    if (any && r->retry_ns != UINT64_MAX)
        return;
    r->pause_ns = any ? backoff_next(&retry_backoff, r->pause_ns) : 0;
    r->retry_ns = any ? clock_mono_ns(&clock_system) + r->pause_ns : UINT64_MAX;
}

static void retry(struct runner *r)
{
    r->retry_ns = UINT64_MAX;
    for (struct target *t = r->targets; t < r->targets + r->n; t++) {
        t->due |= t->failed;
        t->command = t->command == COMMAND_FAILED ? COMMAND_OWED : t->command;
    }
}

/* All that can be done now. 0, -EINTR, or what ends the program. */
static int work(struct runner *r, struct err *e)
{
    const struct conf *c = r->conf;

    if (c->auto_auth && !login_count(r->login))
        return 0;
    if (clock_mono_ns(&clock_system) >= r->retry_ns)
        retry(r);
    int failure = make_due(r, e);
    if (failure == 0 && (!c->once || all_made(r)))
        failure = run_commands(r, e);
    plan_retry(r);
    /* Every renewal comes here, and all_paired compares each file with each other one. */
    if (r->told_ready && !child_needs_tending(r))
        return failure;
    if (failure < 0 || r->ending != GO_ON || !all_made(r) || !all_paired(r) || !all_have_run(r) ||
        deps_want(r->deps))
        return failure;
    failure = tend_child(r, e);
    if (failure == 0 && !r->told_ready && (!c->auto_auth || login_is_settled(r->login))) {
        notify_tell(NOTIFY_READY);
        r->told_ready = true;
    }
    return failure;
}

/* Until there may be something to do: 0, or -EINTR. */
static int wait_for_work(struct runner *r)
{
    const uint64_t now = clock_mono_ns(&clock_system);
    uint64_t until = MIN(r->retry_ns, r->child.deadline_ns);
    struct pollfd p = {.fd = r->wake, .events = POLLIN};

    for (size_t i = 0; i <= r->n; i++)
        until = MIN(until, r->quiets[i].until_ns ?: UINT64_MAX);
    const uint64_t left = until == UINT64_MAX ? until : until > now ? until - now : 0;
    if (r->conf->once && r->child.pid) /* nothing but its end is awaited */
        return poll(&p, 1, (int)MIN(left / NS_PER_MS + 1, (uint64_t)INT32_MAX)) > 0 ? -EINTR : 0;
    asker_let_run(r->asker);
    int waited = deps_wait(r->deps, left, r->wake);
    asker_hold(r->asker);
    return waited;
}

static int loop(struct runner *r, struct err *e)
{
    if (asker_start(r->asker, secrets_tick, deps_secrets(r->deps), e) < 0)
        return RUNNER_FAILED;
    watch(r, asker_fd(r->asker));
    for (;;) {
        int done = work(r, e);
        if (r->ending != GO_ON && (done == 0 || done == -EINTR))
            return r->ending;
        if (done == 0 && r->told_ready && r->conf->once && !r->child.pid)
            return 0;
        if (done == 0)
            done = secrets_failure(deps_secrets(r->deps), is_used, r, e);
        if (done == 0 && clock_mono_ns(&clock_system) >= r->child.deadline_ns)
            done = err_say(e, ERR_DEADLINE, "the command of exec has not ended within its timeout");
        if (done < 0)
            return RUNNER_FAILED;
        int code = wait_for_work(r) == -EINTR ? woken(r) : GO_ON;
        if (code != GO_ON)
            return code;
    }
}

/*
 * Reloads.
 */

static void forget_owed(struct runner_state *s)
{
    for (size_t i = 0; i < s->nowed; i++)
        free(s->owed[i]);
    free(take_ptr(&s->owed));
    s->nowed = 0;
}

static void remove_pid_file(struct runner_state *s)
{
    if (s->pid_file)
        unlink(s->pid_file);
    free(take_ptr(&s->pid_file));
}

void runner_state_deinit(struct runner_state *s)
{
    remove_pid_file(s);
    forget_owed(s);
    login_free(take_ptr(&s->login));
}

/* After a reload these files are right already, so nothing else would run their commands. */
static void save_owed(const struct runner *r, struct runner_state *s)
{
    forget_owed(s);
    s->owed = xcalloc(r->n + 1, sizeof *s->owed);
    for (const struct target *t = r->targets; t < r->targets + r->n; t++)
        if (t->command != COMMAND_DONE)
            s->owed[s->nowed++] = xstrdup(t->item->dest);
}

static void restore_owed(struct runner *r, const struct runner_state *s)
{
    for (size_t i = 0; i < s->nowed; i++)
        for (struct target *t = r->targets; t < r->targets + r->n; t++)
            if (*t->item->command && strcmp(t->item->dest, s->owed[i]) == 0)
                t->command = COMMAND_OWED;
}

static int start_service(struct runner *r, const struct runner_service *s, struct err *e)
{
    if (s->start(s->ctx, e) < 0)
        return RUNNER_FAILED;
    r->service = s;
    login_observe(r->login, s->on_login, s->ctx);
    watch(r, s->doubt_fd);
    return 0;
}

static int run(const struct conf *c, struct runner_state *state, int signals, struct err *e)
{
    struct runner r = {.conf = c, .signals = signals, .ending = GO_ON, .retry_ns = UINT64_MAX};
    int code = 0;

    r.asker = asker_new();
    r.login = state->login = login_new(c, r.asker, state->login);
    r.deps = deps_new(c, r.asker, state->login);
    r.targets = xcalloc(c->nitems + 1, sizeof *r.targets);
    r.quiets = xcalloc(c->nitems + 1, sizeof *r.quiets);
    r.wake = epoll_create1(EPOLL_CLOEXEC);
    child_init(&r.child, c);
    r.child.variables = xcalloc(c->nitems + 1, sizeof *r.child.variables);
    watch(&r, signals);
    for (; r.n < c->nitems && code == 0; r.n++)
        if (target_open(&r.targets[r.n], &c->items[r.n], c, e) < 0)
            code = RUNNER_FAILED;
    restore_owed(&r, state);
    struct persist persist = {c, r.login, deps_secrets(r.deps), state->service};
    if (code == 0 && persist_load(&persist, e) < 0)
        code = RUNNER_FAILED;
    if (code == 0 && state->service)
        code = start_service(&r, state->service, e);
    if (code == 0 && !c->parse_only)
        code = loop(&r, e);
    save_owed(&r, state);
    child_stop(&r.child);
    asker_free(r.asker);
    if (r.service)
        r.service->stop(r.service->ctx);
    if (persist_save(&persist, code == RUNNER_FAILED ? &(struct err){0} : e) < 0)
        code = RUNNER_FAILED;
    login_suspend(state->login);
    for (size_t i = 0; i < r.n; i++)
        target_close(&r.targets[i]);
    free(r.child.variables);
    free(r.quiets);
    free(r.targets);
    deps_free(r.deps);
    close(r.wake);
    return code;
}

static int write_pid(const struct conf *c, struct runner_state *s, struct err *e)
{
    cleanup_free char *text = xasprintf("%d", (int)getpid());

    if (s->pid_file && strcmp(s->pid_file, c->pid_file) != 0)
        remove_pid_file(s);
    if (!*c->pid_file)
        return 0;
    int r = file_write(AT_FDCWD, c->pid_file, slice_str(text), 0644);
    if (r < 0)
        return err_set(e, r, "%s", c->pid_file);
    s->pid_file = s->pid_file ?: xstrdup(c->pid_file);
    return 0;
}

static int open_log_outputs(const struct conf *c, struct log_file **ret_file, struct err *e)
{
    const struct log_file_conf file = {.path = c->log.file,
                                       .default_name = "consul-template",
                                       .rotation = LOG_ROTATE_CREATE,
                                       .max_bytes = c->log.rotate_bytes,
                                       .max_age_ns = c->log.rotate_ns,
                                       .max_files = c->log.old_files};

    if (c->log.syslog && log_syslog_open(c->log.name, c->log.facility, e) < 0)
        return ERR_CONFIG;
    return *file.path ? log_file_open(&file, clock_wall_ns(&clock_system), ret_file, e) : 0;
}

int runner_run(const struct conf *c, struct runner_state *state, struct err *e)
{
    cleanup_close int signals = catch_signals(c);
    struct log_file *log_file = NULL;
    int code = RUNNER_FAILED;

    if (open_log_outputs(c, &log_file, e) == 0 && write_pid(c, state, e) == 0)
        code = run(c, state, signals, e);
    log_file_close(log_file);
    log_syslog_close();
    return code;
}
