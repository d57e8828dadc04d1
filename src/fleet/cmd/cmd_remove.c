#include "fleet/client/api.h"
#include "fleet/cluster/membership.h"
#include "fleet/cmd/command.h"
#include "fleet/machine/plan.h"
#include "fleet/remote/remove.h"

#define CHECK_WAIT_S     20 /* An election passes within this time, and a new vault gets its vote. */
#define ALIVE_TIMEOUT_MS 3000

struct options {
    bool force, dry_run;
};

static const struct opt table[] = {
    OPT_BOOL("force", struct options, force,
             .help = "remove it although it still responds, as when it is not to be trusted"),
    OPT_DRY_RUN(struct options),
    OPT_END,
};

static int check(struct fleet *f, void *name, struct err *e)
{
    return membership_check_removal(f, name, e);
}

static int remove_machine(struct fleet *f, const void *machine, struct err *e)
{
    const int r = membership_remove(f, machine, e);

    /* The agents complete a removal too. */
    return r == ERR_NOT_FOUND ? 0 : r;
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    char *name = args[0];
    struct plan plan = {f};
    int r = fleet_load_member(f, ROLE_SERVER, e);

    if (r == 0 && strcmp(name, f->self.name) == 0)
        return err_say(e, ERR_USAGE, "%s is this machine: type 'stead leave'", name);
    r = r ?: fleet_retry(f, CHECK_WAIT_S, check, name, e);
    if (r < 0)
        return fleet_is_transient(r) && r != ERR_SEALED
                   ? err_say(e, r, "%s; 'stead status' shows whether the fleet has a quorum",
                             e->msg)
                   : r;
    const struct machine m = *roster_find_name(&f->roster, name);
    if (!o->force && !m.removing &&
        api_call(f, &m, "/v1/hello", NULL, ALIVE_TIMEOUT_MS, NULL, e) == 0)
        return err_say(e, ERR_CONFIG,
                       "%s still responds: type 'stead leave' there, or give --force", name);
    plan_add(&plan, remove_machine, &m, "remove the %s %s at %s, with its users in etcd and vault",
             role_names[m.role], name, m.address);
    if (o->dry_run) {
        plan_show(&plan);
        return 0;
    }
    r = plan_run(&plan, e);
    if (r < 0)
        return r;
    printf("%s has been removed.\n", name);
    if (m.tpm.ek)
        printf("It can join again without a token if the policy lists its TPM, %s.\n", m.tpm.ek);
    if (m.role == ROLE_SERVER && settings_have_kubernetes(&f->roster.settings))
        puts("If its disk may be in other hands, found a new fleet: it has the key that signs the "
             "tokens of Kubernetes, which 'stead rotate-ca' does not replace.");
    else if (m.role == ROLE_SERVER)
        puts("If its disk may be in other hands, type 'stead rotate-ca' now.");
    return 0;
}

static int run_remote(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;

    return remove_remotely(f, args[0], o->force, o->dry_run, e);
}

const struct command command_remove = {
    "remove",
    "NAME",
    "Removes a machine that has died from the fleet, and takes away all its rights. It refuses if "
    "the fleet would lose its quorum. Type this on a server, or after 'stead login'.\n",
    COMMAND_OPTIONS(table, struct options),
    .n_arguments = 1,
    .run = run,
    .run_remote = run_remote,
    .exclusive = true,
};
