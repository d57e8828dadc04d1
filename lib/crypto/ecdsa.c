#include "crypto/ecdsa.h"

#include <openssl/ec.h>
#include <openssl/err.h>

#include "crypto/der.h"

int ecdsa_der_to_raw(struct slice der, int curve_bits, uint8_t *out)
{
    const uint8_t *p = der.p;
    ECDSA_SIG *sig = der.n ? d2i_ECDSA_SIG(NULL, &p, (long)der.n) : NULL;
    int half = (int)(ecdsa_raw_bytes(curve_bits) / 2);
    bool ok = sig && BN_bn2binpad(ECDSA_SIG_get0_r(sig), out, half) == half &&
              BN_bn2binpad(ECDSA_SIG_get0_s(sig), out + half, half) == half;

    ECDSA_SIG_free(sig);
    ERR_clear_error();
    return ok ? 0 : -EINVAL;
}

struct slice ecdsa_raw_to_der(struct slice raw, uint8_t *out, size_t out_size)
{
    struct der d;

    der_init(&d, out, out_size);
    der_uint(&d, slice_skip(raw, raw.n / 2));
    der_uint(&d, slice_of(raw.p, raw.n / 2));
    der_wrap(&d, DER_SEQ, 0);
    return der_full(&d) ? SLICE_EMPTY : der_slice(&d);
}
