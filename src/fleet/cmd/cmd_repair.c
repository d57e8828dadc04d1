#include "fleet/client/api.h"
#include "fleet/client/etcd.h"
#include "fleet/cluster/access.h"
#include "fleet/cluster/registry.h"
#include "fleet/cluster/upkeep.h"
#include "fleet/cmd/command.h"
#include "fleet/core/verdict.h"
#include "fleet/machine/converge.h"
#include "fleet/machine/guard.h"
#include "fleet/machine/service.h"
#include "fleet/machine/standalone.h"
#include "fleet/pki/cert.h"
#include "fleet/status/report.h"
#include "fleet/trust/trust.h"

#define ROOT_CERT_FILE RUN_DIR "/etcd-root.pem"

struct options {
    bool dry_run;
};

static const struct opt table[] = {
    OPT_DRY_RUN(struct options),
    OPT_END,
};

/* Refuses early if etcd has lost its data. etcd's unit would refuse to start too, but only after
 * its settings have been changed. */
static int check_etcd_data(struct fleet *f, struct err *e)
{
    const char *dir = f->etcd_dir;
    const int r = *dir ? 0 : standalone_etcd_dir(f, &dir, e);

    if (r < 0 || guard_check_etcd_dir(f, dir, e) == 0)
        return r;
    return err_say(e, ERR_CONFIG, "%s%s", e->msg,
                   *f->etcd_dir ? ""
                                : ". If it is elsewhere, set data-dir in /etc/stead/etcd.yaml");
}

static int check_settings(struct fleet *f, struct err *e)
{
    const int r = service_check_all(f, e);

    if (r < 0 || f->stage != STAGE_MEMBER || f->self.role != ROLE_SERVER)
        return r;
    const int lost = service_lost_settings(f, service_find("etcd"), e);
    return lost > 0 ? check_etcd_data(f, e) : lost;
}

/* Takes the newest of the servers' copies of the roster, because this server may have been off when
 * the roster last changed. Returns ERR_USER_NOT_FOUND if a server withholds its copy because that
 * lacks this server, or 0. */
static int take_newest_roster(struct fleet *f, struct err *e)
{
    size_t n = 0;
    const struct report *responses =
        report_gather_path(f, ROLE_SERVER, ROSTER_COPY_ROUTE, API_TIMEOUT_MS, &n);

    for (const struct report *r = responses; r < responses + n; r++) {
        struct roster copy;
        const bool is_other = strcmp(r->machine->name, f->self.name) != 0;
        /* A server that is shut out has an old copy, and could not put it back. */
        const bool is_shut_out = r->machine->removing || machine_is_suspended(r->machine);
        if (r->code == ERR_USER_NOT_FOUND && is_other && !is_shut_out)
            return err_say(e, r->code,
                           "%s does not know this server, and may have newer ones: type 'stead "
                           "repair' there, and then here again",
                           r->machine->name);
        if (r->failure && is_other)
            fprintf(stderr, "Warning: %s may have a newer copy of the settings and records: %s\n",
                    r->machine->name, r->failure);
        if (r->failure || roster_read(&f->a, json_clone(&f->a, r->json), &copy, NULL) < 0)
            continue;
        if (strcmp(copy.settings.id, f->roster.settings.id) == 0 &&
            copy.revision > f->roster.revision)
            f->roster = copy;
    }
    return 0;
}

static bool is_only_server(struct fleet *f)
{
    const struct machine *own = roster_find_key(&f->roster, f->self.key);

    return own && !own->removing && !machine_is_suspended(own) &&
           roster_count_servers(&f->roster) == 1;
}

/* The copy of the roster may be outdated, so etcd's own is checked too. */
static int grant_own_users(struct fleet *f, struct err *e)
{
    const int r = registry_restore(f, e) ?: registry_refresh(f, NULL, e);

    if (r < 0)
        return r;
    if (!is_only_server(f))
        return err_say(e, ERR_PERMISSION_DENIED, "type 'stead repair' on another server");
    return upkeep_restore_users(f, e)
               ?: access_grant_etcd(f, roster_find_key(&f->roster, f->self.key), e);
}

/* The only server has nobody to restore its user in etcd, so it does that as etcd's user root. Any
 * other server may have been shut out on purpose, and must not let itself in again. */
static int restore_own_users(struct fleet *f, struct err *e)
{
    const char *pem = NULL;
    int r =
        cert_issue_etcd_root(f, &pem, e) ?: fleet_write_file(f, ROOT_CERT_FILE, pem, 0600, NULL, e);

    if (r < 0)
        return r;
    etcd_disconnect(f);
    f->etcd_cert = ROOT_CERT_FILE;
    r = grant_own_users(f, e);
    etcd_disconnect(f);
    f->etcd_cert = NULL;
    const int removed = fleet_remove_file(ROOT_CERT_FILE, r < 0 ? &(struct err){0} : e);
    return r ?: removed;
}

/* The repair of this machine must not depend on etcd or vault, so a failure is only a warning. */
static void restore_rights(struct fleet *f)
{
    struct err e = {0};
    int r = registry_refresh(f, NULL, &e);

    if (r == ERR_CONFIG && take_newest_roster(f, &e) < 0) {
        fprintf(stderr, "Warning: the settings and records were not put back: %s\n", e.msg);
        return;
    }
    if (r == ERR_PERMISSION_DENIED && is_only_server(f) && restore_own_users(f, &e) < 0)
        fprintf(stderr, "Warning: this server's user in etcd was not restored: %s\n", e.msg);
    r = registry_restore(f, &e) ?: registry_refresh(f, NULL, &e);
    if (r == 0 && trust_restore_policy(f, &e) < 0)
        fprintf(stderr, "Warning: the trust policy was not put back: %s\n", e.msg);
    r = r ?: upkeep_restore_users(f, &e) ?: upkeep_restore_pod_network(f, &e);
    if (r > 0)
        puts("etcd has flannel's configuration again, from this server's copy.");
    r = MIN(r, 0) ?: upkeep_vault(f, &e);
    if (r == ERR_NOT_FOUND)
        fprintf(stderr, "Warning: vault lacks something of which this server has no copy: %s\n",
                e.msg);
    if (r == 0 || r == ERR_NOT_FOUND)
        r = upkeep_restore_logins(f, &e);
    if (r == ERR_INTERNAL)
        (void)fputs("Warning: vault refuses this server's login. Type 'stead unseal'.\n", stderr);
    else if (r < 0)
        fprintf(stderr, "Warning: the machines' users and logins were not checked: %s\n", e.msg);
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    __attribute__((cleanup(joining_deinit))) struct joining j = {.ca_fd = -1};
    const struct goal goal = {{STAGE_MEMBER}, o->dry_run, .joining = &j};
    int r = converge_load(f, &goal, e);

    if (r == 0 && f->stage == STAGE_JOINING)
        r = join_resume(f, &j, e);
    r = r ?: check_settings(f, e) ?: converge(f, &goal, e);
    if (r == 0 && !o->dry_run && f->self.role == ROLE_SERVER)
        restore_rights(f);
    if (r == 0 && !o->dry_run)
        printf("The services of %s run with the fleet's settings. 'stead status' shows whether "
               "anything else is needed.\n",
               f->self.name);
    return r;
}

const struct command command_repair = {
    "repair",
    .help = "Writes the fleet's settings again into those files of this machine that have lost "
            "them, as after a purge or after dpkg has installed a package's version. It then "
            "enables and starts all of the fleet's services here. It also finishes a join that was "
            "interrupted after the machine was admitted.\n\n"
            "On a server, it also gives each machine the users in etcd and the login in vault that "
            "it lacks, and puts back the fleet's deleted keys of which it has copies. To shut a "
            "machine out, use 'stead remove'.\n\n"
            "Files that have the fleet's settings change only where they differ from 'stead "
            "config'. Put your own settings back "
            "first, above all those that name a directory.\n",
    COMMAND_OPTIONS(table, struct options),
    .run = run,
    .exclusive = true,
};
