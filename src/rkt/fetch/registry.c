#include "rkt/fetch/registry.h"

#include "rkt/fetch/image_policy.h"
#include "rkt/fetch/registry_internal.h"

#define SESSION_MEMORY_MAX ((size_t)64 << 20)

/* ---- requests ---- */

char *session_url(const struct session *s, const char *kind, const char *reference)
{
    const char *query = strchr(reference, '?');

    if (s->at->ns && !(query && strstr(query, "ns=")))
        return xasprintf("%s/%s/%s/%s%cns=%s", s->at->mirror, s->ref->repository, kind, reference,
                         query ? '&' : '?', s->at->ns);
    if (s->at->mirror)
        return xasprintf("%s/%s/%s/%s", s->at->mirror, s->ref->repository, kind, reference);
    return xasprintf("%s://%s/v2/%s/%s/%s", s->scheme, s->ref->registry, s->ref->repository, kind,
                     reference);
}

/* The registry's own words, made fit for a terminal. */
static int explain(struct session *s, const struct http_download *t, struct err *e)
{
    struct json *v = NULL;
    char text[200] = "";

    if (t->problem && json_parse(&s->arena, slice_str(t->problem), &v, NULL) == 0) {
        const struct json *errors = json_get(v, "errors");
        struct slice m = json_get_str(errors ? errors->first : NULL, "message");
        for (size_t i = 0; i < m.n && i + 1 < sizeof(text); i++)
            text[i] = (char)(m.p[i] < ' ' || m.p[i] > '~' ? '?' : m.p[i]);
    }
    return err_set(e, t->status == 404 ? ERR_NOT_FOUND : ERR_NOT_TRUSTED,
                   "%s has no such image for us: %s (HTTP status %ld)", s->server,
                   text[0] ? text : "it does not say why", t->status);
}

int session_ask(struct session *s, const char *kind, const char *reference, const char *accept,
                struct buf *out, struct http_download *t, struct err *e)
{
    cleanup_free char *url = session_url(s, kind, reference);

    for (int round = 0;; round++) {
        buf_clear(out);
        *t = (struct http_download){.url = url,
                                    .accept = accept,
                                    .authorization = s->authorization ?: s->at->authorization,
                                    .secret_headers = s->at->headers,
                                    .tries = accept ? s->at->tries : 0,
                                    .any_status = true,
                                    .arena = &s->arena};
        int r = download_get(s->http, t, out, e);
        if (r < 0)
            return r;
        if (t->status == 200)
            return 0;
        if (t->status != 401 || round == 2)
            return t->status == 429 || t->status >= 500 ? download_status_error(t, e)
                                                        : explain(s, t, e);
        r = session_authorize(s, t->challenge, e);
        if (r < 0)
            return r;
    }
}

/* The first request also finds out whether the registry speaks TLS, when the user lets it choose.
 */
static int ask_manifest(struct session *s, const char *reference, struct buf *out,
                        struct http_download *t, struct err *e)
{
    s->scheme = "https";
    int r = session_ask(s, "manifests", reference, oci_accept, out, t, e);

    if (r == 0 || s->at->mirror || !download_found_no_tls(t) || !(s->rkt->insecure & INSECURE_HTTP))
        return r;
    s->scheme = "http";
    return session_ask(s, "manifests", reference, oci_accept, out, t, e);
}

static int get_document(void *ctx, const struct oci_descriptor *d, bool is_manifest,
                        struct buf *out, struct err *e)
{
    struct http_download t;

    return session_ask(ctx, is_manifest ? "manifests" : "blobs", d->digest,
                       is_manifest ? oci_accept : NULL, out, &t, e);
}

/* ---- an image ---- */

static struct docker_source source_of(const struct ref *ref)
{
    return (struct docker_source){.original = ref->text + strlen("docker://"),
                                  .registry = ref->registry,
                                  .repository = ref->repository,
                                  .tag = ref->tag};
}

static bool is_latest(const struct ref *ref)
{
    return ref->tag && strcmp(ref->tag, "latest") == 0;
}

int registry_find(struct store *s, const struct ref *ref, const struct documents *documents,
                  char ret_key[static IMAGE_KEY_MAX])
{
    struct docker_source from = source_of(ref);

    return layered_find(s, documents, ref->digest, &from, is_latest(ref), ret_key);
}

/* This spares the download of an image that could not start. */
static int check_trust(struct session *s, const char *digest, struct err *e)
{
    cleanup_free char *name = xasprintf("%s/%s", s->ref->registry, s->ref->repository);
    const struct origin image = {slice_str(name), .registry = slice_str(s->ref->registry),
                                 .repository = slice_str(s->ref->repository),
                                 .pulled = slice_str(digest)};
    struct err why = {0};

    if (s->at->policy && image_policy_check(s->at->policy, image, &why) == 0)
        return 0;
    if (s->at->keys)
        return session_check_signature(s, digest, e);
    return s->at->policy ? err_say(e, REGISTRY_NOT_SIGNED, "%s", why.msg) : 0;
}

static int fetch_image_of(struct session *s, struct store *store, struct arena *a,
                          struct documents *documents, char *ret_key, char *digest, struct err *e)
{
    const struct pieces pieces = {s, get_document, session_get_layers};
    const char *wanted = s->ref->digest ?: s->at->digest;
    struct docker_source from = source_of(s->ref);
    cleanup_buf struct buf manifest;
    struct http_download t;

    buf_init(&manifest, OCI_DOCUMENT_MAX);
    int r = ask_manifest(s, wanted ?: s->ref->tag, &manifest, &t, e);
    if (r < 0)
        return r;
    hash_once(hash_kind_of(wanted), buf_slice(&manifest), digest);
    if (wanted && strcmp(digest, wanted) != 0)
        return err_set(e, ERR_MALFORMED, "%s sent the manifest %s, and not %s that was asked for",
                       s->server, digest, wanted);
    r = check_trust(s, digest, e);
    if (r < 0)
        return r;
    if (layered_find(store, documents, digest, &from, is_latest(s->ref), ret_key) == 0)
        return 0;
    return layered_add(store, &pieces, buf_slice(&manifest), t.type, &from, is_latest(s->ref), a,
                       documents, ret_key, e);
}

/* Only root's word counts for a signature. */
static int record_signer(struct session *s, struct store *store, const char *key, struct err *e)
{
    struct image image;
    const int r = store_find_key(store, &s->arena, key, &image, e);

    if (r < 0 || geteuid() != 0 || !image.by_root ||
        strcmp(image.signer, s->signer->fingerprint) == 0)
        return r;
    image.is_signed = true;
    snprintf(image.signer, sizeof(image.signer), "%s", s->signer->fingerprint);
    return store_update(store, &image, e);
}

/* A policy may list an index, whose digest the image's manifest lacks. */
static int record_digest(struct session *s, struct store *store, const char *key,
                         const char *digest, struct err *e)
{
    struct image image;
    const int r = store_find_key(store, &s->arena, key, &image, e);

    if (r < 0 || geteuid() != 0 || !image.by_root || strcmp(image.repo_digest, digest) == 0)
        return r;
    snprintf(image.repo_digest, sizeof(image.repo_digest), "%s", digest);
    return store_update(store, &image, e);
}

static void session_deinit(struct session *s)
{
    session_forget(s);
    arena_reset_wipe(&s->arena);
    arena_deinit(&s->arena);
}

int registry_resolve(const struct rkt *r, const struct registry_endpoint *at, const struct ref *ref,
                     char ret_digest[static DIGEST_TEXT_MAX], struct err *e)
{
    struct session s = {.rkt = r, .ref = ref, .at = at, .server = at->mirror ?: ref->registry};
    cleanup_buf struct buf manifest = {.max = OCI_DOCUMENT_MAX};
    struct http_download t;

    arena_init(&s.arena, SESSION_MEMORY_MAX);
    int result = download_open_with(r, &at->connection, &s.arena, &s.http, e);
    result = result ?: ask_manifest(&s, ref->tag, &manifest, &t, e);
    result =
        result ?: oci_parse(&s.arena, buf_slice(&manifest), t.type, &(struct oci_document){0}, e);
    if (result == 0)
        hash_once(HASH_SHA256, buf_slice(&manifest), ret_digest);
    http_session_free(s.http);
    session_deinit(&s);
    return result;
}

int registry_fetch(const struct rkt *r, struct http_session *h, const struct registry_endpoint *at,
                   struct store *store, const struct ref *ref, struct arena *a,
                   struct documents *documents, char ret_key[static IMAGE_KEY_MAX],
                   char ret_digest[static DIGEST_TEXT_MAX], struct err *e)
{
    struct session s = {
        .rkt = r, .http = h, .ref = ref, .at = at, .server = at->mirror ?: ref->registry};

    arena_init(&s.arena, SESSION_MEMORY_MAX);
    int result = fetch_image_of(&s, store, a, documents, ret_key, ret_digest, e);
    if (result == 0 && s.signer)
        result = record_signer(&s, store, ret_key, e);
    if (result == 0 && at->policy)
        result = record_digest(&s, store, ret_key, ret_digest, e);
    session_deinit(&s);
    return result;
}
