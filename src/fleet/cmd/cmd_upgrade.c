#include "base/clock.h"
#include "fleet/client/api.h"
#include "fleet/cmd/command.h"
#include "fleet/registry.h"
#include "fleet/status/report.h"
#include "fleet/backup/root_token.h"
#include "fleet/service.h"
#include "fleet/trust/trust.h"
#include "fleet/client/vault.h"

struct options {
    char **skip;
    uint64_t timeout_ns;
    bool dry_run;
};

static const struct opt table[] = {
    OPT_LIST("skip", struct options, skip, .arg = "NAME,...", .help = "machines to leave alone"),
    OPT_DURATION("timeout", struct options, timeout_ns, .def = "2m", .min = NS_PER_S,
                 .max = NS_PER_S * 24 * 3600, .help = "wait for one service or machine"),
    OPT_DRY_RUN(struct options),
    OPT_END,
};

struct turn {
    const struct machine *machine;
    const struct json *shares; /* NULL if the other servers unseal its vault. */
    unsigned timeout_s;
    const struct service *service; /* The one that is being restarted. */
    const char *old_pid;           /* Of that service, or "" until it is known. */
};

/* Sends the same request until another process has taken the place of the old one. */
static int replace_process(struct fleet *f, void *ctx, struct err *e)
{
    struct turn *turn = ctx;
    const struct json *body =
        text_object(&f->a, "service", turn->service->name, "replace", turn->old_pid, NULL);
    struct json *response = NULL;
    const int r = api_call(f, turn->machine, "/v1/restart", body, API_TIMEOUT_MS, &response, e);

    if (r < 0)
        return r;
    const char *pid = text_member(&f->a, response, "pid");
    const bool active = json_get_bool(response, "active", false);
    if (active && !*turn->old_pid)
        turn->old_pid = pid;
    if (active && strcmp(pid, turn->old_pid) != 0)
        return 0;
    return err_say(e, ERR_UNAVAILABLE, "%s has not come back; 'journalctl -u %s' there has its log",
                   turn->service->unit, turn->service->unit);
}

static int unseal(struct fleet *f, void *ctx, struct err *e)
{
    const struct turn *turn = ctx;

    return trust_send_shares(f, turn->machine, turn->shares, NULL, e);
}

static int check_healthy(struct fleet *f, void *machine, struct err *e)
{
    const struct machine *m = machine;
    struct json *report = NULL;
    const int r =
        api_call(f, m, "/v1/report", NULL, API_TIMEOUT_MS, &report, e) ?: report_check(report, e);

    if (r < 0)
        return err_say(e, r, "%s is not healthy: %s", m->name, text_printable(&f->a, e->msg));
    return 0;
}

/* While one server restarts, all the others are needed. */
static int check_before(struct fleet *f, struct machine *m, unsigned timeout_s, struct err *e)
{
    if (m->role == ROLE_WORKER)
        return fleet_retry(f, timeout_s, check_healthy, m, e);
    roster_each_server (server, &f->roster) {
        const int r = fleet_retry(f, timeout_s, check_healthy, server, e);
        if (r < 0)
            return r;
    }
    return 0;
}

/* Each machine is a task of its own, so that memory does not grow with their number. */
static int restart_machine(const struct roster *roster, struct machine *m, struct turn turn,
                           struct err *e)
{
    cleanup_fleet struct fleet f;

    fleet_init(&f);
    f.roster = *roster;
    f.self = *m; /* This is for service_applies. */
    turn.machine = m;
    int r = check_before(&f, m, MIN(turn.timeout_s, 10u), e);
    if (r < 0)
        return r;
    for (turn.service = services; turn.service->name; turn.service++) {
        if (!turn.service->unit || !service_applies(&f, turn.service))
            continue;
        turn.old_pid = "";
        r = fleet_retry(&f, turn.timeout_s, replace_process, &turn, e);
        if (r == 0 && turn.shares && strcmp(turn.service->unit, VAULT_UNIT) == 0)
            r = fleet_retry(&f, turn.timeout_s, unseal, &turn, e);
        if (r < 0)
            return err_say(e, r, "%s: %s", m->name, text_printable(&f.a, e->msg));
    }
    return fleet_retry(&f, turn.timeout_s, check_healthy, m, e);
}

static bool is_skipped(const struct options *o, const struct machine *m)
{
    for (char *const *name = o->skip; name && *name; name++)
        if (strcmp(*name, m->name) == 0)
            return true;
    return m->removing;
}

/* A restart seals vault, and with keys that are wrong or lost it would stay so. */
static int take_shares(struct fleet *f, struct turn *turn, struct err *e)
{
    struct json *shares = NULL;
    unsigned threshold = 0;
    int r = vault_state(f, &threshold, e);

    if (r >= 0 && r != VAULT_UNSEALED)
        return err_say(e, ERR_CONFIG, "vault is sealed: type 'stead unseal' first");
    r = r < 0 ? r : vault_ask_shares(f, threshold, &shares, e);
    if (r < 0)
        return r;
    turn->shares = shares;
    r = root_token_revoke(f, e) ?: root_token_make(f, shares, e);
    if (r == ERR_USAGE)
        return err_say(e, ERR_CONFIG, "vault has refused the keys, so nothing was restarted: %s",
                       e->msg);
    return r ?: root_token_revoke(f, e);
}

static int prepare(struct fleet *f, const struct options *o, struct turn *turn, struct err *e)
{
    size_t servers = 0;
    int r = fleet_load_member(f, ROLE_SERVER, e) ?: registry_refresh(f, NULL, e);

    for (char *const *name = o->skip; r == 0 && name && *name; name++)
        if (!roster_find_name(&f->roster, *name))
            r = err_say(e, ERR_USAGE, "--skip: the fleet has no machine %s", *name);
    if (r < 0)
        return r;
    roster_each_server (m, &f->roster)
        servers += !is_skipped(o, m);
    const bool few = roster_count_servers(&f->roster) < 3;
    if (servers && few)
        (void)fputs("With fewer than three servers, etcd and vault pause while one restarts.\n",
                    stderr);
    if (o->dry_run || !servers || (!few && !f->roster.settings.manual_unseal))
        return 0;
    return take_shares(f, turn, e);
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    static const enum role order[] = {ROLE_SERVER, ROLE_WORKER};
    const struct options *o = options;
    struct turn turn = {.timeout_s = (unsigned)(o->timeout_ns / NS_PER_S)};
    size_t total = 0, done = 0;
    int r = prepare(f, o, &turn, e);

    if (r < 0)
        return r;
    roster_each (m, &f->roster)
        total += !is_skipped(o, m);
    if (o->dry_run)
        puts("Without --dry-run, this command would:");
    for (size_t i = 0; i < ARRAY_LEN(order); i++)
        roster_each (m, &f->roster) {
            if (m->role != order[i] || is_skipped(o, m))
                continue;
            fprintf(o->dry_run ? stdout : stderr, "[%zu/%zu] restart the services of the %s %s\n",
                    ++done, total, role_names[m->role], m->name);
            r = o->dry_run ? 0 : restart_machine(&f->roster, m, turn, e);
            if (r < 0)
                return err_say(e, ERR_CONFIG, "%s\nThe machines after it were left alone.", e->msg);
        }
    if (!o->dry_run)
        printf("The services of %zu machines have been restarted, and are healthy.\n", total);
    return 0;
}

const struct command command_upgrade = {
    "upgrade",
    .help = "Restarts the fleet's services on one machine after the other, servers first, so that "
            "they run the programs and settings that are installed. It stops at the first machine "
            "that is not healthy. Pods keep running. Type this on a server.\n\n"
            "With fewer than three servers, or in a fleet that is unsealed by hand, it first asks "
            "for vault's unseal keys. To check them, it makes a root token and revokes it.\n",
    COMMAND_OPTIONS(table, struct options),
    .run = run,
    .exclusive = true,
};
