/* Evaluates each machine's health from its own report. */
#include "fleet/status/judge.h"

#include <fnmatch.h>

#include "base/version.h"
#include "fleet/config/files.h"
#include "fleet/core/identity.h"
#include "fleet/core/window.h"

#define ASK_TRUST_CHECK                                                                            \
    "'stead trust check POLICY' there compares the machine with the policy. See \"When a machine " \
    "is refused\" in docs/guides/trust.md."
/* The limit on the problems shown for one machine. An honest machine has fewer. */
#define PROBLEMS_PER_MACHINE_MAX 8
/* An etcd member counts as lagging only beyond this limit. The reports are made at different
 * moments, so a busy member always seems a little behind. */
#define LAG_MAX       50000
#define CA_END_SOON_S (90 * DAY_S)

/* Machines of release 0.4 and earlier report that a certificate has "ended". */
static bool is_about_expired_certificate(const char *problem)
{
    return fnmatch("the certificate of * has expired", problem, 0) == 0 ||
           fnmatch("the certificate of * has ended", problem, 0) == 0;
}

/* Returns when the machine's first certificate expires, or 0. */
static int64_t certificates_end_s(const struct report *r)
{
    int64_t first = 0;

    for (size_t i = 0; i < r->content->n_certs; i++)
        if (!first || r->content->certs[i].end_s < first)
            first = r->content->certs[i].end_s;
    return first;
}

bool judge_has_ended_certificates(const struct judge *j, const struct report *r)
{
    return certificates_end_s(r) && certificates_end_s(r) <= j->now_s;
}

static bool holds_lock(const struct judge *j, const struct machine *m)
{
    json_each (lock, j->locks)
        if (slice_eq_str(json_get_str(lock, "machine"), m->name))
            return true;
    return false;
}

static void add_problem(struct judge *j, struct json *row, const struct machine *m,
                        const char *text, const char *advice)
{
    json_add(json_get(row, "problems"), json_cstr(j->a, text));
    judge_add(j, j->problems, m, text, advice);
}

static void judge_silence(struct judge *j, struct json *row, const struct report *r)
{
    const char *text = "does not respond";
    const char *advice = "Start it, or type 'stead doctor' there.";

    set_text(j, row, "failure", status_clean(j->a, slice_str(r->failure)));
    if (r->content->present) {
        text = "the agent does not respond";
        advice = ASK_DOCTOR;
    } else if (r->code == ERR_USER_NOT_FOUND) {
        text = "does not know this machine";
        advice = "After a join, that passes within seconds. After a restore, type 'stead move "
                 "--server ADDRESS' on the worker. Otherwise type 'stead doctor' here.";
    } else if (holds_lock(j, r->machine)) {
        text = "does not respond, and holds the reboot lock";
        advice = "It is probably rebooting. If this lasts, type 'stead doctor' there.";
    } else if (j->quorum) {
        advice = "Start it, or type 'stead doctor' there. If it has died: 'stead remove NAME'.";
    }
    add_problem(j, row, r->machine, text, advice);
}

static bool follows_from_lost_quorum(const char *problem)
{
    return strcmp(problem, "etcd has no leader") == 0 ||
           fnmatch("cannot reach etcd*", problem, 0) == 0;
}

/* Reports a wrong clock as a problem of the fleet. Returns the text, which is not in the machine's
 * row yet, or NULL. */
static const char *judge_skew(struct judge *j, const struct report *r)
{
    const int64_t skew_s = status_excess_skew_s(*r, j->majority_ahead_s);

    if (!skew_s)
        return NULL;
    const char *text = text_fmt(j->a, "its clock is %s %s that of %s", status_span(j->a, skew_s),
                                skew_s > 0 ? "ahead of" : "behind",
                                j->clocks_agree ? "most machines" : j->in->self->name);
    judge_add(j, j->problems, r->machine, text,
              "'timedatectl' shows on each whether its clock is synchronized.");
    return text;
}

static void judge_clock(struct judge *j, struct json *row, const struct report *r, const char *skew)
{
    set_number(j, row, "clock_skew_s", status_clock_skew_s(r));
    if (skew)
        json_add(json_get(row, "problems"), json_cstr(j->a, skew));
    for (size_t i = 0; r->machine->role == ROLE_SERVER && i < r->content->n_certs; i++) {
        const struct cert_fact *cert = &r->content->certs[i];
        const struct identity *id = identity_find(cert->name);
        if (id && !id->kubernetes &&
            cert->end_s > j->now_s + identity_lifetime_s(id, j->in->settings) + DAY_S)
            judge_add(
                j, j->notes, r->machine,
                "has certificates that were issued with a date in the future",
                "They expire late. Once all clocks are right, 'stead rotate-ca' replaces them.");
    }
}

/* What could not be checked is a problem too, unless a known one accounts for it. */
static void add_findings(struct judge *j, struct json *row, const struct report *r,
                         const struct json *findings)
{
    const struct json *own = json_get(row, "problems");
    const bool explained = own->n > 0;

    json_each (item, findings)
        if (own->n < PROBLEMS_PER_MACHINE_MAX &&
            !(explained && json_get_bool(item, "unknown", false)))
            add_problem(j, row, r->machine, text_member(j->a, item, "text"),
                        text_member(j->a, item, "advice"));
}

static void judge_work(struct judge *j, struct json *row, const struct report *r)
{
    const struct json *starting = r->content->apps_starting;
    const struct json *findings = status_find_in_probes(j->a, r->content);
    struct json *probes = add_member(row, "probes", json_obj(j->a));

    for (enum probe_kind i = 0; i < PROBE_KINDS; i++)
        if (r->content->probes[i].state != PROBE_NONE)
            set_text(j, probes, probe_names[i], probe_state_names[r->content->probes[i].state]);
    /* During an outage, failed probes go only into the machine's row. Among the problems they would
     * push the outage's cause off the screen. */
    if (j->quorum && j->vault_serves)
        add_findings(j, row, r, findings);
    else
        json_each (item, findings)
            json_add(json_get(row, "problems"), json_str(j->a, json_get_str(item, "text")));
    add_findings(j, row, r, status_find_in_apps(j->a, r->content));
    if (starting && starting->first)
        judge_add(j, j->notes, r->machine, text_copy(j->a, starting->first->text), "");
}

static void judge_reboot(struct judge *j, const struct report *r)
{
    const struct machine *m = r->machine;

    if (!r->content->reboot_planned || holds_lock(j, m))
        return;
    if (window_check_open(j->a, j->in->settings, m->role, j->now_s, &(struct err){0}) < 0)
        judge_add(j, j->notes, m, "waits for the maintenance window to reboot", "");
    else
        judge_add(j, j->notes, m, "waits for its turn to reboot",
                  "'journalctl -u stead-locksmithd' there says what it waits for.");
}

static void judge_report(struct judge *j, struct json *row, const struct report *r)
{
    const struct machine_report *c = r->content;
    const struct json *own = json_get(row, "problems");
    const int64_t end_s = certificates_end_s(r);
    const char *renewal = j->vault_serves ? ASK_DOCTOR : "They are renewed once vault is unsealed.";
    /* A wrong clock comes first, because its consequences would push it off the screen. */
    const char *skew = judge_skew(j, r);

    if (c->unreadable)
        add_problem(j, row, r->machine, c->unreadable, ASK_DOCTOR);
    /* A certificate with less than a third of its life left is overdue, because renewal begins when
     * two thirds are left. */
    if (judge_has_ended_certificates(j, r))
        add_problem(j, row, r->machine, "certificates have expired", renewal);
    else if (end_s && end_s - j->now_s < j->in->settings->cert_ttl_s / 3)
        add_problem(j, row, r->machine, "certificates expire soon, and have not been renewed",
                    renewal);
    json_each (problem, c->problems) {
        const char *text = text_copy(j->a, problem->text);
        if (own->n == PROBLEMS_PER_MACHINE_MAX)
            break;
        if (judge_has_ended_certificates(j, r) && is_about_expired_certificate(text))
            continue;
        if (!j->quorum && follows_from_lost_quorum(text))
            json_add(json_get(row, "problems"), json_cstr(j->a, text));
        else
            add_problem(j, row, r->machine, text, status_advice(text) ?: ASK_DOCTOR);
    }
    add_findings(j, row, r, status_find_in_disks(j->a, c));
    if (c->vault.seal_fails)
        add_problem(j, row, r->machine, "vault would not unseal by itself after a restart",
                    "'journalctl -u stead-vault' there has the cause.");
    if (c->attestation_refused && !*verdict_problem(j->a, &j->in->tally, r->machine))
        add_problem(j, row, r->machine,
                    text_fmt(j->a, "is not attested: %s", c->attestation_problem ?: ""),
                    ASK_TRUST_CHECK);
    /* vault's warning is shown in addition to etcd's alarm, which does not tell that revocations
     * are waiting. */
    if (c->vault.warning)
        add_problem(j, row, r->machine, c->vault.warning,
                    status_advice(c->vault.warning) ?: ASK_DOCTOR);
    /* A failure of the agent's rounds is shown only if there is no other problem, because most
     * problems make rounds fail. It may be outdated, so it does not hide the warning. */
    const bool has_problem = own->n != 0;
    if (c->agent_problem && !has_problem && j->quorum && j->vault_serves)
        add_problem(j, row, r->machine,
                    text_fmt(j->a, "the agent's work fails: %s", c->agent_problem),
                    status_advice(c->agent_problem) ?: ASK_DOCTOR);
    if (c->warning && !has_problem && j->quorum)
        add_problem(j, row, r->machine, c->warning, status_advice(c->warning) ?: ASK_DOCTOR);
    /* A failing webhook is only a note. As a problem, it would itself be a change to send to the
     * webhook. */
    if (c->webhook_problem)
        judge_add(j, j->notes, r->machine,
                  text_fmt(j->a, "the webhook fails: %s", c->webhook_problem),
                  "It is tried again. Check the receiver and the setting.");
    /* stead-vip's complaint is only a note, because all balancers complain when one of them is
     * away. */
    if (c->floating_problem && !own->n)
        judge_add(j, j->notes, r->machine,
                  text_fmt(j->a, "stead-vip reports: %s", c->floating_problem),
                  "'stead logs vip' says more.");
    const char *drift = config_describe_drift(j->a, j->in->settings, r->machine, c->config);
    if (drift)
        add_problem(j, row, r->machine, drift, "Type 'stead config apply' on a server.");
    judge_os(j, row, r);
    judge_reboot(j, r);
    judge_work(j, row, r);
    judge_clock(j, row, r, skew);
    const struct slice version = slice_str(c->version);
    set_text(j, row, "version", status_clean_to(j->a, version, STEAD_VERSION_MAX));
    if (!stead_is_own_release(version))
        judge_add(j, j->notes, r->machine,
                  text_fmt(j->a, "runs another release than %s", stead_version), "");
    if (end_s)
        set_number(j, row, "certificates_end_s", end_s);
    if (c->has_pods)
        set_number(j, row, "pods", c->pods);
}

static void describe_server(struct judge *j, struct json *row, const struct report *r)
{
    const struct machine_report *c = r->content;
    const char *state = r == j->leader ? "leader" : "follower";

    if (!status_knows_leader(r))
        state = c->has_etcd ? "no leader" : "down";
    else if (c->etcd.learner)
        state = "learner";
    set_text(j, row, "etcd", state);
    set_text(j, row, "vault", c->vault_word);
    if (!c->has_etcd || !j->leader)
        return;
    const int64_t lag = j->leader->content->etcd.applied_index - c->etcd.applied_index;
    set_number(j, row, "lag", MAX(lag, 0));
    if (lag > LAG_MAX)
        judge_add(j, j->notes, r->machine, "etcd is far behind the leader",
                  "If it does not catch up, type 'stead doctor' there.");
}

/* The servers' attestation verdict is shown whatever the machine itself reports. */
static void judge_attestation(struct judge *j, struct json *row, const struct machine *m)
{
    const struct tally *tally = &j->in->tally;
    const char *problem = status_clean(j->a, slice_str(verdict_problem(j->a, tally, m)));
    const char *vote = status_clean(j->a, slice_str(verdict_reason(j->a, tally, m)));
    const bool spared = j->in->self->role == ROLE_SERVER && machine_logins(m) == LOGINS_ACTIVE &&
                        !verdict_within_limits(tally, m);
    const char *advice = verdict_of(tally, m) == VERDICT_REFUSED ? ASK_TRUST_CHECK : ASK_DOCTOR;

    if (spared)
        advice = text_fmt(j->a, "Too much of the fleet fails for a suspension. %s", advice);
    if (*problem)
        add_problem(j, row, m, text_fmt(j->a, "is not attested: %s", problem), advice);
    else if (verdict_of(tally, m) == VERDICT_OLD)
        judge_add(j, j->notes, m, "is too old for the servers' challenges", "Upgrade it.");
    else if (*vote)
        judge_add(j, j->notes, m, text_fmt(j->a, "fails the challenges of %s", vote), "");
}

static struct json *judge_machine(struct judge *j, const struct report *r)
{
    const struct machine *m = r->machine;
    struct json *row = text_object(j->a, "name", m->name, "address", m->address, "role",
                                   role_names[m->role], NULL);
    const struct json *problems = add_member(row, "problems", json_arr(j->a));

    if (m->removing)
        add_problem(j, row, m, "its removal has not finished",
                    "The servers complete it while etcd has a quorum and vault is unsealed.");
    else if (r->failure)
        judge_silence(j, row, r);
    judge_attestation(j, row, m);
    if (r->content->present)
        judge_report(j, row, r);
    if (r->content->present && m->role == ROLE_SERVER)
        describe_server(j, row, r);
    set_text(j, row, "state",
             !r->content->present ? "unreachable"
             : problems->n        ? "degraded"
                                  : "healthy");
    return row;
}

/* The servers come first, so that no worker can push their problems off the screen. */
void judge_machines(struct judge *j)
{
    static const enum role order[] = {ROLE_SERVER, ROLE_WORKER};
    struct json *rows = add_member(j->status, "machines", json_arr(j->a));
    int64_t pods = 0, first_s = 0;

    for (size_t i = 0; i < ARRAY_LEN(order); i++)
        for (const struct report *r = j->in->reports; r < j->in->reports + j->in->n; r++)
            if (r->machine->role == order[i])
                json_add(rows, judge_machine(j, r));
    json_each (row, rows) {
        const int64_t end_s = number(row, "certificates_end_s");
        pods += number(row, "pods");
        if (end_s && (!first_s || end_s < first_s))
            first_s = end_s;
    }
    set_number(j, j->status, "pods", pods);
    set_number(j, j->status, "certificates_end_s", first_s);
    set_number(j, j->status, "ca_end_s", j->in->ca_end_s);
    if (j->in->ca_end_s && j->in->ca_end_s - j->now_s < CA_END_SOON_S)
        judge_add(j, j->problems, NULL, "the certificate authority expires soon, or has expired",
                  j->in->ca_end_s <= j->now_s
                      ? "Check the date, and type 'stead unseal' on a server."
                      : "Type 'stead rotate-ca' on a server.");
}
