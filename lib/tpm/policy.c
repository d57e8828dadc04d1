/* A policy's text and its signatures. */
#include "tpm/policy.h"

#include <openssl/err.h>

#include "base/hex.h"
#include "base/rfc3339.h"
#include "base/utf8.h"
#include "crypto/signature.h"
#include "tpm/public.h"
#include "wire/json/json.h"
#include "wire/json/json_indent.h"

/* Writes a member's name, and returns the writer for its value. */
static struct json_writer *member(struct json_writer *w, const char *name)
{
    json_write_key(w, slice_str(name));
    return w;
}

static void write_digest(struct json_writer *w, const uint8_t digest[SHA256_BYTES])
{
    char hex[2 * SHA256_BYTES];

    hex_encode(digest, SHA256_BYTES, hex);
    json_write_str(w, slice_of(hex, sizeof hex));
}

static void write_private_line(struct json_writer *w, const struct tpm_release *release)
{
    char owner[2 * TPM_OWNER_BYTES + 1] = "", commands[2 * SHA256_BYTES + 1] = "",
                                     files[sizeof commands] = "",
                                     line[sizeof owner + 2 * sizeof commands];

    assert((release->pcrs.mask & TPM_GRUB_PCRS) == TPM_GRUB_PCRS);
    hex_encode(release->owner, TPM_OWNER_BYTES, owner);
    hex_encode(release->pcrs.value[TPM_PCR_GRUB_COMMANDS], SHA256_BYTES, commands);
    hex_encode(release->pcrs.value[TPM_PCR_GRUB_FILES], SHA256_BYTES, files);
    snprintf(line, sizeof line, "%s %s %s", owner, commands, files);
    json_write_str(w, slice_str(line));
}

/* Writes the first of `left` entries and those of its group that follow, and returns how many. */
static size_t write_release(struct json_writer *w, const struct tpm_release *release, size_t left)
{
    const uint32_t mask = release->pcrs.mask & ~(release->is_private ? TPM_GRUB_PCRS : 0);
    size_t n = 0;
    char text[RFC3339_CHARS];

    json_write_object(w);
    json_write_str(member(w, "name"), slice_str(release->name));
    if (release->not_after_s)
        json_write_str(member(w, "not_after"),
                       slice_of(text, rfc3339_write_seconds(release->not_after_s, text)));
    json_write_object(member(w, "pcrs"));
    for (unsigned pcr = 0; pcr < TPM_PCR_COUNT; pcr++) {
        snprintf(text, sizeof text, "%u", pcr);
        if (mask >> pcr & 1)
            write_digest(member(w, text), release->pcrs.value[pcr]);
    }
    json_write_object_end(w);
    json_write_array(member(w, release->is_private ? "machines" : "events"));
    while (n < left && tpm_release_same_group(release, &release[n]))
        write_private_line(w, &release[n++]);
    for (size_t i = 0; i < release->n_events; i++) {
        json_write_object(w);
        json_write_u64(member(w, "pcr"), release->events[i].pcr);
        write_digest(member(w, "sha256"), release->events[i].digest);
        json_write_str(member(w, "description"), slice_str(release->events[i].description));
        json_write_object_end(w);
    }
    json_write_array_end(w);
    if (release->signature.n)
        json_write_base64(member(w, "signature"), release->signature);
    json_write_object_end(w);
    return n ?: 1;
}

static void write_images(struct json_writer *w, const struct tpm_policy *p)
{
    json_write_array(w);
    for (size_t i = 0; i < p->n_images; i++) {
        json_write_object(w);
        json_write_str(member(w, "name"), slice_str(p->images[i].name));
        if (p->images[i].key.n)
            json_write_base64(member(w, "key"), p->images[i].key);
        else
            json_write_str(member(w, "digest"), slice_str(p->images[i].digest));
        json_write_object_end(w);
    }
    json_write_array_end(w);
}

static void write_certificates(struct json_writer *w, const struct slice *certificates, size_t n)
{
    json_write_array(w);
    for (size_t i = 0; i < n; i++)
        json_write_base64(w, certificates[i]);
    json_write_array_end(w);
}

static void write_changes(struct json_writer *w, const struct tpm_policy *p)
{
    json_write_array(w);
    for (size_t i = 0; i < p->n_pcr7_changes; i++) {
        json_write_object(w);
        write_digest(member(w, "from"), p->pcr7_changes[i].from);
        write_digest(member(w, "to"), p->pcr7_changes[i].to);
        json_write_object_end(w);
    }
    json_write_array_end(w);
}

static void write_firmware(struct json_writer *w, const struct tpm_policy *p)
{
    char text[RFC3339_CHARS];

    json_write_array(w);
    for (size_t i = 0; i < p->n_new_firmware; i++) {
        const size_t n = rfc3339_write_seconds(p->new_firmware[i].not_after_s, text);
        json_write_object(w);
        json_write_str(member(w, "machine"), slice_str(p->new_firmware[i].machine));
        json_write_str(member(w, "not_after"), slice_of(text, n));
        json_write_i64(member(w, "counter"), p->new_firmware[i].counter);
        json_write_object_end(w);
    }
    json_write_array_end(w);
}

static void write_acknowledged(struct json_writer *w, const struct tpm_policy *p)
{
    json_write_array(w);
    for (size_t i = 0; i < p->n_acknowledged; i++) {
        json_write_object(w);
        json_write_str(member(w, "machine"), slice_str(p->acknowledged[i].machine));
        json_write_str(member(w, "problem"), slice_str(p->acknowledged[i].problem));
        json_write_object_end(w);
    }
    json_write_array_end(w);
}

static int too_large(struct err *e)
{
    return err_say(e, ERR_LIMIT, "a policy has at most %zu bytes: remove old releases",
                   TPM_POLICY_MAX);
}

/* Without the signature, this is the text that is signed, so it must never change. It is longer
 * than the 32 bytes that are signed for a release, so neither signature can pass for the other. */
static int write_compact(const struct tpm_policy *p, struct slice signature, struct buf *out)
{
    struct json_writer writer, *w = &writer;

    json_write_init(w, out, 0);
    json_write_object(w);
    json_write_str(member(w, "format"), SLICE_LIT(TPM_POLICY_FORMAT));
    json_write_i64(member(w, "serial"), p->serial);
    json_write_bool(member(w, "required"), p->required);
    write_certificates(member(w, "ek_cas"), p->ek_cas, p->n_ek_cas);
    json_write_array(member(w, "machines"));
    for (size_t i = 0; i < p->n_machines; i++) {
        json_write_object(w);
        write_digest(member(w, "ek"), p->machines[i].ek);
        json_write_str(member(w, "role"), slice_str(p->machines[i].server ? "server" : "worker"));
        json_write_str(member(w, "comment"), slice_str(p->machines[i].comment));
        if (p->machines[i].has_volume)
            write_digest(member(w, "volume"), p->machines[i].volume);
        json_write_object_end(w);
    }
    json_write_array_end(w);
    json_write_array(member(w, "releases"));
    for (size_t i = 0; i < p->n_releases;)
        i += write_release(w, &p->releases[i], p->n_releases - i);
    json_write_array_end(w);
    if (p->n_images)
        write_images(member(w, "images"), p);
    if (p->n_release_keys)
        write_certificates(member(w, "release_keys"), p->release_keys, p->n_release_keys);
    if (p->n_pcr7_changes)
        write_changes(member(w, "pcr7_changes"), p);
    if (p->n_new_firmware)
        write_firmware(member(w, "new_firmware"), p);
    if (p->n_acknowledged)
        write_acknowledged(member(w, "acknowledged"), p);
    if (signature.n)
        json_write_base64(member(w, "signature"), signature);
    json_write_object_end(w);
    return json_write_finish(w);
}

int tpm_policy_write(struct arena *a, const struct tpm_policy *p, struct slice *ret, struct err *e)
{
    cleanup_buf struct buf compact = {.max = TPM_POLICY_MAX}, text = {.max = TPM_POLICY_MAX};

    if (write_compact(p, p->signature, &compact) < 0 ||
        json_indent(buf_slice(&compact), "  ", &text) < 0 || buf_append_byte(&text, '\n') < 0)
        return too_large(e);
    *ret = slice_of(arena_dup(a, text.p, text.n), text.n);
    return ret->p ? 0 : too_large(e);
}

static int check_key(const EVP_PKEY *key, struct err *e)
{
    if (tpm_public_from_key(key, TPM_KEY_EXTERNAL, &(struct tpm_public){0}, e) < 0)
        return err_wrap(e, ERR_MALFORMED, "not every TPM can load this key");
    return 0;
}

int tpm_policy_read_key(struct slice pem, EVP_PKEY **ret, struct err *e)
{
    cleanup_pkey EVP_PKEY *key = NULL;

    if (pkey_read_public_pem(utf8_skip_mark(pem), &key) < 0)
        return err_say(e, ERR_MALFORMED,
                       "expected a public key in PEM, as 'openssl pkey -pubout' writes it");
    const int r = check_key(key, e);
    if (r == 0)
        *ret = take_ptr(&key);
    return r;
}

static int sign(struct arena *a, void *key, struct slice message, struct slice *ret, struct err *e)
{
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    uint8_t signature[PKEY_SIGNATURE_MAX];
    size_t n = sizeof signature;
    const bool good = ctx && EVP_DigestSignInit(ctx, NULL, EVP_sha256(), NULL, key) == 1 &&
                      EVP_DigestSign(ctx, signature, &n, message.p, message.n) == 1;

    EVP_MD_CTX_free(ctx);
    ERR_clear_error();
    if (!good)
        return err_say(e, ERR_MALFORMED, "the key cannot sign");
    *ret = slice_of(arena_dup(a, signature, n), n);
    return ret->p ? 0 : too_large(e);
}

int tpm_signer_of_key(EVP_PKEY *private_key, struct tpm_signer *ret, struct err *e)
{
    *ret = (struct tpm_signer){sign, private_key};
    return check_key(private_key, e);
}

int tpm_policy_sign_with(struct arena *a, struct tpm_policy *p, const struct tpm_signer *signer,
                         struct err *e)
{
    cleanup_buf struct buf text = {.max = TPM_POLICY_MAX};
    int r = 0;

    for (size_t i = 0; r == 0 && i < p->n_releases; i++) {
        uint8_t digest[SHA256_BYTES];
        if (p->releases[i].is_private)
            continue;
        tpm_pcrs_policy_digest(&p->releases[i].pcrs, digest);
        r = signer->sign(a, signer->key, slice_of(digest, sizeof digest), &p->releases[i].signature,
                         e);
    }
    if (r == 0 && write_compact(p, SLICE_EMPTY, &text) < 0)
        return too_large(e);
    return r ?: signer->sign(a, signer->key, buf_slice(&text), &p->signature, e);
}

int tpm_policy_read(struct arena *a, struct slice text, EVP_PKEY *key, struct tpm_policy *ret,
                    struct err *e)
{
    cleanup_buf struct buf message = {.max = TPM_POLICY_MAX};
    struct tpm_policy p;
    const int r = tpm_policy_read_unverified(a, text, &p, e);

    if (r < 0)
        return r;
    if (!p.signature.n)
        return err_say(e, ERR_NOT_TRUSTED, "the policy is not signed: type 'stead trust sign'");
    if (write_compact(&p, SLICE_EMPTY, &message) < 0)
        return too_large(e);
    if (!signature_verifies(key, EVP_sha256(), buf_slice(&message), p.signature))
        return err_say(
            e, ERR_NOT_TRUSTED,
            "the policy was signed with another key, or has been changed since 'stead trust sign'");
    *ret = p;
    return 0;
}
