#include "fleet/update/rollout_server.h"

#include "base/log.h"
#include "fleet/cluster/registry.h"
#include "fleet/core/window.h"
#include "fleet/trust/trust.h"
#include "fleet/update/admission.h"
#include "fleet/update/release_keys.h"

int rollout_check_admitted(struct fleet *f, const struct rollout *r, const struct machine *m,
                           struct tpm_policy **policy, struct err *e)
{
    const struct settings_trust *trust = &f->roster.settings.trust;

    if (!trust->required && !trust->lists_release_keys)
        return 0;
    if (!*policy) {
        struct tpm_policy *p = arena_alloc(&f->a, sizeof *p);
        assert(p);
        const int result = trust_read_policy(f, p, e);
        if (result < 0)
            return result;
        *policy = p;
    }
    /* The machines verified the release when they fetched it, and its key may have been withdrawn
     * since. */
    if ((*policy)->n_release_keys && !release_key_find(&f->a, *policy, r->signer))
        return err_say(e, ERR_PERMISSION_DENIED,
                       "the release '%s' was not verified with a key that the policy lists now",
                       r->release);
    if (!trust->required)
        return 0;
    const int verdict =
        m->tpm.release ? admission_check(*policy, m->tpm.release, &r->measurements, fleet_now_s())
                       : ERR_NOT_FOUND;
    if (verdict == ERR_NOT_FOUND)
        return err_say(e, ERR_PERMISSION_DENIED,
                       "%s has not been attested with a release that the policy has: mend that, or "
                       "give 'stead update start' --skip %s",
                       m->name, m->name);
    if (verdict < 0)
        return err_say(
            e, ERR_PERMISSION_DENIED,
            "the policy would refuse %s with the release '%s': type 'stead trust admit', "
            "'sign' and 'apply' first",
            m->name, r->release);
    return 0;
}

static int give_turns(struct fleet *f, struct rollout *r, struct err *e)
{
    struct tpm_policy *policy = NULL;

    for (const struct machine *m; (m = rollout_advance(&f->a, r, &f->roster));) {
        struct err why = {0};
        if (window_check_open(&f->a, &f->roster.settings, m->role, fleet_now_s(), &why) < 0)
            break;
        const int result = rollout_check_admitted(f, r, m, &policy, &why);
        if (result == ERR_PERMISSION_DENIED && policy) {
            r->state = ROLLOUT_STOPPED;
            r->reason = text_fmt(&f->a, "%s", why.msg);
        } else if (result < 0) {
            return err_say(e, result, "%s", why.msg);
        } else {
            assert(r->n_turns < ROLLOUT_PARALLEL_MAX);
            r->turns[r->n_turns++] = m->name;
        }
    }
    return 0;
}

int rollout_step(struct fleet *f, struct err *e)
{
    struct settings settings = f->roster.settings;
    struct rollout r;
    const char *turns = "";
    int result = rollout_read(&f->a, &settings, &r, e);

    if (result < 0 || r.state != ROLLOUT_RUNNING)
        return result;
    result = give_turns(f, &r, e);
    if (result < 0 || !rollout_write(&f->a, &r, &settings))
        return result;
    result = registry_put_settings(f, &settings, e);
    /* A write conflict is no failure, because all servers come to the same decision, and one of
     * them is first. An unreachable etcd has the same code, and fails the next round. */
    if (result < 0)
        return result == ERR_UNAVAILABLE ? 0 : result;
    for (size_t i = 0; i < r.n_turns; i++)
        turns = text_join(&f->a, turns, ",", r.turns[i]);
    log_info("agent", "the roll-out has changed", LOG_STR("release", r.release),
             LOG_STR("state", rollout_state_names[r.state]), LOG_STR("turns", turns),
             LOG_STR("reason", r.reason));
    return 0;
}

int rollout_stop(struct fleet *f, const char *reason, struct rollout *ret, struct err *e)
{
    const int r = registry_refresh(f, NULL, e);
    struct settings settings = f->roster.settings;

    if (r != 0)
        return r;
    if (rollout_read(&f->a, &settings, ret, e) < 0) {
        ret->state = ROLLOUT_STOPPED;
        json_remove(settings.known, SLICE_LIT("update"));
    } else {
        if (ret->state == ROLLOUT_NONE || ret->state == ROLLOUT_DONE)
            return 0;
        if (ret->state == ROLLOUT_RUNNING || !*reason)
            ret->reason = reason;
        ret->state = ROLLOUT_STOPPED;
        if (!rollout_write(&f->a, ret, &settings))
            return 0;
    }
    return registry_put_settings(f, &settings, e) ?: registry_refresh(f, NULL, e);
}

int rollout_record(struct fleet *f, const struct machine *m, const struct json *progress,
                   struct err *e)
{
    const struct update_progress p = update_progress_read(&f->a, progress);
    struct json *fresh = update_progress_json(&f->a, &p);
    struct machine now;

    if (p.phase == UPDATE_UNSUPPORTED)
        return err_say(e, ERR_USAGE, "this server knows no such phase of an update");
    const int r = registry_get_machine(f, m->name, &now, e);
    const bool is_being_removed = r == 0 && now.removing;
    const bool has_other_key = r == 0 && strcmp(now.key, m->key) != 0;
    if (r == ERR_NOT_FOUND || is_being_removed || has_other_key)
        return err_say(e, ERR_USER_NOT_FOUND, "it knows no machine with this key");
    if (r < 0)
        return r;
    const struct json *old = json_get(now.known, "update");
    if (old && json_equal(old, fresh))
        return 0;
    json_set_cstr(now.known, "update", fresh);
    return registry_put_machine(f, &now, e);
}
