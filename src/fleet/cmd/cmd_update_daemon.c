/*
 * stead update daemon: keeps or rejects a new release after its trial boot, and follows the fleet's
 * roll-out.
 *
 * Each round starts from the files, so a signal may stop the service at any moment.
 */
#include <poll.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/notify.h"
#include "fleet/client/api.h"
#include "fleet/client/unit.h"
#include "fleet/cmd/command.h"
#include "fleet/disk/disk.h"
#include "fleet/machine/reboots.h"
#include "fleet/status/report.h"
#include "fleet/update/rollout_server.h"
#include "fleet/update/sealing.h"

/* The time between rounds. systemd refuses to start a health check more than five times in ten
 * seconds. */
#define ROUND_MS     2500
#define CHECK_WAIT_S 20
/* A fetch that has failed is repeated after this time, which doubles up to the limit. */
#define FETCH_PAUSE_MIN_NS (5 * NS_PER_S)
#define FETCH_PAUSE_MAX_NS (600 * NS_PER_S)
/* The long pause after a failed write to the firmware or the TPM, because each try may wear their
 * flash memory. */
#define FIRMWARE_PAUSE_NS (600 * NS_PER_S)
/* The time between looks at the policy's plans and at Secure Boot's variables. Reading a variable
 * stops all processors for a moment. */
#define NEXT_BOOT_PAUSE_NS (15 * NS_PER_S)

struct retry {
    uint64_t next_ns;
    struct err failure;
};

struct daemon {
    uint64_t start_ns;
    /* When the firmware's state is next synchronized. The time is UINT64_MAX once that has
     * succeeded. */
    struct retry sync;
    struct retry arming, securing, sealing;
    uint64_t next_boot_ns; /* When the next boot is looked at again. */
    struct {
        char rollout[64];
        uint64_t next_ns, pause_ns;
        struct err failure;
    } fetch;
};

static int send_progress(struct fleet *f, const struct update_progress *p, struct err *e)
{
    const struct json *body = update_progress_json(&f->a, p);

    return f->self.role == ROLE_SERVER ? rollout_record(f, &f->self, body, e)
                                       : api_call_servers(f, "/v1/update", body, NULL, e);
}

/* Sends this machine's update progress to the servers, unless its record in the roster has it
 * already. */
static int publish(struct fleet *f, const struct update_progress *p, struct err *e)
{
    const struct machine *own = roster_find_key(&f->roster, f->self.key);
    const struct json *recorded = own ? json_get(own->known, "update") : NULL;

    if (recorded && json_equal(recorded, update_progress_json(&f->a, p)))
        return 0;
    return send_progress(f, p, e);
}

static int check_health(struct updater *u, struct err *e)
{
    const struct update_progress p = updater_progress(u);
    struct fleet *f = u->f;
    const char *obstacle;
    int r = fleet_read_file(f, DISK_OBSTACLE, &obstacle, e);

    if (r != -ENOENT)
        return r ?: err_say(e, ERR_CONFIG, "%.*s", (int)strcspn(obstacle, "\n"), obstacle);
    r = unit_check_booted(f, e) ?: fleet_load(f, e);
    /* The new release must reach the servers, because a release that cuts the machine off from its
     * fleet could never be replaced. */
    if (r == 0 && f->stage == STAGE_MEMBER)
        r = send_progress(f, &p, e) ?: report_check_self(f, e);
    if (r < 0)
        return r;
    r = unit_do(f, UNIT_START, "boot-complete.target", CHECK_WAIT_S, e);
    return r < 0 ? err_say(e, r, "a unit that boot-complete.target requires %s",
                           r == ERR_DEADLINE ? "has not finished" : "has failed")
                 : 0;
}

static int judge_trial(const struct daemon *d, struct updater *u, struct err *e)
{
    /* The checks may take long, so they do not hold the lock. */
    int r = check_health(u, e);
    struct err why = *e;
    const bool healthy = r == 0;
    cleanup_close int lock = fleet_lock(UPDATER_LOCK, UPDATER_LOCK_WAIT_MS, e);

    r = lock < 0 ? lock : updater_load(u->f, u->paths, u, e);
    if (r < 0 || updater_phase(u) != UPDATE_TRIAL)
        return r;
    if (healthy && updater_keep(u, &why) == 0) {
        log_info("update", "the release is healthy, and is kept",
                 LOG_STR("release", u->running.name));
        return 0;
    }
    /* A release that cannot be kept, as on a full disk, falls back at once. */
    if (!healthy && clock_mono_ns(&clock_system) - d->start_ns < (uint64_t)u->trial_s * NS_PER_S)
        return err_say(e, ERR_UNAVAILABLE, "the trial has not passed yet: %s", why.msg);
    log_error("update", "the trial has failed, so the machine falls back",
              LOG_STR("release", u->running.name), LOG_STR("error", why.msg));
    r = updater_load(u->f, u->paths, u, e);
    if (r < 0 || updater_phase(u) != UPDATE_TRIAL)
        return r;
    /* The machine reboots even if this fails. Firmware that refuses changes still has the boot
     * order from before the trial. */
    (void)updater_give_up(u, why.msg, e);
    return unit_queue(u->f, UNIT_START, "reboot.target", e);
}

static int check_wanted(const void *id, struct err *e)
{
    cleanup_fleet struct fleet f;
    struct rollout now = {.id = ""};

    fleet_init(&f);
    const int r =
        fleet_load_member(&f, ROLE_WORKER, e) ?: rollout_read(&f.a, &f.roster.settings, &now, e);
    if (r == 0 && (now.state != ROLLOUT_RUNNING || strcmp(now.id, id) != 0))
        return err_say(e, ERR_CANCELED, "the roll-out has been stopped");
    return r;
}

static int stage(struct updater *u, const struct rollout *r, struct err *e)
{
    struct release release = {.digest = ""};
    const int result = updater_fetch_manifest(u, r->source, NULL, &release, e);

    if (result == 0 && strcmp(release.digest, r->digest) != 0)
        return err_say(e, ERR_CONFIG,
                       "the source has another release than at 'stead update start'");
    return result
               ?: updater_stage(u, &(struct release_source){r->source, check_wanted, r->id},
                                &release, r->id, e);
}

static int fetch(struct daemon *d, struct updater *u, const struct rollout *r, struct err *e)
{
    const struct update_progress p = {UPDATE_FETCHING, u->running.name, u->running.digest, r->id,
                                      d->fetch.failure.msg};

    if (strcmp(d->fetch.rollout, r->id) != 0) {
        memset(&d->fetch, 0, sizeof d->fetch);
        snprintf(d->fetch.rollout, sizeof d->fetch.rollout, "%s", r->id);
    }
    const int result = publish(u->f, &p, e);
    if (result < 0 || clock_mono_ns(&clock_system) < d->fetch.next_ns)
        return result ?: err_say(e, ERR_UNAVAILABLE, "%s", d->fetch.failure.msg);
    if (stage(u, r, e) == 0) {
        log_info("update", "the other slot has the release", LOG_STR("release", r->release));
        return 0;
    }
    d->fetch.failure = *e;
    d->fetch.pause_ns = MIN(MAX(2 * d->fetch.pause_ns, FETCH_PAUSE_MIN_NS), FETCH_PAUSE_MAX_NS);
    d->fetch.next_ns = clock_mono_ns(&clock_system) + d->fetch.pause_ns;
    return ERR_UNAVAILABLE;
}

static int arm(struct daemon *d, struct updater *u, const struct rollout *r, struct err *e)
{
    if (clock_mono_ns(&clock_system) < d->arming.next_ns)
        return err_say(e, d->arming.failure.code, "%s", d->arming.failure.msg);
    const int result = updater_arm(u, r->trial_s, e);
    if (result < 0)
        d->arming = (struct retry){clock_mono_ns(&clock_system) + FIRMWARE_PAUSE_NS, *e};
    return result;
}

static int follow_rollout(struct daemon *d, struct updater *u, struct err *e)
{
    struct fleet *f = u->f;
    struct update_progress p = updater_progress(u);
    struct rollout rollout;
    int r = rollout_read(&f->a, &f->roster.settings, &rollout, e);

    if (r < 0)
        return r;
    const bool ours = strcmp(u->rollout, rollout.id) == 0;
    const bool turn = ours && rollout_has_turn(&rollout, f->self.name);
    /* A trial boot is canceled if the machine has lost its turn. One that 'stead update install'
     * has prepared belongs to no roll-out, and stays. */
    if (p.phase == UPDATE_ARMED && *u->rollout && !turn)
        r = updater_disarm(u, e);
    else if (p.phase == UPDATE_STAGED && turn)
        r = arm(d, u, &rollout, e);
    else if (rollout.state == ROLLOUT_RUNNING && !ours &&
             rollout_concerns(&rollout, &f->self, &p) && p.phase != UPDATE_ARMED &&
             p.phase != UPDATE_ELSEWHERE)
        return fetch(d, u, &rollout, e);
    if (r == 0 && turn && updater_phase(u) == UPDATE_ARMED &&
        (access(REBOOT_SENTINEL, F_OK) < 0 || access(REBOOT_HOLD_FILE, F_OK) == 0)) {
        log_info("update", "asking locksmithd for the reboot", LOG_STR("release", rollout.release));
        r = updater_sync(u, e) ?: updater_request_reboot(u, e);
    }
    if (r < 0) {
        p.reason = text_fmt(&f->a, "%s", e->msg);
        (void)publish(f, &p, &(struct err){0});
        return r;
    }
    p = updater_progress(u);
    return publish(f, &p, e);
}

/* Seals the disk's key for planned boots, and leaves a warning about the next boot for the status.
 */
static void watch_next_boot(struct daemon *d, struct updater *u)
{
    const uint64_t now_ns = clock_mono_ns(&clock_system);
    struct err *failure = &d->sealing.failure;

    if (now_ns < d->next_boot_ns)
        return;
    d->next_boot_ns = now_ns + NEXT_BOOT_PAUSE_NS;
    if (now_ns >= d->sealing.next_ns) {
        const int r = sealing_sync(u, failure);
        if (r == 0)
            *failure = (struct err){0};
        else if (r != ERR_UNAVAILABLE)
            d->sealing.next_ns = now_ns + FIRMWARE_PAUSE_NS;
    }
    const char *warning = sealing_warning(u) ?: failure->msg;
    if (*warning)
        (void)fleet_write_file(u->f, OS_BOOT_WARNING_FILE, text_fmt(&u->f->a, "%s\n", warning),
                               0644, NULL, &(struct err){0});
    else
        (void)fleet_remove_file(OS_BOOT_WARNING_FILE, &(struct err){0});
}

static int run_round(struct daemon *d, struct err *e)
{
    cleanup_fleet struct fleet f;
    cleanup_close int lock = fleet_lock(UPDATER_LOCK, UPDATER_LOCK_WAIT_MS, e);
    struct updater u;

    fleet_init(&f);
    int r = lock < 0 ? lock : updater_load(&f, &updater_system, &u, e);
    if (r != 0)
        return r;
    if (clock_mono_ns(&clock_system) >= d->sync.next_ns)
        d->sync.next_ns = updater_sync(&u, &d->sync.failure) < 0
                              ? clock_mono_ns(&clock_system) + FIRMWARE_PAUSE_NS
                              : UINT64_MAX;
    if (updater_phase(&u) == UPDATE_TRIAL) {
        close(take_fd(&lock));
        return judge_trial(d, &u, e);
    }
    if (clock_mono_ns(&clock_system) >= d->securing.next_ns)
        d->securing.next_ns = updater_secure(&u, &d->securing.failure) < 0
                                  ? clock_mono_ns(&clock_system) + FIRMWARE_PAUSE_NS
                                  : 0;
    watch_next_boot(d, &u);
    r = fleet_load(&f, e);
    if (r == 0 && f.stage == STAGE_MEMBER)
        r = follow_rollout(d, &u, e);
    else if (r == 0 && updater_phase(&u) == UPDATE_ARMED && *u.rollout)
        r = updater_disarm(&u, e);
    if (r == 0 && d->sync.next_ns != UINT64_MAX)
        return err_say(e, d->sync.failure.code, "%s", d->sync.failure.msg);
    if (r == 0 && d->securing.next_ns)
        return err_say(e, d->securing.failure.code, "%s", d->securing.failure.msg);
    return r;
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    struct daemon d = {clock_mono_ns(&clock_system)};
    struct err last = {0};

    notify_tell(NOTIFY_READY);
    for (;;) {
        struct err problem = {0};
        if (run_round(&d, &problem) == 0)
            problem = (struct err){0};
        if (*problem.msg && strcmp(problem.msg, last.msg) != 0)
            log_warn("update", "waiting", LOG_STR("error", problem.msg));
        notify_problem(*problem.msg ? problem.msg : NULL);
        last = problem;
        if (poll(NULL, 0, ROUND_MS) < 0 && errno != EINTR)
            return err_set(e, -errno, "wait for the next round");
    }
}

const struct command command_update_daemon = {
    "update daemon",
    .help = "Runs the service stead-update on a machine that has booted a release. It keeps a "
            "release whose trial is healthy, falls back from one whose trial is not, and follows "
            "the fleet's roll-out.\n",
    .run = run,
};
