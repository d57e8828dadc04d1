#include <dirent.h>

#include "base/clock.h"
#include "base/file.h"
#include "rkt/store/internal.h"
#include "rkt/store/record.h"

#define RECORD_ARENA_MAX (8 * (size_t)RECORD_MAX) /* a manifest as structs */

static void record_path(const char *key, char out[static BLOB_PATH_MAX])
{
    snprintf(out, BLOB_PATH_MAX, "image/%s", key);
}

/* ---- writing ---- */

static void write_facts(struct json_writer *w, const struct image *m)
{
    json_write_object(w);
    json_write_key(w, SLICE_LIT("key"));
    json_write_str(w, slice_str(m->key));
    json_write_key(w, SLICE_LIT("imported"));
    json_write_u64(w, m->import_ns);
    json_write_key(w, SLICE_LIT("latest"));
    json_write_bool(w, m->latest);
    if (m->is_signed) {
        json_write_key(w, SLICE_LIT("signed"));
        json_write_bool(w, true);
    }
    if (*m->signer) {
        json_write_key(w, SLICE_LIT("signer"));
        json_write_str(w, slice_str(m->signer));
    }
    if (m->untagged) {
        json_write_key(w, SLICE_LIT("untagged"));
        json_write_bool(w, true);
    }
    if (*m->repo_digest) {
        json_write_key(w, SLICE_LIT("repoDigest"));
        json_write_str(w, slice_str(m->repo_digest));
    }
    json_write_key(w, SLICE_LIT("size"));
    json_write_u64(w, m->size);
    json_write_key(w, SLICE_LIT("layers"));
    json_write_array(w);
    for (size_t i = 0; i < m->nlayers; i++) {
        json_write_object(w);
        json_write_key(w, SLICE_LIT("digest"));
        json_write_str(w, slice_str(m->layers[i].digest));
        json_write_key(w, SLICE_LIT("diffID"));
        json_write_str(w, slice_str(m->layers[i].diff_id));
        json_write_key(w, SLICE_LIT("size"));
        json_write_u64(w, m->layers[i].size);
        json_write_object_end(w);
    }
    json_write_array_end(w);
    json_write_object_end(w);
}

int store_update(struct store *s, const struct image *m, struct err *e)
{
    cleanup_buf struct buf text;
    struct json_writer w;
    char path[BLOB_PATH_MAX];

    buf_init(&text, RECORD_MAX);
    json_write_init(&w, &text, 0);
    write_facts(&w, m);
    int r = json_write_finish(&w);
    r = r < 0 ? r : buf_append_byte(&text, '\n');
    r = r < 0 ? r : buf_append_slice(&text, m->manifest_text);
    if (r < 0)
        return err_set(e, r, "the manifest is larger than %d KiB", MANIFEST_MAX >> 10);
    record_path(m->key, path);
    r = file_write(s->cas, path, buf_slice(&text), 0640);
    return r < 0 ? err_set(e, r, "write the record of image %s", m->key) : 0;
}

int record_write(struct store *s, struct image *m, struct err *e)
{
    m->import_ns = clock_wall_ns(&clock_system);
    return store_update(s, m, e);
}

/* ---- reading ---- */

static bool copy_digest(const struct json *v, const char *name, char out[DIGEST_TEXT_MAX])
{
    struct slice text = json_get_str(v, name);

    if (!text.p || text.n >= DIGEST_TEXT_MAX)
        return false;
    memcpy(out, text.p, text.n);
    out[text.n] = 0;
    return true;
}

static int read_layers(struct arena *a, const struct json *list, struct image *ret)
{
    char path[BLOB_PATH_MAX];

    if (!list || list->kind != JSON_ARR || list->n > LAYERS_MAX)
        return -EBADMSG;
    ret->layers = arena_alloc(a, list->n * sizeof(*ret->layers));
    if (!ret->layers)
        return -ENOMEM;
    json_each (it, list) {
        struct layer *l = &ret->layers[ret->nlayers++];
        if (!copy_digest(it, "digest", l->digest) || !copy_digest(it, "diffID", l->diff_id) ||
            blob_path(l->digest, path) < 0)
            return -EBADMSG;
        l->size = (uint64_t)json_get_i64(it, "size", 0);
    }
    return 0;
}

void record_key(const struct image *m, char out[static DIGEST_TEXT_MAX])
{
    struct hash h;

    hash_init(&h, HASH_KEY);
    hash_add(&h, m->manifest_text.p, m->manifest_text.n);
    for (size_t i = 0; i < m->nlayers; i++) {
        hash_add(&h, "\n", 1);
        hash_add(&h, m->layers[i].digest, strlen(m->layers[i].digest));
    }
    hash_text(&h, out);
    hash_deinit(&h);
}

static int parse_facts(struct arena *a, struct slice line, struct image *ret, struct err *e)
{
    struct json *v;
    int r = json_parse_object(a, line, &v, e);

    if (r < 0)
        return r;
    if (!slice_eq_str(json_get_str(v, "key"), ret->key)) /* moved here by hand */
        return err_say(e, -EBADMSG, "it is the record of another image");
    ret->import_ns = (uint64_t)json_get_i64(v, "imported", 0);
    ret->latest = json_get_bool(v, "latest", false);
    ret->is_signed = ret->by_root && json_get_bool(v, "signed", false);
    if (ret->is_signed)
        copy_digest(v, "signer", ret->signer);
    ret->size = (uint64_t)json_get_i64(v, "size", 0);
    ret->untagged = json_get_bool(v, "untagged", false);
    if (digest_valid(json_get_str(v, "repoDigest")))
        copy_digest(v, "repoDigest", ret->repo_digest);
    r = read_layers(a, json_get(v, "layers"), ret);
    return r < 0 ? err_set(e, r, "its layers") : 0;
}

int record_parse(struct arena *a, struct slice text, struct image *ret, struct err *e)
{
    const uint8_t *end = memchr(text.p, '\n', text.n);
    char key[DIGEST_TEXT_MAX];

    if (!end)
        return err_say(e, -EBADMSG, "it ends too early");
    int r = parse_facts(a, slice_of(text.p, (size_t)(end - text.p)), ret, e);
    if (r < 0)
        return r;
    ret->manifest_text = slice_skip(text, (size_t)(end + 1 - text.p));
    ret->is_aci = ret->nlayers == 0;
    record_key(ret, key);
    if (!ret->is_aci && strcmp(key, ret->key) != 0)
        return err_say(e, -EBADMSG, "manifest or layers are not those of that key");
    return image_manifest_parse(a, ret->manifest_text, &ret->manifest, e);
}

int record_read(struct store *s, struct arena *a, const char *key, struct image *ret, struct err *e)
{
    cleanup_buf struct buf b;
    char path[BLOB_PATH_MAX];
    struct stat st;

    *ret = (struct image){0};
    snprintf(ret->key, sizeof(ret->key), "%s", key);
    record_path(key, path);
    buf_init(&b, RECORD_MAX);
    cleanup_close int fd = shared_open(s->cas, path);
    int r = fd < 0 ? fd : fstat(fd, &st) < 0 ? -errno : file_read_fd(fd, &b);
    if (r < 0)
        return err_set(e, r, "read the record of image %s", key);
    ret->by_root = st.st_uid == 0 && !(st.st_mode & 022);
    ret->used_ns = (uint64_t)st.st_mtim.tv_sec * NS_PER_S + (uint64_t)st.st_mtim.tv_nsec;
    const void *text = arena_dup(a, b.p, b.n);
    r = text ? record_parse(a, slice_of(text, b.n), ret, e) : err_set(e, -ENOMEM, "too large");
    if (r == -ENOMEM || r == ERR_LIMIT) /* others may have filled the arena: no proof of damage */
        return err_wrap(e, -EBADMSG, "read the record of image %s", key);
    if (r < 0)
        return err_wrap(e, -EBADMSG, "the record of image %s is damaged (remove it by this ID)",
                        key);
    return 0;
}

/* ---- all of them ---- */

int record_keys(struct store *s, char (**ret)[IMAGE_KEY_MAX], size_t *ret_n)
{
    int fd = openat(s->cas, "image", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *d = fd < 0 ? NULL : fdopendir(fd);
    char(*keys)[IMAGE_KEY_MAX] = NULL;
    size_t n = 0, room = 0;
    struct dirent *entry;
    int r = 0;

    if (!d)
        return -errno;
    while ((entry = file_next_entry(d, &r))) {
        if (!image_key_valid(entry->d_name))
            continue;
        if (n == room)
            keys = xrealloc(keys, (room = room ? 2 * room : 64) * sizeof(*keys));
        snprintf(keys[n++], IMAGE_KEY_MAX, "%.71s", entry->d_name);
    }
    closedir(d);
    if (r < 0) {
        free(keys);
        return r;
    }
    *ret = keys;
    *ret_n = n;
    return 0;
}

/* Members of the group can put anything among the records, so only a failure of the machine says
 * nothing about the file. */
static bool is_damage(int code)
{
    return code != -EIO && code != -EMFILE && code != -ENFILE && code != -ENOMEM;
}

static int each_record(struct store *s, bool skip_damaged,
                       int (*see)(void *ctx, const struct image *m), void *ctx, struct err *e)
{
    cleanup_free char(*keys)[IMAGE_KEY_MAX] = NULL;
    struct arena a;
    size_t n;
    int r = record_keys(s, &keys, &n);

    if (r < 0)
        return err_set(e, r, "list the images");
    arena_init(&a, RECORD_ARENA_MAX);
    for (size_t i = 0; i < n && r == 0; i++) {
        struct image m;
        r = record_read(s, &a, keys[i], &m, e);
        if (r == 0)
            r = see(ctx, &m);
        else if (r == -ENOENT || (skip_damaged && is_damage(r))) /* removed meanwhile is good */
            r = 0;
        arena_reset(&a);
    }
    arena_deinit(&a);
    return r;
}

int record_each(struct store *s, int (*see)(void *ctx, const struct image *m), void *ctx,
                struct err *e)
{
    return each_record(s, false, see, ctx, e);
}

int store_each(struct store *s, int (*see)(void *ctx, const struct image *image), void *ctx,
               struct err *e)
{
    return each_record(s, true, see, ctx, e);
}

int store_list(struct store *s, struct arena *a, struct image **ret, size_t *ret_n, struct err *e)
{
    cleanup_free char(*keys)[IMAGE_KEY_MAX] = NULL;
    size_t n;
    int r = record_keys(s, &keys, &n);

    if (r < 0)
        return err_set(e, r, "list the images");
    *ret_n = 0;
    *ret = arena_alloc(a, n * sizeof(**ret));
    if (!*ret)
        return err_set(e, -ENOMEM, "%zu images", n);
    for (size_t i = 0; i < n; i++) {
        r = record_read(s, a, keys[i], &(*ret)[*ret_n], e);
        if (r < 0 && r != -ENOENT)
            return r;
        *ret_n += r == 0;
    }
    return 0;
}

int store_touch(struct store *s, const char *key)
{
    char path[BLOB_PATH_MAX];

    if (!image_key_valid(key))
        return -EINVAL;
    record_path(key, path);
    return utimensat(s->cas, path, NULL, 0) < 0 ? -errno : 0;
}
