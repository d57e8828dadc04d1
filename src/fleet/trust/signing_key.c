#include "fleet/trust/signing_key.h"

#include "base/utf8.h"

static int sign_in_token(struct arena *a, void *key, struct slice message, struct slice *ret,
                         struct err *e)
{
    uint8_t digest[SHA256_BYTES];

    sha256(message, digest);
    return pkcs11_key_sign(key, digest, ret, e);
}

int signing_key_open(struct fleet *f, const char *file_or_uri, struct signing_key *ret,
                     struct err *e)
{
    const char *pem;

    if (pkcs11_is_uri(file_or_uri)) {
        const int r = pkcs11_key_open(&f->a, file_or_uri, &ret->in_token, e);
        ret->signer = (struct tpm_signer){sign_in_token, ret->in_token};
        return r;
    }
    const int r = fleet_read_file(f, file_or_uri, &pem, e);
    if (r < 0)
        return r;
    if (pkey_read_private_pem(utf8_skip_mark(slice_str(pem)), &ret->from_file) < 0)
        return err_say(e, ERR_MALFORMED,
                       "%s has no private key in PEM; for one with a passphrase, give --key "
                       "<(openssl pkey -in FILE)",
                       file_or_uri);
    return tpm_signer_of_key(ret->from_file, &ret->signer, e);
}

void signing_key_close(struct signing_key *key)
{
    EVP_PKEY_free(take_ptr(&key->from_file));
    pkcs11_key_close(&key->in_token);
}
