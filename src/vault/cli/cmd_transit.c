/*
 * transit import: brings a key of one's own into the transit engine. It travels wrapped: the key
 * under a fresh AES-256 key (RFC 5649), that one under the engine's RSA key (OAEP, SHA-256).
 */
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <openssl/rsa.h>

#include "base/base64.h"
#include "crypto/pkey.h"
#include "vault/cli/api.h"
#include "vault/cli/kvargs.h"
#include "vault/cli/prompt.h"

#define AES_BYTES     32
#define KEY_BYTES_MAX 16384 /* a private key of RSA 16384 in PKCS #8 is smaller */
#define WRAP_MAX      (KEY_BYTES_MAX + 16)
#define RSA_BYTES_MAX 2048

/* RFC 5649. The length of out, or -EIO. */
static int wrap_key(const uint8_t aes[AES_BYTES], struct slice key, uint8_t out[WRAP_MAX])
{
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
    int n = 0, rest = 0, ok = 0;

    if (ctx) {
        EVP_CIPHER_CTX_set_flags(ctx, EVP_CIPHER_CTX_FLAG_WRAP_ALLOW);
        ok = EVP_EncryptInit_ex(ctx, EVP_aes_256_wrap_pad(), NULL, aes, NULL) == 1 &&
             EVP_EncryptUpdate(ctx, out, &n, key.p, (int)key.n) == 1 &&
             EVP_EncryptFinal_ex(ctx, out + n, &rest) == 1;
    }
    EVP_CIPHER_CTX_free(ctx);
    return ok ? n + rest : -EIO;
}

/* OAEP with SHA-256. The length of out, or -EIO. */
static int encrypt_for(EVP_PKEY *to, const uint8_t aes[AES_BYTES], uint8_t out[RSA_BYTES_MAX])
{
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new(to, NULL);
    size_t n = RSA_BYTES_MAX;
    bool ok = ctx && EVP_PKEY_get_size(to) <= RSA_BYTES_MAX && EVP_PKEY_encrypt_init(ctx) == 1 &&
              EVP_PKEY_CTX_set_rsa_padding(ctx, RSA_PKCS1_OAEP_PADDING) == 1 &&
              EVP_PKEY_CTX_set_rsa_oaep_md(ctx, EVP_sha256()) == 1 &&
              EVP_PKEY_CTX_set_rsa_mgf1_md(ctx, EVP_sha256()) == 1 &&
              EVP_PKEY_encrypt(ctx, out, &n, aes, AES_BYTES) == 1;

    EVP_PKEY_CTX_free(ctx);
    return ok ? (int)n : -EIO;
}

/* Base64 of the encrypted AES key and the wrapped key behind it; NULL when anything fails. */
static char *wrapped(struct cli *c, struct slice pem, struct slice key)
{
    uint8_t aes[AES_BYTES], blob[RSA_BYTES_MAX + WRAP_MAX];
    EVP_PKEY *to = NULL;
    char *text = NULL;

    if (pkey_read_public_pem(pem, &to) == 0 && RAND_bytes(aes, sizeof aes) == 1) {
        int first = encrypt_for(to, aes, blob);
        int second = first < 0 ? -EIO : wrap_key(aes, key, blob + first);
        if (second >= 0) {
            size_t n = (size_t)first + (size_t)second;
            cleanup_free char *out = xmalloc(base64_encoded_len(n));
            base64_encode(blob, n, out);
            text = cli_str(c, slice_of(out, base64_encoded_len(n)));
        }
    }
    EVP_PKEY_free(to);
    explicit_bzero(aes, sizeof aes);
    return text;
}

/* The key of the argument, base64 or @FILE with base64. 0, or 1 after telling. */
static int read_source(struct cli *c, const char *arg, struct slice *ret)
{
    struct slice text = slice_str(arg);
    struct err e = {0};

    if ((arg[0] == '@' || strcmp(arg, "-") == 0) &&
        prompt_read_value(c, arg[0] == '@' ? arg + 1 : arg, &text, &e) < 0)
        return cli_fail(c, 1, "error reading the key: %s", e.msg);
    while (text.n && strchr(" \t\r\n", text.p[text.n - 1]))
        text.n--;
    uint8_t *key = arena_alloc(&c->a, base64_decoded_max(text.n) + 1);
    if (!key || base64_decode_any(text, key, &ret->n) < 0 || !ret->n || ret->n > KEY_BYTES_MAX)
        return cli_fail(c, 1, "error decoding the key: expected base64, or @FILE with base64");
    ret->p = key;
    return 0;
}

/* "mount/keys/name" taken apart. */
static char *mount_of(struct cli *c, const char *path)
{
    const char *keys = strstr(path, "/keys/");

    return keys && keys[6] ? cli_str(c, slice_of(path, (size_t)(keys - path))) : NULL;
}

static int import(struct cli *c, int argc, char **argv, const char *verb)
{
    char *path = cli_path_trim(c, argv[0]), *mount = mount_of(c, path);
    struct json *body, *unused;
    struct slice key;
    struct err e = {0};
    struct api_answer a;

    if (!mount)
        return cli_fail(c, 1,
                        "expected transit path and key name in the form "
                        ":path:/keys/:name:");
    if (kvargs_parse(c, argc - 2, argv + 2, &body, &e) < 0)
        return cli_fail(c, 1, "Failed to parse extra K=V data: %s", e.msg);
    if (read_source(c, argv[1], &key))
        return 1;
    cli_say(c, "Retrieving wrapping key.");
    char *ask = cli_fmt(c, "%s/wrapping_key", mount);
    int r = api_call(c, &(struct api_call){"GET", ask, .aside = true}, &a);
    if (r < 0)
        return api_fail(c, r, "failed to fetch wrapping key");
    cli_say(c, "Wrapping source key with ephemeral key.\nEncrypting ephemeral key with wrapping "
               "key.");
    char *text = wrapped(c, json_get_str(json_get(a.json, "data"), "public_key"), key);
    if (!text)
        return cli_fail(c, 2, "failed to wrap the key: %s",
                        ERR_reason_error_string(ERR_get_error()));
    json_set_cstr(body, "ciphertext", json_cstr(&c->a, text));
    json_set_cstr(body, "hash_function", json_cstr(&c->a, "SHA256"));
    cli_say(c, "Submitting wrapped key.");
    r = api_json(c, "PUT", cli_fmt(c, "%s/%s", path, verb), body, &unused);
    if (r < 0)
        return api_fail(c, r, "failed to call import");
    cli_say(c, "Success!");
    return 0;
}

static int cmd_import(struct cli *c, int argc, char **argv)
{
    return import(c, argc, argv, "import");
}

static int cmd_import_version(struct cli *c, int argc, char **argv)
{
    return import(c, argc, argv, "import_version");
}

static const struct opt group_rows[] = {OPT_END};
static const struct opt http_rows[] = {CLI_HTTP_ROWS, OPT_END};

const struct cli_command transit_commands[] = {
    {"transit", NULL, "Interact with Vault's Transit Secrets Engine", NULL, 0, 0, 0, group_rows,
     NULL},
    {"transit import", "[options] PATH KEY [K=V...]", "Import a key into the Transit engine",
     "  KEY is base64, @FILE with base64, or - for stdin: raw bytes of a symmetric key, PKCS #8 "
     "of\n"
     "  others.\n\n"
     "      $ vault transit import transit/keys/mine @key.b64 type=aes256-gcm96\n",
     2, CLI_ARGS_ANY, 0, http_rows, cmd_import},
    {"transit import-version", "[options] PATH KEY [K=V...]",
     "Import a new version of a key into the Transit engine", NULL, 2, CLI_ARGS_ANY, 0, http_rows,
     cmd_import_version},
    {0},
};
