#include "fleet/client/vault.h"
#include "fleet/cluster/recover.h"
#include "fleet/cmd/command.h"
#include "fleet/core/cluster.h"
#include "fleet/core/verdict.h"
#include "fleet/machine/auto_unseal.h"
#include "fleet/pki/temporary_ca.h"
#include "fleet/status/report.h"
#include "fleet/trust/trust.h"

/* How long to wait for vault to listen. After a power cut, it listens only once etcd has a
 * quorum. */
#define START_WAIT_S  30
#define ACTIVE_WAIT_S 30
/* A vault that is opening, as by its TPM, takes no keys and still counts as sealed. */
#define OPENING_WAIT_S 5

struct options {
    bool force;
};

static const struct opt table[] = {
    OPT_BOOL("force", struct options, force,
             .help = "ask for the keys although this server fails its attestation"),
    OPT_END,
};

struct unsealing {
    bool force;
    unsigned threshold;
    struct json *shares; /* The unseal keys, or NULL until the operator has given them. */
    size_t opened;       /* How many vaults those keys have unsealed. */
};

static int read_state(struct fleet *f, void *ctx, struct err *e)
{
    return vault_state(f, &((struct unsealing *)ctx)->threshold, e);
}

struct delivery {
    const struct machine *machine;
    const struct json *shares;
};

/* Returns what vault_try_shares does on that server. */
static int unseal_one(struct fleet *f, void *delivery, struct err *e)
{
    const struct delivery *d = delivery;
    struct json *response = NULL;

    if (strcmp(d->machine->name, f->self.name) == 0)
        return vault_try_shares(f, d->shares, e);
    const int r = trust_send_shares(f, d->machine, d->shares, &response, e);
    return r ?: json_get_bool(response, "keys_used", false) ? 0 : VAULT_UNSEALED;
}

static bool is_unsealed(const struct report *report)
{
    const enum vault_mode mode = report->content->vault.mode;

    return mode == VAULT_WAITING || mode == VAULT_STANDBY || mode == VAULT_ACTIVE;
}

/* The keys go only to an attested server, because a sealed vault may be the first sign that the
 * server has booted other software. */
static int check_attested(struct fleet *f, const struct unsealing *u, struct err *e)
{
    if (u->force || trust_check_self(f, e) == 0)
        return 0;
    return err_wrap(e, ERR_PERMISSION_DENIED,
                    "this server is not attested, so give it the keys, with --force, only if you "
                    "know why ('stead trust check " TPM_POLICY_FILE "' shows more)");
}

static int get_shares(struct fleet *f, void *unsealing, const struct json **ret, struct err *e)
{
    struct unsealing *u = unsealing;
    const int r =
        u->shares ? 0 : check_attested(f, u, e) ?: vault_ask_shares(f, u->threshold, &u->shares, e);

    *ret = u->shares;
    return r;
}

static int recover(struct fleet *f, void *unsealing, struct err *e)
{
    const struct unsealing *u = unsealing;
    const struct recovery how = {get_shares, unsealing};
    const struct machine *own = roster_find_key(&f->roster, f->self.key);

    /* A server that is suspended or being removed has lost its vault login on purpose, so nothing
     * is repaired. */
    if (own && (own->removing || machine_is_suspended(own)))
        return 0;
    /* On a joining server only the shares are stored, since the join sets up the rest. */
    if (f->stage != STAGE_MEMBER)
        return u->opened ? recover_shares(f, &how, e) : 0;
    return recover_fleet(f, &how, e);
}

/* With manual unsealing, a vault that does not serve yet is only a warning, because it may have to
 * wait for the other servers' operators. */
static int finish(struct fleet *f, struct unsealing *u, bool all_unsealed, struct err *e)
{
    const bool must_serve = u->opened && !f->roster.settings.manual_unseal;
    const bool waits = must_serve || (u->opened && all_unsealed);
    const int r = fleet_retry(f, waits ? ACTIVE_WAIT_S : 0, recover, u, e);

    if (!fleet_is_transient(r))
        return r;
    if (must_serve)
        return err_wrap(e, r, "vault is unsealed, but does not serve yet");
    fprintf(stderr, "Warning: vault does not serve yet: %s\n", e->msg);
    return 0;
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    struct unsealing u = {o->force};
    const struct json *shares = NULL;
    size_t n = 0, sealed = 0, failed = 0;
    int r = fleet_load(f, e);

    /* The command also runs on a server that has not finished joining, because that server may be a
     * voter already. */
    if (r == 0 && (f->stage != STAGE_JOINING || f->self.role != ROLE_SERVER))
        r = fleet_load_member(f, ROLE_SERVER, e);
    r = r ?: recover_needs_certificates(f, e);
    const bool has_temporary_ca = r > 0;
    if (has_temporary_ca)
        r = check_attested(f, &u, e) ?: temporary_ca_share(f, e);
    r = r ?: fleet_retry(f, START_WAIT_S, read_state, &u, e);
    if (r < 0)
        return r;
    if (r == VAULT_UNINITIALIZED)
        return err_say(e, ERR_CONFIG, "this server's vault has no data yet: type this on another");
    const struct report *reports = report_gather(f, ROLE_SERVER, &n);
    for (size_t i = 0; i < n; i++)
        sealed += cluster_may_unseal(&f->self, reports[i].machine) && !is_unsealed(&reports[i]);
    r = sealed ? get_shares(f, &u, &shares, e) : 0;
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
        /* After a temporary CA was shared, each server that responds is still starting its vault,
         * so the unsealing is retried. This server's vault is reached without its agent. */
        const bool is_silent = reports[i].failure && strcmp(m->name, f->self.name) != 0;
        const unsigned wait_s = is_silent ? 0 : has_temporary_ca ? START_WAIT_S : OPENING_WAIT_S;
        const int result = is_unsealed(&reports[i]) ? VAULT_UNSEALED
                                                    : fleet_retry(f, wait_s, unseal_one,
                                                                  &(struct delivery){m, shares}, e);
        if (result == ERR_USAGE)
            return err_wrap(e, ERR_CONFIG, "%s has refused the keys", m->name);
        printf("%s: %s\n", m->name, result < 0 ? e->msg : "unsealed");
        u.opened += result == 0;
        failed += result < 0;
    }
    r = r ?: finish(f, &u, !failed, e);
    /* This server's own copy has not unsealed vault, so the agent has to check it at once. */
    if (u.opened)
        (void)fleet_remove_file(AUTO_UNSEAL_DUE_FILE, NULL);
    return r ?: failed ? 1 : 0;
}

const struct command command_unseal = {
    "unseal",
    .help = "Asks for vault's unseal keys, and unseals it on all servers. Without a terminal, the "
            "keys are read from standard input, one on each line. Type this on a server.\n\n"
            "It also brings back a fleet whose certificates or certificate authority have expired, "
            "and one whose authority, logins or stored unseal keys were deleted from vault. "
            "After a rekey, it stores the new keys.\n\n"
            "The exit status is 1 if a server remains sealed or does not respond.\n",
    COMMAND_OPTIONS(table, struct options),
    .run = run,
};
