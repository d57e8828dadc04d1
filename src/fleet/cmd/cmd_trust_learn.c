#include "base/utf8.h"
#include "crypto/x509/read.h"
#include "fleet/client/unit.h"
#include "fleet/cmd/command.h"
#include "fleet/pki/cert.h"
#include "fleet/trust/next_boot.h"
#include "fleet/trust/os_files.h"
#include "fleet/trust/policy_file.h"
#include "fleet/update/admission.h"
#include "fleet/update/sealing.h"

struct options {
    char *release, *pcrs, *role, *ek_ca, *tpm, *event_log, *next_boot;
};

/* The default PCRs cover the firmware's code, the programs that it starts, the keys of Secure Boot,
 * and the kernel, initrd and command line as GRUB and systemd-stub measure them. PCRs that a kind
 * of boot does not use have to stay zero. */
#define DEFAULT_PCRS "0,2,4,7,8,9,11,12"
#define PHASES_PCR   11 /* systemd-pcrphase(8) */
/* The firmware's event log has all events of PCRs 0 to 9. The running system also extends the later
 * PCRs. */
#define LOGGED_PCRS 0x3ffU
/* Once a policy has this many entries, a worker with GRUB gets a private entry, which takes a sixth
 * of the room. Release 0.3 cannot read private entries, but its policies were full before they had
 * this many. */
#define SHARED_ENTRIES_MAX 64

/* clang-format off */
static const struct opt table[] = {
    OPT_STR("release", struct options, release, .arg = "NAME", .help = "the name of what this machine has booted (default: one made from GRUB's kernel or the PCRs)"),
    OPT_STR("pcrs", struct options, pcrs, .arg = "LIST", .help = "the PCRs that count (default: those of a release that the machine fits, or " DEFAULT_PCRS " and those of the last release)"),
    OPT_STR("role", struct options, role, .arg = "ROLE", .help = "server, or worker, which is the default for a TPM that is not listed yet"),
    OPT_STR("ek-ca", struct options, ek_ca, .arg = "FILE", .help = "also accept workers that have a token and a TPM certified by one of these CAs, in PEM"),
    OPT_STR("next-boot", struct options, next_boot, .arg = "DIR", .help = "add instead what GRUB will boot next from DIR, usually /boot"),
    OPT_TPM(struct options),
    OPT_EVENT_LOG(struct options),
    OPT_END,
};
/* clang-format on */

/* Returns a copy of the array with one more item, and counts that. */
static void *append(struct fleet *f, const void *items, size_t *n, const void *item, size_t size)
{
    uint8_t *longer = arena_alloc(&f->a, (*n + 1) * size);

    assert(longer);
    if (*n)
        memcpy(longer, items, *n * size);
    memcpy(longer + (*n)++ * size, item, size);
    return longer;
}

static int add_cas(struct fleet *f, struct tpm_policy *p, const char *path, struct err *e)
{
    const char *pem;
    const int r = fleet_read_file(f, path, &pem, e);
    cleanup_x509_chain STACK_OF(X509) *cas = x509_read_chain_pem(utf8_skip_mark(slice_str(pem)));

    if (r < 0 && r != ERR_MALFORMED)
        return r;
    if (r < 0 || sk_X509_num(cas) <= 0)
        return err_say(e, ERR_MALFORMED,
                       "%s has no certificates in PEM; 'openssl x509 -in FILE' converts DER", path);
    for (int i = 0; i < sk_X509_num(cas); i++) {
        const struct slice der = cert_der(f, sk_X509_value(cas, i));
        bool known = false;
        for (size_t k = 0; k < p->n_ek_cas; k++)
            known |= slice_eq(p->ek_cas[k], der);
        if (!known)
            p->ek_cas = append(f, p->ek_cas, &p->n_ek_cas, &der, sizeof der);
    }
    return 0;
}

/* An encrypted volume identifies a machine across a change of its TPM. */
static const struct tpm_policy_machine *find_old_tpm(const struct tpm_policy *p,
                                                     const struct claim *claim)
{
    for (size_t i = 0; i < p->n_machines; i++) {
        const struct tpm_policy_machine *m = &p->machines[i];
        if (m->has_volume && memcmp(m->ek, claim->ek_hash, sizeof m->ek) != 0 &&
            memcmp(m->volume, claim->pcrs.value[TPM_PCR_VOLUME], sizeof m->volume) == 0)
            return m;
    }
    return NULL;
}

static struct tpm_policy_machine *add_machine(struct fleet *f, struct tpm_policy *p,
                                              const struct claim *claim)
{
    char host[MAXHOSTNAMELEN + 1] = "";

    if (!tpm_policy_find_machine(p, claim->ek_hash)) {
        struct tpm_policy_machine m = {
            .comment = gethostname(host, sizeof host - 1) < 0 ? "" : text_fmt(&f->a, "%s", host)};
        memcpy(m.ek, claim->ek_hash, sizeof m.ek);
        p->machines = append(f, p->machines, &p->n_machines, &m, sizeof m);
    }
    return tpm_policy_find_machine(p, claim->ek_hash);
}

static int set_volume(struct tpm_policy_machine *m, const struct claim *claim, struct err *e)
{
    const uint8_t *value = claim->pcrs.value[TPM_PCR_VOLUME];

    if (!claim->encrypted && access(OS_VOLUME_FILE, F_OK) == 0)
        return err_say(e, ERR_CONFIG,
                       "PCR %d does not name this machine's encrypted volume: reboot with this TPM",
                       TPM_PCR_VOLUME);
    if (m->has_volume && !claim->encrypted)
        return err_say(e, ERR_CONFIG,
                       "the policy has an encrypted volume for this TPM, but the disk is plain: if "
                       "you have reinstalled the machine that way, delete its \"volume\"");
    if (m->has_volume && memcmp(m->volume, value, sizeof m->volume) != 0)
        fprintf(stderr, "Warning: the policy had another volume for this TPM. Sign it only if you "
                        "have reinstalled the machine, or changed its recovery key.\n");
    m->has_volume = claim->encrypted;
    memcpy(m->volume, value, sizeof m->volume);
    return 0;
}

/* Leaves out TPM_PCR_VOLUME on a machine that runs a release of stead. There it differs between
 * machines, or changes when the disk is encrypted. */
static int omit_volume(struct tpm_pcrs *pcrs, bool exact, struct err *e)
{
    if (access(OS_RUN_DIR, F_OK) < 0)
        return 0;
    if (!exact)
        pcrs->mask &= ~(1U << TPM_PCR_VOLUME);
    if (tpm_pcrs_measured(pcrs) >> TPM_PCR_VOLUME & 1)
        return err_say(e, ERR_USAGE, "PCR %d names this machine's volume: leave it out of --pcrs",
                       TPM_PCR_VOLUME);
    return 0;
}

/* A PCR that the user has once added to the default ones is also used for later releases. */
static int choose_pcrs(const struct tpm_policy *p, const char *list, uint32_t *ret_mask,
                       struct err *e)
{
    if (tpm_pcr_mask_parse(slice_str(list ?: DEFAULT_PCRS), ret_mask, e) < 0 ||
        *ret_mask & ~TPM_POLICY_PCRS)
        return err_say(e, ERR_USAGE,
                       "--pcrs is a list such as 7,11 of the PCRs " TPM_POLICY_PCRS_TEXT);
    if (!list && p->n_releases)
        *ret_mask |= p->releases[p->n_releases - 1].pcrs.mask;
    return 0;
}

/* Refuses PCR 11 while the boot is unfinished, because systemd still extends it. systemd does that
 * only if the kernel image has extended it before. */
static int check_final(const struct tpm_pcrs *pcrs, const struct err *booting, struct err *e)
{
    if (!booting->code || !(tpm_pcrs_measured(pcrs) >> PHASES_PCR & 1))
        return 0;
    return err_say(e, booting->code, "PCR %d has its value only at the end of the boot: %s",
                   PHASES_PCR, booting->msg);
}

/* Copies the event log's events into the release, but only for PCRs whose values those events
 * reproduce. */
static int set_events(struct fleet *f, const struct options *o, const struct tpm_eventlog *log,
                      struct tpm_release *release, struct err *e)
{
    const uint32_t mask = release->pcrs.mask,
                   differing = tpm_eventlog_differing(log, &release->pcrs);
    char list[TPM_PCR_MASK_TEXT_MAX];

    if (o->tpm && !o->event_log) {
        fprintf(stderr, "Going on without the firmware's events, which 'stead trust admit' needs: "
                        "with --tpm, give --event-log too.\n");
    } else if (differing & LOGGED_PCRS && (log->first || o->event_log)) {
        fprintf(stderr,
                "Warning: the event log does not give the TPM's PCR %s, so those events are left "
                "out. It may be of another boot.\n",
                tpm_pcr_mask_format(differing, list));
        release->pcrs.mask &= ~differing;
    }
    const int r = tpm_release_set_events(&f->a, release, log, e);
    release->pcrs.mask = mask;
    return r;
}

/* Derives an entry's name from its PCRs. For a private entry, GRUB's PCRs are left out, so that
 * such entries share a name where they can, and each takes only a line. */
static const char *name_by_pcrs(struct fleet *f, struct tpm_pcrs pcrs, bool is_private)
{
    uint8_t digest[SHA256_BYTES];

    pcrs.mask &= ~(is_private ? TPM_GRUB_PCRS : 0);
    tpm_pcrs_policy_digest(&pcrs, digest);
    return text_hex(&f->a, slice_of(digest, 4));
}

/* If new firmware has changed this machine's PCR 7, the other machines of its model can seal their
 * disks' keys to the new value, and so need not do without PCR 7. */
static void add_firmware_change(struct fleet *f, struct tpm_policy *p, const struct tpm_pcrs *boot)
{
    uint8_t former[SHA256_BYTES];

    if (!sealing_former_pcr(f, former) ||
        !admission_has_boot(p, former, boot->value[PCR_KERNEL_IMAGE], fleet_now_s()))
        return;
    if (secure_boot_add_change(&f->a, p, former, boot->value[PCR_SECURE_BOOT]))
        fprintf(stderr, "The new firmware has changed PCR 7. With this policy, machines that have "
                        "the old value prepare their disks for the new one.\n");
}

/* Adds the release to the policy unless the machine's boot matches an entry, and names it if it has
 * no name. kernel is the name of GRUB's kernel, or NULL. */
static int add_release(struct fleet *f, const struct options *o, struct tpm_policy *p,
                       const struct claim *boot, const char *kernel, struct tpm_release *release,
                       struct err *e)
{
    /* Servers and machines with --ek-ca get no entry that is tied to their TPM. A server's vault
     * needs a signed entry, and a maker's TPMs need one that holds for all of them. */
    const uint8_t *ek =
        tpm_policy_find_machine(p, boot->ek_hash)->server || o->ek_ca ? NULL : boot->ek_hash;
    const bool exact = o->pcrs != NULL;
    const bool is_private =
        ek && p->n_releases >= SHARED_ENTRIES_MAX && admission_is_grub(&release->pcrs);
    int r = admission_learn(p, ek, &boot->pcrs, exact, release, fleet_now_s(), e);

    /* The policy is searched again with the release's name. Initrds differ between machines, so
     * only the name shows that the policy has retired this kernel. */
    if (r > 0 && !release->name) {
        const int64_t end_s = release->not_after_s;
        release->name = kernel ?: name_by_pcrs(f, release->pcrs, is_private);
        r = admission_learn(p, ek, &boot->pcrs, exact, release, fleet_now_s(), e);
        release->not_after_s = MIN(end_s ?: release->not_after_s, release->not_after_s ?: end_s);
    }
    if (r <= 0)
        return r;
    if (release->not_after_s)
        fprintf(stderr, "The new entry gets the not_after of the release that it admits.\n");
    if (!exact && p->n_releases && release->pcrs.mask & ~p->releases[p->n_releases - 1].pcrs.mask)
        fprintf(stderr,
                "Unlike the last entry, the new one has all of the PCRs " DEFAULT_PCRS ".\n");
    add_firmware_change(f, p, &boot->pcrs);
    admission_reserve(&f->a, p, 1);
    admission_insert(p, *release, is_private ? ek : NULL);
    return 0;
}

/* Warns if the entry admits any initrd or kernel command line. Only the whole boot shows whether
 * the kernel came in a unified image, which contains both and which PCR 4 therefore covers. */
static void warn_of_gaps(const struct tpm_release *release, const struct tpm_pcrs *boot)
{
    const uint32_t programs = 1U << 4, commands = 1U << 8, inputs = 1U << 9;
    const uint32_t image = 1U << 11, added_line = 1U << 12;
    const uint32_t used = tpm_pcrs_measured(boot), kept = tpm_pcrs_measured(&release->pcrs);
    const bool has_image = used & image && kept & (image | programs);
    /* Where no loader measures the command line, the kernel adds it to PCR 9. */
    const uint32_t line = used & (commands | added_line) ?: inputs;
    const bool lacks_line = !has_image && !(kept & line);
    /* policy_file_review warns of an entry that has PCR 8 without PCR 9. */
    const bool lacks_initrd = !has_image && !(kept & (inputs | commands));
    const char *gap = lacks_line ? "kernel command line" : "initrd";

    if (!lacks_line && !lacks_initrd)
        return;
    if (lacks_line && lacks_initrd)
        gap = "initrd and kernel command line";
    fprintf(stderr, "Warning: the release '%s' admits any %s, because ", release->name, gap);
    if (used & ~kept & (commands | inputs | image | added_line))
        fprintf(stderr, "it lacks one of the PCRs 8, 9, 11 and 12: delete it, and learn it again "
                        "without --pcrs.\n");
    else
        fprintf(stderr, "this boot measures too little into the PCRs 8, 9, 11 and 12: delete it, "
                        "and learn it again with a unified kernel image, or with a GRUB that has "
                        "its module tpm.\n");
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    struct tpm_policy policy = {.required = true};
    struct tpm_eventlog log;
    struct forecast next = {0};
    struct claim claim;
    struct err booting = {0};
    enum role role = ROLE_WORKER;

    if (o->role && role_parse(o->role, &role, e) < 0)
        return ERR_USAGE;
    /* systemd is asked about the boot before the PCRs are read, because the boot may end in
     * between. */
    (void)unit_check_booted(f, &booting);
    int r = policy_file_read(f, args[0], NULL, &policy, e);
    if (r == 0 || r == -ENOENT)
        r = prover_claim(f, o->tpm, &claim, e)
                ?: policy_file_read_log(f, o->tpm, o->event_log, &log, e);
    if (r == 0 && o->next_boot)
        r = next_boot_forecast(f, o->next_boot, &log, &claim.pcrs, &next, e);
    if (r != 0)
        return r;
    if (o->next_boot)
        claim.pcrs = forecast_apply(&next, &claim.pcrs);
    struct tpm_release release = {o->release, .pcrs = claim.pcrs};
    struct tpm_policy_machine *machine = add_machine(f, &policy, &claim);
    if (o->role)
        machine->server = role == ROLE_SERVER;
    r = choose_pcrs(&policy, o->pcrs, &release.pcrs.mask, e);
    r = r ?: omit_volume(&release.pcrs, o->pcrs != NULL, e) ?: set_volume(machine, &claim, e);
    if (r == 0 && !o->next_boot)
        r = set_events(f, o, &log, &release, e);
    const char *kernel = next.name ?: forecast_booted_name(&f->a, &log);
    r = r ?: add_release(f, o, &policy, &claim, kernel, &release, e);
    r = r ?: check_final(&release.pcrs, &booting, e);
    if (r == 0 && o->ek_ca)
        r = add_cas(f, &policy, o->ek_ca, e);
    r = r ?: policy_file_write(f, args[0], &policy, NULL, e);
    if (r == 0)
        warn_of_gaps(&release, &claim.pcrs);
    if (r == 0)
        printf("%s lists the TPM %.12s for a %s, and the release '%s'.\n", args[0], claim.ek_text,
               role_names[machine->server ? ROLE_SERVER : ROLE_WORKER], release.name);
    if (r == 0 && claim.encrypted)
        printf("The TPM is accepted only with the encrypted volume %.12s.\n", claim.volume);
    const struct tpm_policy_machine *old = find_old_tpm(&policy, &claim);
    if (r == 0 && old)
        fprintf(
            stderr,
            "Warning: the %s's TPM %.12s has the same volume. If this TPM replaces it, delete its "
            "entry%s. If the disk is a clone, reinstall this machine, because both have one key.\n",
            role_names[old->server ? ROLE_SERVER : ROLE_WORKER],
            text_hex(&f->a, slice_of(old->ek, sizeof old->ek)),
            old->server && !machine->server ? ", and learn again with --role server" : "");
    return r;
}

const struct command command_trust_learn = {
    "trust learn",
    "POLICY",
    "Adds this machine's TPM, and what it has booted, to the file POLICY, which is made if it does "
    "not exist. Type it on a machine that you know to be good, and then 'stead trust sign' where "
    "the company's key is. It needs no fleet.\n",
    COMMAND_OPTIONS(table, struct options),
    .n_arguments = 1,
    .run = run,
    .anywhere = true,
};
