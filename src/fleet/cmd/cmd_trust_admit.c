#include "fleet/cmd/command.h"
#include "fleet/trust/policy_file.h"
#include "fleet/update/admission.h"
#include "fleet/update/release_source.h"

struct options {
    char *from;
};

static const struct opt table[] = {
    OPT_STR("from", struct options, from, .arg = "DIR",
            .help = "a release that the policy has, such as the one that the machines run"),
    OPT_END,
};

static int read_release(struct fleet *f, const char *dir, struct release *ret, struct err *e)
{
    /* Nothing here verifies it, and the policy's signature will vouch for what it says. */
    if (release_source_is_url(dir))
        return err_say(e, ERR_USAGE,
                       "expected the directory that 'stead update build' has made, not a URL");
    return release_source_manifest(f, dir, NULL, ret, e);
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    struct release last = {0}, next = {0};
    struct tpm_policy policy;

    if (!o->from)
        return err_say(e, ERR_USAGE, "expected --from with the directory of the present release");
    int r = policy_file_read(f, args[0], NULL, &policy, e);
    r = r ?: read_release(f, o->from, &last, e) ?: read_release(f, args[1], &next, e);
    if (r != 0)
        return r;
    const int added = admission_add(&f->a, &policy, &last, &next, fleet_now_s(), e);
    r = added > 0 ? policy_file_write(f, args[0], &policy, NULL, e) : added;
    if (r < 0)
        return r;
    if (added)
        printf("%s now lists the release '%s' for %d %s of machine. Sign it, and apply it.\n",
               args[0], next.name, added, added == 1 ? "model" : "models");
    else
        printf("%s lists the release '%s' already.\n", args[0], next.name);
    return 0;
}

const struct command command_trust_admit = {
    "trust admit",
    "POLICY RELEASE",
    "Adds a release that no machine has booted yet to the file POLICY. RELEASE is the directory "
    "that 'stead update build' has made. For each entry of the release --from, it computes the "
    "values that the same model of machine will have. It needs no TPM, fleet or network.\n",
    COMMAND_OPTIONS(table, struct options),
    .n_arguments = 2,
    .run = run,
    .anywhere = true,
};
