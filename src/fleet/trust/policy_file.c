#include "fleet/trust/policy_file.h"

#include "base/file.h"
#include "base/hex.h"
#include "base/rfc3339.h"
#include "crypto/x509/read.h"
#include "fleet/pki/cert.h"
#include "fleet/update/admission.h"
#include "fleet/update/release_keys.h"

int policy_file_read(struct fleet *f, const char *path, EVP_PKEY *key, struct tpm_policy *ret,
                     struct err *e)
{
    const char *text;
    int r = fleet_read_file(f, path, &text, e);

    if (r < 0)
        return r;
    r = key ? tpm_policy_read(&f->a, slice_str(text), key, ret, e)
            : tpm_policy_read_unverified(&f->a, slice_str(text), ret, e);
    return r < 0 ? err_wrap(e, r, "%s", path) : 0;
}

int policy_file_read_signed(struct fleet *f, const char *path, EVP_PKEY *key,
                            struct signed_policy *ret, struct err *e)
{
    struct tpm_policy *p = &ret->policy;
    struct slice text = {0};
    const int r = policy_file_read(f, path, key, p, e) ?: tpm_policy_write(&f->a, p, &text, e);

    if (r < 0)
        return r;
    ret->text = (const char *)text.p;
    policy_file_review(f, p);
    ret->trust = (struct settings_trust){p->serial, p->required, text_sha256(&f->a, ret->text),
                                         cert_key_pem(f, key, PKEY_SPKI),
                                         .lists_release_keys = p->n_release_keys > 0};
    return 0;
}

void policy_file_review(struct fleet *f, struct tpm_policy *p)
{
    char text[TPM_EVENT_DESCRIPTION_CHARS];
    struct err last = {0};
    bool had_text = false;

    for (size_t i = 0; i < p->n_releases; i++) {
        struct tpm_release *release = &p->releases[i];
        struct err why = {0};
        if (admission_review(p, release, &why) < 0 && strcmp(why.msg, last.msg) != 0)
            fprintf(stderr, "Warning: %s.\n", why.msg);
        last = why;
        for (size_t k = 0; k < release->n_events; k++) {
            if (!tpm_description_redact(release->events[k].description, text))
                continue;
            release->events[k].description = text_copy(&f->a, slice_str(text));
            had_text = true;
        }
    }
    if (had_text)
        fprintf(stderr,
                "Warning: the policy was written with the text of boot commands, which learn, "
                "admit and sign remove. Older copies keep it, so change any password that is in "
                "GRUB's commands or on the kernel's command line.\n");
}

int policy_file_write(struct fleet *f, const char *path, struct tpm_policy *p,
                      const struct tpm_signer *signer, struct err *e)
{
    struct tpm_policy again;
    struct slice text = {0};
    cleanup_free char *real = realpath(path, NULL);

    if (real && strcmp(real, TPM_POLICY_FILE) == 0 && access(ROSTER_FILE, F_OK) == 0)
        return err_say(e, ERR_CONFIG,
                       "a fleet's agent restores " TPM_POLICY_FILE ": change a copy");
    policy_file_review(f, p);
    int r = signer ? tpm_policy_sign_with(&f->a, p, signer, e) : 0;
    if (r < 0)
        return r;
    r = tpm_policy_write(&f->a, p, &text, e) ?: tpm_policy_read_unverified(&f->a, text, &again, e);

    return r < 0 ? err_wrap(e, r, "the new text of %s", path)
                 : fleet_write_file(f, real ?: path, (const char *)text.p, 0644, NULL, e);
}

int policy_file_read_key(struct fleet *f, const char *path, EVP_PKEY **ret, struct err *e)
{
    const char *pem;
    const int r = fleet_read_file(f, path, &pem, e);

    return r == 0 && tpm_policy_read_key(slice_str(pem), ret, e) < 0
               ? err_wrap(e, ERR_MALFORMED, "%s", path)
               : r;
}

static int read_log(struct fleet *f, const char *path, struct tpm_eventlog *ret, struct err *e)
{
    cleanup_buf struct buf bytes = {.max = TPM_EVENTLOG_MAX};
    int r = file_read(AT_FDCWD, path, &bytes);

    if (r == -ENOENT && strcmp(path, TPM_EVENTLOG_FILE) == 0)
        return err_say(
            e, r, "the kernel has no event log at %s; GRUB 2.06 passes it on only with Secure Boot",
            path);
    if (r < 0)
        return err_set(e, r, "read %s", path);
    r = tpm_eventlog_read(&f->a, slice_of(text_copy(&f->a, buf_slice(&bytes)), bytes.n), ret, e);
    return r < 0 ? err_wrap(e, r, "%s", path) : 0;
}

int policy_file_read_log(struct fleet *f, const char *tpm, const char *path,
                         struct tpm_eventlog *ret, struct err *e)
{
    *ret = (struct tpm_eventlog){0};
    if (path)
        return read_log(f, path, ret, e);
    if (!tpm && read_log(f, TPM_EVENTLOG_FILE, ret, e) < 0) {
        fprintf(stderr, "Going on without the firmware's events: %s\n", e->msg);
        *ret = (struct tpm_eventlog){0};
    }
    return 0;
}

static void print_release_key(struct slice der)
{
    cleanup_x509 X509 *cert = x509_read_der(der);
    struct arena a;

    arena_init(&a, TPM_POLICY_ARENA_MAX);
    printf("  release key '%s': %s\n",
           text_ascii(&a, x509_common_name(&a, cert), TPM_POLICY_TEXT_MAX),
           release_key_fingerprint(&a, release_key_of_certificate(&a, der)));
    arena_deinit(&a);
}

void policy_file_summarize(const struct tpm_policy *p)
{
    size_t servers = 0;

    for (size_t i = 0; i < p->n_machines; i++)
        servers += p->machines[i].server;
    printf("Serial %" PRId64 ": attestation is %s.\n", p->serial,
           p->required ? "required" : "optional");
    printf("  TPMs of servers: %zu, of workers: %zu; makers' CAs: %zu\n", servers,
           p->n_machines - servers, p->n_ek_cas);
    for (size_t i = 0; i < p->n_releases; i++) {
        const struct tpm_release *release = &p->releases[i];
        char pcrs[TPM_PCR_MASK_TEXT_MAX], end[RFC3339_CHARS] = "";
        size_t n = 1;
        for (; i + 1 < p->n_releases && tpm_release_same_group(release, release + n); i++)
            n++;
        if (release->not_after_s)
            rfc3339_write_seconds(release->not_after_s, end);
        printf("  release '%s': PCRs %s%s%s", release->name,
               tpm_pcr_mask_format(release->pcrs.mask, pcrs), *end ? ", until " : "", end);
        if (release->is_private)
            printf("; private entries: %zu", n);
        puts("");
    }
    for (size_t i = 0; i < p->n_pcr7_changes; i++) {
        char from[2 * SHA256_BYTES], to[2 * SHA256_BYTES];
        hex_encode(p->pcr7_changes[i].from, SHA256_BYTES, from);
        hex_encode(p->pcr7_changes[i].to, SHA256_BYTES, to);
        printf("  PCR 7 may change from %.12s to %.12s\n", from, to);
    }
    for (size_t i = 0; i < p->n_new_firmware; i++) {
        char end[RFC3339_CHARS];
        rfc3339_write_seconds(p->new_firmware[i].not_after_s, end);
        printf("  the disk of %s may unlock with any firmware once, until %s\n",
               p->new_firmware[i].machine, end);
    }
    for (size_t i = 0; i < p->n_images; i++)
        printf("  images '%s': %s\n", p->images[i].name,
               p->images[i].key.n ? "signed by a key" : p->images[i].digest);
    for (size_t i = 0; i < p->n_release_keys; i++)
        print_release_key(p->release_keys[i]);
    if (p->n_release_keys)
        puts("  Machines install no release that another key has signed.");
    for (size_t i = 0; i < p->n_acknowledged; i++)
        printf("  acknowledged for %s: %s\n", p->acknowledged[i].machine,
               p->acknowledged[i].problem);
}
