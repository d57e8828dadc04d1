/* Foreign bytes of pki: a request to be signed, an OCSP request, policies. Whatever is taken apart
 * fits into a certificate again. */
#include "base/util.h"
#include "crypto/x509/csr.h"
#include "vault/engine/pki/pki_ocsp.h"
#include "vault/engine/pki/pki_policy.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static EVP_PKEY *signing_key(void)
{
    static EVP_PKEY *key;

    if (!key)
        key = pkey_generate(PKEY_ED25519, 0);
    return key;
}

static void sign_it(struct arena *a, const struct x509_request *r)
{
    struct x509_signer s = x509_signer(signing_key(), PKEY_ED25519, 0, 0, false);
    struct x509_cert c = {.subject = r->subject,
                          .sans = r->sans,
                          .spki = r->pub.spki,
                          .extra = r->extensions,
                          .nextra = r->nextensions,
                          .max_path_len = -1};
    struct slice der;

    (void)x509_cert_build(a, &c, &s, &der);
    c.subject.raw = SLICE_EMPTY;
    c.nextra = 0;
    assert(x509_cert_build(a, &c, &s, &der) == 0);
}

/* A role stores what is split, and has to read it again. */
static void read_policies(struct arena *a, struct slice text)
{
    struct x509_policy policy;
    struct slice_list list;

    (void)pki_policy_parse(a, text, &policy);
    if (pki_policies_split(a, text, &list) == 0)
        for (size_t i = 0; i < list.n; i++)
            assert(pki_policy_parse(a, list.v[i], &policy) == 0 || arena_failed(a));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OCSP_REQUEST *asked = NULL;
    struct x509_request r;
    struct err e = {0};
    struct arena a;

    arena_init(&a, 16 << 20);
    if (x509_csr_take_apart(&a, slice_of(data, size), &r, &e) == 0)
        sign_it(&a, &r);
    else
        assert(e.msg[0]);
    read_policies(&a, slice_of(data, size));
    (void)pki_ocsp_read(slice_of(data, size), &asked);
    OCSP_REQUEST_free(asked);
    arena_deinit(&a);
    return 0;
}
