#include "fleet/remote/remove.h"

#include "fleet/client/etcd.h"
#include "fleet/cluster/membership.h"
#include "fleet/remote/session.h"

#define WAIT_S           20 /* An election passes within this time, and a new vault gets its vote. */
#define ALIVE_TIMEOUT_MS 3000

static int try_check(struct fleet *f, void *machine, struct err *e)
{
    return membership_check_removal(f, ((struct machine *)machine)->name, e);
}

static int try_remove(struct fleet *f, void *machine, struct err *e)
{
    const int r = membership_remove(f, machine, e);

    /* The voters may have changed, and the rounds complete a removal too. */
    etcd_disconnect(f);
    return r == ERR_NOT_FOUND ? 0 : r;
}

static int check(struct fleet *f, const struct request *rq, struct machine *ret, struct err *e)
{
    *ret = (struct machine){.name = text_member(rq->a, rq->body, "machine")};
    if (strcmp(ret->name, f->self.name) == 0)
        return err_say(e, ERR_USAGE, "a server is removed through another");
    const int r = machine_check_name(ret->name, e) ?: fleet_retry(f, WAIT_S, try_check, ret, e);
    if (r < 0)
        return r;
    *ret = *roster_find_name(&f->roster, ret->name);
    if (!json_get_bool(rq->body, "force", false) && !ret->removing &&
        api_call(f, ret, "/v1/hello", NULL, ALIVE_TIMEOUT_MS, NULL, e) == 0)
        return err_say(e, ERR_CONFIG,
                       "%s still responds: type 'stead leave' there, or give --force", ret->name);
    return 0;
}

int remove_serve_check(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    return check(f, rq, &(struct machine){0}, e);
}

int remove_serve(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    cleanup_close int lock = fleet_lock("command", 0, e);
    struct machine m = {0};

    if (lock < 0)
        return lock;
    const int r = check(f, rq, &m, e) ?: fleet_retry(f, WAIT_S, try_remove, &m, e);
    json_set_cstr(*ret, "has_tpm", json_bool(rq->a, m.tpm.ek));
    return r;
}

int remove_remotely(struct fleet *f, const char *name, bool force, bool dry_run, struct err *e)
{
    struct json *body = text_object(&f->a, "machine", name, NULL), *response = NULL;
    int r = machine_check_name(name, e) ?: session_open(f, false, e);

    if (r < 0)
        return r;
    struct machine *server = roster_find_name(&f->roster, name);
    if (server)
        server->removing = true;
    json_set_cstr(body, "force", json_bool(&f->a, force));
    r = session_call(f, dry_run ? "check-removal" : "remove", body, SESSION_TIMEOUT_MS, &response,
                     e);
    if (r == 0 && dry_run)
        printf(
            "Without --dry-run, this command would remove %s, with its users in etcd and vault.\n",
            name);
    if (r < 0 || dry_run)
        return r;
    printf("%s has been removed.\n", name);
    if (json_get_bool(response, "has_tpm", false))
        puts("It can join again without a token if the policy lists its TPM.");
    if (!server)
        return 0;
    printf("If its disk may be in other hands, %s.\n",
           settings_have_kubernetes(&f->roster.settings)
               ? "found a new fleet: it has the key that signs the tokens of Kubernetes"
               : "type 'stead rotate-ca' on a server now");
    /* The session must not ask that server again. */
    return session_save(f, e);
}
