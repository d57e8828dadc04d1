#include "fleet/client/api.h"
#include "fleet/cluster/membership.h"
#include "fleet/cmd/command.h"
#include "fleet/cmd/remove.h"
#include "fleet/machine/plan.h"
#include "fleet/remote/session.h"
#include "fleet/trust/ledger_update.h"
#include "fleet/trust/log_copier.h"

/* How long the check of a removal is retried. An election passes within this time, and a new vault
 * node becomes a voter. */
#define CHECK_WAIT_S     20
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

static int try_check(struct fleet *f, void *machine, struct err *e)
{
    return membership_check_removal(f, ((struct machine *)machine)->name, e);
}

/* Finds the machine, if this server may remove it now. */
static int check(struct fleet *f, const char *name, bool force, struct machine *ret, struct err *e)
{
    *ret = (struct machine){.name = name};
    const int r = fleet_retry(f, CHECK_WAIT_S, try_check, ret, e);
    if (r < 0)
        return fleet_is_transient(r) && r != ERR_SEALED
                   ? err_say(e, r, "%s; 'stead status' shows whether the fleet has a quorum",
                             e->msg)
                   : r;
    *ret = *roster_find_name(&f->roster, name);
    if (!force && !ret->removing &&
        api_call(f, ret, "/v1/hello", NULL, ALIVE_TIMEOUT_MS, NULL, e) == 0)
        return err_say(e, ERR_CONFIG,
                       "%s still responds: type 'stead leave' there, or give --force", name);
    return 0;
}

static int remove_machine(struct fleet *f, const void *machine, struct err *e)
{
    const int r = membership_remove(f, machine, e);

    /* A machine that is already gone is no error, because an agent may have completed the
     * removal. */
    return r == ERR_NOT_FOUND ? 0 : r;
}

static void add_step(struct plan *p, const struct machine *m)
{
    plan_add(p, remove_machine, m, "remove the %s %s at %s, with its users in etcd and vault",
             role_names[m->role], m->name, m->address);
}

static void print_outcome(struct fleet *f, const struct machine *m, bool dry_run)
{
    if (dry_run) {
        struct plan plan = {f};
        add_step(&plan, m);
        plan_show(&plan);
        return;
    }
    printf("%s has been removed.\n", m->name);
    if (m->tpm.ek)
        printf("It can join again without a token if the policy lists its TPM, %s.\n", m->tpm.ek);
    if (m->role == ROLE_SERVER && settings_have_kubernetes(&f->roster.settings))
        puts("If its disk may be in other hands, found a new fleet: it has the key that signs the "
             "tokens of Kubernetes, which 'stead rotate-ca' does not replace.");
    else if (m->role == ROLE_SERVER)
        printf("If its disk may be in other hands, type 'stead rotate-ca'%s now.\n",
               f->stage == STAGE_NONE ? " on a server" : "");
}

static int perform(struct fleet *f, const struct machine *m, struct err *e)
{
    struct plan plan = {f};

    /* A machine that is dead or not to be trusted is removed whatever becomes of its logs. */
    if (log_copier_before_removal(f, m, e) < 0)
        fprintf(stderr, "Warning: %s\n", e->msg);
    add_step(&plan, m);
    const int r = plan_run(&plan, e);
    /* The other servers learn from the ledger that they have to fetch the last lines. */
    if (r == 0)
        ledger_update_or_warn(f);
    return r;
}

int remove_serve_check(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    const char *name = text_member(rq->a, rq->body, "machine");
    struct machine m = {0};

    if (strcmp(name, f->self.name) == 0)
        return err_say(e, ERR_USAGE, "a server is removed through another");
    const int r = machine_check_name(name, e)
                      ?: check(f, name, json_get_bool(rq->body, "force", false), &m, e);
    if (r == 0)
        *ret = machine_json(rq->a, &m);
    return r;
}

int remove_serve(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    cleanup_close int lock = fleet_lock("command", 0, e);
    struct machine m = {0};
    const int r = lock < 0 ? lock : remove_serve_check(f, rq, ret, e);

    return r ?: machine_read(rq->a, *ret, &m, e) ?: perform(f, &m, e);
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    struct machine m = {0};
    int r = fleet_load_member(f, ROLE_SERVER, e);

    if (r == 0 && strcmp(args[0], f->self.name) == 0)
        return err_say(e, ERR_USAGE, "%s is this machine: type 'stead leave'", args[0]);
    r = r ?: check(f, args[0], o->force, &m, e);
    if (r == 0 && !o->dry_run)
        r = perform(f, &m, e);
    if (r == 0)
        print_outcome(f, &m, o->dry_run);
    return r;
}

static int run_remote(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    struct json *body = text_object(&f->a, "machine", args[0], NULL), *record = NULL;
    struct machine m = {0};
    int r = machine_check_name(args[0], e) ?: session_open(f, false, e);

    if (r < 0)
        return r;
    /* Mark the machine as being removed, so that the session sends it no request, now or later. */
    struct machine *server = roster_find_name(&f->roster, args[0]);
    if (server)
        server->removing = true;
    json_set_cstr(body, "force", json_bool(&f->a, o->force));
    r = session_call(f, o->dry_run ? "check-removal" : "remove", body, SESSION_TIMEOUT_MS, &record,
                     e);
    r = r ?: machine_read(&f->a, record, &m, e);
    if (r != 0)
        return r;
    print_outcome(f, &m, o->dry_run);
    return o->dry_run ? 0 : session_save(f, e);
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
