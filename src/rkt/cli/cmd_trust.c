/* trust: whose signatures count. */
#include <stdio.h>

#include "rkt/appc/types.h"
#include "rkt/cli/cmd_fetch.h"
#include "rkt/fetch/review.h"

#define TRUST_MEMORY_MAX (16 << 20)

const char trust_text[] =
    "Adds keys to the local keystore for use in verifying signed images.\n"
    "KEY, of OpenPGP or of cosign, may be either a local file or URL; --prefix scopes its "
    "applicability to image names "
    "sharing PREFIX.\nMeta discovery of KEY at PREFIX will be attempted if no KEY is specified.\n"
    "--root must be specified to add keys with no prefix.";

const struct opt trust_rows[] = {
    OPT_BOOL("insecure-allow-http", struct trust_flags, allow_http,
             .help = "allow HTTP use for key discovery and/or retrieval"),
    OPT_STR("prefix", struct trust_flags, prefix, .help = "prefix to limit trust to"),
    OPT_BOOL("root", struct trust_flags, root,
             .help = "add root key from filesystem without a prefix"),
    OPT_BOOL("skip-fingerprint-review", struct trust_flags, skip_review,
             .help = "accept key without fingerprint confirmation"),
    OPT_END,
};

static int check(const struct trust_flags *f, int argc, struct err *e)
{
    const char *prefix = f->prefix ? f->prefix : "";

    if (!*prefix && !f->root)
        return argc ? err_set(e, ERR_CONFIG, "--root required for non-prefixed (root) keys")
                    : ERR_USAGE;
    if (*prefix && f->root)
        return err_set(e, ERR_CONFIG, "--root and --prefix usage mutually exclusive");
    if (strstr(prefix, "://"))
        return err_set(e, ERR_CONFIG, "--prefix must not contain a URL scheme, omit %.*s",
                       (int)(strstr(prefix, "://") + 3 - prefix), prefix);
    if (*prefix && !ac_identifier_valid(slice_str(prefix)))
        return err_set(e, ERR_CONFIG,
                       "--prefix: expected an image name or its beginning, like "
                       "example.com/app");
    if (f->root && !argc)
        return err_set(e, ERR_CONFIG, "at least one key or --prefix required");
    return 0;
}

static int add_keys(const struct rkt *r, const struct trust_flags *f, int argc, char **argv,
                    struct arena *a, struct err *e)
{
    struct rkt mine = *r;
    const struct review how = {.prefix = f->root ? NULL : f->prefix,
                               .skip = f->skip_review,
                               .takes_cosign = argc > 0,
                               .out = stdout};
    const char **keys = (const char **)(uintptr_t)argv;
    cleanup_http_session struct http_session *h = NULL;
    size_t n = (size_t)argc;

    /* What holds for images does not for keys. */
    mine.insecure = f->allow_http ? r->insecure | INSECURE_HTTP : r->insecure & ~INSECURE_HTTP;
    int result = download_open(&mine, &h, e);
    if (result == 0 && !n) {
        result = review_discover(&mine, h, a, f->prefix, &keys, e);
        while (result == 0 && keys[n])
            n++;
    }
    return result < 0 ? result : review_add(&mine, h, keys, n, &how, e);
}

int run_trust(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
{
    struct trust_flags f = *(struct trust_flags *)flags;
    cleanup_free char *prefix = xstrdup(f.prefix ?: "");
    char *colon = prefix + strcspn(prefix, ":/");
    struct arena a;

    /* A prefix cannot have a colon. No host's name has the underscore that takes its place before a
     * port. */
    if (*colon == ':' && colon[1] != '/')
        *colon = '_';
    f.prefix = prefix;
    int result = check(&f, argc, e);
    if (result < 0)
        return result;
    arena_init(&a, TRUST_MEMORY_MAX);
    result = add_keys(r, &f, argc, argv, &a, e);
    arena_deinit(&a);
    return result;
}
