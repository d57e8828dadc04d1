/* Records of tokens and leases, and the text of a batch token: whatever the bytes, no crash, and
 * what decodes comes back the same. */
#include "vault/token/lease_store.h"
#include "vault/token/token_imported.h"
#include "vault/token/token_record.h"
#include "vault/token/token_store.h"

#define FUZZ_ARENA_BYTES (16 * 1024 * 1024)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void try_token(struct arena *a, struct slice in)
{
    struct token t, again;

    if (token_record_decode(a, in, &t) < 0)
        return;
    struct slice text = token_record_encode(a, &t);
    if (!text.p)
        return;
    int r = token_record_decode(a, text, &again);
    assert(r == 0 || arena_failed(a));
    assert(r < 0 || slice_eq(token_record_encode(a, &again), text) || arena_failed(a));
}

static void try_lease(struct arena *a, struct slice in)
{
    struct lease l, again;

    if (lease_record_decode(a, in, &l) < 0)
        return;
    struct slice text = lease_record_encode(a, &l);
    if (!text.p)
        return;
    int r = lease_record_decode(a, text, &again);
    assert(r == 0 || arena_failed(a));
    assert(r < 0 || slice_eq(lease_record_encode(a, &again), text) || arena_failed(a));
}

static void try_imported(struct arena *a, struct slice in)
{
    struct slice id = token_imported_id(a, in);
    struct token t;

    assert(id.p == in.p || id.n < in.n);
    if (token_imported_batch_decode(a, in, &t) == 0)
        assert(t.batch && t.expires_ns > t.created_ns && !token_is_root(&t));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct slice in = slice_of(data, n), sealed;
    struct arena a;

    arena_init(&a, FUZZ_ARENA_BYTES);
    try_token(&a, in);
    arena_reset(&a);
    try_lease(&a, in);
    arena_reset(&a);
    try_imported(&a, in);
    arena_reset(&a);
    if (token_batch_decode(&a, in, &sealed))
        assert(sealed.n <= n);
    arena_deinit(&a);
    return 0;
}
