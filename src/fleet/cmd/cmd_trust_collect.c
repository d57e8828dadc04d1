#include "base/clock.h"
#include "fleet/client/api.h"
#include "fleet/cluster/registry.h"
#include "fleet/cmd/command.h"
#include "fleet/status/report.h"
#include "fleet/trust/next_boot.h"
#include "fleet/trust/policy_file.h"
#include "fleet/trust/trust.h"
#include "fleet/update/admission.h"

/* The limit on the machine names printed for one group. It is the machines of small groups that
 * need a look. */
#define NAMES_SHOWN 10

struct options {
    char **skip, **new_firmware;
    char *kek, *db, *dbx;
    bool replace;
    uint64_t within_ns;
};

static const struct opt table[] = {
    OPT_LIST("skip", struct options, skip, .arg = "NAME,...", .help = "machines to leave alone"),
    OPT_SECURE_BOOT_UPDATES(struct options),
    OPT_LIST("new-firmware", struct options, new_firmware, .arg = "NAME,...",
             .help = "machines whose disks are to unlock without PCR 7, for their first boot with "
                     "new firmware"),
    OPT_FIRMWARE_WITHIN(struct options),
    OPT_END,
};

/* Adds a machine's next boot to the policy. Gives a description of what was added, or leaves *ret
 * NULL. */
static int collect(struct fleet *f, struct tpm_policy *p, const struct report *report,
                   const char **ret, struct err *e)
{
    struct machine m = *report->machine;
    struct forecast next;
    struct claim claim;
    const struct applicant who = {&claim, true, fleet_now_s()};

    if (!report->json)
        return err_say(e, report->code ?: ERR_MALFORMED, "%s",
                       report->failure ?: "its response is empty");
    int r = claim_read(&f->a, report->json, &claim, e);
    if (r < 0 || !admission_is_grub(&claim.pcrs))
        return r;
    if (attestation_decide(p, &f->roster, &who, &m, e) < 0)
        return err_wrap(e, ERR_PERMISSION_DENIED, "its present boot is refused");
    r = forecast_read(&f->a, json_get(report->json, "forecast"), &next, e)
            ?: admission_add_forecast(p, &claim, m.role, &next, who.now_s, e);
    if (r > 0)
        *ret = text_fmt(&f->a, "%s %s%s, whose kernel has the SHA-256 %s",
                        next.new_version ? "the new" : "changed files for", next.name,
                        next.new_loader ? " and a new boot loader" : "",
                        text_hex(&f->a, slice_of(next.kernel, sizeof next.kernel)));
    return r;
}

/* The updates of Secure Boot's variables, and the values of PCR 7 that they are planned for. */
struct key_plans {
    struct secure_boot_updates updates;
    struct json *done;
    size_t n_added;
};

/* Adds the boots with the updated variables. The machine only supplies the events behind a PCR 7
 * that the policy has, so it cannot choose what is added. One machine serves for all with its
 * value. */
static int plan_keys(struct fleet *f, struct tpm_policy *p, const struct report *report,
                     struct key_plans *plans, struct err *e)
{
    struct secure_boot present, plan[SECURE_BOOT_STEPS];
    struct machine m = *report->machine;
    struct claim claim;
    const struct applicant who = {&claim, true, fleet_now_s()};
    int r = claim_read(&f->a, report->json, &claim, e);

    if (r < 0)
        return r;
    if (attestation_decide(p, &f->roster, &who, &m, e) < 0)
        return err_wrap(e, ERR_PERMISSION_DENIED, "its present boot is refused");
    const uint8_t *pcr = claim.pcrs.value[PCR_SECURE_BOOT];
    const char *value = text_hex(&f->a, slice_of(pcr, SHA256_BYTES));
    if (text_array_has(plans->done, value))
        return 0;
    r = next_boot_ask_events(f, report->machine, pcr, &present, e)
            ?: secure_boot_plan(&f->a, &present, &plans->updates, plan, e);
    if (r != 0)
        return r;
    json_add(plans->done, json_cstr(&f->a, value));
    plans->n_added += admission_add_plan(&f->a, p, plan, who.now_s);
    const char *next = text_hex(&f->a, slice_of(plan[SECURE_BOOT_STEPS - 1].pcr, SHA256_BYTES));
    if (strcmp(value, next) == 0)
        printf("Machines like %s, whose PCR 7 is %.12s, have booted with these updates already.\n",
               m.name, value);
    else
        printf("On machines like %s, the updates change PCR 7 from %.12s to %.12s.\n", m.name,
               value, next);
    return 0;
}

/* Replaces these machines' announcements of new firmware, and removes those that have ended. */
static int announce_firmware(struct fleet *f, struct tpm_policy *p, const struct options *o,
                             struct err *e)
{
    struct tpm_policy_firmware *all =
        arena_alloc(&f->a, (p->n_new_firmware + f->roster.n) * sizeof *all);
    struct json *names = json_arr(&f->a);
    struct settings next = f->roster.settings;
    size_t n = 0;

    assert(all);
    next.trust.lists_release_keys = p->n_release_keys > 0;
    const bool reaches_workers = trust_is_for_workers(&next);
    for (char **name = o->new_firmware; *name; name++) {
        const struct machine *m = roster_find_name(&f->roster, *name);
        if (!m)
            return err_say(e, ERR_USAGE, "the fleet has no machine '%s'", *name);
        if (m->role == ROLE_WORKER && !reaches_workers)
            return err_say(e, ERR_CONFIG,
                           "the workers of this fleet do not get its policy: type 'stead update "
                           "expect --new-firmware' on %s",
                           *name);
        if (!text_array_has(names, *name))
            all[n++] = (struct tpm_policy_firmware){*name, next_boot_firmware_end_s(o->within_ns)};
        json_add(names, json_cstr(&f->a, *name));
    }
    for (size_t i = 0; i < n; i++) {
        const struct machine *m = roster_find_name(&f->roster, all[i].machine);
        struct json *response = NULL;
        const int r = api_call(f, m, NEXT_BOOT_COUNTER_ROUTE, NULL, API_TIMEOUT_MS, &response, e);
        if (r < 0)
            return err_wrap(e, r, "new firmware cannot be announced for %s", m->name);
        all[i].counter = json_get_i64(response, "counter", 0);
    }
    for (size_t i = 0; i < p->n_new_firmware; i++) {
        const struct tpm_policy_firmware *old = &p->new_firmware[i];
        if (old->not_after_s > fleet_now_s() && !text_array_has(names, old->machine))
            all[n++] = *old;
    }
    p->new_firmware = all;
    p->n_new_firmware = n;
    return 0;
}

/* Prints each description once, with the machines that have it, and clears them. */
static void print_groups(struct fleet *f, const char **changes)
{
    for (size_t i = 0; i < f->roster.n; i++) {
        const char *change = changes[i], *names = "";
        size_t n = 0;
        for (size_t k = i; change && k < f->roster.n; k++) {
            if (!changes[k] || strcmp(changes[k], change) != 0)
                continue;
            changes[k] = NULL;
            if (n++ < NAMES_SHOWN)
                names = text_join(&f->a, names, ", ", f->roster.machines[k].name);
        }
        if (n)
            printf("Added %s,\n  for %zu of %zu machines: %s%s\n", change, n, f->roster.n, names,
                   n > NAMES_SHOWN ? ", ..." : "");
    }
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    size_t n = 0, added = 0, failed = 0;
    struct key_plans plans = {.done = json_arr(&f->a)};
    struct tpm_policy policy;

    if (o->within_ns && !o->new_firmware)
        return err_say(e, ERR_USAGE, "--within needs --new-firmware");
    int r = fleet_load_member(f, ROLE_SERVER, e) ?: policy_file_read(f, args[0], NULL, &policy, e) ?: registry_refresh(f, NULL, e);
    r = r
            ?: next_boot_read_updates(f, (char *const[]){o->kek, o->db, o->dbx}, o->replace,
                                      &plans.updates, e);
    if (r == 0 && o->new_firmware)
        r = announce_firmware(f, &policy, o, e);
    if (r != 0)
        return r;
    cleanup_free const char **changes = xcalloc(f->roster.n, sizeof *changes);
    cleanup_free bool *skipped = xcalloc(f->roster.n, sizeof *skipped);
    for (size_t i = 0; o->skip && o->skip[i]; i++) {
        const struct machine *m = roster_find_name(&f->roster, o->skip[i]);
        if (!m)
            return err_say(e, ERR_USAGE, "the fleet has no machine '%s'", o->skip[i]);
        skipped[m - f->roster.machines] = true;
    }
    fprintf(stderr, "Asking each machine for its next boot.\n");
    const struct report *reports = report_gather_by(f, next_boot_ask, &n);
    const size_t before = policy.n_releases;
    admission_reserve(&f->a, &policy, n);
    for (size_t i = 0; i < n; i++) {
        const struct machine *m = reports[i].machine;
        struct err why = {0};
        r = skipped[i] || m->removing ? 0 : collect(f, &policy, &reports[i], &changes[i], &why);
        if (r < 0)
            printf("The %s %s is left out: %s\n", role_names[m->role], m->name, why.msg);
        added += r > 0;
        failed += r < 0;
        skipped[i] |= r < 0 || m->removing;
    }
    const size_t removed = before + added - policy.n_releases;
    const size_t before_plans = policy.n_releases;
    const bool has_updates = o->kek || o->db || o->dbx;
    for (size_t i = 0; has_updates && i < n; i++) {
        const struct machine *m = reports[i].machine;
        struct err why = {0};
        if (skipped[i] || plan_keys(f, &policy, &reports[i], &plans, &why) == 0)
            continue;
        printf("The %s %s is left out: %s\n", role_names[m->role], m->name, why.msg);
        failed++;
    }
    added += policy.n_releases - before_plans;
    const bool is_changed = added || removed || plans.n_added || o->new_firmware;
    r = is_changed ? policy_file_write(f, args[0], &policy, NULL, e) : 0;
    if (r < 0)
        return r;
    print_groups(f, changes);
    if (o->new_firmware)
        puts("The new firmware is announced. Its boots are admitted only once you have learned "
             "them.");
    if (is_changed)
        printf("Entries added to %s: %zu; outdated ones removed: %zu. If you expect these changes, "
               "sign it, and apply it.\n",
               args[0], added, removed);
    else
        printf("%s is unchanged.\n", args[0]);
    return failed > 0;
}

const struct command command_trust_collect = {
    "trust collect",
    "POLICY",
    "Adds to the file POLICY what each machine with GRUB will boot next, if its present boot fits. "
    "With updates of Secure Boot's variables, it adds each machine's boots after these updates. "
    "Type this on a server.\n\n"
    "The exit status is 1 if a machine was left out, and 2 after an error.\n",
    COMMAND_OPTIONS(table, struct options),
    .n_arguments = 1,
    .run = run,
    .failure_status = 2,
};
