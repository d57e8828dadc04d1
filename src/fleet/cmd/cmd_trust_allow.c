#include "base/utf8.h"
#include "crypto/x509/read.h"
#include "fleet/cmd/command.h"
#include "fleet/trust/policy_file.h"
#include "fleet/update/release_keys.h"

#define RSA_BITS_MIN     2048 /* rkt takes no smaller key. */
#define RELEASE_KEY_BITS 2048 /* All firmware supports RSA keys of this size, and no others. */

struct options {
    char *key, *release_key;
    bool withdraw;
};

static const struct opt table[] = {
    OPT_STR("key", struct options, key, .arg = "FILE", .help = "a public key of cosign"),
    OPT_STR("release-key", struct options, release_key, .arg = "FILE",
            .help = "instead of an IMAGE: the certificate of a key that may sign releases"),
    OPT_BOOL("withdraw", struct options, withdraw,
             .help = "remove the --release-key from the policy"),
    OPT_END,
};

static int take_digest(struct fleet *f, const char *text, struct tpm_policy_image *ret,
                       struct err *e)
{
    const char *at = strchr(text, '@');

    *ret = (struct tpm_policy_image){text_copy(&f->a, slice_of(text, at ? (size_t)(at - text) : 0)),
                                     .digest = at ? at + 1 : text};
    if (!tpm_policy_is_image_digest(ret->digest))
        return err_say(
            e, ERR_USAGE,
            "expected NAME@sha256:HEX, an ID as 'rkt image list --full' prints it, or --key");
    return 0;
}

/* Whether the text can be a prefix of image names. With a tag, a wildcard or no registry, it would
 * never match. */
static bool is_prefix(const char *name)
{
    const size_t host = strcspn(name, "/");

    return !name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789._-/:[]")] &&
           !strchr(name + host, ':') && !strstr(name, "//") &&
           (strcspn(name, ".:") < host || slice_eq_str(slice_of(name, host), "localhost"));
}

static int take_key(struct fleet *f, const char *text, const char *path,
                    struct tpm_policy_image *ret, struct err *e)
{
    const char *name = text_copy(&f->a, slice_trim(slice_str(text), "/")), *pem;
    cleanup_pkey EVP_PKEY *key = NULL;
    const int r = fleet_read_file(f, path, &pem, e);

    if (r < 0)
        return r;
    if (!is_prefix(name))
        return err_say(e, ERR_USAGE,
                       "with --key, expected a registry or a repository in lower case and without "
                       "a tag, such as docker.io/team");
    if (pkey_read_public_pem(utf8_skip_mark(slice_str(pem)), &key) < 0 ||
        !(pkey_curve_of_key(key) ||
          (EVP_PKEY_is_a(key, "RSA") && EVP_PKEY_get_bits(key) >= RSA_BITS_MIN)))
        return err_say(e, ERR_MALFORMED,
                       "%s: expected a public key in PEM, of ECDSA or of RSA with at least %d bits",
                       path, RSA_BITS_MIN);
    *ret = (struct tpm_policy_image){name, pkey_der(&f->a, key, PKEY_SPKI), ""};
    return 0;
}

static int allow_image(struct fleet *f, const struct options *o, char **args, struct err *e)
{
    const char *text = args[1];
    struct tpm_policy_image image = {"", .digest = ""};
    struct tpm_policy p = {0};

    if (slice_starts(slice_str(text), SLICE_LIT("docker://")))
        text += strlen("docker://");
    if (o->key && slice_eq_str(slice_of(text, strcspn(text, "/")), "index.docker.io"))
        text += strlen("index.");
    int r = o->key ? take_key(f, text, o->key, &image, e) : take_digest(f, text, &image, e);
    r = r ?: policy_file_read(f, args[0], NULL, &p, e);
    if (r < 0)
        return r;
    struct tpm_policy_image *all = arena_alloc(&f->a, (p.n_images + 1) * sizeof *all);
    assert(all);
    for (size_t i = 0; i < p.n_images; i++) {
        all[i] = p.images[i];
        if (o->key ? slice_eq(all[i].key, image.key) && strcmp(all[i].name, image.name) == 0
                   : strcmp(all[i].digest, image.digest) == 0) {
            printf("%s allows that already.\n", args[0]);
            return 0;
        }
    }
    all[p.n_images++] = image;
    p.images = all;
    r = policy_file_write(f, args[0], &p, NULL, e);
    if (r == 0)
        printf("%s now allows %s%s. Sign it, and apply it.\n", args[0],
               o->key ? "what that key signs in " : "", text);
    return r;
}

static int read_certificate(struct fleet *f, const char *path, struct slice *ret, struct err *e)
{
    const char *pem;
    const int r = fleet_read_file(f, path, &pem, e);

    if (r < 0)
        return r;
    cleanup_x509 X509 *cert = x509_read_pem(utf8_skip_mark(slice_str(pem)));
    const EVP_PKEY *key = cert ? X509_get0_pubkey(cert) : NULL;
    if (!key || !EVP_PKEY_is_a(key, "RSA") || EVP_PKEY_get_bits(key) != RELEASE_KEY_BITS)
        return err_say(e, ERR_MALFORMED,
                       "%s: expected a certificate in PEM for an RSA key of %d bits", path,
                       RELEASE_KEY_BITS);
    *ret = x509_der(&f->a, cert);
    return 0;
}

/* A key has one entry, so another certificate for it replaces the present one. */
static void add_release_key(struct arena *a, struct tpm_policy *p, const char *fingerprint,
                            struct slice cert)
{
    struct slice *listed = release_key_find(a, p, fingerprint);

    if (listed) {
        *listed = cert;
        return;
    }
    struct slice *all = arena_alloc(a, (p->n_release_keys + 1) * sizeof *all);
    assert(all);
    for (size_t i = 0; i < p->n_release_keys; i++)
        all[i] = p->release_keys[i];
    all[p->n_release_keys++] = cert;
    p->release_keys = all;
}

static int withdraw_release_key(struct arena *a, struct tpm_policy *p, const char *fingerprint,
                                struct err *e)
{
    const size_t n_before = p->n_release_keys;

    for (struct slice *listed; (listed = release_key_find(a, p, fingerprint));)
        *listed = p->release_keys[--p->n_release_keys];
    if (!p->n_release_keys)
        return err_say(e, ERR_CONFIG,
                       "without release keys in the policy, each machine accepts the key of its "
                       "running release: allow another key first");
    if (p->n_release_keys == n_before)
        return err_say(e, ERR_CONFIG, "the policy does not list that key");
    return 0;
}

static int change_release_keys(struct fleet *f, const struct options *o, const char *path,
                               struct err *e)
{
    struct tpm_policy p = {0};
    struct slice cert = {0};
    int r = read_certificate(f, o->release_key, &cert, e) ?: policy_file_read(f, path, NULL, &p, e);

    if (r != 0)
        return r;
    const char *fingerprint =
        release_key_fingerprint(&f->a, release_key_of_certificate(&f->a, cert));
    if (o->withdraw)
        r = withdraw_release_key(&f->a, &p, fingerprint, e);
    else
        add_release_key(&f->a, &p, fingerprint, cert);
    r = r ?: policy_file_write(f, path, &p, NULL, e);
    if (r == 0)
        printf("%s now lists %zu release %s, and machines will accept no other. Sign it, and apply "
               "it.\n",
               path, p.n_release_keys, p.n_release_keys == 1 ? "key" : "keys");
    return r;
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    const bool has_one_argument = args[0] && !args[1];
    const bool has_two_arguments = args[0] && args[1] && !args[2];

    if (has_one_argument && o->release_key && !o->key)
        return change_release_keys(f, o, args[0], e);
    if (has_two_arguments && !o->release_key && !o->withdraw)
        return allow_image(f, o, args, e);
    return err_say(
        e, ERR_USAGE,
        "expected POLICY IMAGE, or POLICY with --release-key; 'stead trust allow --help' has more");
}

const struct command command_trust_allow = {
    "trust allow",
    "POLICY [IMAGE]",
    "Adds images that a trusted fleet may run to the file POLICY. IMAGE is NAME@sha256:HEX or an "
    "image ID of rkt. With --key, it is a registry or a repository, in and below which that key's "
    "signatures count.\n\n"
    "With --release-key, it adds a key that may sign releases of the operating system. Once a "
    "policy lists such keys, machines accept no other, so add the present key too.\n",
    COMMAND_OPTIONS(table, struct options),
    .n_arguments = -1,
    .run = run,
    .anywhere = true,
};
