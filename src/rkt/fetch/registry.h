/*
 * registry: images from a registry that speaks Docker's protocol, version 2 (OCI distribution).
 */
#ifndef RKT_FETCH_REGISTRY_H
#define RKT_FETCH_REGISTRY_H

#include "rkt/fetch/config.h"
#include "rkt/fetch/cosign.h"
#include "rkt/fetch/download.h"
#include "rkt/fetch/layered.h"
#include "rkt/fetch/reference.h"
#include "rkt/store/store.h"

/* No trusted key has signed the image. ERR_NOT_TRUSTED means that the registry refuses us. */
#define REGISTRY_NOT_SIGNED (-EKEYREJECTED)

/* Where an image is asked for, and with which credentials. Every member may be NULL. */
struct registry_endpoint {
    const char *mirror; /* The root of an API to ask instead, such as "https://HOST/v2". */
    const char *ns;     /* The registry that the mirror stands in for. */
    const char *digest; /* What another endpoint has resolved the image's tag to. */
    struct download_conf connection;
    unsigned tries;             /* For a manifest, as in struct http_download. */
    const char *const *headers; /* "Name: value". They follow no redirect to another server. */
    const char *authorization;  /* That header's value, until the server asks for another. */
    const struct auth *auth;    /* AUTH_BASIC, or AUTH_OAUTH for a token of the registry itself */
    const char *refresh_token;  /* is exchanged for tokens (OAuth 2, RFC 6749 section 6) */
    bool is_pull_secret;        /* The credentials are not from auth.d. */
    bool is_for_kubernetes;     /* Credentials in auth.d would serve every pod of the node. */
    const struct cosign_keys *keys;  /* One of them has to have signed the image. */
    const struct tpm_policy *policy; /* An image that it lists needs no signature. */
    /* Narrows --insecure-options=http: whether a token service may be asked at this http URL. */
    bool (*may_be_plain)(const struct registry_endpoint *at, const char *url);
};

/* Credentials for a registry, under whichever of its names they are, or NULL. */
const struct auth *registry_find_auth(const struct config *c, const char *registry);

/* Brings the image into the store; layers that are there are not asked for. ref: of kind
 * REF_DOCKER. documents: those that an earlier fetch has left, or none: when the first is still the
 * registry's, nothing else is fetched. Then those of the image, in the arena. ret_digest is that
 * of the first document. Root's record of the image names the one of at->keys that has signed it.
 */
int registry_fetch(const struct rkt *r, struct http_session *h, const struct registry_endpoint *at,
                   struct store *s, const struct ref *ref, struct arena *a,
                   struct documents *documents, char ret_key[static IMAGE_KEY_MAX],
                   char ret_digest[static DIGEST_TEXT_MAX], struct err *e);
/* Asks only for the digest of the index or manifest that ref's tag names. */
int registry_resolve(const struct rkt *r, const struct registry_endpoint *at, const struct ref *ref,
                     char ret_digest[static DIGEST_TEXT_MAX], struct err *e);
/* The image of ref->digest, when all of it is here, by the documents that a fetch has left:
 * layered_find.
 */
int registry_find(struct store *s, const struct ref *ref, const struct documents *documents,
                  char ret_key[static IMAGE_KEY_MAX]);

#endif
