/* Finding cosign's signatures of an image in its registry. */
#include "rkt/fetch/registry_internal.h"

#define REQUESTS_MAX 200 /* for one image. A signature takes two, and an image has a few. */

struct search {
    struct session *s;
    const char *digest;
    int requests, signatures;
};

/* Returns 1 with the document, 0 if the registry does not have it, or a negative code. A registry
 * without the referrers API refuses that request in one way or another. */
static int get(struct search *q, const char *kind, const char *reference, struct buf *out,
               struct err *e)
{
    struct http_download t;

    if (++q->requests > REQUESTS_MAX)
        return err_say(e, ERR_LIMIT, "the image has too many signatures and attachments");
    const int r =
        session_ask(q->s, kind, reference, strcmp(kind, "blobs") ? oci_accept : NULL, out, &t, e);
    if (r == ERR_NOT_FOUND || (r == ERR_NOT_TRUSTED && strcmp(kind, "referrers") == 0))
        return 0;
    return r < 0 ? r : 1;
}

static bool digest_of(const struct json *descriptor, char ret[static DIGEST_TEXT_MAX])
{
    const struct slice text = json_get_str(descriptor, "digest");

    return digest_valid(text) &&
           snprintf(ret, DIGEST_TEXT_MAX, "%.*s", (int)text.n, (const char *)text.p) > 0;
}

/* This and the next function return 1 for a good signature, 0 for none, or a negative code. No
 * digest of a document is checked, since only what a key has signed is believed. */
static int search_layers(struct search *q, const struct json *manifest, struct err *e)
{
    cleanup_buf struct buf content = {.max = OCI_DOCUMENT_MAX};
    char digest[DIGEST_TEXT_MAX];
    int r = 0;

    json_each (layer, json_get(manifest, "layers")) {
        if (r != 0 || !cosign_is_signature(layer) || !digest_of(layer, digest))
            continue;
        r = get(q, "blobs", digest, &content, e);
        q->signatures += r > 0;
        if (r > 0)
            r = cosign_signs(&q->s->arena, layer, buf_slice(&content), q->digest, q->s->at->keys);
    }
    return r;
}

/* NOLINTNEXTLINE(misc-no-recursion): an index is followed for one level. */
static int search_document(struct search *q, const char *kind, const char *reference, bool is_index,
                           struct err *e)
{
    cleanup_buf struct buf text = {.max = OCI_DOCUMENT_MAX};
    char digest[DIGEST_TEXT_MAX];
    struct json *v;
    int r = get(q, kind, reference, &text, e);

    if (r <= 0 || json_parse_object(&q->s->arena, buf_slice(&text), &v, NULL) < 0)
        return MIN(r, 0);
    if (!is_index)
        return search_layers(q, v, e);
    r = 0;
    json_each (item, json_get(v, "manifests"))
        if (r == 0 && digest_of(item, digest))
            r = search_document(q, "manifests", digest, false, e);
    return r;
}

/* cosign 2 tags its manifest. cosign 3 uses the referrers API, or else its tag schema (OCI
 * distribution 1.1, "Listing Referrers"). */
int session_check_signature(struct session *s, const char *digest, struct err *e)
{
    cleanup_free char *tag = xasprintf("sha256-%s", digest + DIGEST_HEX_AT);
    cleanup_free char *old_tag = xasprintf("%s.sig", tag);
    struct search q = {s, digest};
    const int r = search_document(&q, "manifests", old_tag, false, e)
                      ?: search_document(&q, "manifests", tag, true, e)
                             ?: search_document(&q, "referrers", digest, true, e);

    if (r != 0)
        return r < 0 ? err_wrap(e, r, "look for the image's signature") : 0;
    return err_say(e, ERR_NOT_TRUSTED,
                   q.signatures ? "no signature of %s in %s is by a key that is trusted for it"
                                : "%s has no signature in %s",
                   digest, s->server);
}
