/* ACIs by their names: discovery, keys, and what they are built on. */
#include "rkt/appc/types.h"
#include "rkt/fetch/discover.h"
#include "rkt/fetch/fetcher.h"
#include "rkt/fetch/keystore.h"
#include "rkt/fetch/review.h"

#define DEPENDENCIES_MAX 100 /* of one image, all levels together */

/* ---- keys ---- */

/* Offers the publisher's keys when nobody is trusted for the name yet. What goes wrong here is only
 * told: the signature's check says what follows from it. */
static int offer_keys(struct fetcher *f, const char *name, struct err *e)
{
    const struct rkt strict = review_rkt(f->rkt);
    const struct review how = {.prefix = name, .terminal_only = true, .out = stderr};
    cleanup_http_session struct http_session *h = NULL;
    struct trusted_keys keys;
    const char **urls;
    size_t n = 0;
    int r = keystore_find(f->rkt, &f->arena, name, &keys, e);

    if (r < 0 || keys.n)
        return r;
    r = download_open(&strict, &h, e);
    if (r == 0)
        r = review_discover(&strict, h, &f->arena, name, &urls, e);
    while (r == 0 && urls[n])
        n++;
    if (r == 0)
        r = review_add(&strict, h, urls, n, &how, e);
    if (r < 0)
        fetcher_note(f, false, "no keys for \"%s\": %s", name, e->msg);
    return 0;
}

/* ---- discovery ---- */

static int try_endpoint(struct fetcher *f, const char *template_, const char *name,
                        const struct ac_pairs *labels, char *ret_key, struct err *e)
{
    const struct aci_want w = {name, labels, !ac_pairs_get(labels, "version")};
    const char *image = discovery_render(&f->arena, template_, name, labels, "aci");
    const char *signature = discovery_render(&f->arena, template_, name, labels, "aci.asc");

    if (!image || !signature)
        return err_set(e, ERR_NOT_FOUND, "the template %s needs more labels", template_);
    if (strcmp(image, signature) == 0)
        signature = NULL; /* a template without {ext} */
    return aci_fetch_url(f, image, signature, &w, ret_key, e);
}

static int fetch_remote(struct fetcher *f, const char *name, const struct ac_pairs *labels,
                        char *ret_key, struct err *e)
{
    struct discovered found[DISCOVERY_TAGS_MAX];
    size_t n = 0;
    int r = fetcher_connect(f, e);

    if (r == 0 && wants_signature(f))
        r = offer_keys(f, name, e);
    fetcher_note(f, false, "searching for app image %s", name);
    if (r == 0)
        r = discover(f->rkt, f->http, &f->arena, "ac-discovery", name, found, &n, e);
    if (r < 0)
        return r;
    for (size_t i = 0; i < n; i++) {
        r = try_endpoint(f, found[i].target, name, labels, ret_key, e);
        if (r != ERR_NOT_FOUND && r != ERR_UNAVAILABLE)
            return r;
        fetcher_note(f, true, "%s", e->msg);
    }
    return r;
}

/* ---- in the store ---- */

static void find_key(struct fetcher *f, const char *name, const struct ac_pairs *labels,
                     unsigned first, char ret_key[static IMAGE_KEY_MAX])
{
    struct image image;
    struct arena a;

    arena_init(&a, FETCH_MEMORY_MAX);
    *ret_key = 0;
    if (store_find_first(f->store, &a, name, labels, first, &image, NULL) == 0)
        memcpy(ret_key, image.key, IMAGE_KEY_MAX);
    arena_deinit(&a);
}

/* An image says itself what it is called, and a member of the store's group may have let it in
 * without a signature: to root a name means what root has fetched, or has checked itself. */
static void find_local(struct fetcher *f, const char *name, const struct ac_pairs *labels,
                       char ret_key[static IMAGE_KEY_MAX], char ret_foreign[static IMAGE_KEY_MAX])
{
    unsigned first = wants_signature(f) ? FIND_SIGNED : 0;

    find_key(f, name, labels, first | (geteuid() == 0 ? FIND_ONLY_ROOTS : 0), ret_key);
    if (!*ret_key)
        find_key(f, name, labels, first, ret_foreign);
    if (*ret_foreign)
        fetcher_pass_over(f, name, ret_foreign);
}

/* A signature does not say that an image is the latest, and a member may have fetched an old one.
 * So unless a version is named, the publisher's site is asked before a member's copy is taken. */
int aci_fetch_name(struct fetcher *f, const char *name, const struct ac_pairs *labels,
                   char ret_key[static IMAGE_KEY_MAX], struct err *e)
{
    const char *version = ac_pairs_get(labels, "version");
    const bool site_first =
        f->want->policy != PULL_NEVER && (!version || strcmp(version, "latest") == 0);
    const struct aci_want w = {name, labels, .latest = false};
    char foreign[IMAGE_KEY_MAX] = "";
    struct memory known = {0};
    bool enough;

    if (f->want->policy != PULL_UPDATE)
        find_local(f, name, labels, known.key, foreign);
    if (*foreign && !site_first && aci_adopt(f, foreign, SLICE_EMPTY, &w, ret_key))
        return 0;
    int r = fetcher_may_use(f, name, &known, &enough, e);
    if (r == 0 && enough)
        memcpy(ret_key, known.key, IMAGE_KEY_MAX);
    else if (r == 0)
        r = fetch_remote(f, name, labels, ret_key, e);
    if (*foreign && site_first && (r == ERR_NOT_FOUND || r == ERR_UNAVAILABLE) &&
        aci_adopt(f, foreign, SLICE_EMPTY, &w, ret_key)) {
        fetcher_note(f, false, "using the copy that a member of the group has fetched: %s", e->msg);
        return 0;
    }
    return r;
}

/* ---- dependencies ---- */

struct todo {
    char keys[DEPENDENCIES_MAX + 1][IMAGE_KEY_MAX]; /* seen: each once, so that loops end */
    size_t n;
};

static int note_todo(struct todo *t, const char *key, struct err *e)
{
    for (size_t i = 0; i < t->n; i++)
        if (strcmp(t->keys[i], key) == 0)
            return 0;
    if (t->n == ARRAY_LEN(t->keys))
        return err_set(e, ERR_LIMIT, "the image is built on more than %d others", DEPENDENCIES_MAX);
    snprintf(t->keys[t->n++], IMAGE_KEY_MAX, "%s", key);
    return 0;
}

static int fetch_dependency(struct fetcher *f, const struct ac_dependency *d, char *ret_key,
                            struct err *e)
{
    struct ac_pairs labels = d->labels;
    struct image image;
    int r = 0;

    if (d->id && store_find_key(f->store, &f->arena, d->id, &image, NULL) == 0) {
        memcpy(ret_key, image.key, IMAGE_KEY_MAX);
        return 0;
    }
    if (!ac_pairs_get(&labels, "os"))
        r = ac_pairs_set(&f->arena, &labels, "os", ac_os());
    if (r == 0 && !ac_pairs_get(&labels, "arch"))
        r = ac_pairs_set(&f->arena, &labels, "arch", ac_arch());
    if (r == 0)
        r = aci_fetch_name(f, d->name, &labels, ret_key, e);
    /* The id may be longer than our keys, or shortened. */
    if (r == 0 && d->id && strncmp(d->id, ret_key, MIN(strlen(d->id), strlen(ret_key))) != 0)
        r = err_set(e, ERR_NOT_TRUSTED, "it is %s, and not %s as the image says", ret_key, d->id);
    return r < 0 ? err_wrap(e, r, "the image is built on %s", d->name) : 0;
}

static int fetch_level(struct fetcher *f, struct todo *todo, const char *key, struct err *e)
{
    char found[IMAGE_KEY_MAX];
    struct image image;
    int r = store_find_key(f->store, &f->arena, key, &image, e);

    for (size_t i = 0; r == 0 && i < image.manifest.ndependencies; i++) {
        r = fetch_dependency(f, &image.manifest.dependencies[i], found, e);
        if (r == 0)
            r = note_todo(todo, found, e);
    }
    return r;
}

int aci_fetch_dependencies(struct fetcher *f, const char *key, struct err *e)
{
    cleanup_free struct todo *todo = xcalloc(1, sizeof(*todo));
    const struct fetch_want *of_image = f->want;
    struct fetch_want w = *of_image;
    int r = note_todo(todo, key, e);

    w.signature = NULL; /* that was the image's */
    f->want = &w;
    for (size_t i = 0; r == 0 && i < todo->n; i++)
        r = fetch_level(f, todo, todo->keys[i], e);
    f->want = of_image;
    return r;
}
