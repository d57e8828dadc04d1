#include "rkt/fetch/layered.h"

#include "rkt/appc/types.h"
#include "rkt/pack/hash.h"

#define MEMORY_MAX  ((size_t)64 << 20) /* documents, as trees */
#define INDEXES_MAX 3                  /* an index may hold indexes; nobody nests deeper */

struct adding {
    struct store *s;
    const struct pieces *p;
    struct arena arena;
    struct docker_source *from;
    struct oci_document manifest;
    struct arena *keep; /* for documents, or NULL */
    struct documents *documents;
    bool
        only_find; /* the record may be there already; if it is as good as ours, it is left alone */
};

int layered_check(const struct oci_descriptor *d, struct slice bytes, struct err *e)
{
    char digest[DIGEST_TEXT_MAX];

    hash_once(hash_kind_of(d->digest), bytes, digest);
    if (strcmp(digest, d->digest) != 0)
        return err_set(e, ERR_MALFORMED, "the digest is %s, and not %s as expected", digest,
                       d->digest);
    return 0;
}

static int keep_document(struct adding *g, struct slice text, struct err *e)
{
    struct documents *d = g->documents;

    if (!d || d->n == IMAGE_DOCUMENTS_MAX)
        return 0;
    d->v[d->n] = slice_of(arena_dup(g->keep, text.p, text.n), text.n);
    return d->v[d->n++].p ? 0 : err_set(e, -ENOMEM, "keep the image's documents");
}

/* A document, checked, in the arena. */
static int take_document(struct adding *g, const struct oci_descriptor *d, bool is_manifest,
                         struct slice *ret, struct err *e)
{
    cleanup_buf struct buf text;

    buf_init(&text, OCI_DOCUMENT_MAX);
    int r = g->p->document(g->p->ctx, d, is_manifest, &text, e);
    if (r == 0)
        r = layered_check(d, buf_slice(&text), e);
    if (r < 0)
        return err_wrap(e, r, "%s",
                        is_manifest ? "the image's manifest" : "the image's configuration");
    *ret = slice_of(arena_dup(&g->arena, text.p, text.n), text.n);
    return ret->p ? keep_document(g, *ret, e) : err_set(e, -ENOMEM, "read the image's documents");
}

/* An entry without a platform is for any machine. */
static int choose_any(const struct oci_document *index, const struct oci_descriptor **ret)
{
    for (size_t i = 0; i < index->nitems; i++) {
        *ret = &index->items[i];
        if (!(*ret)->os && !(*ret)->arch)
            return 0;
    }
    return ERR_NOT_FOUND;
}

/* Through indexes to the manifest for this machine. */
static int find_manifest(struct adding *g, struct slice text, const char *media_type, struct err *e)
{
    const struct oci_descriptor *chosen;

    for (int i = 0; i <= INDEXES_MAX; i++) {
        int r = oci_parse(&g->arena, text, media_type, &g->manifest, e);
        if (r < 0 || !g->manifest.is_index)
            return r;
        /* Go's word for 32-bit ARM has variants; ours says which is meant. */
        const char *variant = strcmp(ac_arch(), "armv6l") == 0   ? "v6"
                              : strcmp(ac_arch(), "armv7l") == 0 ? "v7"
                                                                 : NULL;
        r = oci_choose(&g->manifest, ac_os(), ac_go_arch(), variant, &chosen, e);
        if (r == ERR_NOT_FOUND)
            r = choose_any(&g->manifest, &chosen);
        if (r == 0)
            r = take_document(g, chosen, true, &text, e);
        if (r < 0)
            return r;
        g->from->manifest_hash = chosen->digest;
        media_type = chosen->media_type;
    }
    return err_set(e, ERR_MALFORMED, "the image's index leads only to other indexes");
}

static bool is_among(const struct layer *layers, size_t n, const char *digest)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(layers[i].digest, digest) == 0)
            return true;
    return false;
}

/* Asks for what is not here yet; a layer that an image has twice, once. */
static int take_layers(struct adding *g, const struct layer *layers, size_t n, struct err *e)
{
    cleanup_free struct layer *missing = xcalloc(n + 1, sizeof(*missing));
    size_t count = 0;

    for (size_t i = 0; i < n; i++)
        if (!blob_exists(g->s, layers[i].digest) && !is_among(missing, count, layers[i].digest))
            missing[count++] = layers[i];
    return count ? g->p->layers(g->p->ctx, g->s, missing, count, e) : 0;
}

/* An image without layers gets an empty one, since a record without layers is that of an ACI. */
static int add_empty_layer(struct store *s, struct layer *ret, struct err *e)
{
    struct blob_writer *w;
    const int r = blob_begin(s, NULL, &w, NULL, e) ?: blob_commit(w, ret->digest, e);

    memcpy(ret->diff_id, ret->digest, sizeof ret->diff_id);
    return r;
}

static int add_manifest(struct adding *g, bool latest, char *ret_key, struct err *e)
{
    size_t n = g->manifest.nitems;
    cleanup_free struct layer *layers = xcalloc(n + 1, sizeof(*layers));
    struct image_manifest m;
    struct json *config;
    struct slice text;
    int r = take_document(g, &g->manifest.config, false, &text, e);

    if (r < 0)
        return r;
    g->from->image_id = g->manifest.config.digest;
    r = json_parse(&g->arena, text, &config, e);
    if (r < 0)
        return err_wrap(e, r, "the image's configuration");
    for (size_t i = 0; i < n; i++) {
        snprintf(layers[i].digest, sizeof(layers[i].digest), "%s", g->manifest.items[i].digest);
        layers[i].size = g->manifest.items[i].size;
    }
    r = oci_diff_ids(config, layers, n, e);
    if (r == 0)
        r = docker_to_manifest(&g->arena, text, g->from, &m, e);
    if (r == 0)
        r = n ? take_layers(g, layers, n, e) : add_empty_layer(g->s, &layers[n++], e);
    if (r == 0 && g->only_find)
        r = store_layers_key(&m, layers, n, ret_key, e);
    if (r < 0 || (g->only_find && store_has_own(g->s, ret_key)))
        return r;
    return store_add_layers(g->s, &m, layers, n, latest, ret_key, e);
}

static int add_image(struct adding *g, struct slice top, const char *media_type, bool latest,
                     char *ret_key, struct err *e)
{
    char digest[DIGEST_TEXT_MAX];

    hash_once(HASH_SHA256, top, digest);
    g->from->manifest_hash = digest;
    arena_init(&g->arena, MEMORY_MAX);
    int r = keep_document(g, top, e);
    if (r == 0)
        r = find_manifest(g, top, media_type, e);
    if (r == 0)
        r = add_manifest(g, latest, ret_key, e);
    arena_deinit(&g->arena);
    return r;
}

int layered_add(struct store *s, const struct pieces *p, struct slice top, const char *media_type,
                struct docker_source *from, bool latest, struct arena *a,
                struct documents *ret_documents, char ret_key[static IMAGE_KEY_MAX], struct err *e)
{
    struct adding g = {.s = s, .p = p, .from = from, .keep = a, .documents = ret_documents};

    if (ret_documents)
        ret_documents->n = 0;
    return add_image(&g, top, media_type, latest, ret_key, e);
}

/* ---- from what was kept ---- */

static const struct slice *find_document(const struct documents *d, const char *digest)
{
    char found[DIGEST_TEXT_MAX];

    for (size_t i = 0; i < d->n; i++) {
        hash_once(hash_kind_of(digest), d->v[i], found);
        if (strcmp(found, digest) == 0)
            return &d->v[i];
    }
    return NULL;
}

static int kept_document(void *ctx, const struct oci_descriptor *d, bool is_manifest,
                         struct buf *out, struct err *e)
{
    const struct documents *const *kept = ctx;
    const struct slice *text = find_document(*kept, d->digest);

    return text ? buf_append_slice(out, *text) : -ENOENT;
}

static int no_layers(void *ctx, struct store *s, const struct layer *layers, size_t n,
                     struct err *e)
{
    return -ENOENT;
}

int layered_find(struct store *s, const struct documents *documents, const char *digest,
                 struct docker_source *from, bool latest, char ret_key[static IMAGE_KEY_MAX])
{
    const struct pieces pieces = {&documents, kept_document, no_layers};
    struct adding g = {.s = s, .p = &pieces, .from = from, .only_find = true};
    const struct slice *top = find_document(documents, digest);

    return top ? add_image(&g, *top, NULL, latest, ret_key, NULL) : -ENOENT;
}
