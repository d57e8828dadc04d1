#include "rkt/fetch/review.h"

#include "base/file.h"
#include "rkt/fetch/discover.h"
#include "rkt/fetch/keystore.h"

#define REVIEW_MEMORY_MAX (16 << 20)

static bool is_url(const char *s)
{
    return strstr(s, "://");
}

struct rkt review_rkt(const struct rkt *r)
{
    const unsigned loose = INSECURE_HTTP | INSECURE_TLS;
    struct rkt copy = *r;

    copy.insecure = r->insecure & INSECURE_PUBKEY ? r->insecure | loose : r->insecure & ~loose;
    return copy;
}

static int read_key(const struct rkt *r, struct http_session *h, const char *location,
                    struct buf *out, struct err *e)
{
    struct http_download t = {.url = location};

    if (!is_url(location)) {
        int result = file_read(AT_FDCWD, location, out);
        return result < 0 ? err_set(e, result, "open it") : 0;
    }
    if (strncasecmp(location, "http://", 7) == 0 && !(r->insecure & INSECURE_HTTP))
        return err_set(e, ERR_CONFIG, "--insecure-allow-http required for http URLs");
    if (strncasecmp(location, "http://", 7) != 0 && strncasecmp(location, "https://", 8) != 0)
        return err_set(e, ERR_CONFIG, "only local files and http or https URLs supported");
    return download_get(h, &t, out, e);
}

/* "ABCD EF01 ...", with a wider gap in the middle, as gpg shows them. */
static void print_fingerprint(FILE *out, const char *label, const char *fingerprint)
{
    fputs(label, out);
    for (size_t i = 0; fingerprint[i]; i++) {
        if (i && i % 4 == 0)
            fputs(i == 20 ? "  " : " ", out);
        fputc(fingerprint[i] >= 'a' ? fingerprint[i] - 32 : fingerprint[i], out);
    }
    fputc('\n', out);
}

static void show_location(const char *location, const struct review *how)
{
    fprintf(how->out, "prefix: \"%s\"\nkey: \"%s\"\n", how->prefix ? how->prefix : "", location);
}

static void show(const struct pgp_key *key, const struct review *how)
{
    print_fingerprint(how->out, "gpg key fingerprint is: ", key->fingerprint);
    for (size_t i = 0; i < key->nsubkeys; i++)
        print_fingerprint(how->out, "    Subkey fingerprint: ", key->subkeys[i]);
    for (size_t i = 0; i < key->nidentities; i++)
        fprintf(how->out, "\t%s\n", key->identities[i]);
}

/* 1 yes, 0 no. */
static int ask(const struct review *how, struct err *e)
{
    char line[16];

    if (how->terminal_only && !isatty(STDIN_FILENO))
        return err_set(e, ERR_UNAVAILABLE,
                       "unable to ask user to review fingerprint due to lack of tty: run rkt trust "
                       "--prefix %s first, or call rkt with --trust-keys-from-https",
                       how->prefix);
    for (;;) {
        fputs("Are you sure you want to trust this key (yes/no)?\n", how->out);
        fflush(how->out);
        if (!fgets(line, sizeof(line), stdin))
            return err_set(e, ERR_UNAVAILABLE,
                           "nobody answered whether to trust the key: compare its fingerprint with "
                           "the publisher's, then use rkt trust --skip-fingerprint-review");
        if (strcmp(line, "yes\n") == 0 || strcmp(line, "no\n") == 0)
            return line[0] == 'y';
        fputs("Please enter 'yes' or 'no'\n", how->out);
    }
}

static int store_key(const struct rkt *r, const char *location, const char *fingerprint,
                     struct slice armored, bool skipped, const struct review *how, struct err *e)
{
    cleanup_free char *path = NULL;

    fprintf(how->out, "Trusting \"%s\" for prefix \"%s\" %s fingerprint review.\n", location,
            how->prefix ? how->prefix : "", skipped ? "without" : "after");
    int result = keystore_add(r, how->prefix, fingerprint, armored, &path, e);
    if (result < 0)
        return result;
    if (how->prefix)
        fprintf(how->out, "Added key for prefix \"%s\" at \"%s\"\n", how->prefix, path);
    else
        fprintf(how->out, "Added root key at \"%s\"\n", path);
    return 0;
}

static int confirm_and_store(const struct rkt *r, const char *location, const char *fingerprint,
                             struct slice text, const struct review *how, struct err *e)
{
    bool skip =
        how->skip || (r->trust_keys_from_https && strncasecmp(location, "https://", 8) == 0);
    int answer = skip ? 1 : ask(how, e);

    if (answer < 0)
        return answer;
    if (answer == 0) {
        fprintf(how->out, "not trusting \"%s\"\n", location);
        return 0;
    }
    return store_key(r, location, fingerprint, text, skip, how, e);
}

static int add_cosign_key(const struct rkt *r, const char *location, struct slice text,
                          const struct review *how, struct err *e)
{
    cleanup_pkey EVP_PKEY *key = NULL;
    char fingerprint[COSIGN_FINGERPRINT_DIGITS + 1];
    const int result = cosign_read_key(text, &key, fingerprint, e);

    if (result < 0)
        return err_wrap(e, result, "error accessing the key %s", location);
    show_location(location, how);
    fprintf(how->out, "cosign key fingerprint is: %s\n", fingerprint);
    return confirm_and_store(r, location, fingerprint, text, how, e);
}

static int add_one(const struct rkt *r, struct http_session *h, struct arena *a, struct pgp *p,
                   const char *location, const struct review *how, struct err *e)
{
    cleanup_buf struct buf text;
    struct pgp_key key;

    buf_init(&text, PGP_KEY_MAX);
    int result = read_key(r, h, location, &text, e);
    if (result == 0 && how->takes_cosign && cosign_is_key(buf_slice(&text)))
        return add_cosign_key(r, location, buf_slice(&text), how, e);
    if (result == 0)
        result = pgp_import(p, a, buf_slice(&text), &key, e);
    if (result < 0)
        return err_wrap(e, result, "error accessing the key %s", location);
    if (!memmem(text.p, text.n, "-----BEGIN PGP PUBLIC KEY", 25))
        return err_set(e, ERR_MALFORMED,
                       "the key %s is not in text form: make it so with gpg --armor --export",
                       location);
    show_location(location, how);
    show(&key, how);
    return confirm_and_store(r, location, key.fingerprint, buf_slice(&text), how, e);
}

int review_add(const struct rkt *r, struct http_session *h, const char *const *locations, size_t n,
               const struct review *how, struct err *e)
{
    cleanup_pgp struct pgp *p = NULL;
    struct arena a;
    int result = pgp_open(&p, e);

    for (size_t i = 0; i < n && result == 0; i++) {
        arena_init(&a, REVIEW_MEMORY_MAX);
        result = add_one(r, h, &a, p, locations[i], how, e);
        arena_deinit(&a);
    }
    return result;
}

int review_discover(const struct rkt *r, struct http_session *h, struct arena *a,
                    const char *prefix, const char ***ret, struct err *e)
{
    struct discovered found[DISCOVERY_TAGS_MAX];
    size_t n;
    int result = discover(r, h, a, "ac-discovery-pubkeys", prefix, found, &n, e);

    if (result < 0)
        return result;
    const char **urls = arena_alloc(a, (n + 1) * sizeof(*urls));
    if (!urls)
        return err_set(e, -ENOMEM, "list the keys");
    for (size_t i = 0; i < n; i++)
        urls[i] = found[i].target;
    urls[n] = NULL;
    *ret = urls;
    return 0;
}
