/*
 * memo: decoded objects kept between requests: tokens, policies, mounts, roles, transit keys.
 *
 * An entry remembers the store's stamp from when it was read and is good as long as nobody has
 * written its key since (store_changed_since), so nobody ever has to invalidate anything. What a
 * transaction gets is what its snapshot holds, never something later. Bounded; the ones unused
 * longest go first. An object handed out stays alive until the request that holds it ends.
 * Thread-safe. At seal everything is dropped and zeroed: barrier_seal first, then memo_clear, so
 * that nothing can come in again.
 *
 * When the transaction itself has written the key, its own value is decoded for this request alone.
 */
#ifndef VAULT_STORE_MEMO_H
#define VAULT_STORE_MEMO_H

#include "vault/store/view.h"

#define MEMO_ENTRIES_MAX 20000       /* tokens in use at one time, keys and roles beside them */
#define MEMO_BYTES_MAX   (32u << 20) /* of objects: some 5000 tokens, or all mounts and policies */
/* Large objects have a budget of their own, so that they and the many small ones do not drive each
 * other out. One of them may take half of it. */
#define MEMO_LARGE_BYTES     (128u << 10) /* of the object or of its value */
#define MEMO_LARGE_BYTES_MAX (64u << 20)  /* a dozen of the largest policies, with their acls */

#define MEMO_SWEEP_MS          10000
#define MEMO_IDLE_SWEEPS       3  /* that an unused object outlives */
#define MEMO_LARGE_IDLE_SWEEPS 60 /* the same of one that takes milliseconds to make again */

struct memo;
struct memo_ref;

/* What decodes: one static const per kind of object. */
struct memo_kind {
    const char *name;
    /* plain: the decrypted value, valid during the call. ctx: as given to memo_get. */
    int (*decode)(void *ctx, struct slice plain, void **ret_object);
    void (*destroy)(void *object); /* zeroes what is secret */
    /* What it takes; NULL: about twice the value. For trees, which take many times their text. */
    size_t (*bytes)(const void *object);
};

struct memo *memo_new(size_t entries_max);
void memo_free(struct memo *m);
/* Forgets everything; objects still held die when let go. */
void memo_clear(struct memo *m);
/* Forgets what was written or deleted since, and what nobody uses any more. Every MEMO_SWEEP_MS. */
void memo_sweep(struct memo *m, struct store *s);
size_t memo_count(struct memo *m);

/* The decoded object under key; read-only, shared between threads; alive until memo_release of the
 * view's held list. The key is recorded in the transaction as read. 0, -ENOENT, or what decode or
 * the view returned. */
int memo_get(const struct view *v, const struct memo_kind *kind, struct slice key, void *ctx,
             const void **ret);
/* The commonest kind: the value as a JSON tree. */
int memo_get_json(const struct view *v, struct slice key, const struct json **ret);
/* An object made of what its key (at most STORE_KEY_MAX bytes, no path) says and nothing else, so
 * that it is never out of date; decode gets the key as plain. What of several merged objects is
 * kept goes under a key that names the state of each. 0, -EINVAL: the key is too long, or decode's.
 */
int memo_make(const struct view *v, const struct memo_kind *kind, struct slice key, void *ctx,
              const void **ret);
/* Lets go of all a request holds. */
void memo_release(struct memo *m, struct memo_ref **held);

#endif
