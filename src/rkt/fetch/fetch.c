#include "rkt/fetch/fetch.h"

#include <sys/stat.h>

#include "rkt/appc/types.h"
#include "rkt/fetch/fetcher.h"
#include "rkt/fetch/image_policy.h"
#include "rkt/fetch/keystore.h"
#include "rkt/fetch/registry.h"

static int fetch_key(struct fetcher *f, const struct ref *ref, char *ret_key, struct err *e)
{
    struct image image;
    int r = store_find_key(f->store, &f->arena, ref->text, &image, e);

    if (r == 0)
        memcpy(ret_key, image.key, IMAGE_KEY_MAX);
    return r;
}

/* Decides what vouches for an image of layers. Its digest does, if the user has it from the
 * publisher. Otherwise one of *keys has to have signed it, and the caller frees them in any case.
 */
static int need_trust(struct fetcher *f, const struct ref *ref, struct cosign_keys *keys,
                      struct err *e)
{
    if (f->policy)
        return image_policy_keys(f->policy,
                                 (struct origin){.registry = slice_str(ref->registry),
                                                 .repository = slice_str(ref->repository)},
                                 keys, e);
    if (!wants_signature(f) || ref->digest)
        return 0;
    if (ref->kind == REF_OCI)
        return err_set(
            e, ERR_NOT_TRUSTED,
            "signature verification for oci images is not supported (try "
            "--insecure-options=image), or name the digest you expect: oci:PATH@sha256:HEX");
    const int r = keystore_load_cosign(f->rkt, &f->arena, ref->registry, ref->repository, keys, e);
    if (r < 0 || keys->n)
        return r;
    if (!f->want) /* A server that requires trust has no option that would skip the check. */
        return err_say(e, REGISTRY_NOT_SIGNED,
                       "no key is trusted for %s/%s: add one with rkt trust, or name the image by "
                       "its digest",
                       ref->registry, ref->repository);
    return err_set(
        e, ERR_NOT_TRUSTED,
        "signature verification for docker images is not supported (try --insecure-options=image) "
        "until rkt trust has a cosign key for the name; or name the digest you expect: "
        "%s@sha256:HEX",
        ref->text);
}

/* Root's own record of a manifest with that digest: what there is of images that were fetched
 * before documents were kept. */
static bool is_roots_word(struct fetcher *f, const char *key, const char *digest)
{
    struct image image;

    if (store_find_key(f->store, &f->arena, key, &image, NULL) < 0 || !image.by_root ||
        image.is_aci)
        return false;
    const char *hash = ac_pairs_get(&image.manifest.annotations, "appc.io/docker/manifesthash");
    return hash && strcmp(hash, digest) == 0;
}

/* What is remembered of a digest counts only when the digest says the same. */
static void check_digest(struct fetcher *f, const struct ref *ref, struct memory *known)
{
    char key[IMAGE_KEY_MAX];

    if (registry_find(f->store, ref, &known->documents, key) == 0)
        memcpy(known->key, key, IMAGE_KEY_MAX);
    else if (!*known->key || !is_roots_word(f, known->key, ref->digest))
        *known->key = 0;
    known->fresh_until_s = UINT64_MAX; /* what it names does not change */
}

/* The youngest image that root has fetched by these words, when there is no note that root can
 * believe: each record says what it was called. */
static void recall_roots(struct fetcher *f, const struct ref *ref, struct memory *known)
{
    cleanup_free char *long_name = xasprintf("%s/%s", ref->registry, ref->repository);
    struct ac_pair tag = {"version", ref->tag};
    const struct ac_pairs labels = {&tag, 1};
    char name[AC_NAME_MAX];
    struct image image;

    if (geteuid() != 0 || ac_identifier_from(slice_str(long_name), name) < 0 ||
        store_find_first(f->store, &f->arena, name, &labels, FIND_ONLY_ROOTS, &image, NULL) < 0)
        return;
    const char *said = ac_pairs_get(&image.manifest.annotations, "appc.io/docker/originalname");
    if (said && strcmp(said, ref->text + strlen("docker://")) == 0)
        memcpy(known->key, image.key, IMAGE_KEY_MAX);
}

/* known is what was remembered of the reference. */
static int ask_registry(struct fetcher *f, const struct ref *ref,
                        const struct registry_endpoint *at, struct memory *known, char *ret_key,
                        char *ret_digest, struct err *e)
{
    int r = registry_fetch(f->rkt, f->http, at, f->store, ref, &f->arena, &known->documents,
                           ret_key, ret_digest, e);

    if (r < 0)
        return r;
    known->version = NULL;
    known->fresh_until_s = 0;
    memcpy(known->key, ret_key, IMAGE_KEY_MAX);
    return fetcher_remember(f, ref->text, known, e);
}

/* The registry may have a signature that the stored image was fetched without. */
static void forget_if_refused(struct fetcher *f, struct memory *known)
{
    struct image image;

    if (f->policy && *known->key && f->want->policy != PULL_NEVER &&
        store_find_key(f->store, &f->arena, known->key, &image, NULL) == 0 &&
        image_policy_check(f->policy, origin_of(&image), NULL) < 0)
        *known->key = 0;
}

static int fetch_docker(struct fetcher *f, const struct ref *ref, char *ret_key, struct err *e)
{
    __attribute__((cleanup(cosign_keys_free))) struct cosign_keys keys = {0};
    struct memory known;
    bool enough;
    int r = image_policy_load(f->rkt, &f->arena, &f->policy, e);

    if (r < 0)
        return r;
    fetcher_recall(f, ref->text, &known);
    if (ref->digest)
        check_digest(f, ref, &known);
    else if (!*known.key)
        recall_roots(f, ref, &known);
    forget_if_refused(f, &known);
    r = fetcher_may_use(f, ref->text, &known, &enough, e);
    memcpy(ret_key, known.key, IMAGE_KEY_MAX);
    if (r < 0 || enough)
        return r;
    r = need_trust(f, ref, &keys, e);
    if (r == 0)
        r = fetcher_connect(f, e);
    if (r < 0)
        return r;
    fetcher_note(f, false, "remote fetching from URL \"%s\"", ref->text);
    const struct registry_endpoint at = {.auth = registry_find_auth(&f->config, ref->registry),
                                         .keys = keys.n ? &keys : NULL,
                                         .policy = f->policy};
    char digest[DIGEST_TEXT_MAX];
    return ask_registry(f, ref, &at, &known, ret_key, digest, e);
}

static int fetch_oci(struct fetcher *f, const struct ref *ref, char *ret_key, struct err *e)
{
    int r = need_trust(f, ref, NULL, e);

    return r < 0 ? r : layout_fetch(f, ref, ret_key, e);
}

static int fetch_file(struct fetcher *f, const struct ref *ref, char *ret_key, struct err *e)
{
    return aci_fetch_file(f, ref->text, ret_key, e);
}

static int fetch_url(struct fetcher *f, const struct ref *ref, char *ret_key, struct err *e)
{
    const struct aci_want any = {0};

    return aci_fetch_url(f, ref->text, NULL, &any, ret_key, e);
}

static int fetch_name(struct fetcher *f, const struct ref *ref, char *ret_key, struct err *e)
{
    return aci_fetch_name(f, ref->text, &ref->labels, ret_key, e);
}

/* The most likely mistake of somebody who knows Docker is to leave the scheme out. */
static void suggest_registry(struct fetcher *f, const char *text)
{
    cleanup_free char *other = xasprintf("docker://%s", text);
    struct ref ref;

    if (!f->foreign.name && ref_parse(&f->arena, other, false, &ref, NULL) == 0)
        fetcher_note(f, false,
                     "\"%s\" is taken for the name of an ACI; an image in a registry is written %s",
                     text, other);
}

static int run(struct fetcher *f, const char *text, char *ret_key, struct err *e)
{
    static int (*const kinds[])(struct fetcher *, const struct ref *, char *, struct err *) = {
        [REF_KEY] = fetch_key,   [REF_FILE] = fetch_file,     [REF_URL] = fetch_url,
        [REF_NAME] = fetch_name, [REF_DOCKER] = fetch_docker, [REF_OCI] = fetch_oci,
    };
    struct stat st;
    struct ref ref;
    bool is_file = stat(text, &st) == 0 && S_ISREG(st.st_mode);
    int r = ref_parse(&f->arena, text, is_file, &ref, e);

    if (r < 0) {
        if (strncmp(text, "sha512-", strlen("sha512-")) != 0)
            suggest_registry(f, text);
        return err_wrap(e, r, "'%.200s'", text);
    }
    r = kinds[ref.kind](f, &ref, ret_key, e);
    if (r < 0 && r != ERR_NOT_TRUSTED && ref.kind == REF_NAME)
        suggest_registry(f, text);
    if (r == 0 && f->want->dependencies)
        r = aci_fetch_dependencies(f, ret_key, e);
    return r;
}

int fetch_image(const struct rkt *r, struct store *s, const char *ref, const struct fetch_want *w,
                char ret_key[static IMAGE_KEY_MAX], struct err *e)
{
    struct fetcher f = {.rkt = r, .store = s, .want = w};

    arena_init(&f.arena, FETCH_MEMORY_MAX);
    int result = run(&f, ref, ret_key, e);
    if (result < 0 && f.foreign.name)
        fetcher_note(&f, false,
                     "somebody else than root has fetched \"%s\": fetch it as root, or name it by "
                     "its ID, %s",
                     f.foreign.name, f.foreign.key);
    http_session_free(f.http);
    config_free(&f.config);
    arena_deinit(&f.arena);
    return result;
}

int fetch_from(const struct rkt *r, struct store *s, const struct ref *ref,
               const struct registry_endpoint *at, char ret_key[static IMAGE_KEY_MAX],
               char ret_digest[static DIGEST_TEXT_MAX], struct err *e)
{
    __attribute__((cleanup(cosign_keys_free))) struct cosign_keys keys = {0};
    struct fetcher f = {.rkt = r, .store = s};
    struct registry_endpoint checked = *at;
    struct memory known;

    arena_init(&f.arena, FETCH_MEMORY_MAX);
    fetcher_recall(&f, ref->text, &known);
    int result = image_policy_load(r, &f.arena, &f.policy, e);
    result = result ?: need_trust(&f, ref, &keys, e)
                     ?: download_open_with(r, &at->connection, &f.arena, &f.http, e);
    checked.policy = f.policy;
    checked.keys = keys.n ? &keys : NULL;
    if (result == 0)
        result = ask_registry(&f, ref, &checked, &known, ret_key, ret_digest, e);
    http_session_free(f.http);
    arena_deinit(&f.arena);
    return result;
}
