#include "vault/store/batch.h"

#include "vault/store/record.h"
#include "vault/store/store_internal.h"

int batch_add(struct buf *changes, const struct change *c)
{
    uint8_t head[RECORD_HEAD_BYTES];

    record_head(c->key, c->value, head);
    if (c->deletes)
        put_le32(head + 4, BATCH_DELETED);
    int r = buf_append(changes, head, sizeof head);
    if (r == 0)
        r = buf_append_slice(changes, c->key);
    return r < 0 || c->deletes ? r : buf_append_slice(changes, c->value);
}

static int next_deletion(struct slice *rest, struct slice *ret_key)
{
    struct slice body = slice_skip(*rest, RECORD_HEAD_BYTES);
    size_t n = get_le32(rest->p);

    if (n > body.n)
        return ERR_MALFORMED;
    *ret_key = slice_of(body.p, n);
    *rest = slice_skip(body, n);
    return 1;
}

int batch_next(struct slice *rest, struct change *ret)
{
    bool deletes = rest->n >= RECORD_HEAD_BYTES && get_le32(rest->p + 4) == BATCH_DELETED;

    *ret = (struct change){.deletes = deletes};
    int r = deletes ? next_deletion(rest, &ret->key) : record_next(rest, &ret->key, &ret->value);
    if (r == 1 && (!store_key_valid(ret->key) || ret->value.n > STORE_VALUE_MAX))
        return ERR_MALFORMED;
    return r;
}
