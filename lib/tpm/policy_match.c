/* What a policy says about one TPM and its PCRs. */
#include "tpm/policy.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "base/hex.h"
#include "base/rfc3339.h"
#include "crypto/x509/read.h"

struct tpm_policy_machine *tpm_policy_find_machine(const struct tpm_policy *p,
                                                   const uint8_t ek[SHA256_BYTES])
{
    for (size_t i = 0; i < p->n_machines; i++)
        if (memcmp(p->machines[i].ek, ek, SHA256_BYTES) == 0)
            return &p->machines[i];
    return NULL;
}

/* The chain ends where no certificate follows, because an NV index may be padded. */
static bool chain_leads_to_ca(const struct tpm_policy *p, X509 *cert, struct slice chain)
{
    cleanup_x509_chain STACK_OF(X509) *between = sk_X509_new_null(), *cas = sk_X509_new_null();
    X509_STORE_CTX *ctx = X509_STORE_CTX_new();
    const uint8_t *at = chain.p;
    bool good = between && cas && ctx;

    while (good) {
        cleanup_x509 X509 *next = d2i_X509(NULL, &at, chain.p + chain.n - at);
        if (!next)
            break;
        good = X509_add_cert(between, next, X509_ADD_FLAG_UP_REF);
    }
    for (size_t i = 0; good && i < p->n_ek_cas; i++) {
        cleanup_x509 X509 *ca = x509_read_der(p->ek_cas[i]);
        good = ca && X509_add_cert(cas, ca, X509_ADD_FLAG_UP_REF);
    }
    good = good && X509_STORE_CTX_init(ctx, NULL, cert, between);
    if (good) {
        X509_STORE_CTX_set0_trusted_stack(ctx, cas);
        X509_STORE_CTX_set_flags(ctx, X509_V_FLAG_PARTIAL_CHAIN | X509_V_FLAG_NO_CHECK_TIME);
        good = X509_verify_cert(ctx) == 1;
    }
    X509_STORE_CTX_free(ctx);
    return good;
}

int tpm_policy_check_ek_cert(const struct tpm_policy *p, struct slice der, struct slice chain,
                             const uint8_t ek[SHA256_BYTES], struct err *e)
{
    cleanup_x509 X509 *cert = der.n ? x509_read_der(der) : NULL;
    char certified[X509_FINGERPRINT_CHARS], own[X509_FINGERPRINT_CHARS] = "";
    bool issued = false;

    if (!cert)
        return err_say(e, ERR_NOT_TRUSTED, "it has no readable certificate");
    hex_encode(ek, SHA256_BYTES, own);
    if (strcmp(x509_key_fingerprint(cert, certified), own) != 0)
        return err_say(e, ERR_NOT_TRUSTED, "its certificate is for another key");
    for (size_t i = 0; i < p->n_ek_cas && !issued; i++) {
        cleanup_x509 X509 *ca = x509_read_der(p->ek_cas[i]);
        issued = ca && X509_check_issued(ca, cert) == X509_V_OK &&
                 X509_verify(cert, X509_get0_pubkey(ca)) == 1;
    }
    issued = issued || (chain.n && chain_leads_to_ca(p, cert, chain));
    ERR_clear_error();
    return issued ? 0
                  : err_say(e, ERR_NOT_TRUSTED, "no CA of the policy has issued its certificate");
}

static int refuse(const struct tpm_release *nearest, const struct tpm_pcrs *pcrs, struct err *e)
{
    char found[2 * SHA256_BYTES + 1] = "missing", wanted[sizeof found] = "", end[RFC3339_CHARS];
    const uint32_t differences = tpm_pcrs_differing(&nearest->pcrs, pcrs);

    if (!differences) {
        rfc3339_write_seconds(nearest->not_after_s, end);
        return err_say(e, ERR_PERMISSION_DENIED, "the release '%s' expired at %s", nearest->name,
                       end);
    }
    const int pcr = __builtin_ctz(differences);
    if (pcrs->mask >> pcr & 1)
        hex_encode(pcrs->value[pcr], SHA256_BYTES, found);
    hex_encode(nearest->pcrs.value[pcr], SHA256_BYTES, wanted);
    return err_say(e, ERR_PERMISSION_DENIED,
                   "PCR %d is %s, where the nearest release, '%s', has %s", pcr, found,
                   nearest->name, wanted);
}

int tpm_policy_match(const struct tpm_policy *p, const uint8_t *ek, const struct tpm_pcrs *pcrs,
                     int64_t now_s, const struct tpm_release **ret, struct err *e)
{
    int fewest = TPM_PCR_COUNT;

    *ret = NULL;
    for (size_t i = 0; i < p->n_releases; i++) {
        const struct tpm_release *release = &p->releases[i];
        const int n = __builtin_popcount(tpm_pcrs_differing(&release->pcrs, pcrs));
        assert(release->pcrs.mask);
        if (n > fewest || !tpm_release_holds_for(release, ek))
            continue;
        fewest = n;
        *ret = release;
        if (n == 0 && (!release->not_after_s || now_s <= release->not_after_s))
            return 0;
    }
    return *ret ? refuse(*ret, pcrs, e)
                : err_say(e, ERR_PERMISSION_DENIED, "the policy has no release for this machine");
}

bool tpm_release_holds_for(const struct tpm_release *release, const uint8_t *ek)
{
    return !release->is_private || (ek && memcmp(release->owner, ek, TPM_OWNER_BYTES) == 0);
}

bool tpm_release_same_group(const struct tpm_release *a, const struct tpm_release *b)
{
    return a->is_private && b->is_private && strcmp(a->name, b->name) == 0 &&
           a->not_after_s == b->not_after_s && a->pcrs.mask == b->pcrs.mask &&
           !(tpm_pcrs_differing(&a->pcrs, &b->pcrs) & ~TPM_GRUB_PCRS);
}

int tpm_release_check_loader(const struct tpm_release *release, struct err *e)
{
    /* This is the digest of the UEFI_VARIABLE_DATA in which SecureBoot is 1. */
    static const char on[] = "ccfc4bb32888a345bc8aeadaba552b627d99348c767681ab3141f5b01e40a40e";
    const unsigned loader = 4, secure_boot = 7;
    const bool has_state = release->pcrs.mask >> secure_boot & 1;
    const struct tpm_measurement *event = tpm_release_next_event(release, secure_boot, NULL);

    if (release->pcrs.mask >> loader & 1 || (has_state && !event))
        return 0;
    for (; has_state && event; event = tpm_release_next_event(release, secure_boot, event)) {
        char digest[sizeof on] = "";
        hex_encode(event->digest, SHA256_BYTES, digest);
        if (strcmp(digest, on) == 0)
            return 0;
    }
    return err_say(e, ERR_CONFIG,
                   "the release '%s' lacks PCR 4 and %s, so any system can get its values: delete "
                   "it, and learn it again with PCR 4, or with PCR 7 and Secure Boot",
                   release->name, has_state ? "has Secure Boot off" : "PCR 7");
}

uint32_t tpm_release_needed_pcrs(const struct tpm_release *release)
{
    const uint32_t loader = 1U << 4, optional = 1U << 8 | 1U << 9 | 1U << 11;
    const uint32_t mask = release->pcrs.mask, measured = tpm_pcrs_measured(&release->pcrs);

    return mask & loader ? mask & (measured | ~optional) : mask;
}

int tpm_release_check_measured(const struct tpm_release *release, struct err *e)
{
    const int r = tpm_pcrs_check_measured(&release->pcrs, tpm_release_needed_pcrs(release), e);

    return r < 0 ? err_wrap(e, r, "the release '%s' has to be deleted and learned again",
                            release->name)
                 : 0;
}

int tpm_release_set_events(struct arena *a, struct tpm_release *release,
                           const struct tpm_eventlog *log, struct err *e)
{
    size_t n = 0;

    for (const struct tpm_event *event = log->first; event; event = event->next)
        n++;
    release->n_events = 0;
    release->events = arena_alloc(a, n * sizeof *release->events);
    char(*texts)[TPM_EVENT_DESCRIPTION_CHARS] = arena_alloc(a, n * sizeof *texts);
    if (!release->events || !texts)
        return err_say(e, ERR_LIMIT, "the log has too many events");
    for (const struct tpm_event *event = log->first; event; event = event->next) {
        if (!(release->pcrs.mask >> event->pcr & 1) || !event->digests[TPM_BANK_SHA256].n)
            continue;
        const size_t i = release->n_events++;
        tpm_event_describe(event, texts[i]);
        release->events[i] = (struct tpm_measurement){event->pcr, .description = texts[i]};
        memcpy(release->events[i].digest, event->digests[TPM_BANK_SHA256].p, SHA256_BYTES);
    }
    return 0;
}

const struct tpm_measurement *tpm_release_next_event(const struct tpm_release *release,
                                                     unsigned pcr,
                                                     const struct tpm_measurement *after)
{
    for (size_t i = after ? (size_t)(after - release->events) + 1 : 0; i < release->n_events; i++)
        if (release->events[i].pcr == pcr)
            return &release->events[i];
    return NULL;
}

bool tpm_policy_acknowledges(const struct tpm_policy *p, const char *machine, const char *problem)
{
    for (size_t i = 0; i < p->n_acknowledged; i++)
        if (strcmp(p->acknowledged[i].machine, machine) == 0 &&
            strncmp(p->acknowledged[i].problem, problem, TPM_POLICY_TEXT_MAX) == 0)
            return true;
    return false;
}
