/* The setting --auth-token, and the keys that it names. */
#include "etcd/auth/jwt.h"

#include <openssl/err.h>

#include "base/clock.h"
#include "base/duration.h"
#include "crypto/x509/read.h"

#define TTL_DEFAULT_NS (300 * NS_PER_S) /* upstream's */

/* --- the setting --- */

static int take_option(struct jwt_conf *c, const char *name, const char *value, struct err *e)
{
    char **file = strcmp(name, "pub-key") == 0    ? &c->public_file
                  : strcmp(name, "priv-key") == 0 ? &c->private_file
                                                  : NULL;

    if (file) {
        free(*file);
        *file = *value ? xstrdup(value) : NULL;
    } else if (strcmp(name, "ttl") == 0) {
        if (*value && duration_parse(value, &c->ttl_ns) < 0)
            return err_set(e, ERR_CONFIG, "ttl '%s' is no duration, such as 10m", value);
    } else if (strcmp(name, "sign-method") == 0) {
        const struct jws_alg *alg = jws_alg_find(slice_str(value));
        if (alg)
            c->method = alg;
    } else {
        return err_set(e, ERR_CONFIG, "'%s' is none of sign-method, pub-key, priv-key, ttl", name);
    }
    return 0;
}

int jwt_conf_parse(const char *text, struct jwt_conf *ret, struct err *e)
{
    cleanup_free char *copy = xstrdup(text);
    char *rest = copy, *type = strsep(&rest, ",");
    int r = 0;

    *ret = (struct jwt_conf){.ttl_ns = TTL_DEFAULT_NS};
    if (!*type || strcmp(type, "simple") == 0)
        return 0;
    if (strcmp(type, "jwt") != 0)
        return err_set(e, ERR_CONFIG, "tokens are 'simple' or 'jwt', not '%s'", type);
    while (rest && r == 0) {
        char *value = strsep(&rest, ","), *name = strsep(&value, "=");
        r = value ? take_option(ret, name, value, e)
                  : err_set(e, ERR_CONFIG, "'%s' is not NAME=VALUE", name);
    }
    if (r == 0 && !ret->method)
        r = err_set(e, ERR_CONFIG,
                    "sign-method must be EdDSA, or HS, RS, PS or ES with 256, 384 or 512");
    return r;
}

void jwt_conf_deinit(struct jwt_conf *c)
{
    free(take_ptr(&c->public_file));
    free(take_ptr(&c->private_file));
}

/* --- keys --- */

/* A public key may stand in a certificate. An empty text leaves *ret NULL. */
static int read_key(const struct jws_alg *m, struct slice text, bool is_private, EVP_PKEY **ret,
                    struct err *e)
{
    struct jws_key fitting;

    if (text.n == 0)
        return 0;
    if (is_private)
        (void)pkey_read_private_pem(text, ret);
    else
        *ret = x509_read_public_key_pem(text);
    if (jws_key_init(&fitting, m, *ret, JWS_LENIENT) < 0)
        return err_set(e, ERR_CONFIG, "%s is no key for %s in PEM",
                       is_private ? "priv-key" : "pub-key", m->name);
    return 0;
}

int jwt_keys_new(const struct jws_alg *m, struct slice public_text, struct slice private_text,
                 struct jwt_keys **ret, struct err *e)
{
    cleanup_pkey EVP_PKEY *public_key = NULL;
    cleanup_pkey EVP_PKEY *private_key = NULL;
    bool shared = m->family == JWS_HMAC;

    if (shared && private_text.n)
        private_key =
            EVP_PKEY_new_raw_private_key(EVP_PKEY_HMAC, NULL, private_text.p, private_text.n);
    if (!shared && (read_key(m, public_text, false, &public_key, e) < 0 ||
                    read_key(m, private_text, true, &private_key, e) < 0))
        return ERR_CONFIG;
    if (!public_key && !private_key)
        return err_set(e, ERR_CONFIG, "%s needs priv-key%s", m->name,
                       shared ? ", the file with the secret" : " or pub-key");
    if (public_key && private_key && EVP_PKEY_eq(public_key, private_key) != 1) {
        ERR_clear_error();
        return err_set(e, ERR_CONFIG, "pub-key and priv-key do not belong together");
    }
    *ret = xmalloc(sizeof **ret);
    (*ret)->signs = private_key != NULL;
    EVP_PKEY *key = private_key ? take_ptr(&private_key) : take_ptr(&public_key);
    int r = jws_key_init(&(*ret)->key, m, key, JWS_LENIENT);
    assert(r == 0);
    return 0;
}

void jwt_keys_free(struct jwt_keys *k)
{
    if (k)
        EVP_PKEY_free(k->key.pkey);
    free(k);
}
