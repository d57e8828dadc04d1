#include "fleet/update/admission.h"

#define BIT(pcr) (1u << (pcr))
/* The kernel extends PCR 9 by its command line and initrd, in a way that differs between versions.
 * The kernel image contains both, so PCRs 4 and 11 cover them. */
#define PCR_KERNEL_INPUTS 9
#define PCR_GRUB_COMMANDS 8
#define CHANGING_PCRS     (BIT(PCR_BOOT_PROGRAMS) | BIT(PCR_KERNEL_INPUTS) | BIT(PCR_KERNEL_IMAGE))
/* A predicted policy entry lacks these PCRs. An encrypted release extends TPM_PCR_VOLUME
 * differently on each machine. */
#define OMITTED_PCRS (BIT(PCR_KERNEL_INPUTS) | BIT(TPM_PCR_VOLUME))
/* PCRs 1 and 5 hold the order of the boot entries, and the partitions of the disk that was
 * booted. */
#define UNPREDICTABLE_PCRS (BIT(1) | BIT(5))
/* Only this many entries for GRUB keep their events, which take some 20 KB for each boot, and only
 * explain a refusal. */
#define GRUB_LOGS_MAX   8
#define AUTHORITY_EVENT "EV_EFI_VARIABLE_AUTHORITY db"

static bool is_same(const uint8_t a[SHA256_BYTES], const uint8_t b[SHA256_BYTES])
{
    return memcmp(a, b, SHA256_BYTES) == 0;
}

static bool has_program(const struct tpm_release *entry, const uint8_t digest[SHA256_BYTES])
{
    for (size_t i = 0; i < entry->n_events; i++)
        if (entry->events[i].pcr == PCR_BOOT_PROGRAMS && is_same(entry->events[i].digest, digest))
            return true;
    return false;
}

/* Whether nothing in the entry rules out the release. Without events, only PCR 11 can tell. */
static bool describes(const struct tpm_release *entry, const struct release_measurements *m)
{
    const uint32_t mask = entry->pcrs.mask;

    if (mask & BIT(PCR_KERNEL_IMAGE) && !is_same(entry->pcrs.value[PCR_KERNEL_IMAGE], m->pcr))
        return false;
    if (mask & BIT(PCR_BOOT_PROGRAMS) && tpm_release_next_event(entry, PCR_BOOT_PROGRAMS, NULL))
        return has_program(entry, m->image);
    return mask & BIT(PCR_KERNEL_IMAGE) || !(mask & CHANGING_PCRS);
}

static bool has_ended(const struct tpm_release *entry, int64_t now_s)
{
    return entry->not_after_s && now_s > entry->not_after_s;
}

static const uint8_t *keys_of(const struct tpm_release *entry)
{
    return entry->pcrs.value[PCR_SECURE_BOOT];
}

static bool has_successor(const struct tpm_policy *p, const struct tpm_release *last,
                          const struct release_measurements *next, int64_t now_s)
{
    for (const struct tpm_release *entry = p->releases; entry < p->releases + p->n_releases;
         entry++) {
        if (!describes(entry, next) || has_ended(entry, now_s))
            continue;
        const uint32_t differing =
            tpm_pcrs_differing(&entry->pcrs, &last->pcrs) & ~(CHANGING_PCRS | OMITTED_PCRS);
        if (!differing)
            return true;
        /* A release with another key has another PCR 7. */
        if (differing == BIT(PCR_SECURE_BOOT) &&
            secure_boot_has_change(p, keys_of(last), keys_of(entry)))
            return true;
    }
    return false;
}

int admission_check(const struct tpm_policy *p, const char *name,
                    const struct release_measurements *next, int64_t now_s)
{
    const struct tpm_release *const end = p->releases + p->n_releases;
    bool current = false;
    int r = ERR_NOT_FOUND;

    for (const struct tpm_release *entry = p->releases; entry < end; entry++)
        current |= strcmp(entry->name, name) == 0 && !has_ended(entry, now_s);
    /* If all entries of the release have expired, they are still used to tell which models of
     * machine there are. */
    for (const struct tpm_release *entry = p->releases; entry < end; entry++) {
        if (strcmp(entry->name, name) != 0 || (current && has_ended(entry, now_s)))
            continue;
        if (!has_successor(p, entry, next, now_s))
            return ERR_PERMISSION_DENIED;
        r = 0;
    }
    return r;
}

static void replay(const struct tpm_release *entry, unsigned pcr, uint8_t out[SHA256_BYTES])
{
    memset(out, 0, SHA256_BYTES);
    for (size_t i = 0; i < entry->n_events; i++)
        if (entry->events[i].pcr == pcr)
            tpm_pcr_extend(out, entry->events[i].digest);
}

static int check_predictable(const struct tpm_release *entry, struct err *e)
{
    uint8_t replayed[SHA256_BYTES];

    if (entry->pcrs.mask & UNPREDICTABLE_PCRS)
        return err_say(e, ERR_CONFIG,
                       "the entry '%s' has PCR 1 or 5, whose next values are unknown: delete it, "
                       "and type 'stead trust learn' with other --pcrs",
                       entry->name);
    replay(entry, PCR_BOOT_PROGRAMS, replayed);
    if (entry->pcrs.mask & BIT(PCR_BOOT_PROGRAMS) &&
        !is_same(replayed, entry->pcrs.value[PCR_BOOT_PROGRAMS]))
        return err_say(e, ERR_CONFIG,
                       "the events of the entry '%s' do not give its PCR 4: delete it, and type "
                       "'stead trust learn' where the firmware's event log can be read",
                       entry->name);
    return 0;
}

static struct tpm_release derive(struct arena *a, const struct tpm_release *entry,
                                 const struct release *last, const struct release *next)
{
    struct tpm_release r = {next->name, .pcrs = entry->pcrs};

    r.pcrs.mask &= ~OMITTED_PCRS;
    r.events = arena_alloc(a, (entry->n_events + next->n_events) * sizeof *r.events);
    assert(r.events);
    for (size_t i = 0; i < entry->n_events; i++) {
        struct tpm_measurement event = entry->events[i];
        if (event.pcr == PCR_BOOT_PROGRAMS && is_same(event.digest, last->measurements.image))
            memcpy(event.digest, next->measurements.image, SHA256_BYTES);
        else if (event.pcr == PCR_BOOT_PROGRAMS && is_same(event.digest, last->kernel))
            memcpy(event.digest, next->kernel, SHA256_BYTES);
        if (!(BIT(event.pcr) & OMITTED_PCRS) && event.pcr != PCR_KERNEL_IMAGE)
            r.events[r.n_events++] = event;
    }
    for (size_t i = 0; r.pcrs.mask & BIT(PCR_KERNEL_IMAGE) && i < next->n_events; i++)
        r.events[r.n_events++] = next->events[i];
    replay(&r, PCR_BOOT_PROGRAMS, r.pcrs.value[PCR_BOOT_PROGRAMS]);
    memcpy(r.pcrs.value[PCR_KERNEL_IMAGE], next->measurements.pcr, SHA256_BYTES);
    return r;
}

/* Replaces the event in which the firmware has verified the release, which is the last such one. */
static int change_authority(struct tpm_release *entry, const char *name, const uint8_t *authority,
                            struct err *e)
{
    struct tpm_measurement *found = NULL;
    uint8_t replayed[SHA256_BYTES];

    if (!authority || !(entry->pcrs.mask & BIT(PCR_SECURE_BOOT)))
        return 0;
    replay(entry, PCR_SECURE_BOOT, replayed);
    if (!is_same(replayed, keys_of(entry)))
        return err_say(e, ERR_CONFIG,
                       "the events of the entry '%s' do not give its PCR 7: delete it, and type "
                       "'stead trust learn' where the firmware's event log can be read",
                       name);
    for (size_t i = 0; i < entry->n_events; i++)
        if (entry->events[i].pcr == PCR_SECURE_BOOT &&
            strcmp(entry->events[i].description, AUTHORITY_EVENT) == 0)
            found = &entry->events[i];
    /* Without Secure Boot there is no such event. */
    if (found)
        memcpy(found->digest, authority, SHA256_BYTES);
    replay(entry, PCR_SECURE_BOOT, entry->pcrs.value[PCR_SECURE_BOOT]);
    return 0;
}

/* Adds the changes to the new key, and repeats under it each change that is planned under the old
 * one. So a machine may get the release before or after its other updates. */
static void add_key_changes(struct arena *a, struct tpm_policy *p,
                            const struct tpm_policy_change *keys, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        secure_boot_add_change(a, p, keys[i].from, keys[i].to);
        for (size_t k = 0; k < n; k++)
            if (secure_boot_has_change(p, keys[i].from, keys[k].from))
                secure_boot_add_change(a, p, keys[i].to, keys[k].to);
    }
}

static const struct tpm_release *find(const struct tpm_release *entries, size_t n,
                                      const struct tpm_pcrs *pcrs)
{
    for (size_t i = 0; i < n; i++)
        if (entries[i].pcrs.mask == pcrs->mask && !tpm_pcrs_differing(&entries[i].pcrs, pcrs))
            return &entries[i];
    return NULL;
}

static int refuse_ended(const char *name, struct err *e)
{
    return err_say(e, ERR_CONFIG, "the policy's release '%s' has expired: change its not_after",
                   name);
}

/* Whether one boot can match both sets of PCR values. */
static bool overlap(const struct tpm_pcrs *a, const struct tpm_pcrs *b)
{
    return !(tpm_pcrs_differing(a, b) & b->mask);
}

/* Whether the boot has the entry's kernel and initrd, on whatever model of machine. */
static bool has_same_system(const struct tpm_release *entry, const struct tpm_pcrs *boot)
{
    const uint32_t measured = tpm_pcrs_measured(&entry->pcrs);
    const uint32_t system = measured & BIT(PCR_KERNEL_IMAGE) ?: measured & CHANGING_PCRS;

    return system && !(tpm_pcrs_differing(&entry->pcrs, boot) & system);
}

/* Returns the entry whose not_after a new entry must not outlast, or NULL. That is the last entry
 * of its release to expire if they all do, or an earlier entry whose boots the new one would admit
 * too. A release is identified by its name, or without one by what has been booted. Boots that the
 * new entry's predecessor, which may be NULL, admits already do not count. */
static const struct tpm_release *find_end(const struct tpm_policy *p,
                                          const struct tpm_release *added,
                                          const struct tpm_pcrs *boot,
                                          const struct tpm_release *predecessor)
{
    const struct tpm_release *found = NULL;

    for (size_t i = 0; i < p->n_releases; i++) {
        const struct tpm_release *entry = &p->releases[i];
        if (added->name ? strcmp(entry->name, added->name) != 0 : !has_same_system(entry, boot))
            continue;
        if (!entry->not_after_s) {
            found = NULL;
            break;
        }
        if (!found || entry->not_after_s > found->not_after_s)
            found = entry;
    }
    for (size_t i = 0; i < p->n_releases; i++) {
        const struct tpm_release *entry = &p->releases[i];
        if (!entry->not_after_s || !overlap(&entry->pcrs, &added->pcrs))
            continue;
        if (predecessor && overlap(&entry->pcrs, &predecessor->pcrs))
            continue;
        if (!found || entry->not_after_s <= found->not_after_s)
            found = entry;
    }
    return found;
}

static int refuse_return(const struct tpm_release *ended, const struct tpm_release *added,
                         const struct tpm_pcrs *boot, struct err *e)
{
    const uint32_t differing = tpm_pcrs_differing(&ended->pcrs, boot);
    char list[TPM_PCR_MASK_TEXT_MAX];

    tpm_pcr_mask_format(differing, list);
    if (!differing)
        return err_say(
            e, ERR_CONFIG,
            "this machine has booted the policy's release '%s', which has expired: start a "
            "newer release, or delete that entry if this boot is good",
            ended->name);
    if (!(differing & added->pcrs.mask))
        return err_say(
            e, ERR_CONFIG,
            "these PCRs would also admit the release '%s', which has expired: give --pcrs "
            "that include one of %s",
            ended->name, list);
    return err_say(
        e, ERR_CONFIG,
        "this would add other values of PCR %s to the release '%s', which has expired: start a "
        "newer release, or give --release with a new name if this boot is good",
        list, ended->name);
}

int admission_learn(const struct tpm_policy *p, const uint8_t *ek, const struct tpm_pcrs *boot,
                    bool exact, struct tpm_release *added, int64_t now_s, struct err *e)
{
    const struct tpm_release *other = NULL;

    for (size_t i = 0; i < p->n_releases; i++) {
        const struct tpm_release *entry = &p->releases[i];
        if (!tpm_release_holds_for(entry, ek))
            continue;
        if (tpm_pcrs_differing(&entry->pcrs, boot) || has_ended(entry, now_s))
            continue;
        if (exact && entry->pcrs.mask != added->pcrs.mask)
            continue;
        other = entry;
        if (added->name && strcmp(added->name, entry->name) != 0)
            continue;
        *added = *entry;
        return tpm_pcrs_check_measured(boot, 0, e) ?: tpm_release_check_measured(entry, e);
    }
    if (other)
        return err_say(e, ERR_CONFIG,
                       "this machine has booted the policy's release '%s': leave out "
                       "--release, or start the new release first",
                       other->name);
    if (tpm_pcrs_check_measured(boot, exact ? added->pcrs.mask : tpm_release_needed_pcrs(added),
                                e) < 0)
        return ERR_CONFIG;
    const struct tpm_release *end = find_end(p, added, boot, NULL);
    if (end && has_ended(end, now_s))
        return refuse_return(end, added, boot, e);
    added->not_after_s = end ? end->not_after_s : 0;
    return 1;
}

int admission_review(const struct tpm_policy *p, const struct tpm_release *entry, struct err *e)
{
    const uint32_t loaders =
        BIT(PCR_GRUB_COMMANDS) | BIT(PCR_KERNEL_INPUTS) | BIT(PCR_KERNEL_IMAGE);

    if (tpm_release_check_measured(entry, e) < 0)
        return ERR_CONFIG;
    if ((tpm_pcrs_measured(&entry->pcrs) & loaders) == BIT(PCR_GRUB_COMMANDS))
        return err_say(e, ERR_CONFIG,
                       "the release '%s' has PCR 8 but nothing in PCR 9, so it admits any initrd: "
                       "delete it, and learn it again without --pcrs, on a machine whose boot "
                       "loader or kernel measures the initrd",
                       entry->name);
    for (size_t i = 0; i < p->n_releases; i++) {
        const struct tpm_release *ending = &p->releases[i];
        if (ending->not_after_s && !has_ended(entry, ending->not_after_s + 1) &&
            overlap(&ending->pcrs, &entry->pcrs))
            return err_say(
                e, ERR_CONFIG,
                "after the not_after of the release '%s', its machines may still fit the "
                "entry '%s'",
                ending->name, entry->name);
    }
    return tpm_release_check_loader(entry, e);
}

int admission_add(struct arena *a, struct tpm_policy *p, const struct release *last,
                  const struct release *next, const uint8_t *authority, int64_t now_s,
                  struct err *e)
{
    struct tpm_release *all = arena_alloc(a, (2 * p->n_releases + 1) * sizeof *all);
    struct tpm_policy_change *keys = arena_alloc(a, (p->n_releases + 1) * sizeof *keys);
    size_t n = p->n_releases, found = 0, ended = 0;

    assert(all && keys);
    for (size_t i = 0; i < p->n_releases; i++)
        all[i] = p->releases[i];
    for (const struct tpm_release *entry = all; entry < all + p->n_releases; entry++) {
        if (entry->is_private || !(entry->pcrs.mask & CHANGING_PCRS) ||
            !describes(entry, &last->measurements))
            continue;
        /* An expired entry gets no successor. It may have been retired because of its firmware,
         * which must not be admitted again. */
        if (has_ended(entry, now_s)) {
            ended++;
            continue;
        }
        if (tpm_release_check_measured(entry, e) < 0 || check_predictable(entry, e) < 0)
            return ERR_CONFIG;
        all[n] = derive(a, entry, last, next);
        if (change_authority(&all[n], entry->name, authority, e) < 0)
            return ERR_CONFIG;
        memcpy(keys[found].from, keys_of(entry), SHA256_BYTES);
        memcpy(keys[found++].to, keys_of(&all[n]), SHA256_BYTES);
        const struct tpm_release *listed = find(all, n, &all[n].pcrs);
        const struct tpm_release *end = listed ?: find_end(p, &all[n], &all[n].pcrs, entry);
        if (end && has_ended(end, now_s))
            return refuse_ended(end->name, e);
        all[n].not_after_s = end ? end->not_after_s : 0;
        n += !listed;
    }
    if (!found && ended)
        return refuse_ended(last->name, e);
    if (!found)
        return err_say(e, ERR_CONFIG,
                       "no entry of the policy has PCR 4 or 11 of the release '%s': type 'stead "
                       "trust learn' on a machine that runs it",
                       last->name);
    if (authority)
        add_key_changes(a, p, keys, found);
    const size_t added = n - p->n_releases;
    p->releases = all;
    p->n_releases = n;
    return (int)added;
}

bool admission_is_grub(const struct tpm_pcrs *pcrs)
{
    return (tpm_pcrs_measured(pcrs) & (TPM_GRUB_PCRS | BIT(PCR_KERNEL_IMAGE))) == TPM_GRUB_PCRS;
}

void admission_reserve(struct arena *a, struct tpm_policy *p, size_t n)
{
    struct tpm_release *all = arena_alloc(a, (p->n_releases + n) * sizeof *all);

    assert(all);
    for (size_t i = 0; i < p->n_releases; i++)
        all[i] = p->releases[i];
    p->releases = all;
}

void admission_insert(struct tpm_policy *p, struct tpm_release entry, const uint8_t *owner)
{
    size_t at = p->n_releases, logs = 0;

    if (owner) {
        entry.is_private = true;
        entry.n_events = 0;
        memcpy(entry.owner, owner, sizeof entry.owner);
    }
    while (at && !tpm_release_same_group(&p->releases[at - 1], &entry))
        at--;
    at = at ?: p->n_releases;
    memmove(&p->releases[at + 1], &p->releases[at], (p->n_releases++ - at) * sizeof entry);
    p->releases[at] = entry;
    for (size_t i = p->n_releases; i--;)
        if (p->releases[i].n_events && admission_is_grub(&p->releases[i].pcrs) &&
            ++logs > GRUB_LOGS_MAX)
            p->releases[i].n_events = 0;
}

/* Removes the machine's private entries for other boots than its present and next one. An entry
 * with a not_after stays, because it keeps its release from being admitted again. */
static void remove_outdated(struct tpm_policy *p, const struct claim *present,
                            const struct tpm_pcrs *next)
{
    size_t n = 0;

    for (size_t i = 0; i < p->n_releases; i++) {
        const struct tpm_release *entry = &p->releases[i];
        if (!entry->is_private || !tpm_release_holds_for(entry, present->ek_hash) ||
            entry->not_after_s || !tpm_pcrs_differing(&entry->pcrs, &present->pcrs) ||
            !tpm_pcrs_differing(&entry->pcrs, next))
            p->releases[n++] = *entry;
    }
    p->n_releases = n;
}

int admission_add_forecast(struct tpm_policy *p, const struct claim *present, enum role role,
                           const struct forecast *next, int64_t now_s, struct err *e)
{
    const uint8_t *owner = role == ROLE_SERVER ? NULL : present->ek_hash;
    const struct tpm_pcrs boot = forecast_apply(next, &present->pcrs);
    const struct tpm_release *last, *listed;

    if (tpm_policy_match(p, present->ek_hash, &present->pcrs, now_s, &last, e) < 0)
        return ERR_PERMISSION_DENIED;
    if (tpm_policy_match(p, owner, &boot, now_s, &listed, e) == 0) {
        remove_outdated(p, present, &boot);
        return 0;
    }
    struct tpm_release added = {next->new_version ? next->name : last->name,
                                .pcrs = forecast_apply(next, &last->pcrs)};
    if (!admission_is_grub(&last->pcrs) || !admission_is_grub(&added.pcrs))
        return err_say(e, ERR_CONFIG,
                       "the release '%s' lacks GRUB's PCR 8 and 9: type 'stead trust learn "
                       "--next-boot /boot' there, with the same --pcrs",
                       last->name);
    if (tpm_pcrs_check_measured(&boot, tpm_release_needed_pcrs(&added), e) < 0)
        return ERR_CONFIG;
    const struct tpm_release *end = find_end(p, &added, &boot, NULL);
    if (end && has_ended(end, now_s))
        return refuse_ended(end->name, e);
    added.not_after_s = end ? end->not_after_s : 0;
    /* The entry for a rebuilt initrd inherits the not_after of its kernel. */
    if (!next->new_version && last->not_after_s && !has_ended(&added, last->not_after_s))
        added.not_after_s = last->not_after_s;
    remove_outdated(p, present, &boot);
    admission_insert(p, added, owner);
    return 1;
}

/* The entry keeps its not_after, and its events if they are those of that boot. */
static struct tpm_release with_keys(struct arena *a, struct tpm_release entry,
                                    const struct secure_boot *boot)
{
    struct tpm_measurement *events = arena_alloc(a, (entry.n_events + 1) * sizeof *events);
    size_t next = 0;

    assert(events);
    for (size_t i = 0; i < entry.n_events; i++) {
        events[i] = entry.events[i];
        if (events[i].pcr == PCR_SECURE_BOOT && next < boot->n_events)
            memcpy(events[i].digest, boot->digests[next++], SHA256_BYTES);
    }
    entry.events = events;
    entry.signature = SLICE_EMPTY;
    memcpy(entry.pcrs.value[PCR_SECURE_BOOT], boot->pcr, SHA256_BYTES);
    return entry;
}

static bool has_entry(const struct tpm_policy *p, const struct tpm_release *wanted)
{
    for (const struct tpm_release *entry = p->releases; entry < p->releases + p->n_releases;
         entry++) {
        const bool applies =
            tpm_release_holds_for(entry, wanted->is_private ? wanted->owner : NULL);
        if (applies && find(entry, 1, &wanted->pcrs))
            return true;
    }
    return false;
}

size_t admission_add_plan(struct arena *a, struct tpm_policy *p,
                          const struct secure_boot plan[SECURE_BOOT_STEPS], int64_t now_s)
{
    const struct tpm_policy before = *p;

    for (const struct secure_boot *boot = plan + 1; boot < plan + SECURE_BOOT_STEPS; boot++) {
        admission_reserve(a, p, before.n_releases);
        for (size_t i = 0; i < before.n_releases; i++) {
            const struct tpm_release *entry = &before.releases[i];
            const bool has_keys =
                entry->pcrs.mask & BIT(PCR_SECURE_BOOT) && is_same(keys_of(entry), plan->pcr);
            if (!has_keys || has_ended(entry, now_s))
                continue;
            const struct tpm_release added = with_keys(a, *entry, boot);
            if (!has_entry(p, &added))
                admission_insert(p, added, NULL);
        }
    }
    return p->n_releases - before.n_releases + secure_boot_add_plan(a, p, plan);
}

bool admission_has_boot(const struct tpm_policy *p, const uint8_t *keys, const uint8_t *release,
                        int64_t now_s)
{
    struct tpm_pcrs boot = {BIT(PCR_SECURE_BOOT) | BIT(PCR_KERNEL_IMAGE)};

    memcpy(boot.value[PCR_SECURE_BOOT], keys, SHA256_BYTES);
    memcpy(boot.value[PCR_KERNEL_IMAGE], release, SHA256_BYTES);
    for (size_t i = 0; i < p->n_releases; i++)
        if (!has_ended(&p->releases[i], now_s) && overlap(&p->releases[i].pcrs, &boot))
            return true;
    return false;
}
