#include "fleet/trust/attestation.h"

#include "base/hex.h"
#include "fleet/disk/key.h"
#include "tpm/credential.h"

#define PCR_BYTES ((size_t)__builtin_popcount(TPM_POLICY_PCRS) * SHA256_BYTES)

int claim_identify(struct arena *a, struct claim *c, struct err *e)
{
    cleanup_pkey EVP_PKEY *key = NULL;

    if (tpm_public_to_key(c->ek, TPM_KEY_EK, &key, e) < 0)
        return ERR_USAGE;
    sha256(pkey_der(a, key, PKEY_SPKI), c->ek_hash);
    c->ek_text = text_hex(a, slice_of(c->ek_hash, sizeof c->ek_hash));
    /* A volume PCR that is zero, or has the value for a plain partition, shows an unencrypted disk,
     * whatever the machine claims. */
    uint8_t digest[SHA256_BYTES], plain[SHA256_BYTES];
    disk_key_measurement(NULL, digest, plain);
    c->encrypted &= tpm_pcrs_measured(&c->pcrs) >> TPM_PCR_VOLUME & 1 &&
                    memcmp(c->pcrs.value[TPM_PCR_VOLUME], plain, sizeof plain) != 0;
    c->volume = text_hex(a, slice_of(c->pcrs.value[TPM_PCR_VOLUME], SHA256_BYTES));
    return 0;
}

int claim_read(struct arena *a, const struct json *obj, struct claim *ret, struct err *e)
{
    struct slice values = text_member_bytes(a, obj, "pcrs");

    *ret = (struct claim){text_member_bytes(a, obj, "ek"),
                          text_member_bytes(a, obj, "ak"),
                          text_member_bytes(a, obj, "ek_cert"),
                          {TPM_POLICY_PCRS},
                          .ek_chain = text_member_bytes(a, obj, "ek_chain"),
                          .encrypted = json_get_bool(obj, "encrypted", false)};
    if (values.n != PCR_BYTES)
        return err_say(e, ERR_USAGE, "expected the values of the PCRs " TPM_POLICY_PCRS_TEXT);
    for (unsigned pcr = 0; pcr < TPM_PCR_COUNT; pcr++)
        if (TPM_POLICY_PCRS >> pcr & 1) {
            memcpy(ret->pcrs.value[pcr], values.p, SHA256_BYTES);
            values = slice_skip(values, SHA256_BYTES);
        }
    return claim_identify(a, ret, e);
}

struct json *claim_json(struct arena *a, const struct claim *c)
{
    const char *values = "";

    assert(c->pcrs.mask == TPM_POLICY_PCRS);
    for (unsigned pcr = 0; pcr < TPM_PCR_COUNT; pcr++)
        if (TPM_POLICY_PCRS >> pcr & 1)
            values =
                text_join(a, values, "", text_hex(a, slice_of(c->pcrs.value[pcr], SHA256_BYTES)));
    struct json *obj = text_object(a, "ek", text_hex(a, c->ek), "ak", text_hex(a, c->ak), "ek_cert",
                                   text_hex(a, c->ek_cert), "ek_chain", text_hex(a, c->ek_chain),
                                   "pcrs", values, NULL);
    json_set_cstr(obj, "encrypted", json_bool(a, c->encrypted));
    return obj;
}

struct ticket {
    uint8_t end_s[8];
    uint8_t mac[SHA256_BYTES];
};

/* Derives a ticket's MAC or its secret, which both hold only for the claim's two keys. */
static void derive(struct arena *a, const struct verifier *v, const char *label,
                   const struct claim *c, uint64_t end_s, uint8_t out[static SHA256_BYTES])
{
    const char *input =
        text_fmt(a, "%s %" PRIu64 " %s %s", label, end_s, c->ek_text, text_hex(a, c->ak));

    hmac_sha256(slice_of(v->key, sizeof v->key), slice_str(input), out);
}

int attestation_challenge(struct arena *a, const struct verifier *v, const struct json *claim,
                          struct json **ret, struct err *e)
{
    const uint64_t end_s = v->now_s + CHALLENGE_TTL_S;
    struct tpm_credential made;
    uint8_t secret[SHA256_BYTES];
    struct ticket ticket;
    struct claim c;

    if (claim_read(a, claim, &c, e) < 0)
        return ERR_USAGE;
    put_be64(ticket.end_s, end_s);
    derive(a, v, "ticket", &c, end_s, ticket.mac);
    derive(a, v, "secret", &c, end_s, secret);
    if (tpm_credential_make(c.ek, c.ak, secret, &made, e) < 0)
        return ERR_USAGE;
    *ret =
        text_object(a, "ticket", text_hex(a, slice_of(&ticket, sizeof ticket)), "id_object",
                    text_hex(a, slice_of(made.id_object, sizeof made.id_object)), "seed",
                    text_hex(a, slice_of(made.encrypted_seed, sizeof made.encrypted_seed)), NULL);
    return 0;
}

struct slice attestation_subject(struct arena *a, const struct json *body)
{
    const struct json *csrs = json_get(body, "csrs");

    return csrs ? json_text(a, csrs) : SUBJECT_SECRET;
}

void attestation_nonce(struct slice secret, const struct purpose *purpose,
                       uint8_t out[static SHA256_BYTES])
{
    uint8_t digests[2][SHA256_BYTES];

    sha256(slice_str(purpose->machine_key), digests[0]);
    sha256(purpose->subject, digests[1]);
    hmac_sha256(secret, slice_of(digests, sizeof digests), out);
}

int attestation_verify(struct arena *a, const struct verifier *v, const struct json *proof,
                       const struct purpose *purpose, struct claim *ret, struct err *e)
{
    const struct tpm_signed quote = {text_member_bytes(a, proof, "quote"),
                                     text_member_bytes(a, proof, "signature")};
    const struct slice shown = text_member_bytes(a, proof, "ticket");
    uint8_t secret[SHA256_BYTES], nonce[SHA256_BYTES];
    cleanup_pkey EVP_PKEY *ak = NULL;
    struct tpm_attest attest;
    struct ticket ticket;

    if (claim_read(a, proof, ret, e) < 0 || tpm_public_to_key(ret->ak, TPM_KEY_AK, &ak, e) < 0)
        return ERR_USAGE;
    const uint64_t end_s = shown.n == sizeof ticket ? get_be64(shown.p) : 0;
    put_be64(ticket.end_s, end_s);
    derive(a, v, "ticket", ret, end_s, ticket.mac);
    if (v->now_s >= end_s || !crypto_equal(shown, slice_of(&ticket, sizeof ticket)))
        return err_say(e, ERR_UNAVAILABLE, "the challenge has expired, or is not from this server");
    derive(a, v, "secret", ret, end_s, secret);
    attestation_nonce(slice_of(secret, sizeof secret), purpose, nonce);
    if (tpm_quote_verify(ak, &quote, slice_of(nonce, sizeof nonce), &ret->pcrs, &attest, e) < 0)
        return err_wrap(e, ERR_PERMISSION_DENIED, "the TPM's quote");
    return 0;
}

/* A TPM that the policy does not list is accepted only for a worker that is a member or has a
 * token, because a maker's certificate says that a TPM is real, and not whose it is. */
static int check_ek(const struct tpm_policy *p, const struct applicant *who, enum role role,
                    struct err *e)
{
    const struct claim *c = who->claim;
    const struct tpm_policy_machine *listed = tpm_policy_find_machine(p, c->ek_hash);

    if (listed && (listed->server || role == ROLE_WORKER))
        return 0;
    if (role == ROLE_SERVER || !who->invited || p->n_ek_cas == 0)
        return err_say(e, ERR_PERMISSION_DENIED, "the policy does not list the TPM %s for a %s",
                       c->ek_text, role_names[role]);
    if (tpm_policy_check_ek_cert(p, c->ek_cert, c->ek_chain, c->ek_hash, e) < 0)
        return err_say(e, ERR_PERMISSION_DENIED, "the policy does not list the TPM %s, and %s",
                       c->ek_text, e->msg);
    return 0;
}

/* A machine must keep its TPM, unless the policy has dropped the old TPM and lists the new one. */
static int check_same_tpm(const struct tpm_policy *p, const struct claim *c,
                          const struct machine *m, struct err *e)
{
    uint8_t old[SHA256_BYTES];

    if (!m->tpm.ek || strcmp(m->tpm.ek, c->ek_text) == 0)
        return 0;
    assert(strlen(m->tpm.ek) == 2 * sizeof old);
    if (hex_decode(slice_str(m->tpm.ek), old) == 0 && !tpm_policy_find_machine(p, old) &&
        tpm_policy_find_machine(p, c->ek_hash))
        return 0;
    return err_say(
        e, ERR_PERMISSION_DENIED,
        "%s had the TPM %s: if that was replaced, delete it from the policy, and list %s", m->name,
        m->tpm.ek, c->ek_text);
}

static bool same_volume(const char *one, const char *other)
{
    return one && other && strcmp(one, other) == 0;
}

/* Checks that the machine still has the same encrypted volume, since anybody can make a volume that
 * a signed release opens. The only other volume that passes is the one that the machine has
 * announced for its new recovery key. Sets the two volumes of ret. */
static int check_volume(const struct tpm_policy *p, const struct claim *c, const struct machine *m,
                        struct machine_tpm *ret, struct err *e)
{
    const struct tpm_policy_machine *listed = tpm_policy_find_machine(p, c->ek_hash);
    char text[2 * SHA256_BYTES + 1] = "";

    if (listed && listed->has_volume)
        hex_encode(listed->volume, SHA256_BYTES, text);
    const bool is_replaced = same_volume(text, m->tpm.replaced_volume);
    const bool in_policy = *text && !is_replaced;
    const char *wanted = in_policy ? text : m->tpm.volume;
    const bool is_next =
        same_volume(wanted, m->tpm.volume) && same_volume(c->volume, m->next_volume);

    if (wanted && !is_next && !same_volume(wanted, c->volume))
        return err_say(e, ERR_PERMISSION_DENIED,
                       "PCR %d is %.12s, where %s has the volume %.12s: the data partition is %s",
                       TPM_PCR_VOLUME, c->volume, in_policy ? "the policy" : "the machine's record",
                       wanted, c->encrypted ? "another one" : "not encrypted, or was not measured");
    ret->volume = wanted || c->encrypted ? c->volume : NULL;
    if (is_replaced)
        ret->replaced_volume = m->tpm.replaced_volume;
    else if (in_policy && !same_volume(text, c->volume))
        ret->replaced_volume = m->tpm.volume;
    return 0;
}

int attestation_check_disk(const struct settings *s, const struct claim *c, struct err *e)
{
    if (!s->trusted || s->allow_unencrypted || c->encrypted)
        return 0;
    return err_say(e, ERR_PERMISSION_DENIED,
                   "the machine has no verified, encrypted disk: install a release built with "
                   "--encrypt, or found the fleet with --allow-unencrypted");
}

int attestation_decide(const struct tpm_policy *p, const struct roster *roster,
                       const struct applicant *who, struct machine *m, struct err *e)
{
    const struct claim *c = who->claim;
    const struct tpm_release *release = NULL;
    struct machine_tpm pinned = {0};

    if (!c)
        return who->invited && !p->required
                   ? 0
                   : err_say(e, ERR_PERMISSION_DENIED, "the fleet requires the quote of a TPM");
    int r = check_ek(p, who, m->role, e) ?: check_same_tpm(p, c, m, e);
    r = r ?: roster_check_tpm(roster, m, c->ek_text, e) ?: check_volume(p, c, m, &pinned, e);
    r = r ?: attestation_check_disk(&roster->settings, c, e);
    if (r < 0)
        return r;
    const int64_t latest_s = MAX(who->now_s, who->floor_s);
    if (tpm_policy_match(p, c->ek_hash, &c->pcrs, latest_s, &release, e) < 0)
        return ERR_PERMISSION_DENIED;
    if (roster->settings.trusted && m->role == ROLE_SERVER &&
        tpm_policy_match(p, NULL, &c->pcrs, latest_s, &release, e) < 0)
        return err_say(e, ERR_PERMISSION_DENIED,
                       "a private entry cannot unseal vault: type 'stead trust learn --role "
                       "server' on the machine");
    if (m->tpm.volume && !same_volume(m->tpm.volume, pinned.volume))
        m->next_volume = NULL;
    m->tpm = (struct machine_tpm){c->ek_text, release->name, m->tpm.since_s ?: who->now_s,
                                  who->now_s, pinned.volume, pinned.replaced_volume};
    return 0;
}
