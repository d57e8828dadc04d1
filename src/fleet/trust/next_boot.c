#include "fleet/trust/next_boot.h"

#include "base/clock.h"
#include "base/file.h"
#include "fleet/client/api.h"
#include "fleet/trust/os_files.h"
#include "fleet/trust/policy_file.h"
#include "fleet/trust/trust.h"
#include "fleet/update/admission.h"

#define BOOT_DIR "/boot"
/* The size limit of a file in /boot. An initrd with all drivers and their firmware has some 200
 * MB. */
#define BOOT_FILE_MAX ((size_t)1024 * 1024 * 1024)
#define EFIVARS_DIR   "/sys/firmware/efi/efivars"
/* A file of efivarfs begins with the variable's attributes. */
#define ATTRIBUTES_BYTES       ((size_t)4)
#define NEW_FIRMWARE_DEFAULT_S (INT64_C(24) * 3600)

struct files {
    const char *dir;
    struct buf last;
};

static int read_file(void *ctx, const char *path, struct slice *ret, struct err *e)
{
    struct files *files = ctx;
    cleanup_free char *whole = xasprintf("%s%s", files->dir, path);

    files->last.n = 0;
    const int r = file_read(AT_FDCWD, whole, &files->last);
    *ret = buf_slice(&files->last);
    return r < 0 ? err_set(e, r, "read %s", whole) : 0;
}

int next_boot_forecast(struct fleet *f, const char *dir, const struct tpm_eventlog *log,
                       const struct tpm_pcrs *present, struct forecast *ret, struct err *e)
{
    struct files files = {dir, {.max = BOOT_FILE_MAX}};
    const int r =
        tpm_eventlog_differing(log, present) & FORECAST_PCRS
            ? err_say(e, ERR_CONFIG, "the event log does not give the TPM's PCR 4, 8 and 9")
            : forecast_make(&f->a, log, read_file, &files, ret, e);

    buf_deinit(&files.last);
    return r < 0 ? err_wrap(e, ERR_CONFIG, "the next boot cannot be predicted") : 0;
}

static int forecast_own(struct fleet *f, const struct claim *own, struct forecast *ret,
                        struct err *e)
{
    struct tpm_eventlog log;

    return policy_file_read_log(f, NULL, TPM_EVENTLOG_FILE, &log, e)
               ?: next_boot_forecast(f, BOOT_DIR, &log, &own->pcrs, ret, e);
}

static int read_bytes(struct fleet *f, const char *path, struct slice *ret, struct err *e)
{
    cleanup_buf struct buf file = {.max = SECURE_BOOT_VARIABLE_MAX};
    const int r = file_read(AT_FDCWD, path, &file);

    *ret = slice_of(text_copy(&f->a, buf_slice(&file)), file.n);
    return r < 0 ? err_set(e, r, "read %s", path) : 0;
}

int next_boot_read_updates(struct fleet *f, char *const paths[EFI_UPDATABLE], bool replace,
                           struct secure_boot_updates *ret, struct err *e)
{
    bool has_file = false;

    *ret = (struct secure_boot_updates){.replace = replace};
    for (enum secure_boot_variable v = 0; v < EFI_UPDATABLE; v++) {
        struct slice file;
        if (!paths[v])
            continue;
        has_file = true;
        if (read_bytes(f, paths[v], &file, e) < 0)
            return e->code;
        if (secure_boot_read_update(file, &ret->lists[v], e) < 0)
            return err_wrap(e, ERR_MALFORMED, "%s", paths[v]);
    }
    return replace && !has_file ? err_say(e, ERR_USAGE, "--replace needs --kek, --db or --dbx") : 0;
}

int64_t next_boot_firmware_end_s(uint64_t within_ns)
{
    return fleet_now_s() + (within_ns ? (int64_t)(within_ns / NS_PER_S) : NEW_FIRMWARE_DEFAULT_S);
}

/* The firmware measures a missing variable as empty. SecureBoot is missing only if efivarfs is. */
static int read_variable(struct fleet *f, enum secure_boot_variable v, struct slice *ret,
                         struct err *e)
{
    const char *dir = access(OS_RUN_DIR, F_OK) == 0 ? OS_RUN_DIR "/efivars" : EFIVARS_DIR;
    const int r =
        read_bytes(f, text_fmt(&f->a, "%s/%s", dir, secure_boot_file_name(&f->a, v)), ret, e);

    *ret = slice_skip(*ret, MIN(ret->n, ATTRIBUTES_BYTES));
    return r == -ENOENT && v != EFI_SECURE_BOOT ? 0 : r;
}

int next_boot_secure_boot(struct fleet *f, const uint8_t present[SHA256_BYTES],
                          struct secure_boot *ret, struct err *e)
{
    struct tpm_eventlog log;
    int r = policy_file_read_log(f, NULL, TPM_EVENTLOG_FILE, &log, e)
                ?: secure_boot_read(&log, present, ret, e);

    for (enum secure_boot_variable v = 0; r == 0 && v < EFI_VARIABLES; v++) {
        struct slice value;
        if (!ret->variables[v].found)
            continue;
        r = read_variable(f, v, &value, e);
        /* SecureBoot cannot change while the system runs, and some firmware measures it as empty.
         */
        if (r == 0 && v != EFI_SECURE_BOOT)
            r = secure_boot_set(&f->a, ret, v, value, e);
    }
    if (r != 0)
        return err_wrap(e, ERR_NOT_FOUND, "the next PCR 7 cannot be predicted");
    return memcmp(ret->pcr, present, SHA256_BYTES) == 0
               ? 0
               : secure_boot_verify(&f->a, ret, SLICE_EMPTY, e);
}

int next_boot_events(struct fleet *f, struct json **ret, struct err *e)
{
    struct tpm_eventlog log;
    const int r = policy_file_read_log(f, NULL, TPM_EVENTLOG_FILE, &log, e);

    *ret = json_obj(&f->a);
    if (r == 0)
        json_set_cstr(*ret, "events", secure_boot_log_json(&f->a, &log));
    return r;
}

int next_boot_ask_events(struct fleet *f, const struct machine *m, const uint8_t pcr[SHA256_BYTES],
                         struct secure_boot *ret, struct err *e)
{
    struct json *response = NULL;
    const int r = api_call_large(f, m, NEXT_BOOT_EVENTS_ROUTE, NULL, API_TIMEOUT_MS, &response, e);

    if (r != 0)
        return r == ERR_UNIMPLEMENTED ? err_say(e, r, "its stead is too old: upgrade it") : r;
    const struct tpm_eventlog log = secure_boot_log_read(&f->a, json_get(response, "events"));
    return secure_boot_read(&log, pcr, ret, e);
}

static struct slice subject_of(struct arena *a, const struct json *forecast)
{
    return slice_str(
        text_fmt(a, "next-boot %s", forecast ? text_copy(a, json_text(a, forecast)) : ""));
}

int next_boot_prove(struct fleet *f, const struct json *challenge, struct json **ret, struct err *e)
{
    struct forecast next;
    struct claim own;
    int r = prover_claim(f, NULL, &own, e) ?: forecast_own(f, &own, &next, e);

    if (r != 0)
        return r;
    struct json *forecast = forecast_json(&f->a, &next);
    r = prover_respond(f, &own, challenge, subject_of(&f->a, forecast), ret, e);
    if (r == 0)
        json_set_cstr(*ret, "forecast", forecast);
    return r;
}

int next_boot_ask(struct fleet *f, const struct machine *m, struct json **ret, struct err *e)
{
    const unsigned timeout_ms = CHALLENGE_TTL_S * 1000;
    struct json *challenge = NULL;
    struct claim claim;
    int r =
        api_call(f, m, "/v1/claim", NULL, timeout_ms, ret, e) ?: claim_read(&f->a, *ret, &claim, e);

    if (r != 0 || !admission_is_grub(&claim.pcrs))
        return r;
    r = trust_challenge(&f->a, *ret, &challenge, e)
            ?: api_call(f, m, NEXT_BOOT_ROUTE, challenge, timeout_ms, ret, e);
    if (r != 0)
        return r == ERR_UNIMPLEMENTED ? err_say(e, r, "its stead is too old: upgrade it") : r;
    const struct purpose purpose = {m->key, subject_of(&f->a, json_get(*ret, "forecast"))};
    return trust_verify(f, *ret, &purpose, &claim, e);
}

int next_boot_judge(struct fleet *f, const struct claim *claim, struct err *e)
{
    const struct tpm_release *entry;
    struct tpm_policy policy;

    return trust_read_policy(f, &policy, e)
               ?: tpm_policy_match(&policy, claim->ek_hash, &claim->pcrs, fleet_now_s(), &entry, e);
}

/* Puts the next PCR 7 into pcrs, and returns whether it is another one. */
static bool apply_new_keys(struct fleet *f, struct tpm_pcrs *pcrs)
{
    uint8_t *value = pcrs->value[PCR_SECURE_BOOT];
    struct secure_boot next;

    if (next_boot_secure_boot(f, value, &next, &(struct err){0}) < 0 ||
        memcmp(value, next.pcr, SHA256_BYTES) == 0)
        return false;
    memcpy(value, next.pcr, SHA256_BYTES);
    return true;
}

int next_boot_check(struct fleet *f, struct err *e)
{
    struct forecast next = {0};
    struct claim claim;

    if (!f->roster.settings.trust.required)
        return 0;
    int r = prover_claim(f, NULL, &claim, e);
    if (r == 0 && admission_is_grub(&claim.pcrs))
        r = forecast_own(f, &claim, &next, e);
    /* Without a forecast, the reboot is allowed with a warning. A reboot may be just what a TPM
     * needs, and only a reboot shows what cannot be predicted. */
    if (r < 0)
        fprintf(stderr, "Warning: the policy may refuse the next boot: %s.\n", e->msg);
    if (r < 0)
        return 0;
    const bool has_new_files = tpm_pcrs_differing(&next.pcrs, &claim.pcrs);
    const bool has_new_keys = apply_new_keys(f, &claim.pcrs);
    if (!has_new_files && !has_new_keys)
        return 0;
    if (has_new_files)
        claim.pcrs = forecast_apply(&next, &claim.pcrs);
    r = f->self.role == ROLE_SERVER
            ? next_boot_judge(f, &claim, e)
            : api_call_servers(f, NEXT_BOOT_CHECK_ROUTE, claim_json(&f->a, &claim), NULL, e);
    if (r == ERR_PERMISSION_DENIED && has_new_keys)
        return err_say(e, r,
                       "the policy lacks this machine's next boot, with changed keys of Secure "
                       "Boot: if you have changed them, " NEXT_BOOT_KEYS_ADVICE);
    if (r == ERR_PERMISSION_DENIED)
        return err_say(e, r,
                       "the policy lacks this machine's next boot, with %s: type 'stead trust "
                       "collect' on a server, and sign and apply the result",
                       next.name);
    return r == ERR_UNIMPLEMENTED ? 0 : r;
}
