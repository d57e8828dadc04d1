#include "fleet/update/release_keys.h"

#include "base/utf8.h"
#include "crypto/signature.h"
#include "crypto/x509/read.h"
#include "fleet/trust/trust.h"

const char *release_key_fingerprint(struct arena *a, struct slice key)
{
    uint8_t digest[SHA256_BYTES];

    sha256(key, digest);
    return text_hex(a, slice_of(digest, sizeof digest));
}

struct slice release_key_of_certificate(struct arena *a, struct slice der)
{
    cleanup_x509 X509 *cert = x509_read_der(der);
    const EVP_PKEY *key = cert ? X509_get0_pubkey(cert) : NULL;

    return key ? pkey_der(a, key, PKEY_SPKI) : SLICE_EMPTY;
}

struct slice *release_key_find(struct arena *a, const struct tpm_policy *p, const char *fingerprint)
{
    for (size_t i = 0; i < p->n_release_keys; i++) {
        const struct slice key = release_key_of_certificate(a, p->release_keys[i]);
        if (strcmp(release_key_fingerprint(a, key), fingerprint) == 0)
            return &p->release_keys[i];
    }
    return NULL;
}

int release_key_read(struct fleet *f, const char *path, struct slice *ret, struct err *e)
{
    const char *pem;
    const int r = fleet_read_file(f, path, &pem, e);

    if (r < 0)
        return r;
    cleanup_pkey EVP_PKEY *key = x509_read_public_key_pem(utf8_skip_mark(slice_str(pem)));
    *ret = key ? pkey_der(&f->a, key, PKEY_SPKI) : SLICE_EMPTY;
    if (!ret->n)
        return err_say(e, ERR_MALFORMED, "%s has no public key or certificate in PEM", path);
    return 0;
}

static struct release_keys keys_new(struct arena *a, size_t n, const char *origin)
{
    struct slice *keys = arena_alloc(a, n * sizeof *keys);

    assert(keys);
    return (struct release_keys){keys, n, origin};
}

int release_keys_choose(struct fleet *f, const struct tpm_policy *p, char *const *files,
                        const char *running_key_file, struct release_keys *ret, struct err *e)
{
    size_t n_files = 0;
    int r = 0;

    *ret = (struct release_keys){0};
    while (files && files[n_files])
        n_files++;
    if (p->n_release_keys && n_files)
        return err_say(e, ERR_USAGE,
                       "the policy lists the release keys, so --key does not count: add the key "
                       "with 'stead trust allow --release-key'");
    if (p->n_release_keys) {
        *ret = keys_new(&f->a, p->n_release_keys, "those that the policy lists");
        for (size_t i = 0; i < ret->n; i++)
            ret->keys[i] = release_key_of_certificate(&f->a, p->release_keys[i]);
    } else if (n_files) {
        *ret = keys_new(&f->a, n_files, "--key");
        for (size_t i = 0; r == 0 && i < ret->n; i++)
            r = release_key_read(f, files[i], &ret->keys[i], e);
    } else if (running_key_file) {
        *ret = keys_new(&f->a, 1, "the release that this machine runs");
        r = release_key_read(f, running_key_file, &ret->keys[0], e);
    }
    return r;
}

int release_keys_of_machine(struct fleet *f, char *const *files, const char *running_key_file,
                            struct release_keys *ret, struct err *e)
{
    struct tpm_policy policy = {0};
    /* The workers get every policy that lists release keys, so any other need not be read. */
    const int r = trust_is_for_workers(&f->roster.settings) ? trust_read_policy(f, &policy, e) : 0;

    if (r < 0)
        return err_wrap(e, r, "read the fleet's policy for its release keys");
    return release_keys_choose(f, &policy, files, running_key_file, ret, e);
}

const char *release_keys_find_signer(struct arena *a, const struct release_keys *keys,
                                     struct slice text, struct slice signature)
{
    for (size_t i = 0; i < keys->n; i++) {
        cleanup_pkey EVP_PKEY *key = NULL;
        if (pkey_read_public(keys->keys[i], &key) == 0 &&
            signature_verifies(key, EVP_sha256(), text, signature))
            return release_key_fingerprint(a, keys->keys[i]);
    }
    return NULL;
}
