/* stead update, and its subcommands that concern one machine or one release. */
#include "base/clock.h"
#include "fleet/cmd/command.h"
#include "fleet/trust/policy_file.h"
#include "fleet/update/sealing.h"

#define SUBCOMMANDS                                                                                \
    "build|sign|verify|disk|install|keep|expect|start|stop|status|daemon|token|unlock"

static int run_unknown(struct fleet *f, const void *options, char **args, struct err *e)
{
    return err_say(e, ERR_USAGE, "expected " SUBCOMMANDS "; 'stead update --help' has more");
}

const struct command command_update = {
    "update",
    SUBCOMMANDS,
    "A release is a whole operating system, signed and read-only. A machine writes the next one "
    "to the other half of its disk, starts it once on trial, and falls back unless it becomes "
    "healthy.\n\n"
    "subcommands:\n"
    "  build    make a release from a list of Debian packages\n"
    "  sign     sign a release that was built without its key\n"
    "  verify   check that a release was signed with an allowed key\n"
    "  disk     write a release to the disk of a new machine\n"
    "  install  have this machine try a release at its next boot\n"
    "  keep     keep the release that this machine has booted\n"
    "  expect   prepare the encrypted disk for new firmware or Secure Boot keys\n"
    "  start    bring a release to one machine of the fleet after the other\n"
    "  stop     stop that roll-out\n"
    "  status   show the releases of this machine and of its fleet\n"
    "  daemon   the service on each machine\n"
    "  token    the process that signs with a PKCS#11 token for build and sign\n"
    "  unlock   the initrd's step that opens an encrypted data partition\n",
    .n_arguments = 1,
    .run = run_unknown,
    .anywhere = true,
};

const struct command command_update_build = {"update build", .program = "stead-release"};
const struct command command_update_sign = {"update sign", .program = "stead-release"};
const struct command command_update_disk = {"update disk", .program = "stead-release"};

struct verify_options {
    char *policy, **keys;
};

static const struct opt verify_table[] = {
    OPT_STR("policy", struct verify_options, policy, .arg = "FILE",
            .help = "a policy that lists the release keys"),
    OPT_LIST("key", struct verify_options, keys, .arg = "FILE,...",
             .help = "public keys or certificates, instead of a policy"),
    OPT_END,
};

static int run_verify(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct verify_options *o = options;
    struct tpm_policy policy = {0};
    struct release_keys keys = {0};
    struct release release = {0};
    int r = o->policy ? policy_file_read(f, o->policy, NULL, &policy, e) : 0;

    r = r ?: release_keys_choose(f, &policy, o->keys, NULL, &keys, e);
    if (r == 0 && !keys.n)
        return err_say(e, ERR_USAGE, "expected --key, or a --policy that lists release keys");
    r = r ?: release_source_manifest(f, args[0], &keys, &release, e);
    if (r == 0)
        printf("The release '%s' has the manifest %s, which the key %s has signed.\n", release.name,
               release.digest, release.signer);
    return r;
}

const struct command command_update_verify = {
    "update verify",
    "SOURCE",
    "Checks the signature of a release's manifest, as a machine does before it installs the "
    "release. SOURCE is the release's directory, as a path or a URL. It reads neither the images "
    "nor the policy's own signature, and needs no root or fleet.\n",
    COMMAND_OPTIONS(verify_table, struct verify_options),
    .n_arguments = 1,
    .run = run_verify,
    .anywhere = true,
};

struct install_options {
    char *release, **keys;
    uint64_t trial_ns;
};

static const struct opt install_table[] = {
    OPT_RELEASE(struct install_options),
    OPT_LIST("key", struct install_options, keys, .arg = "FILE,...",
             .help = "public keys or certificates to accept instead of the running release's key"),
    OPT_TRIAL_TIME(struct install_options),
    OPT_END,
};

/* A manual install is refused during a roll-out, because the update service would replace that
 * release by the roll-out's. */
static int check_no_rollout(struct fleet *f, struct err *e)
{
    struct rollout rollout = {0};
    int r = fleet_load(f, e);

    if (r == 0 && f->stage == STAGE_MEMBER)
        r = rollout_read(&f->a, &f->roster.settings, &rollout, e);
    if (r == 0 && rollout.state == ROLLOUT_RUNNING)
        return err_say(e, ERR_CONFIG,
                       "the fleet is rolling out '%s': type 'stead update stop' on a server first",
                       rollout.release);
    return r;
}

static int run_install(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct install_options *o = options;
    struct release release;
    struct updater u;
    int r = check_no_rollout(f, e);

    if (r < 0)
        return r;
    cleanup_close int lock = fleet_lock(UPDATER_LOCK, UPDATER_LOCK_WAIT_MS, e);
    r = lock < 0 ? lock : updater_load(f, &updater_system, &u, e);
    r = r ?: updater_fetch_manifest(&u, args[0], o->keys, &release, e);
    r = r ?: release_source_check_name(args[0], o->release, &release, e);
    if (r != 0)
        return r;
    if (u.booted == u.kept && strcmp(release.digest, u.running.digest) == 0) {
        r = updater_phase(&u) == UPDATE_ARMED ? updater_disarm(&u, e) : 0;
        if (r == 0)
            printf("This machine runs '%s' already, and its next boot will too.\n", release.name);
        return r;
    }
    r = updater_stage(&u, &(struct release_source){args[0]}, &release, "", e)
            ?: updater_arm(&u, (int64_t)(o->trial_ns / NS_PER_S), e);
    if (r == 0)
        printf("Slot %s has the release '%s'. The next boot tries it, and falls back to '%s' "
               "unless it is healthy.\n",
               slot_names[slot_other(u.booted)], release.name, u.running.name);
    if (r == 0 && f->roster.settings.trust.required)
        puts("It is healthy only if the fleet's policy admits it.");
    return r;
}

const struct command command_update_install = {
    "update install",
    "SOURCE",
    "Writes a release to the other half of this machine's disk, and has the next boot try it. "
    "SOURCE is the release's directory, as a path or a URL. It has to be signed with a key that "
    "the fleet's policy lists, or if that lists none, with the key of "
    "the running release. The command does not reboot. Installing the running release withdraws "
    "a trial that has not begun.\n",
    COMMAND_OPTIONS(install_table, struct install_options),
    .n_arguments = 1,
    .run = run_install,
};

static int run_keep(struct fleet *f, const void *options, char **args, struct err *e)
{
    cleanup_close int lock = fleet_lock(UPDATER_LOCK, UPDATER_LOCK_WAIT_MS, e);
    struct updater u;

    if (lock < 0)
        return lock;
    int r = updater_load(f, &updater_system, &u, e);
    if (r != 0 && r != ERR_FORMAT)
        return r;
    const bool kept = r == 0 && u.booted == u.kept;
    r = kept ? 0 : updater_keep(&u, e);
    if (r == 0)
        printf("The release '%s' is kept%s.\n", u.running.name, kept ? " already" : "");
    return r ?: updater_secure(&u, e) ?: sealing_sync(&u, e);
}

const struct command command_update_keep = {
    "update keep",
    .help = "Keeps the release that this machine has booted, whether or not it is healthy. That "
            "ends a trial, or makes a choice in the firmware's boot menu last.\n",
    .run = run_keep,
};
