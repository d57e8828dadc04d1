#include "rkt/cri/image/image_catalog.h"

#include "base/map.h"
#include "rkt/appc/types.h"
#include "rkt/cri/image/image_name.h"
#include "rkt/cri/image/images.h"
#include "rkt/fetch/keystore.h"

static char *copy(struct catalog *c, const char *text)
{
    return arena_dup(c->arena, text, strlen(text));
}

static const char *annotation(const struct image *record, const char *name)
{
    cleanup_free char *full = xasprintf("appc.io/docker/%s", name);

    return ac_pairs_get(&record->manifest.annotations, full);
}

/* An OCI image layout may give the tag separately from the name, or the whole name in place of the
 * tag. */
static int parse_record_name(const struct image *record, struct image_name *ret)
{
    const char *name = annotation(record, "originalname") ?: "", *tag = annotation(record, "tag");

    if (tag && strpbrk(tag, ":/"))
        return image_name_parse(tag, ret, NULL);
    if (!tag || strpbrk(strrchr(name, '/') ?: name, ":@"))
        return image_name_parse(name, ret, NULL);
    cleanup_free char *tagged = xasprintf("%s:%s", name, tag);
    return image_name_parse(tagged, ret, NULL);
}

static void set_names(struct catalog *c, struct catalog_record *r, const struct image *record)
{
    const char *digest =
        *record->repo_digest ? record->repo_digest : annotation(record, "manifesthash");
    struct image_name name;

    if (parse_record_name(record, &name) < 0)
        return;
    if (!name.has_digest && !record->untagged)
        r->tag = copy(c, name.full);
    /* Only an image that was pulled from a registry gets a repository digest. */
    if (!digest || !annotation(record, "registryurl"))
        return;
    cleanup_free char *full = xasprintf("%s@%s", name.repository, digest);
    r->digest = copy(c, name.has_digest ? name.full : full);
}

static void set_user(struct catalog *c, Cri__Image *image, const char *user)
{
    char *end;
    Cri__Int64Value uid = CRI__INT64_VALUE__INIT;

    errno = 0;
    uid.value = strtoll(user, &end, 10);
    /* A number that is no ID is looked up as a name, so it must not pass for a user other than
     * root. */
    if (*end || errno || uid.value < 0 || uid.value >= UINT32_MAX)
        image->username = copy(c, user);
    else
        image->uid = arena_dup(c->arena, &uid, sizeof(uid));
}

void catalog_init(struct catalog *c, struct arena *a)
{
    *c = (struct catalog){.arena = a, .list = CRI__LIST_IMAGES_RESPONSE__INIT};
}

/* Returns 1 if the trust policy allows the image or, where there is no policy, if a key that is
 * still trusted has signed it. Otherwise it returns 0 or a negative code. */
static int is_still_signed(const struct catalog *c, const struct image *record, struct err *e)
{
    const char *registry = annotation(record, "registryurl");
    const char *repository = annotation(record, "repository");

    if (c->policy)
        return image_policy_check(c->policy, origin_of(record), NULL) == 0;
    if (!c->trust || record->is_aci || !*record->signer || !registry || !repository)
        return 0;
    return keystore_trusts_cosign(c->trust, registry, repository, record->signer, e);
}

/* The only function that decides whether an image may run. pinned is the full digest that the pod
 * names, or NULL. */
static bool may_run(const struct catalog *c, const struct catalog_record *r, const char *pinned)
{
    return !c->trust || r->is_signed ||
           (!c->policy && pinned && r->digest && strcmp(r->digest, pinned) == 0);
}

int catalog_add(struct catalog *c, const struct image *record, struct err *e)
{
    const char *id = annotation(record, "imageid");
    struct catalog_record r = {.import_ns = record->import_ns}, **place = &c->records;
    Cri__Image image = CRI__IMAGE__INIT;

    if (!record->by_root || record->is_aci || !id || !digest_valid(slice_str(id)))
        return 0;
    const int is_signed =
        c->only_id && strcmp(id, c->only_id) != 0 ? 0 : is_still_signed(c, record, e);
    if (is_signed < 0)
        return is_signed;
    r.is_signed = is_signed;
    r.is_checked = *record->repo_digest;
    image.id = copy(c, id);
    /* The size is at least 1, because kubelet rejects a size of 0. */
    image.size = MAX(record->size, 1U);
    set_user(c, &image, record->manifest.app ? record->manifest.app->user : "0");
    r.image = arena_dup(c->arena, &image, sizeof(image));
    memcpy(r.key, record->key, sizeof(r.key));
    set_names(c, &r, record);
    while (*place && (*place)->import_ns <= r.import_ns)
        place = &(*place)->next;
    r.next = *place;
    *place = arena_dup(c->arena, &r, sizeof(r));
    return arena_failed(c->arena) ? ERR_LIMIT : 0;
}

static bool contains(char *const *names, size_t n, const char *name)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(names[i], name) == 0)
            return true;
    return false;
}

/* Returns the array with room for element n. Its capacity is n, rounded up to a power of two. */
static void *grow(struct catalog *c, void *array, size_t n)
{
    if (n & (n - 1))
        return array;
    void *larger = arena_alloc(c->arena, MAX(2 * n, 1U) * sizeof(void *));
    return larger && n ? memcpy(larger, array, n * sizeof(void *)) : larger;
}

static void add_name(struct catalog *c, char ***names, size_t *n, char *name)
{
    if (name && !contains(*names, *n, name) && (*names = grow(c, *names, *n)))
        (*names)[(*n)++] = name;
}

int catalog_finish(struct catalog *c)
{
    Cri__ListImagesResponse *list = &c->list;
    struct map newest; /* the newest record for each tag and each id */

    map_init(&newest, (uint64_t[2]){0, 0});
    for (struct catalog_record *r = c->records; r; r = r->next)
        if (r->tag)
            map_put(&newest, slice_str(r->tag), r);
    for (struct catalog_record *r = c->records; r && !arena_failed(c->arena); r = r->next) {
        const struct catalog_record *same = map_get(&newest, slice_str(r->image->id));
        if (same)
            r->image = same->image;
        else if ((list->images = grow(c, list->images, list->n_images)))
            list->images[list->n_images++] = r->image;
        map_put(&newest, slice_str(r->image->id), r);
        const struct catalog_record *owner = r->tag ? map_get(&newest, slice_str(r->tag)) : NULL;
        if (owner && strcmp(owner->image->id, r->image->id) == 0 && may_run(c, r, NULL))
            add_name(c, &r->image->repo_tags, &r->image->n_repo_tags, r->tag);
        if (may_run(c, r, r->digest))
            add_name(c, &r->image->repo_digests, &r->image->n_repo_digests, r->digest);
    }
    map_deinit(&newest);
    return arena_failed(c->arena) ? ERR_LIMIT : 0;
}

struct reading {
    struct catalog *catalog;
    struct err *e;
};

static int see_record(void *ctx, const struct image *record)
{
    const struct reading *reading = ctx;

    return catalog_add(reading->catalog, record, reading->e);
}

static int read_store(struct catalog *c, struct store *store, struct err *e)
{
    int r = c->trust ? image_policy_load(c->trust, c->arena, &c->policy, e) : 0;

    r = r ?: store_each(store, see_record, &(struct reading){c, e}, e) ?: catalog_finish(c);
    return r < 0 && arena_failed(c->arena) ? err_say(e, r, "the store has too many images") : r;
}

int catalog_read(struct catalog *c, struct store *store, struct arena *a, const struct rkt *trust,
                 struct err *e)
{
    catalog_init(c, a);
    c->trust = trust;
    return read_store(c, store, e);
}

static Cri__Image *find_id(const Cri__ListImagesResponse *list, const char *text)
{
    const size_t n = strlen(text), skipped = strchr(text, ':') ? 0 : DIGEST_HEX_AT;
    Cri__Image *found = NULL;

    if (skipped + n < DIGEST_HEX_AT + IMAGE_ID_DIGITS_MIN)
        return NULL;
    for (size_t i = 0; i < list->n_images; i++) {
        if (strncmp(list->images[i]->id + skipped, text, n) != 0)
            continue;
        if (found)
            return NULL;
        found = list->images[i];
    }
    return found;
}

/* Ids are matched before names, so that no image can take another's place by a name that looks like
 * an id. */
Cri__Image *catalog_find(const Cri__ListImagesResponse *list, const char *name)
{
    Cri__Image *by_id = find_id(list, name);
    struct image_name parsed;

    if (by_id || image_name_parse(name, &parsed, NULL) < 0)
        return by_id;
    for (size_t i = 0; i < list->n_images; i++) {
        Cri__Image *image = list->images[i];
        if (contains(image->repo_tags, image->n_repo_tags, parsed.full) ||
            contains(image->repo_digests, image->n_repo_digests, parsed.full))
            return image;
    }
    return NULL;
}

/* Other records may claim the same configuration for wrong layers, which rendering would refuse. So
 * one that a pull has checked comes first, and then the oldest. */
static struct catalog_record *choose_record(const struct catalog *c, const Cri__Image *image,
                                            const char *pinned)
{
    struct catalog_record *chosen = NULL;

    for (struct catalog_record *it = c->records; it; it = it->next)
        if (it->image == image && may_run(c, it, pinned) &&
            (!chosen || (it->is_checked && !chosen->is_checked)))
            chosen = it;
    return chosen;
}

/* Adapts an image's manifest to Kubernetes. Its ports are dropped, since they are unused and could
 * fill a pod's manifest. Its os and arch become this machine's, since many images name the machine
 * that built them, and the kernel decides whether a program runs. */
static int fit_for_kubernetes(struct arena *a, struct image_manifest *m, struct err *e)
{
    const int r = ac_pairs_set(a, &m->labels, "os", ac_os())
                      ?: ac_pairs_set(a, &m->labels, "arch", ac_arch());

    if (m->app)
        m->app->nports = 0;
    return r < 0 ? err_set(e, r, "read the image's manifest") : 0;
}

int images_resolve(const struct cri *cri, struct store *store, struct arena *a,
                   const Cri__ImageSpec *spec, struct container_image *ret, struct err *e)
{
    /* kubelet gives the image's id, and beside it the name that the pod has for it. */
    const char *named = *spec->user_specified_image ? spec->user_specified_image : spec->image;
    struct image_name parsed;
    const char *pinned =
        image_name_parse(named, &parsed, NULL) == 0 && parsed.has_digest ? parsed.full : NULL;
    struct catalog c;

    catalog_init(&c, a);
    c.trust = images_trust(cri);
    c.only_id = digest_valid(slice_str(spec->image)) ? spec->image : NULL;
    int r = read_store(&c, store, e);
    if (r < 0)
        return r;
    const Cri__Image *image = catalog_find(&c.list, spec->image);
    for (const struct catalog_record *it = c.records; it; it = it->next)
        if (strcmp(it->key, spec->image) == 0) /* the ID that `rkt fetch --full` prints */
            image = it->image;
    if (image && !choose_record(&c, image, pinned))
        return err_say(e, ERR_NOT_TRUSTED,
                       "'%.200s' is signed by no key that is trusted for it, and the %s does not "
                       "name it by its digest",
                       named, c.policy ? "trust policy" : "pod");
    /* The record is read from the store again, so it is checked again that root owns it. */
    for (struct catalog_record *it; image && (it = choose_record(&c, image, pinned));) {
        it->image = NULL;
        r = store_find_key(store, a, it->key, &ret->image, e);
        if (r == -ENOENT || (r == 0 && !ret->image.by_root))
            continue;
        ret->id = image->id;
        ret->ref = image->n_repo_digests ? image->repo_digests[0] : ret->id;
        ret->name = image->n_repo_tags ? image->repo_tags[0] : ret->ref;
        r = r < 0 ? r : fit_for_kubernetes(a, &ret->image.manifest, e);
        return r < 0 ? r : store_resolve(store, a, &ret->image, e);
    }
    return err_say(e, CRI_NOT_FOUND, "there is no image '%.200s'", spec->image);
}
