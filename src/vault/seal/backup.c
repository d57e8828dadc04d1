/* backup: the encrypted shares of the last rekey, kept at the client's wish. */
#include "vault/seal/seal_internal.h"

static struct json *in_base64(struct request *rq, const struct json *keys)
{
    struct json *all = json_obj(rq->arena);

    json_each (of_one, keys) {
        struct json *list = json_arr(rq->arena);
        json_each (text, of_one)
            json_add(list, json_str(rq->arena, seal_hex_to_base64(rq->arena, text->text)));
        json_set(all, of_one->key, list);
    }
    return all;
}

static struct slice backup_path(struct request *rq)
{
    return slice_eq_str(rq->rest, "rekey/backup") ? SLICE_LIT(SEAL_BACKUP_PATH)
                                                  : SLICE_LIT(SEAL_RECOVERY_BACKUP_PATH);
}

int backup_read(struct request *rq)
{
    struct json *v;
    int r = view_get_json(&rq->root, backup_path(rq), &v);

    if (r == -ENOENT)
        return req_fail(rq, 400, "no backed-up keys found");
    if (r < 0)
        return r;
    rq->resp.top_level_too = true;
    out_json(rq, "nonce", json_get(v, "nonce"));
    out_json(rq, "keys", json_get(v, "keys"));
    out_json(rq, "keys_base64", in_base64(rq, json_get(v, "keys")));
    return 0;
}

int backup_delete(struct request *rq)
{
    return view_delete(&rq->root, backup_path(rq));
}
