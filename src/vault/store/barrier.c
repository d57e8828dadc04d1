#include "vault/store/barrier.h"

#include <pthread.h>
#include <stdatomic.h>

#include "crypto/aead.h"
#include "crypto/digest.h"
#include "crypto/locked.h"
#include "vault/store/keyring.h"
#include "vault/store/store_log.h"

static_assert(BARRIER_OVERHEAD == SEALED_OVERHEAD, "one layout");
static_assert(BARRIER_KEY_BYTES == KEYRING_KEY_BYTES, "AES-256");

#define KEYRING_PATH SLICE_LIT(BARRIER_KEYRING_PATH)
#define MARK_PATH    SLICE_LIT(BARRIER_MARK_PATH)
#define ROOT_PATH    SLICE_LIT(BARRIER_ROOT_PATH)

struct barrier {
    /* Read-held while a value is sealed or opened, so that no key goes away meanwhile. */
    pthread_rwlock_t lock;
    struct keyring *ring; /* NULL: sealed */
    uint8_t *root;        /* locked memory, zero while sealed */
    atomic_bool open;     /* ring != NULL, for those who only ask */
    atomic_uint_fast64_t count;
};

struct barrier *barrier_new(void)
{
    struct barrier *b = xcalloc(1, sizeof(*b));
    pthread_rwlockattr_t attr;

    b->root = locked_alloc(BARRIER_KEY_BYTES);
    if (!b->root) {
        free(b);
        return NULL;
    }
    pthread_rwlockattr_init(&attr);
    /* Otherwise a busy server could not be sealed: readers would always overlap. */
    pthread_rwlockattr_setkind_np(&attr, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    pthread_rwlock_init(&b->lock, &attr);
    pthread_rwlockattr_destroy(&attr);
    return b;
}

void barrier_free(struct barrier *b)
{
    if (!b)
        return;
    keyring_free(b->ring);
    locked_free(b->root);
    pthread_rwlock_destroy(&b->lock);
    free(b);
}

static void cleanup_aead_p(struct aead **a)
{
    aead_free(*a);
}
#define cleanup_aead __attribute__((cleanup(cleanup_aead_p)))
static void cleanup_keyring_p(struct keyring **k)
{
    keyring_free(*k);
}
#define cleanup_keyring __attribute__((cleanup(cleanup_keyring_p)))

/* The mark: the hash of the sealed ring, sealed under the newest term, so that no other ring is
 * taken for the current one, be it an older one that was whole in its time. */
static int write_mark(struct store_txn *t, const struct keyring *ring, struct slice sealed_ring)
{
    uint8_t hash[SHA256_BYTES], nonce[AEAD_NONCE_BYTES], out[SHA256_BYTES + SEALED_OVERHEAD];

    sha256(sealed_ring, hash);
    crypto_random(nonce, sizeof(nonce));
    int r = keyring_seal(ring, nonce, MARK_PATH, slice_of(hash, sizeof(hash)), out);
    return r < 0 ? r : store_put(t, MARK_PATH, slice_of(out, sizeof(out)));
}

static int check_mark(struct store_txn *t, const struct keyring *ring, struct slice sealed_ring)
{
    uint8_t hash[SHA256_BYTES], kept[SHA256_BYTES];
    struct slice mark;
    int r = store_get(t, MARK_PATH, &mark);

    if (r < 0)
        return r == -ENOENT ? ERR_DATA_DAMAGED : r;
    if (mark.n != SHA256_BYTES + SEALED_OVERHEAD)
        return ERR_DATA_DAMAGED;
    r = keyring_open(ring, MARK_PATH, mark, kept);
    if (r < 0)
        return r;
    sha256(sealed_ring, hash);
    return crypto_equal(slice_of(hash, sizeof(hash)), slice_of(kept, sizeof(kept)))
               ? 0
               : ERR_DATA_DAMAGED;
}

/* A rotation keeps the root key and a rekey keeps the newest term, so the other nodes can always
 * open one of the two records. A store without a log has no use for this one. */
static int write_root(struct store_txn *t, const struct keyring *ring, struct slice root_key)
{
    uint8_t nonce[AEAD_NONCE_BYTES], out[BARRIER_KEY_BYTES + SEALED_OVERHEAD];

    if (!store_has_log(store_of(t)))
        return store_delete(t, ROOT_PATH);
    crypto_random(nonce, sizeof(nonce));
    int r = keyring_seal(ring, nonce, ROOT_PATH, root_key, out);
    return r < 0 ? r : store_put(t, ROOT_PATH, slice_of(out, sizeof(out)));
}

/* Seals the ring's text under the root key and stores it with its mark. */
static int write_ring(struct store_txn *t, struct slice root_key, struct slice text, struct err *e)
{
    cleanup_aead struct aead *key = aead_new(AEAD_AES_256_GCM, root_key);
    cleanup_keyring struct keyring *ring = NULL;
    cleanup_free uint8_t *sealed = xmalloc(text.n + SEALED_OVERHEAD);
    uint8_t nonce[AEAD_NONCE_BYTES];
    int r = key ? keyring_decode(text, &ring) : -EIO;

    crypto_random(nonce, sizeof(nonce));
    if (r == 0)
        r = sealed_make(key, 0, nonce, KEYRING_PATH, text, sealed);
    if (r == 0)
        r = store_put(t, KEYRING_PATH, slice_of(sealed, text.n + SEALED_OVERHEAD));
    if (r == 0)
        r = write_mark(t, ring, slice_of(sealed, text.n + SEALED_OVERHEAD));
    if (r == 0)
        r = write_root(t, ring, root_key);
    return r < 0 ? err_set(e, r, "write the key ring") : 0;
}

/* The stored ring's text, in locked memory with room for one more term; *ret is the caller's. */
static int read_text(struct store_txn *t, struct slice root_key, struct slice *ret_sealed,
                     uint8_t **ret, size_t *ret_n, struct err *e)
{
    int r = store_get(t, KEYRING_PATH, ret_sealed);

    if (r == -ENOENT)
        return err_set(e, r, "no key ring is stored");
    if (r < 0)
        return err_set(e, r, "read the key ring");
    if (ret_sealed->n < SEALED_OVERHEAD ||
        ret_sealed->n >
            SEALED_OVERHEAD + KEYRING_HEAD_BYTES + (size_t)KEYRING_TERMS_MAX * KEYRING_ENTRY_BYTES)
        return err_set(e, ERR_DATA_DAMAGED, "the key ring has an impossible length");
    cleanup_aead struct aead *key = aead_new(AEAD_AES_256_GCM, root_key);
    size_t n = ret_sealed->n - SEALED_OVERHEAD;
    cleanup_locked uint8_t *text = locked_alloc(n + KEYRING_ENTRY_BYTES);

    if (!key || !text)
        return err_set(e, -ENOMEM, "open the key ring");
    r = sealed_open(key, KEYRING_PATH, *ret_sealed, text);
    if (r < 0)
        return err_set(e, r, "the key ring does not open: the key is wrong or the ring changed");
    *ret = take_ptr(&text);
    *ret_n = n;
    return 0;
}

static int read_ring(struct store_txn *t, struct slice root_key, struct keyring **ret,
                     struct err *e)
{
    cleanup_locked uint8_t *text = NULL;
    cleanup_keyring struct keyring *ring = NULL;
    struct slice sealed;
    size_t n;
    int r = read_text(t, root_key, &sealed, &text, &n, e);

    if (r < 0)
        return r;
    r = keyring_decode(slice_of(text, n), &ring);
    if (r < 0)
        return err_set(e, r, "the key ring cannot be read");
    r = check_mark(t, ring, sealed);
    if (r < 0)
        return err_set(e, r, "the key ring is not the newest: an older one was put back");
    *ret = take_ptr(&ring);
    return 0;
}

int barrier_init(struct barrier *b, struct store_txn *t, struct slice root_key, uint64_t now_ns,
                 struct err *e)
{
    cleanup_locked uint8_t *text = locked_alloc(KEYRING_HEAD_BYTES + KEYRING_ENTRY_BYTES);
    cleanup_locked uint8_t *key = locked_alloc(KEYRING_KEY_BYTES);

    assert(root_key.n == BARRIER_KEY_BYTES);
    if (!text || !key)
        return err_set(e, -ENOMEM, "make a key ring");
    crypto_random(key, KEYRING_KEY_BYTES);
    size_t n = keyring_grow(text, keyring_start(text), now_ns, key);
    return write_ring(t, root_key, slice_of(text, n), e);
}

/* Exchanges the ring and what belongs to it, under the lock; the old one. */
static struct keyring *swap_ring(struct barrier *b, struct keyring *ring, struct slice root_key)
{
    struct keyring *old = b->ring;

    if (!old || !ring || keyring_newest(old) != keyring_newest(ring))
        atomic_store(&b->count, 0);
    b->ring = ring;
    atomic_store(&b->open, ring != NULL);
    if (ring)
        memcpy(b->root, root_key.p, BARRIER_KEY_BYTES);
    else
        explicit_bzero(b->root, BARRIER_KEY_BYTES);
    return old;
}

static void replace_ring(struct barrier *b, struct keyring *ring, struct slice root_key)
{
    pthread_rwlock_wrlock(&b->lock);
    struct keyring *old = swap_ring(b, ring, root_key);
    pthread_rwlock_unlock(&b->lock);
    keyring_free(old);
}

/* Only over an older ring: two reloads may come in the wrong order, and the server may have been
 * sealed meanwhile. */
static int replace_older_ring(struct barrier *b, struct keyring *ring, struct slice root_key)
{
    pthread_rwlock_wrlock(&b->lock);
    bool sealed = !b->ring;

    if (!sealed && keyring_newest(b->ring) <= keyring_newest(ring))
        ring = swap_ring(b, ring, root_key);
    pthread_rwlock_unlock(&b->lock);
    keyring_free(ring);
    return sealed ? ERR_SEALED : 0;
}

int barrier_open(struct barrier *b, struct store_txn *t, struct slice root_key, struct err *e)
{
    struct keyring *ring;
    int r = root_key.n == BARRIER_KEY_BYTES
                ? read_ring(t, root_key, &ring, e)
                : err_set(e, ERR_DATA_DAMAGED, "the root key has %zu bytes", root_key.n);

    if (r < 0)
        return r;
    replace_ring(b, ring, root_key);
    return 0;
}

void barrier_seal(struct barrier *b)
{
    replace_ring(b, NULL, SLICE_EMPTY);
}

bool barrier_sealed(const struct barrier *b)
{
    return !atomic_load(&b->open);
}

int barrier_root_key(struct barrier *b, uint8_t ret[BARRIER_KEY_BYTES])
{
    pthread_rwlock_rdlock(&b->lock);
    int r = b->ring ? 0 : ERR_SEALED;

    if (r == 0)
        memcpy(ret, b->root, BARRIER_KEY_BYTES);
    pthread_rwlock_unlock(&b->lock);
    return r;
}

int barrier_cluster_key(struct barrier *b, uint32_t term, uint8_t ret[BARRIER_KEY_BYTES])
{
    pthread_rwlock_rdlock(&b->lock);
    int r = b->ring ? keyring_cluster_key(b->ring, term, ret) : ERR_SEALED;
    pthread_rwlock_unlock(&b->lock);
    return r;
}

bool barrier_is_root_key(struct barrier *b, struct slice key)
{
    pthread_rwlock_rdlock(&b->lock);
    bool same = b->ring && crypto_equal(slice_of(b->root, BARRIER_KEY_BYTES), key);
    pthread_rwlock_unlock(&b->lock);
    return same;
}

/* Both changes begin with the ring as stored, not as known, and so conflict with each other in the
 * store rather than undo each other. */
static int rewrite(struct barrier *b, struct store_txn *t, const uint64_t *add_term_ns,
                   struct slice new_root_key, struct err *e)
{
    cleanup_locked uint8_t *root = locked_alloc(BARRIER_KEY_BYTES);
    cleanup_locked uint8_t *key = locked_alloc(KEYRING_KEY_BYTES);
    cleanup_locked uint8_t *text = NULL;
    struct slice sealed;
    size_t n;

    if (!root || !key)
        return err_set(e, -ENOMEM, "rewrite the key ring");
    int r = barrier_root_key(b, root);
    if (r < 0)
        return err_set(e, r, "rewrite the key ring");
    r = read_text(t, slice_of(root, BARRIER_KEY_BYTES), &sealed, &text, &n, e);
    if (r < 0)
        return r;
    if (add_term_ns) {
        crypto_random(key, KEYRING_KEY_BYTES);
        n = keyring_grow(text, n, *add_term_ns, key);
        if (n == 0)
            return err_set(e, -ENOSPC, "the key ring has %d terms and takes no more",
                           KEYRING_TERMS_MAX);
    }
    return write_ring(t, new_root_key.n ? new_root_key : slice_of(root, BARRIER_KEY_BYTES),
                      slice_of(text, n), e);
}

int barrier_rotate(struct barrier *b, struct store_txn *t, uint64_t now_ns, struct err *e)
{
    return rewrite(b, t, &now_ns, SLICE_EMPTY, e);
}

int barrier_rekey(struct barrier *b, struct store_txn *t, struct slice new_root_key, struct err *e)
{
    assert(new_root_key.n == BARRIER_KEY_BYTES);
    return rewrite(b, t, NULL, new_root_key, e);
}

int barrier_reload(struct barrier *b, struct store_txn *t, struct slice root_key_or_empty,
                   struct err *e)
{
    cleanup_locked uint8_t *root = locked_alloc(BARRIER_KEY_BYTES);
    struct keyring *ring;

    if (!root)
        return err_set(e, -ENOMEM, "reload the key ring");
    int r = barrier_root_key(b, root);
    if (r < 0)
        return err_set(e, r, "reload the key ring");
    if (root_key_or_empty.n)
        memcpy(root, root_key_or_empty.p, BARRIER_KEY_BYTES);
    r = read_ring(t, slice_of(root, BARRIER_KEY_BYTES), &ring, e);
    if (r < 0)
        return r;
    r = replace_older_ring(b, ring, slice_of(root, BARRIER_KEY_BYTES));
    return r < 0 ? err_set(e, r, "reload the key ring") : 0;
}

static int read_root(struct barrier *b, struct store_txn *t, uint8_t ret[BARRIER_KEY_BYTES])
{
    struct slice sealed;
    int r = store_get(t, ROOT_PATH, &sealed);

    if (r < 0 && r != -ENOENT)
        return r;
    if (r < 0 || sealed.n != BARRIER_KEY_BYTES + SEALED_OVERHEAD)
        return ERR_DATA_DAMAGED;
    pthread_rwlock_rdlock(&b->lock);
    r = b->ring ? keyring_open(b->ring, ROOT_PATH, sealed, ret) : ERR_SEALED;
    pthread_rwlock_unlock(&b->lock);
    return r;
}

int barrier_follow(struct barrier *b, struct store_txn *t, struct err *e)
{
    cleanup_locked uint8_t *root = locked_alloc(BARRIER_KEY_BYTES);
    struct slice root_key = slice_of(root, BARRIER_KEY_BYTES);
    struct keyring *ring = NULL;
    int r = root ? barrier_root_key(b, root) : -ENOMEM;

    if (r == 0)
        r = read_ring(t, root_key, &ring, e);
    if (r == ERR_DATA_DAMAGED && (r = read_root(b, t, root)) == 0)
        r = read_ring(t, root_key, &ring, e);
    if (r < 0)
        return r;
    pthread_rwlock_wrlock(&b->lock);
    r = b->ring ? 0 : ERR_SEALED;
    if (r == 0)
        ring = swap_ring(b, ring, root_key);
    pthread_rwlock_unlock(&b->lock);
    keyring_free(ring);
    return r;
}

int barrier_info(struct barrier *b, struct barrier_info *ret)
{
    pthread_rwlock_rdlock(&b->lock);
    int r = b->ring ? 0 : ERR_SEALED;

    if (r == 0) {
        ret->term = keyring_newest(b->ring);
        ret->installed_ns = keyring_installed_ns(b->ring);
        ret->encryptions = atomic_load(&b->count);
    }
    pthread_rwlock_unlock(&b->lock);
    return r;
}

void barrier_count_kept(struct barrier *b, uint64_t n)
{
    uint_fast64_t now = atomic_load(&b->count);

    /* A new term may have begun to count from 0 meanwhile. */
    while (!atomic_compare_exchange_weak(&b->count, &now, now > n ? now - n : 0))
        ;
}

int barrier_encrypt(struct barrier *b, struct arena *a, struct slice path, struct slice plain,
                    struct slice *ret)
{
    uint8_t nonce[AEAD_NONCE_BYTES];
    uint8_t *out = arena_alloc(a, plain.n + SEALED_OVERHEAD);

    if (!out)
        return -ENOMEM;
    crypto_random(nonce, sizeof(nonce));
    pthread_rwlock_rdlock(&b->lock);
    int r = b->ring ? keyring_seal(b->ring, nonce, path, plain, out) : ERR_SEALED;
    pthread_rwlock_unlock(&b->lock);
    if (r < 0)
        return r;
    atomic_fetch_add_explicit(&b->count, 1, memory_order_relaxed);
    *ret = slice_of(out, plain.n + SEALED_OVERHEAD);
    return 0;
}

int barrier_decrypt(struct barrier *b, struct arena *a, struct slice path, struct slice sealed,
                    struct slice *ret)
{
    size_t n = sealed.n < SEALED_OVERHEAD ? 0 : sealed.n - SEALED_OVERHEAD;
    uint8_t *out = arena_alloc(a, n);

    if (!out)
        return -ENOMEM;
    pthread_rwlock_rdlock(&b->lock);
    int r = b->ring ? keyring_open(b->ring, path, sealed, out) : ERR_SEALED;
    pthread_rwlock_unlock(&b->lock);
    if (r < 0)
        return r;
    *ret = slice_of(out, n);
    return 0;
}
