#include "fleet/client/vault.h"
#include "fleet/cmd/command.h"
#include "fleet/core/cluster.h"
#include "fleet/status/report.h"
#include "fleet/trust/trust.h"

#define START_WAIT_S  30 /* After a power cut, vault listens only once etcd has a quorum. */
#define ACTIVE_WAIT_S 30

struct options {
    bool force;
};

static const struct opt table[] = {
    OPT_BOOL("force", struct options, force,
             .help = "ask for the keys although this server fails its attestation"),
    OPT_END,
};

struct unsealing {
    unsigned threshold;
    struct json *shares;
};

static int read_state(struct fleet *f, void *ctx, struct err *e)
{
    return vault_state(f, &((struct unsealing *)ctx)->threshold, e);
}

static int keep_shares(struct fleet *f, void *ctx, struct err *e)
{
    return vault_put_shares(f, ((struct unsealing *)ctx)->shares, e);
}

/* Returns what vault_try_shares does on that server. */
static int unseal_one(struct fleet *f, const struct machine *m, const struct json *shares,
                      struct err *e)
{
    struct json *response = NULL;

    if (strcmp(m->name, f->self.name) == 0)
        return vault_try_shares(f, shares, e);
    const int r = trust_send_shares(f, m, shares, &response, e);
    return r ?: json_get_bool(response, "keys_used", false) ? 0 : VAULT_UNSEALED;
}

static bool is_unsealed(const struct report *report)
{
    const struct slice state = json_get_str(report->json, "vault");

    return state.n && !slice_eq_str(state, "sealed") && !slice_eq_str(state, "down");
}

/* A sealed vault may be the first sign that this server has booted something else. */
static int check_attested(struct fleet *f, struct err *e)
{
    if (trust_check_self(f, e) == 0)
        return 0;
    return err_wrap(e, ERR_PERMISSION_DENIED,
                    "this server is not attested, so give it the keys, with --force, only if you "
                    "know why ('stead trust check " TPM_POLICY_FILE "' shows more)");
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    struct unsealing u = {0};
    size_t n = 0, sealed = 0, opened = 0, failed = 0;
    int r = fleet_load(f, e);

    /* A server that has not finished joining may vote already. */
    if (r == 0 && (f->stage != STAGE_JOINING || f->self.role != ROLE_SERVER))
        r = fleet_load_member(f, ROLE_SERVER, e);
    r = r ?: fleet_retry(f, START_WAIT_S, read_state, &u, e);

    if (r < 0)
        return r;
    if (r == VAULT_UNINITIALIZED)
        return err_say(e, ERR_CONFIG, "this server's vault has no data yet: type this on another");
    const struct report *reports = report_gather(f, ROLE_SERVER, &n);
    for (size_t i = 0; i < n; i++)
        sealed += cluster_may_unseal(&f->self, reports[i].machine) && !is_unsealed(&reports[i]);
    if (sealed && !o->force && check_attested(f, e) < 0)
        return e->code;
    r = sealed ? vault_ask_shares(f, u.threshold, &u.shares, e) : 0;
    for (size_t i = 0; r == 0 && i < n; i++) {
        const struct machine *m = reports[i].machine;
        if (!cluster_may_unseal(&f->self, m)) {
            if (!is_unsealed(&reports[i]))
                fprintf(stderr,
                        "%s is being removed. If vault needs its vote for that, and you trust it, "
                        "type 'stead unseal' there.\n",
                        m->name);
            continue;
        }
        const int result =
            is_unsealed(&reports[i]) ? VAULT_UNSEALED : unseal_one(f, m, u.shares, e);
        if (result == ERR_USAGE)
            return err_wrap(e, ERR_CONFIG, "%s has refused the keys", m->name);
        printf("%s: %s\n", m->name, result < 0 ? e->msg : "unsealed");
        opened += result == 0;
        failed += result < 0;
    }
    /* Shares that have just opened a vault are the current ones, also after a rekey. */
    if (r == 0 && opened && fleet_retry(f, ACTIVE_WAIT_S, keep_shares, &u, e) < 0)
        return err_wrap(e, e->code, "vault is unsealed, but does not serve yet");
    return r ?: failed ? 1 : 0;
}

const struct command command_unseal = {
    "unseal",
    .help = "Asks for vault's unseal keys, and unseals it on all servers. Without a terminal, the "
            "keys are read from standard input, one on each line. Type this on a server.\n\n"
            "The exit status is 1 if a server remains sealed or does not respond.\n",
    COMMAND_OPTIONS(table, struct options),
    .run = run,
};
