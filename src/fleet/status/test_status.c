#include "fleet/status/status.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/version.h"

#define NOW 1000000000

#define ETCD(id, leader, index)                                                                    \
    "'etcd':{'id':'" id "','leader':'" leader "','applied_index':" #index ",'size':9,'quota':99}"
#define LEADERLESS(id) ETCD(id, "0", 1) ",'vault':'waiting','problems':['etcd has no leader']"
#define SEALED         "'vault':'sealed','problems':['vault is sealed']"
#define ENDED                                                                                      \
    "'etcd':null,'vault':'sealed','certificates':{'client':{'end_s':999740800}},"                  \
    "'problems':['the certificate of client has ended','vault is sealed']"
#define UNFIT        "'agent_problem':'PCR 4','attestation_problem':'PCR 4','attestation_refused':true"
#define PAST         "'time_s':997000000,'certificates':{'client':{'end_s':997600000}}"
#define EARLY        "'etcd':null,'certificates':{'client':{'begin_s':1002000000,'end_s':1002700000}}"
#define TIMER(state) "'backup_timer':'" state "'"
#define VOTE(by, v)  "'" by "':{'verdict':'" v "','reason':'why'}"
#define OFF          "off"
#define REFUSES      "refuses"

/* The servers a, b and c, and workers. Each text replaces members of a healthy report. */
struct scene {
    const char *changes[4]; /* The changes for a, b, c, and every worker. */
    enum health health;
    const char *shown[3], *not_shown;
    const char *semaphores, *rollout_holder;
    size_t workers; /* The number of workers. 0 means one. */
    bool all, c_is_learner;
    const char *settings, *checks, *applies;
    const char *votes; /* The servers' votes on the first worker. */
};

static struct json *parse(struct arena *a, const char *members)
{
    const char *quoted = text_fmt(a, "{%s}", members);
    char *text = arena_dup(a, quoted, strlen(quoted));
    struct json *obj;

    for (char *c = text; (c = strchr(c, '\''));)
        *c = '"';
    assert_int_equal(json_parse_object(a, slice_str(text), &obj, NULL), 0);
    return obj;
}

static struct report report_of(struct arena *a, struct machine *m, size_t i, const char *changes)
{
    static const char *const own[] = {ETCD("a", "a", 70) ",'vault':'active'",
                                      ETCD("b", "a", 58) ",'vault':'standby'",
                                      ETCD("c", "a", 71) ",'vault':'standby'", "'pods':2"};

    *m = (struct machine){i < 3 ? text_fmt(a, "%c", (int)('a' + i)) : text_fmt(a, "w%zu", i - 2),
                          "10.0.0.1", .key = "k", .role = i < 3 ? ROLE_SERVER : ROLE_WORKER,
                          .voter = i < 3};
    if (strcmp(changes, OFF) == 0 || strcmp(changes, REFUSES) == 0)
        return (struct report){m, report_read(a, m->role, NULL), .failure = changes,
                               .code = *changes == 'o' ? ERR_UNAVAILABLE : ERR_USER_NOT_FOUND};
    struct json *json =
        parse(a, text_fmt(a,
                          "'version':'%s','problems':[],'time_s':%d,"
                          "'machine_id':'id-%s','certificates':{'client':{'end_s':%d}},%s",
                          stead_version, NOW, m->name, NOW + 7 * 86400, own[MIN(i, 3u)]));
    json_each (change, parse(a, changes))
        if (change->kind == JSON_NULL)
            json_remove(json, change->key);
        else
            json_set(json, change->key, json_clone(a, change));
    return (struct report){m, report_read(a, m->role, json), .asked_s = NOW - 6, .received_s = NOW};
}

/* Checks the scene's health and screen, and returns the screen's number of lines. */
static size_t check(const struct scene *s)
{
    struct settings settings = {.cert_ttl_s = INT64_C(9) * 86400};
    const size_t n = 3 + (s->workers ?: 1);
    cleanup_free struct machine *machines = xcalloc(n, sizeof *machines);
    cleanup_free struct report *reports = xcalloc(n, sizeof *reports);
    cleanup_free char *screen = NULL;
    size_t size = 0, lines = 0;
    struct json *status;
    struct arena a;

    arena_init(&a, ARENA_MAX);
    settings.known = parse(&a, s->settings ?: "");
    for (size_t i = 0; i < n; i++)
        reports[i] = report_of(&a, &machines[i], i, s->changes[MIN(i, 3u)] ?: "");
    machines[2].voter = !s->c_is_learner;
    machines[3].known = parse(&a, text_fmt(&a, "'attestation':{'votes':{%s}}", s->votes ?: ""));
    const struct status_input in = {
        &settings,
        machines,
        reports,
        n,
        NOW,
        NOW + 5 * YEAR_S,
        parse(&a, s->semaphores ?: ""),
        .records = {parse(&a, s->checks ?: ""), parse(&a, s->applies ?: "")},
        .tally = verdict_tally(&(struct roster){settings, machines, n}),
        .rollout_holder = s->rollout_holder};
    const enum health health = status_judge(&a, &in, &status);
    FILE *out = open_memstream(&screen, &size);
    status_print(&a, status, s->all, out);
    assert_int_equal(fclose(out), 0);
    arena_deinit(&a);
    bool good = health == s->health && !(s->not_shown && strstr(screen, s->not_shown));
    for (size_t i = 0; i < ARRAY_LEN(s->shown); i++)
        good &= !s->shown[i] || strstr(screen, s->shown[i]);
    for (const char *c = screen; *c; c++) {
        lines += *c == '\n';
        good &= *c == '\n' || (*c >= ' ' && *c <= '~');
    }
    if (!good)
        fail_msg("expected %d and \"%s\", and got:\n%.4000s", s->health, s->shown[0], screen);
    return lines;
}

static void kubernetes_is_noted_before_its_end_of_life(void **state)
{
    static const struct {
        const char *version, *note;
    } cases[] = {
        {"v1.34.3", "Kubernetes 1.34 no longer gets patches"},
        {"v1.35.0", "Kubernetes 1.35 gets its last patch in about 41 days"},
        {"v1.36.2", NULL},
    };
    const int64_t now_s = 1799971200; /* 2027-01-15 */
    __attribute__((cleanup(arena_deinit))) struct arena a = {.max = ARENA_MAX};
    struct machine self = {"a"};
    struct json *status;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct settings settings = {.kubernetes.release =
                                              text_object(&a, "version", cases[i].version, NULL)};
        (void)status_judge(&a, &(struct status_input){&settings, &self, .now_s = now_s}, &status);
        const char *notes = text_copy(&a, json_text(&a, json_get(status, "notes")));
        if (cases[i].note ? !strstr(notes, cases[i].note) : strstr(notes, "Kubernetes") != NULL)
            fail_msg("%s: %s", cases[i].version, notes);
    }
}

/* clang-format off */
static void each_state_has_its_health_and_its_advice(void **state)
{
    static const struct scene scenes[] = {
        {{0}, HEALTH_GOOD, {"leader a, 3 of 3 voters up", "follower  12 ", "no backup is known"}, "PROBLEM"},
        {{0}, HEALTH_GOOD, {"2 running", "first expires in 7 days, the CA expires in 5 years", "lock   free"}},
        {{[2] = OFF}, HEALTH_DEGRADED, {"2 of 3 voters", "c: does not respond", "stead remove"}, "no backup"},
        {{0}, HEALTH_GOOD, {"etcd has two voters"}, .c_is_learner = true},
        {{0}, HEALTH_GOOD, .not_shown = "two voters"},
        {{OFF}, HEALTH_DEGRADED, {"leader unknown", "active node unknown"}},
        {{LEADERLESS("a"), OFF, OFF}, HEALTH_DOWN, {"NO QUORUM", "Start the missing", "b, c: does not"}, "stead remove"},
        {{LEADERLESS("a"), LEADERLESS("b"), LEADERLESS("c")}, HEALTH_DOWN, {"doctor' on each"}, "missing"},
        {{OFF, OFF, OFF}, HEALTH_DOWN, {"no server responds"}, "lost"},
        {{REFUSES, REFUSES, OFF}, HEALTH_DOWN, {"stead leave --local"}},
        {{[2] = REFUSES}, HEALTH_DEGRADED, {"c: does not know this machine"}, "stead leave"},
        {{[1] = SEALED}, HEALTH_DEGRADED, {"SEALED on b", "stead unseal"}},
        {{SEALED, SEALED, SEALED}, HEALTH_DOWN, {"NO ACTIVE NODE", "a, b, c: vault is sealed"}},
        {{SEALED ",'etcd':{'id':'a','leader':'a','alarms':['NOSPACE']}", SEALED, SEALED}, HEALTH_DOWN, {"because etcd takes no writes"}},
        {{ENDED, ENDED, ENDED}, HEALTH_DOWN, {"because certificates", "stead unseal", "expired 3 days ago"}, "lost"},
        {{[3] = "'certificates':{'x':{'end_s':1000086400}}"}, HEALTH_DEGRADED, {"w1: certificates expire soon"}},
        {{[3] = "'agent_problem':'no room'"}, HEALTH_DEGRADED, {"w1: the agent's work fails: no room"}},
        {{[2] = "'reboot_planned':true", "'reboot_planned':true"}, HEALTH_GOOD, {"c, w1: waits for its turn to reboot"}},
        {{[2] = "'reboot_planned':true", "'reboot_planned':true"}, HEALTH_GOOD, {"c: waits for its turn", "w1: waits for the maintenance window"},
         .settings = "'config':{'worker':{'maintenance-window':'12:00 1h'}}"},
        {{0}, HEALTH_DEGRADED, {"w1: is not attested: server b: why"}, .votes = VOTE("a", "silent") "," VOTE("b", "refused")},
        {{0}, HEALTH_DEGRADED, {"w1: is not attested", "stead trust check", "When a machine is refused"}, "stead doctor",
         .votes = VOTE("a", "refused") "," VOTE("b", "refused")},
        {{0}, HEALTH_DEGRADED, {"w1: is not attested", "stead doctor"}, "stead trust check", .votes = VOTE("a", "silent") "," VOTE("b", "silent")},
        {{0}, HEALTH_GOOD, {"w1: fails the challenges of server a"}, .votes = VOTE("a", "refused") "," VOTE("gone", "refused")},
        {{0}, HEALTH_GOOD, {"w1: is too old"}, .votes = VOTE("a", "old") "," VOTE("b", "old")},
        {{"'floating':['10.0.0.9']", "'floating':['10.0.0.9']"}, HEALTH_DEGRADED, {"several machines hold 10.0.0.9", "UDP port 2395"},
         .settings = "'services':['vulcand'],'config':{'all':{'floating-address':'10.0.0.9'}}"},
        {{"'refused_routes':'refuses Ingress a/b'", "'refused_routes':'refuses Ingress c/d'"}, HEALTH_GOOD,
         {"a: vulcand refuses Ingress a/b", "route ls"}, "c/d"},
        {{[3] = UNFIT}, HEALTH_DEGRADED, {"w1: is not attested: PCR 4"}, "work fails"},
        {{SEALED, SEALED, SEALED, UNFIT}, HEALTH_DOWN, {"w1: is not attested: PCR 4"}},
        {{LEADERLESS("a") "," UNFIT, OFF, OFF}, HEALTH_DOWN, {"a: is not attested: PCR 4"}},
        {{[1] = SEALED ",'agent_problem':'sealed','attestation_problem':'try again'"}, HEALTH_DEGRADED, .not_shown = "attested"},
        {{[1] = "'seal_fails':true"}, HEALTH_DEGRADED, {"b: vault would not unseal by itself"}},
        {{[1] = "'disk_free':0"}, HEALTH_DEGRADED, {"b: the disk of etcd is full"}},
        {{[1] = "'disk_free':200000000"}, HEALTH_GOOD},
        {{[1] = "'disk_error':'gone'"}, HEALTH_DEGRADED, {"etcd cannot be checked: gone"}},
        {{[3] = "'disks':{'rkt':{'disk_free':0}}"}, HEALTH_DEGRADED, {"w1: the disk of rkt is full"}},
        {{[3] = "'probes':{'name':{'state':'ok'}}"}, HEALTH_GOOD, {"name ok; unknown on 3 machines"}},
        {{"'probes':{'write':{'state':'failed','why':'x'}}", "'probes':{'write':{'state':'ok'}}"}, HEALTH_DEGRADED,
         {"write failed", "a: a write to etcd fails: x"}},
        {{[3] = "'probes':{'name':{'state':'new','why':'x'}}"}, HEALTH_DEGRADED, {"name unknown", "w1: not checked: a pod's"}},
        {{SEALED, SEALED, SEALED, "'probes':{'secret':{'state':'failed'}}"}, HEALTH_DOWN, {"secret failed"}, "w1: reading"},
        {{[3] = "'apps_failing':['x']"}, HEALTH_DEGRADED, {"w1: x"}},
        {{[3] = "'apps_starting':['x']"}, HEALTH_GOOD, {"w1: x"}},
        {{[3] = "'apps_error':'x'"}, HEALTH_DEGRADED, {"not checked: the applications: x"}},
        {{[3] = "'version':'0.0.1'"}, HEALTH_GOOD, {"w1: runs another release"}},
        {{[3] = "'version':'0.3.0'"}, HEALTH_GOOD, {"0.0.0+test on a, b, c\n", "0.3.0 on w1\n"}},
        {{[3] = "'version':'0.0.0+test+deb13'"}, HEALTH_GOOD, {"0.0.0+test+deb13 on w1"}, "another release"},
        {{[3] = "'version':'0.4.0+git20270103120000+deb12'"}, HEALTH_GOOD, {"0.4.0+git20270103120000+deb12 on w1"}},
        {{[3] = "'time_s':1000000006"}, HEALTH_DEGRADED, {"w1: its clock"}},
        {{[3] = "'time_s':999999988"}, HEALTH_DEGRADED, {"w1: its clock"}},
        {{[3] = "'time_s':999999990"}, HEALTH_GOOD},
        {{[1] = "'time_s':1002000000,'problems':['1','2','3','4','5','6']"}, HEALTH_DEGRADED, {"b: its clock", "2 more"}},
        {{[3] = "'time_s':1000000006,'warning':'x'"}, HEALTH_DEGRADED, {"w1: its clock", "w1: x"}},
        {{[1] = "'time_s':1000010800"}, HEALTH_DEGRADED, {"b: its clock is 3 h ahead of that of most"}},
        {{"", PAST, PAST, PAST}, HEALTH_DEGRADED, {"a: its clock is 34 days ahead of that of most"}, "PROBLEM  b"},
        {{"", PAST, OFF, OFF}, HEALTH_DEGRADED, {"b: its clock is 34 days behind that of a"}},
        {{[3] = PAST}, HEALTH_DEGRADED, {"more: its clock"}, "most", .workers = 9},
        {{EARLY, EARLY, EARLY}, HEALTH_DOWN, {"not valid yet", "stead unseal"}, "lost"},
        {{"'certificates':{'agent':{'end_s':1002700000}}"}, HEALTH_GOOD, {"a: has certificates that were issued"}},
        {{"'backup':{'time_s':1002000000,'failed_s':999999000,'error':'full'}"}, HEALTH_DEGRADED, {"failed: full"}},
        {{[3] = "'problems':['cannot reach etcd: x']"}, HEALTH_DEGRADED, {"w1: cannot reach etcd", "firewall"}},
        {{LEADERLESS("a"), OFF, OFF, "'problems':['cannot reach etcd: x']"}, HEALTH_DOWN, .not_shown = "firewall"},
        {{[3] = "'warning':'flanneld reports: x'"}, HEALTH_DEGRADED, {"w1: flanneld reports: x"}},
        {{[3] = "'warning':'x','agent_problem':'y'"}, HEALTH_DEGRADED, {"work fails: y", "w1: x"}},
        {{ETCD("a", "a", 90000)}, HEALTH_GOOD, {"b, c: etcd is far behind"}},
        {{"'etcd':{'id':'a','leader':'a','size':81,'quota':100}"}, HEALTH_DEGRADED, {"80% of its quota"}},
        {{"'vault_warning':'vault reports: etcd is full'"},
         HEALTH_DEGRADED,
         {"vault reports: etcd is full", "When etcd is full"}},
        {{"'overdue_leases':2"}, HEALTH_GOOD, {"failed to revoke 2 leases", "type=irrevocable"}},
        {{"'states_limit':'etcd'"}, HEALTH_GOOD, {"may refuse plans"}},
        {{"'states_limit':'quota'"}, HEALTH_GOOD, {"80% of their quota"}},
        {{"'etcd':{'id':'a','leader':'a','full_quotas':['prefix /a/']}"}, HEALTH_DEGRADED, {"prefix /a/"}},
        {{"'etcd':{'id':'a','leader':'a','size':99,'alarms':['NOSPACE']},'problems':['etcd has an alarm: NOSPACE']"},
         HEALTH_DEGRADED, {"1 ALARM", "defragment"}},
        {{"'backup':{'time_s':999990000}", "'backup':{'time_s':999999400,'size':2000}"}, HEALTH_GOOD,
         {"10 min ago on b, 2.0 kB"}, "note"},
        {{"'backup':{'time_s':999000000}"}, HEALTH_GOOD, {"over two days old"}},
        {{TIMER("active") ",'backup':{'time_s':999500000}"}, HEALTH_GOOD, {"over two days old"}},
        {{TIMER("active") ",'backup':{'time_s':999000000}", "'backup':{'failed_s':9}"}, HEALTH_DEGRADED, {"over two days old"}},
        {{TIMER("masked") ",'backup':{'time_s':999000000}", TIMER("masked"), TIMER("masked")}, HEALTH_GOOD, {"over two days old"}},
        {{TIMER("inactive"), TIMER("inactive"), TIMER("masked")}, HEALTH_DEGRADED, {"no backup is known"}},
        {{TIMER("inactive"), TIMER("inactive"), TIMER("active")}, HEALTH_GOOD, {"no backup is known"}},
        {{"'backup':{'time_s':999990000,'failed_s':999999000,'error':'full'}"}, HEALTH_DEGRADED,
         {"a: the last backup has failed: full", "systemctl start stead-backup"}},
        {{"'backup':{'failed_s':999990000,'error':'full'}", "'backup':{'time_s':999999000}"}, HEALTH_GOOD, {"failed: full"}},
        {{0}, HEALTH_GOOD, .not_shown = "rotate-ca"},
        {{0}, HEALTH_GOOD, {"rotate-ca' has not finished"}, .settings = "'next_issuer':'x'"},
        {{0}, HEALTH_GOOD, {"rotate-ca' has not finished"}, .settings = "'old_issuer':'x'"},
    };

    for (size_t i = 0; i < ARRAY_LEN(scenes); i++)
        check(&scenes[i]);
}

static void each_lock_is_shown_with_its_holder(void **state)
{
    static const struct scene scenes[] = {
        {{0}, HEALTH_GOOD, {"reboots wait, because 'stead config' on b holds"}, .rollout_holder = "'stead config' on b"},
        {{0}, HEALTH_GOOD, {"held by b\n"}, .semaphores = "'semaphore':{'holders':['id-b']}"},
        {{0}, HEALTH_GOOD, {"held by gone for 2 h", "over an hour"},
         .semaphores = "'semaphore':{'holders':['gone'],'tickets':{'gone':{'since':999992000}}}"},
        {{[2] = OFF}, HEALTH_DEGRADED, {"held by c for 30 s", "probably rebooting"}, "stead remove",
         "'semaphore':{'holders':['x'],'tickets':{'x':{'since':999999970,'host':'C.example.com'}}}"},
    };

    for (size_t i = 0; i < ARRAY_LEN(scenes); i++)
        check(&scenes[i]);
}

static void what_is_unknown_is_not_healthy(void **state)
{
    static const struct scene scenes[] = {
        {{[1] = "'vault':'resting'"}, HEALTH_DEGRADED, {"b: its report cannot be read at 'vault'", "resting"}},
        {{[1] = "'seal_fails':'yes'"}, HEALTH_DEGRADED, {"b: its report cannot be read at 'seal_fails'"}},
        {{TIMER("new"), "'backup_timer':1", TIMER("masked")}, HEALTH_DEGRADED, {"no backup is known"}},
        {{"'backup':{'time_s':999999000,'failed_s':'now'}"}, HEALTH_DEGRADED, {"failed: backup.json is damaged"}},
    };

    for (size_t i = 0; i < ARRAY_LEN(scenes); i++)
        check(&scenes[i]);
}

static void a_worker_speaks_only_for_itself_and_never_raw(void **state)
{
    static const struct scene scenes[] = {
        {{[3] = "'problems':['\\u001b[2J\\n\\u009b\\u202e\\u0000.']"}, HEALTH_DEGRADED, {"w1: ?[2J???????."}},
        {{[3] = "'agent_problem':'\\r\\u0007'"}, HEALTH_DEGRADED, {"fails: ??"}},
        {{[3] = "'problems':7,'certificates':[1],'time_s':-9223372036854775808,'pods':'x'"}, HEALTH_DEGRADED, {"cannot be read"}},
        {{[3] = "'pods':9223372036854775807,'time_s':9223372036854775807"}, HEALTH_DEGRADED, {"100000 running"}},
        {{[3] = "'backup':{'time_s':999999999}"}, HEALTH_GOOD, {"none known"}},
        {{OFF, OFF, OFF, ETCD("a", "a", 1) ",'vault':'active'"}, HEALTH_DOWN, {"NO RESPONSE", "NO ACTIVE NODE"}},
        {{0}, HEALTH_GOOD, {"held by ?c, "}, .semaphores = "'s':{'holders':['\\u001bc',[]],'tickets':3}"},
    };

    for (size_t i = 0; i < ARRAY_LEN(scenes); i++)
        check(&scenes[i]);
}

#define RECORD(name, time, rest) "'" name "':{'version':1,'key':'k','tried_s':" time ",'time_s':" time ",'passed':3," rest "}"
#define FRESH "999999700"
#define STALE "999000000"

static void only_a_recent_check_that_reached_the_machine_passes(void **state)
{
    static const struct scene scenes[] = {
        {{0}, HEALTH_GOOD, {"check         base, 5 min ago: 1 passed, 1 failed (b), 2 unchecked (c, w1)\n"},
         .checks = "'base':{" RECORD("a", FRESH, "'failed':0") "," RECORD("b", FRESH, "'failed':2") ","
                   RECORD("c", FRESH, "'failed':0,'error':'off'") "," RECORD("gone", FRESH, "'failed':1") "}"},
        {{0}, HEALTH_GOOD, {"base, 11 days ago, OUT OF DATE: 1 failed (b), 2 unchecked (c, w1), 1 old (a)\n"},
         .checks = "'base':{" RECORD("a", STALE, "'failed':0") "," RECORD("b", STALE, "'failed':1") "}"},
        {{0}, HEALTH_GOOD, {"apply         site, 5 min ago: 1 passed, 1 drifted (b), 2 failed (c, w1)\n"},
         .applies = "'a':{},'b':{},'c':{},'site':{" RECORD("w1", FRESH, "'error':'off'") ","
                    RECORD("a", FRESH, "'failed':0,'changed':1") "," RECORD("b", STALE, "'failed':0,'drifted':2") ","
                    RECORD("c", FRESH, "'failed':1,'drifted':1") "}"},
        {{0}, HEALTH_GOOD, {"1 passed, 1 unproven (b), 2 unchecked"},
         .checks = "'base':{" RECORD("a", FRESH, "'failed':0,'proven':true") "," RECORD("b", FRESH, "'failed':0,'proven':false") "}"},
        {{0}, HEALTH_GOOD, {"1 skipped (c), 3 unchecked (a, b, w1)"},
         .checks = "'ba\\u001bse':{" RECORD("a", FRESH, "'failed':0,'key':'earlier'") "," RECORD("b", FRESH, "'failed':0,'version':2") ","
                   RECORD("c", FRESH, "'failed':0,'passed':0") "}"},
    };

    for (size_t i = 0; i < ARRAY_LEN(scenes); i++)
        check(&scenes[i]);
}

static void a_thousand_workers_fit_on_a_screen(void **state)
{
    static const struct scene healthy = {{0}, HEALTH_GOOD, {"and 1000 healthy workers", "2000 running"}, .workers = 1000},
        off = {{[3] = OFF}, HEALTH_DEGRADED, {"995 more workers", "w1, w2, w3 and 997 more: does not"}, .workers = 1000},
        noisy = {{[2] = SEALED, "'problems':['1','2','3','4','5','6','7','8','9']"}, HEALTH_DEGRADED,
                 {"c: vault is sealed", "and 4 more;"}, .workers = 1000},
        all = {{0}, HEALTH_GOOD, {"\nw1000 "}, "--all", .workers = 1000, .all = true};

    assert_in_range(check(&healthy), 1, 24);
    assert_in_range(check(&off), 1, 28);
    assert_in_range(check(&noisy), 1, 39);
    check(&all);
}
/* clang-format on */

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(kubernetes_is_noted_before_its_end_of_life),
        cmocka_unit_test(each_state_has_its_health_and_its_advice),
        cmocka_unit_test(each_lock_is_shown_with_its_holder),
        cmocka_unit_test(what_is_unknown_is_not_healthy),
        cmocka_unit_test(a_worker_speaks_only_for_itself_and_never_raw),
        cmocka_unit_test(only_a_recent_check_that_reached_the_machine_passes),
        cmocka_unit_test(a_thousand_workers_fit_on_a_screen),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
