#include "fleet/update/sealing.h"

#include "base/rfc3339.h"
#include "fleet/disk/disk.h"
#include "fleet/trust/next_boot.h"
#include "fleet/trust/trust.h"
#include "fleet/update/admission.h"

#define RECORD_NAME "sealing.json"
/* The record has this in place of the sealed boots while the key is being sealed. */
#define UNFINISHED "unfinished"

struct record {
    const char *sealed; /* The boots that the key is sealed for, or "" if none is known. */
    int64_t counter;    /* The TPM's counter once these boots are sealed. */
    int64_t n_planned;  /* How many of those boots have a planned PCR 7. */
    struct disk_target installed; /* The present PCR 7 and the releases at the last sealing. */
    struct tpm_policy own;        /* It has only the changes that root has planned. */
    int64_t announced_s;          /* The end that the policy has last given for new firmware. */
    int64_t until_s;              /* The end of the wait for new firmware, or 0. */
    uint8_t old_firmware[SHA256_BYTES], old_keys[SHA256_BYTES]; /* PCRs 0 and 7 when it began. */
};

struct sealing {
    const struct updater *u;
    struct arena *a;
    struct tpm_pcrs boot;
    int64_t counter; /* The TPM's counter, which each sealing increments. */
    bool must_seal;  /* A sealing is due even if the boots stay the same. */
    struct record record;
    struct tpm_policy policy; /* It is empty if this machine has none, or cannot read it. */
    struct err policy_failure;
};

static bool is_same(const uint8_t *a, const uint8_t *b)
{
    return memcmp(a, b, SHA256_BYTES) == 0;
}

static const char *hex_of(struct arena *a, const uint8_t *digest)
{
    return text_hex(a, slice_of(digest, SHA256_BYTES));
}

/* --- the record --- */

static const char *record_path(struct fleet *f, const struct updater_paths *paths)
{
    return text_fmt(&f->a, "%s/" RECORD_NAME, paths->state_dir);
}

/* A damaged record counts as unfinished, so that all that it may have listed is revoked. */
static int read_record(struct fleet *f, const struct updater_paths *paths, struct record *ret,
                       struct err *e)
{
    struct disk_target *installed = &ret->installed;
    struct json *obj = NULL;
    const int r = fleet_read_json(f, record_path(f, paths), &obj, e);

    *ret = (struct record){r == -ENOENT ? "" : UNFINISHED};
    if (r < 0)
        return r == -ENOENT || r == ERR_MALFORMED ? 0 : r;
    ret->sealed = text_member(&f->a, obj, "sealed");
    ret->counter = json_get_i64(obj, "counter", 0);
    ret->n_planned = json_get_i64(obj, "planned", 0);
    ret->announced_s = json_get_i64(obj, "announced_s", 0);
    ret->until_s = json_get_i64(obj, "until_s", 0);
    (void)release_read_digest(obj, "pcr7", installed->value);
    (void)release_read_digest(obj, "old_pcr0", ret->old_firmware);
    (void)release_read_digest(obj, "old_pcr7", ret->old_keys);
    json_each (release, json_get(obj, "releases"))
        if (installed->n_releases < ARRAY_LEN(installed->releases))
            installed->n_releases +=
                release_read_digest(release, "pcr11", installed->releases[installed->n_releases]);
    json_each (change, json_get(obj, "changes")) {
        uint8_t from[SHA256_BYTES], to[SHA256_BYTES];
        if (release_read_digest(change, "from", from) && release_read_digest(change, "to", to))
            secure_boot_add_change(&f->a, &ret->own, from, to);
    }
    return 0;
}

static int write_record(const struct sealing *s, struct err *e)
{
    const struct record *r = &s->record;
    struct arena *a = s->a;
    struct json *releases = json_arr(a), *changes = json_arr(a);
    struct json *obj =
        text_object(a, "sealed", r->sealed, "pcr7", hex_of(a, r->installed.value), "old_pcr0",
                    hex_of(a, r->old_firmware), "old_pcr7", hex_of(a, r->old_keys), NULL);

    for (size_t i = 0; i < r->installed.n_releases; i++)
        json_add(releases, text_object(a, "pcr11", hex_of(a, r->installed.releases[i]), NULL));
    for (size_t i = 0; i < r->own.n_pcr7_changes; i++)
        json_add(changes, text_object(a, "from", hex_of(a, r->own.pcr7_changes[i].from), "to",
                                      hex_of(a, r->own.pcr7_changes[i].to), NULL));
    json_set_cstr(obj, "releases", releases);
    json_set_cstr(obj, "changes", changes);
    json_set_cstr(obj, "counter", json_i64(a, r->counter));
    json_set_cstr(obj, "planned", json_i64(a, r->n_planned));
    json_set_cstr(obj, "announced_s", json_i64(a, r->announced_s));
    json_set_cstr(obj, "until_s", json_i64(a, r->until_s));
    return fleet_make_dir(s->u->paths->state_dir, 0700, e)
               ?: fleet_write_record(s->u->f, record_path(s->u->f, s->u->paths), obj, e);
}

/* --- what is to be sealed --- */

static void add_release(struct disk_target *target, const uint8_t *release)
{
    assert(target->n_releases < ARRAY_LEN(target->releases));
    memcpy(target->releases[target->n_releases++], release, SHA256_BYTES);
}

static void set_installed(struct sealing *s, const struct release *next)
{
    s->record.installed.n_releases = 0;
    add_release(&s->record.installed, s->boot.value[PCR_KERNEL_IMAGE]);
    if (next)
        add_release(&s->record.installed, next->measurements.pcr);
}

static void await_firmware(struct sealing *s, int64_t until_s)
{
    s->record.until_s = until_s;
    if (until_s <= fleet_now_s())
        return;
    memcpy(s->record.old_firmware, s->boot.value[PCR_FIRMWARE], SHA256_BYTES);
    memcpy(s->record.old_keys, s->boot.value[PCR_SECURE_BOOT], SHA256_BYTES);
}

/* An announcement begins a wait only at the value of the TPM's counter that it names. The sealing
 * that follows uses it up, even if its time is over. */
static void follow_announcement(struct sealing *s, const struct tpm_policy_firmware *announced)
{
    const bool is_new = announced->not_after_s != s->record.announced_s;
    const bool is_unused = announced->counter == s->counter;
    const bool is_dropped = announced->not_after_s == 0;

    if (is_new && (is_unused || is_dropped))
        await_firmware(s, announced->not_after_s);
    s->must_seal |= is_unused;
    s->record.announced_s = announced->not_after_s;
}

static int read_policy(struct sealing *s, struct err *e)
{
    struct fleet *f = s->u->f;
    struct tpm_policy_firmware announced = {0};
    int r = fleet_load(f, e);

    if (r < 0)
        return r;
    const bool has_policy =
        f->self.role == ROLE_SERVER || trust_is_for_workers(&f->roster.settings);
    if (f->stage == STAGE_MEMBER && has_policy)
        r = trust_read_policy(f, &s->policy, e);
    if (r < 0)
        return r;
    for (size_t i = 0; i < s->policy.n_new_firmware; i++)
        if (strcmp(s->policy.new_firmware[i].machine, f->self.name) == 0)
            announced = s->policy.new_firmware[i];
    follow_announcement(s, &announced);
    return 0;
}

static int load(const struct updater *u, struct sealing *ret, struct err *e)
{
    *ret = (struct sealing){u, &u->f->a};
    const int r = disk_load_pcrs(&ret->boot, e) ?: disk_read_counter(&ret->counter, e) ?: read_record(u->f, u->paths, &ret->record, e);
    const struct disk_target *installed = &ret->record.installed;
    bool lists_running = false;

    if (r < 0)
        return err_wrap(e, r, "the data partition's key cannot be sealed");
    for (size_t i = 0; i < installed->n_releases; i++)
        lists_running |= is_same(installed->releases[i], ret->boot.value[PCR_KERNEL_IMAGE]);
    /* A record from before the last sealing may be part of an earlier copy of the volume. Its wait
     * for firmware and its other release may have been revoked since. */
    const bool is_outdated = *ret->record.sealed && ret->record.counter < ret->counter;
    if (is_outdated)
        ret->record.until_s = 0;
    if (is_outdated || !lists_running)
        set_installed(ret, NULL);
    ret->must_seal = is_outdated;
    if (read_policy(ret, &ret->policy_failure) == 0)
        ret->policy_failure = (struct err){0};
    return 0;
}

static bool awaits_firmware(const struct sealing *s)
{
    return fleet_now_s() < s->record.until_s &&
           is_same(s->record.old_firmware, s->boot.value[PCR_FIRMWARE]) &&
           is_same(s->record.old_keys, s->boot.value[PCR_SECURE_BOOT]);
}

struct targets {
    struct disk_target all[DISK_TARGETS_MAX];
    size_t n;
};

/* The variables may have been written already. So the running release keeps its planned boots when
 * it expires, as it keeps its present one. */
static bool is_admitted(const struct sealing *s, const struct tpm_policy *policy,
                        const uint8_t *keys, const uint8_t *release)
{
    const int64_t now_s = fleet_now_s();
    const bool is_running = is_same(release, s->boot.value[PCR_KERNEL_IMAGE]);
    const bool has_expired =
        is_running && !admission_has_boot(policy, s->boot.value[PCR_SECURE_BOOT], release, now_s);

    return admission_has_boot(policy, keys, release, has_expired ? 0 : now_s);
}

/* Adds the values to which the changes lead. With a policy, only its boots count. If there are too
 * many, the nearest ones are taken. */
static void add_planned(const struct sealing *s, const struct tpm_policy *changes,
                        const struct tpm_policy *policy, struct targets *t)
{
    const struct disk_target *installed = &s->record.installed;
    const uint8_t **values = secure_boot_follow(s->a, changes, s->boot.value[PCR_SECURE_BOOT]);

    for (size_t i = 1; values[i] && t->n < DISK_TARGETS_MAX; i++) {
        struct disk_target target = {PCR_SECURE_BOOT};
        memcpy(target.value, values[i], SHA256_BYTES);
        for (size_t k = 0; k < installed->n_releases; k++)
            if (!policy || is_admitted(s, policy, values[i], installed->releases[k]))
                add_release(&target, installed->releases[k]);
        if (target.n_releases)
            t->all[t->n++] = target;
    }
}

/* Lists the boots to seal for, and brings the record in line with them, except for `sealed`. */
static void choose_targets(struct sealing *s, struct targets *ret)
{
    struct record *record = &s->record;

    record->installed.pcr = PCR_SECURE_BOOT;
    memcpy(record->installed.value, s->boot.value[PCR_SECURE_BOOT], SHA256_BYTES);
    *ret = (struct targets){{record->installed}, 1};
    if (awaits_firmware(s)) {
        struct disk_target *target = &ret->all[ret->n++];
        target->pcr = PCR_BOOT_PROGRAMS;
        memcpy(target->value, s->boot.value[PCR_BOOT_PROGRAMS], SHA256_BYTES);
        add_release(target, s->boot.value[PCR_KERNEL_IMAGE]);
    } else {
        record->until_s = 0;
    }
    const size_t n_unplanned = ret->n;
    add_planned(s, &s->policy, &s->policy, ret);
    add_planned(s, &record->own, NULL, ret);
    record->n_planned = (int64_t)(ret->n - n_unplanned);
}

static const char *describe(struct arena *a, const struct targets *t)
{
    const char *text = "";

    for (const struct disk_target *target = t->all; target < t->all + t->n; target++)
        for (size_t k = 0; k < target->n_releases; k++)
            text = text_fmt(a, "%s%u:%s:%s ", text, target->pcr, hex_of(a, target->value),
                            hex_of(a, target->releases[k]));
    return text_sha256(a, text);
}

/* --- sealing --- */

static int seal(struct sealing *s, struct err *e)
{
    const bool was_interrupted = strcmp(s->record.sealed, UNFINISHED) == 0;
    struct targets t;

    choose_targets(s, &t);
    s->record.sealed = UNFINISHED;
    s->record.counter = s->counter + (was_interrupted ? 2 : 1);
    int r = write_record(s, e);
    const bool ends_wait = !s->record.until_s && disk_has_key(s->u->f, PCR_BOOT_PROGRAMS,
                                                              s->boot.value[PCR_BOOT_PROGRAMS],
                                                              s->boot.value[PCR_KERNEL_IMAGE]);
    /* A full disk must not prevent a sealing that only revokes, or that ends a wait for firmware.
     */
    if (t.n == 1 || ends_wait)
        r = 0;
    /* The keys of an interrupted sealing outlast one increment of the TPM's counter. */
    if (r == 0 && was_interrupted)
        r = disk_reseal(s->u->f, t.all, t.n, e);
    r = r ?: disk_reseal(s->u->f, t.all, t.n, e);
    s->record.sealed = describe(s->a, &t);
    return r ?: write_record(s, e);
}

int sealing_sync(const struct updater *u, struct err *e)
{
    struct sealing s;
    struct targets t;

    /* After a boot with the recovery key, updater_secure seals the key first. */
    if (!updater_is_encrypted(u) || u->booted != u->kept || access(DISK_RECOVERED, F_OK) == 0)
        return 0;
    const int r = load(u, &s, e);
    if (r < 0)
        return r;
    const struct record before = s.record;
    choose_targets(&s, &t);
    /* Without a record, the key is sealed only for the present PCR 7. */
    if (!*before.sealed && t.n == 1 && !s.must_seal)
        return 0;
    const bool must_revoke = before.until_s != s.record.until_s ||
                             !is_same(before.installed.value, s.record.installed.value);
    if (s.policy_failure.code && !must_revoke)
        return err_say(e, ERR_UNAVAILABLE, "%s", s.policy_failure.msg);
    if (s.must_seal || strcmp(before.sealed, describe(s.a, &t)) != 0)
        return seal(&s, e);
    return write_record(&s, e);
}

/* Gives what the next boot will measure with the running release and with the other one. Returns
 * what next_boot_secure_boot does. */
static int predict(const struct sealing *s, const struct release *other,
                   struct secure_boot *ret_running, struct secure_boot *ret_other, struct err *e)
{
    const int r = next_boot_secure_boot(s->u->f, s->boot.value[PCR_SECURE_BOOT], ret_running, e);

    if (r < 0)
        return r;
    *ret_other = *ret_running;
    return other ? secure_boot_verify(s->a, ret_other, other->certificate, e) : 0;
}

static bool follows_policy_only(const struct fleet *f)
{
    return f->stage == STAGE_MEMBER && f->roster.settings.trusted;
}

int sealing_renew(const struct updater *u, const struct release *next, struct err *e)
{
    struct secure_boot running, other;
    struct sealing s;
    int r = load(u, &s, e);

    if (r < 0)
        return r;
    const int predicted =
        next && next->certificate.n ? predict(&s, next, &running, &other, e) : ERR_NOT_FOUND;
    if (predicted < 0 && predicted != ERR_NOT_FOUND)
        return predicted;
    const bool has_other_key = predicted == 0 && !is_same(running.pcr, other.pcr);
    if (has_other_key && !s.policy_failure.code && !follows_policy_only(u->f))
        secure_boot_add_change(s.a, &s.record.own, running.pcr, other.pcr);
    set_installed(&s, next);
    r = seal(&s, e);
    if (r < 0 || !has_other_key ||
        disk_has_key(u->f, PCR_SECURE_BOOT, other.pcr, next->measurements.pcr))
        return r;
    return err_say(e, ERR_CONFIG,
                   "the release has another key, and would need the recovery key: %s",
                   follows_policy_only(u->f)
                       ? "type 'stead trust admit' with --db, and sign and apply the policy"
                       : "type 'stead update expect' first");
}

int sealing_expect_keys(const struct updater *u, const struct secure_boot_updates *updates,
                        struct err *e)
{
    struct secure_boot running, other, plan[SECURE_BOOT_STEPS];
    struct release staged = {0};
    struct sealing s;
    int r = load(u, &s, e);

    if (r == 0 && s.policy_failure.code)
        return err_say(e, s.policy_failure.code, "%s", s.policy_failure.msg);
    if (r == 0 && follows_policy_only(u->f))
        return err_say(e, ERR_CONFIG,
                       "in a trusted fleet, the policy plans this: type 'stead trust collect' with "
                       "the same files on a server");
    const bool is_staged = u->stored != UPDATE_IDLE;
    if (r == 0 && is_staged)
        r = slot_read(u->f, u->paths->os_dir, slot_other(u->booted), &staged, e);
    r = r ?: predict(&s, NULL, &running, &other, e);
    r = r ?: secure_boot_plan(s.a, &running, updates, plan, e);
    if (r != 0)
        return r;
    s.record.own = (struct tpm_policy){0};
    secure_boot_add_change(s.a, &s.record.own, s.boot.value[PCR_SECURE_BOOT], running.pcr);
    secure_boot_add_plan(s.a, &s.record.own, plan);
    for (unsigned i = 0; is_staged && i < SECURE_BOOT_STEPS; i++) {
        other = plan[i];
        if (secure_boot_verify(s.a, &other, staged.certificate, NULL) == 0)
            secure_boot_add_change(s.a, &s.record.own, plan[i].pcr, other.pcr);
    }
    return seal(&s, e);
}

int sealing_expect_firmware(const struct updater *u, int64_t until_s, struct err *e)
{
    struct sealing s;
    const int r = load(u, &s, e);

    if (r < 0)
        return r;
    await_firmware(&s, until_s);
    if (!until_s)
        s.record.own = (struct tpm_policy){0};
    return seal(&s, e);
}

/* --- the next boot --- */

static bool unlocks(const struct sealing *s, const struct secure_boot *boot, const uint8_t *release)
{
    struct fleet *f = s->u->f;

    return is_same(boot->pcr, s->boot.value[PCR_SECURE_BOOT]) ||
           disk_has_key(f, PCR_SECURE_BOOT, boot->pcr, release) ||
           disk_has_key(f, PCR_BOOT_PROGRAMS, s->boot.value[PCR_BOOT_PROGRAMS], release);
}

int sealing_check_next_boot(const struct updater *u, struct err *e)
{
    const bool is_armed = updater_phase(u) == UPDATE_ARMED;
    struct sealing s = {u, &u->f->a};
    struct secure_boot running, other;
    struct release armed = {0};

    if (!updater_is_encrypted(u) || u->booted != u->kept || !disk_boot_has_tpm())
        return 0;
    int r = disk_load_pcrs(&s.boot, e);
    if (r == 0 && is_armed)
        r = slot_read(u->f, u->paths->os_dir, slot_other(u->booted), &armed, e);
    if (r < 0)
        return r;
    r = predict(&s, is_armed ? &armed : NULL, &running, &other, e);
    if (r == ERR_CONFIG)
        return err_wrap(e, ERR_PERMISSION_DENIED,
                        "the next boot would fail, so correct the variable before a reboot");
    if (r < 0)
        return r == ERR_NOT_FOUND ? 0 : r;
    const bool trial_unlocks = !is_armed || unlocks(&s, &other, armed.measurements.pcr);
    if (trial_unlocks && unlocks(&s, &running, s.boot.value[PCR_KERNEL_IMAGE]))
        return 0;
    return err_say(e, ERR_PERMISSION_DENIED,
                   "the next boot would need the recovery key, because Secure Boot's keys have "
                   "changed: if you have changed them, %s",
                   follows_policy_only(u->f) ? NEXT_BOOT_KEYS_ADVICE
                                             : "type 'stead update expect' on the machine");
}

const char *sealing_warning(const struct updater *u)
{
    char end[RFC3339_CHARS];
    struct record record;
    struct err e = {0};

    if (!updater_is_encrypted(u))
        return NULL;
    if (sealing_check_next_boot(u, &e) < 0 || read_record(u->f, u->paths, &record, &e) < 0)
        return text_fmt(&u->f->a, "%s", e.msg);
    if (!record.until_s)
        return NULL;
    rfc3339_write_seconds(record.until_s, end);
    return text_fmt(&u->f->a,
                    "its disk unlocks with any firmware and any keys of Secure Boot, until it has "
                    "booted new firmware or until %s",
                    end);
}

int64_t sealing_count_planned(const struct updater *u)
{
    struct record record;

    if (read_record(u->f, u->paths, &record, NULL) < 0 || strcmp(record.sealed, UNFINISHED) == 0)
        return 0;
    return record.n_planned;
}

bool sealing_former_pcr(struct fleet *f, uint8_t ret[SHA256_BYTES])
{
    static const uint8_t none[SHA256_BYTES];
    struct record record;

    if (read_record(f, &updater_system, &record, NULL) < 0)
        return false;
    memcpy(ret, record.old_keys, SHA256_BYTES);
    return !is_same(ret, none);
}
