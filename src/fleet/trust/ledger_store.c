#include "fleet/trust/ledger_store.h"

#include "auditlog/entry.h"
#include "base/file.h"
#include "fleet/client/etcd.h"

#define ENTRY_PREFIX      "/stead/trust/ledger/"
#define POLICY_PREFIX     "/stead/trust/policies/"
#define CHECKPOINT_PREFIX "/stead/trust/checkpoints/"

int ledger_load(struct ledger *l, const char *dir, struct err *e)
{
    cleanup_buf struct buf text = {.max = LEDGER_MAX};
    const char *path = text_fmt(l->a, "%s/" LEDGER_NAME, dir);
    int r = file_read(AT_FDCWD, path, &text);

    if (r < 0)
        return r == -ENOENT ? 0 : err_set(e, r, "read %s", path);
    r = ledger_read(l, slice_skip(buf_slice(&text), MIN(text.n, l->text.n)), INT64_MAX, e);
    return r < 0 ? err_wrap(e, r, "%s", path) : 0;
}

int ledger_save(const struct ledger *l, struct err *e)
{
    const int r = file_write(AT_FDCWD, LEDGER_FILE, buf_slice(&l->text), 0600);

    return r < 0 ? err_set(e, r, "write " LEDGER_FILE) : 0;
}

static const char *entry_key(struct fleet *f, int64_t seq)
{
    return text_fmt(&f->a, ENTRY_PREFIX "%012" PRId64, seq);
}

/* Gives "" for a key that does not exist. */
static int get(struct fleet *f, struct arena *a, const char *key, const char **ret, struct err *e)
{
    cleanup_free struct key_entry *entry = NULL;
    struct kv *kv = NULL;
    const int r = etcd_connect(f, &kv, e) ?: kv_get(kv, slice_str(key), &entry, e);

    *ret = r == 0 ? text_copy(a, key_entry_value(entry)) : "";
    return r < 0 ? err_wrap(e, r, "etcd") : 0;
}

static int put(struct fleet *f, const char *key, struct slice value, int64_t when, struct err *e)
{
    const struct kv_write w = {slice_str(key), value, 0, when};
    struct kv *kv = NULL;
    const int r = etcd_connect(f, &kv, e) ?: kv_put(kv, &w, NULL, e);

    if (r == KV_CONFLICT)
        return err_say(e, ERR_IN_USE, "another server is writing to the ledger");
    return r < 0 ? err_wrap(e, r, "write etcd's key %s", key) : 0;
}

static int delete_key(struct fleet *f, const char *key, struct err *e)
{
    struct kv *kv = NULL;
    const int r = etcd_connect(f, &kv, e) ?: kv_delete(kv, slice_str(key), KV_ANY, e);

    return MIN(r, 0);
}

int ledger_compare(struct fleet *f, const struct ledger *l, int64_t *ret, struct err *e)
{
    for (*ret = l->n; *ret > 0; --*ret) {
        const char *line;
        const int r = get(f, &f->a, entry_key(f, *ret), &line, e);
        if (r < 0)
            return r;
        if (!*line)
            continue;
        if (strcmp(text_sha256(&f->a, line), ledger_hash(l, *ret)) == 0)
            return 0;
        return err_say(e, ERR_NOT_TRUSTED,
                       "entry %" PRId64 " of the ledger in etcd differs from this server's copy",
                       *ret);
    }
    return 0;
}

int ledger_sync(struct fleet *f, struct ledger *l, int64_t common, struct err *e)
{
    struct slice rest = buf_slice(&l->text);
    int r = 0;

    for (int64_t seq = 1; r == 0 && common < l->n && rest.n; seq++) {
        const struct slice line = runlog_take_line(&rest);
        if (seq > common)
            r = put(f, entry_key(f, seq), line, KV_CREATE, e);
    }
    while (r == 0) {
        const char *line;
        r = get(f, &f->a, entry_key(f, l->n + 1), &line, e);
        if (!*line)
            break;
        r = ledger_read(l, slice_str(line), l->n + 1, e);
    }
    return r;
}

int ledger_append(struct fleet *f, struct ledger *l, struct json *entry, struct err *e)
{
    const struct slice line = ledger_next_line(l, entry, fleet_now_s());

    /* A line that l could not take must not reach etcd, where it would stop all servers. */
    if (line.n > LEDGER_LINE_MAX || l->text.n + line.n > LEDGER_MAX)
        return err_say(e, ERR_LIMIT, "the ledger has no room for an entry of %zu bytes", line.n);
    return put(f, entry_key(f, l->n + 1), line, KV_CREATE, e) ?: ledger_read(l, line, INT64_MAX, e);
}

int ledger_put_policy(struct fleet *f, const char *text, struct err *e)
{
    return put(f, text_fmt(&f->a, POLICY_PREFIX "%s", text_sha256(&f->a, text)), slice_str(text),
               KV_ANY, e);
}

int ledger_get_policy(struct fleet *f, struct arena *a, const char *digest, const char **ret,
                      struct err *e)
{
    const char *key = text_fmt(&f->a, POLICY_PREFIX "%s", digest);
    const int r = get(f, a, key, ret, e);

    if (r == 0 && strcmp(text_sha256(&f->a, *ret), digest) != 0)
        return err_say(e, ERR_NOT_FOUND, "etcd's key %s is missing or damaged", key);
    return r;
}

int ledger_delete_policy(struct fleet *f, const char *digest, struct err *e)
{
    return delete_key(f, text_fmt(&f->a, POLICY_PREFIX "%s", digest), e);
}

int ledger_get_checkpoints(struct fleet *f, struct json **ret, struct err *e)
{
    __attribute__((cleanup(key_tree_deinit))) struct key_tree keys = {0};
    const struct slice prefix = SLICE_LIT(CHECKPOINT_PREFIX);
    struct kv *kv = NULL;
    const int r = etcd_connect(f, &kv, e) ?: kv_list(kv, prefix, &keys, e);

    if (r < 0)
        return err_wrap(e, r, "etcd");
    *ret = json_obj(&f->a);
    key_tree_for_prefix (entry, &keys, prefix) {
        const struct slice id = slice_skip(slice_of(entry->bytes, entry->key_len), prefix.n);
        struct json *value = NULL;
        /* A damaged value is left out, so the next copy replaces it. */
        if (json_parse_object(&f->a, slice_str(text_copy(&f->a, key_entry_value(entry))), &value,
                              NULL) == 0)
            json_set_cstr(*ret, text_copy(&f->a, id), value);
    }
    return 0;
}

int ledger_put_checkpoint(struct fleet *f, const char *id, const struct log_extent *extent,
                          struct err *e)
{
    const char *key = text_fmt(&f->a, CHECKPOINT_PREFIX "%s", id);
    struct json *value = json_obj(&f->a);

    if (!extent)
        return delete_key(f, key, e);
    log_extent_write(&f->a, extent, value);
    return put(f, key, json_text(&f->a, value), KV_ANY, e);
}
