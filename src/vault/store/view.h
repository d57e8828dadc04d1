/*
 * view: the store as one part of vault sees it: decrypted, below a prefix, in a transaction.
 *
 * Keys are relative to the prefix. Everything read lies in the arena. Functions return 0 or a
 * negative code: -ENOENT absent, ERR_SEALED, ERR_DATA_DAMAGED, -EINVAL (put: a key as store_put
 * says), -ENAMETOOLONG and -EFBIG (put: key, value), -ENOMEM.
 */
#ifndef VAULT_STORE_VIEW_H
#define VAULT_STORE_VIEW_H

#include "vault/store/barrier.h"
#include "vault/store/store.h"
#include "wire/json/json.h"

struct memo;

struct view {
    struct store_txn *txn;
    struct barrier *barrier;
    struct arena *arena;
    struct memo *memo;
    struct memo_ref **held; /* references taken for this request, dropped at its end */
    struct slice prefix;    /* "" or ends with '/' */
};

/* The view below prefix + sub ("x/"); the bytes go to the arena. When that is used up: a view of
 * nothing, where nothing can be put. */
struct view view_sub(const struct view *v, const char *sub);
struct view view_sub_slice(const struct view *v, struct slice sub);

int view_get(const struct view *v, struct slice key, struct slice *ret);
int view_put(const struct view *v, struct slice key, struct slice value);
int view_delete(const struct view *v, struct slice key);
int view_delete_all(const struct view *v); /* everything below the prefix */
/* One level below dir ("" or "a/"), sorted, as a JSON array of strings; an empty array for nothing.
 * after, limit: as store_list. */
int view_list(const struct view *v, struct slice dir, struct slice after, size_t limit,
              struct json **ret);
/* Keys below dir in byte order with decrypted values; limit as store_scan. Keys and after are
 * relative to the view's prefix, as view_get takes them. Not recorded, as store_scan. */
int view_scan(const struct view *v, struct slice dir, struct slice after, size_t limit,
              int (*cb)(void *ctx, struct slice key, struct slice value), void *ctx);

/* JSON values. */
int view_get_json(const struct view *v, struct slice key, struct json **ret);
int view_put_json(const struct view *v, struct slice key, const struct json *value);

/* A key, printed into the arena: view_keyf(v, "role/%s", name). Slices through "%.*s", which ends
 * at a NUL: paths of requests have none. Empty, and so no key, when the arena is used up. */
struct slice view_keyf(const struct view *v, const char *fmt, ...) PRINTF_LIKE(2, 3);

#endif
