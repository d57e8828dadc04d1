/* stead update start and stop. */
#include "base/clock.h"
#include "fleet/cluster/registry.h"
#include "fleet/cmd/command.h"
#include "fleet/update/release_source.h"
#include "fleet/update/rollout_server.h"
#include "fleet/update/updater.h"

/* How long transient failures are retried. An election of etcd passes within this time. */
#define WAIT_S 30

struct options {
    char *release, **skip;
    int64_t parallel;
    uint64_t trial_ns;
    bool dry_run;
};

/* clang-format off */
static const struct opt table[] = {
    OPT_I64("parallel", struct options, parallel, .def = "1", .min = 1, .max = ROLLOUT_PARALLEL_MAX, .help = "workers that may have the turn at once; locksmith's semaphore limits their reboots too"),
    OPT_LIST("skip", struct options, skip, .arg = "NAME,...", .help = "machines to leave alone"),
    OPT_RELEASE(struct options),
    OPT_TRIAL_TIME(struct options),
    OPT_DRY_RUN(struct options),
    OPT_END,
};
/* clang-format on */

struct start {
    struct rollout rollout;
    const struct options *options;
    size_t to_update, servers_to_update, unsupported;
};

/* Checks the form of the release's source. Every machine can read this text, and appends file names
 * to it. */
static int check_source(struct fleet *f, const char *source, struct err *e)
{
    const bool url = release_source_is_url(source);
    const char *host = url ? strstr(source, "//") + 2 : "";

    if (!url && *source != '/')
        return err_say(e, ERR_USAGE, "expected a URL, or an absolute path that every machine has");
    if (url && (memchr(host, '@', strcspn(host, "/")) || strpbrk(source, "?#")))
        return err_say(e, ERR_USAGE, "all machines get the URL, so it may have no login or query");
    if (strcmp(text_ascii(&f->a, slice_str(source), ROLLOUT_SOURCE_MAX), source) != 0)
        return err_say(e, ERR_USAGE, "a source has at most %d characters of printable ASCII",
                       ROLLOUT_SOURCE_MAX);
    return 0;
}

/* Refuses a machine that is in the midst of another update. Its trial has no turn in this roll-out,
 * so a failure of that trial would stop nothing. */
static int check_at_rest(const struct machine *m, const struct update_progress *p, struct err *e)
{
    if (p->phase != UPDATE_ARMED && p->phase != UPDATE_TRIAL && p->phase != UPDATE_ELSEWHERE)
        return 0;
    return err_say(e, ERR_CONFIG,
                   "the phase of %s is '%s', which 'stead update status' there explains: wait for "
                   "its end, or give --skip %s",
                   m->name, update_phase_names[p->phase], m->name);
}

static int read_skip(struct fleet *f, struct start *s, struct err *e)
{
    s->rollout.skip = "";
    for (char *const *name = s->options->skip; name && *name; name++) {
        if (!roster_find_name(&f->roster, *name))
            return err_say(e, ERR_USAGE, "--skip: the fleet has no machine %s", *name);
        s->rollout.skip = text_join(&f->a, s->rollout.skip, ",", *name);
        if (strlen(s->rollout.skip) > ROLLOUT_SKIP_MAX)
            return err_say(e, ERR_USAGE, "--skip has at most %d characters", ROLLOUT_SKIP_MAX);
    }
    return 0;
}

static int check_machines(struct fleet *f, struct start *s, struct err *e)
{
    struct tpm_policy *policy = NULL;

    s->to_update = s->servers_to_update = s->unsupported = 0;
    roster_each (m, &f->roster) {
        const struct update_progress p = update_progress_of(&f->a, m);
        s->unsupported += p.phase == UPDATE_UNSUPPORTED;
        if (!rollout_concerns(&s->rollout, m, &p))
            continue;
        const int r =
            check_at_rest(m, &p, e) ?: rollout_check_admitted(f, &s->rollout, m, &policy, e);
        if (r < 0)
            return r;
        s->to_update++;
        s->servers_to_update += m->role == ROLE_SERVER;
    }
    if (s->unsupported == f->roster.n)
        return err_say(e, ERR_CONFIG,
                       "no machine of the fleet has booted a release of 'stead update build'");
    return 0;
}

static int store_start(struct fleet *f, void *ctx, struct err *e)
{
    struct start *s = ctx;
    struct rollout old = {0};
    int r = registry_refresh(f, NULL, e) ?: rollout_read(&f->a, &f->roster.settings, &old, e);
    struct settings settings = f->roster.settings;

    /* A stored roll-out with this id is a success: an earlier attempt that seemed to fail has
     * stored it. */
    if (r != 0 || strcmp(old.id, s->rollout.id) == 0)
        return r;
    if (old.state == ROLLOUT_RUNNING)
        return err_say(e, ERR_CONFIG,
                       "the fleet is rolling out '%s': 'stead update status' shows how far, and "
                       "'stead update stop' ends that",
                       old.release);
    if (!settings_have_service(&settings, "locksmith"))
        return err_say(e, ERR_CONFIG,
                       "this fleet has no locksmith for the reboots: type 'stead update install' "
                       "on one machine after the other");
    r = read_skip(f, s, e) ?: check_machines(f, s, e);
    if (r < 0 || s->options->dry_run)
        return r;
    s->rollout.state = s->to_update ? ROLLOUT_RUNNING : ROLLOUT_DONE;
    rollout_write(&f->a, &s->rollout, &settings);
    return registry_put_settings(f, &settings, e);
}

static void print_start(const struct fleet *f, const struct start *s)
{
    if (!s->to_update)
        printf("No machine needs the release '%s'.\n", s->rollout.release);
    else if (s->options->dry_run)
        printf("The release '%s' would go to %zu of %zu machines.\n", s->rollout.release,
               s->to_update, f->roster.n);
    else
        printf(
            "The release '%s' goes to %zu of %zu machines. 'stead update status' shows how far.\n",
            s->rollout.release, s->to_update, f->roster.n);
    if (s->unsupported)
        printf("Machines that have not booted a release are left out: %zu.\n", s->unsupported);
    if (s->servers_to_update && roster_count_servers(&f->roster) < 3)
        puts(
            "With fewer than three servers, locksmithd may not reboot one. Type 'reboot' on the "
            "server that is armed, and 'stead unseal' within its trial unless its TPM unseals it.");
    else if (s->servers_to_update && f->roster.settings.manual_unseal)
        puts("Unless its TPM unseals it, each server needs 'stead unseal' within its trial.");
}

static int run_start(struct fleet *f, const void *options, char **args, struct err *e)
{
    static const char key_file[] = UPDATER_OS_DIR "/" UPDATER_KEY_NAME;
    const char *running_key = access(key_file, F_OK) == 0 ? key_file : NULL;
    const struct options *o = options;
    struct release_keys keys = {0};
    struct release release;
    int r = fleet_load_member(f, ROLE_SERVER, e) ?: check_source(f, args[0], e);

    /* Each machine verifies the release itself. Checking the signature here, if this server has the
     * key, only reports a bad one sooner. */
    r = r ?: release_keys_of_machine(f, NULL, running_key, &keys, e);
    r = r ?: release_source_manifest(f, args[0], &keys, &release, e);
    r = r ?: release_source_check_name(args[0], o->release, &release, e);
    if (r != 0)
        return r;
    struct start s = {{ROLLOUT_RUNNING, fleet_random_hex(f, 8), args[0], release.name,
                       release.digest, release.measurements, o->parallel,
                       (int64_t)(o->trial_ns / NS_PER_S), .reason = "", .signer = release.signer},
                      o};
    r = fleet_retry(f, WAIT_S, store_start, &s, e);
    if (r == 0)
        print_start(f, &s);
    return r;
}

const struct command command_update_start = {
    "update start",
    "SOURCE",
    "Starts the roll-out of a release, and returns. SOURCE is the release's directory, as a URL or "
    "as a path that every machine has. All machines fetch it at once. Then the servers and the "
    "workers try it in turn, and locksmithd reboots each. The roll-out stops at the first machine "
    "that falls back. If the fleet requires attestation, its policy has to admit the release "
    "first. "
    "Type this on a server.\n",
    COMMAND_OPTIONS(table, struct options),
    .n_arguments = 1,
    .run = run_start,
};

static int store_stop(struct fleet *f, void *rollout, struct err *e)
{
    return rollout_stop(f, "", rollout, e);
}

static int run_stop(struct fleet *f, const void *options, char **args, struct err *e)
{
    struct rollout rollout = {0};
    const int r =
        fleet_load_member(f, ROLE_SERVER, e) ?: fleet_retry(f, WAIT_S, store_stop, &rollout, e);

    if (r < 0)
        return r;
    if (rollout.state != ROLLOUT_STOPPED)
        puts("No roll-out is running.");
    else
        printf("The roll-out of '%s' is stopped. A trial that has begun goes on, and a machine "
               "that has had its turn keeps its release.\n",
               rollout.release);
    return 0;
}

const struct command command_update_stop = {
    "update stop",
    .help = "Stops the fleet's roll-out. A machine that waits for its reboot withdraws its trial "
            "within seconds, but locksmithd still reboots it. After a roll-out has stopped by "
            "itself, this clears the warning of 'stead status'. Type this on a server.\n",
    .run = run_stop,
};
