#include "fleet/trust/pkcs11_key.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <signal.h>

#include "base/file.h"
#include "base/utf8.h"
#include "cli/ask.h"
#include "crypto/ecdsa.h"
#include "fleet/core/text.h"

/* This header comes last, because it defines macros with names such as value and count. */
#include <p11-kit/uri.h>

/* This library is also a module, which has the tokens of all installed modules. */
#define P11_KIT "libp11-kit.so.0"

#define SLOTS_MAX    1024 /* Large HSMs have 100 partitions. */
#define PIN_FILE_MAX 4096 /* Tokens limit PINs to 255 bytes or fewer. */
#define RSA_BYTES    256
#define ECDSA_BYTES  64

struct pkcs11_key {
    struct arena *a;
    void *p11_kit;
    P11KitUri *uri;
    CK_FUNCTION_LIST *api; /* It is set once the module is initialized. */
    CK_SLOT_ID slot;
    CK_TOKEN_INFO token;
    CK_SESSION_HANDLE session;
    CK_OBJECT_HANDLE object;
    struct slice pin; /* It is empty if the token has its own keypad. */
    struct slice modulus;
    bool needs_pin_each_time;
};

/* Names the function p11_kit_uri_NAME. Debian 12's library has all that are used here. */
#define URI(k, name)              ((typeof(&p11_kit_uri_##name))dlsym((k)->p11_kit, "p11_kit_uri_" #name))
#define CALL(k, e, function, ...) check(k, #function, (k)->api->function(__VA_ARGS__), e)

static int check(const struct pkcs11_key *k, const char *function, CK_RV code, struct err *e)
{
    const char *(*describe)(CK_RV) = (typeof(describe))dlsym(k->p11_kit, "p11_kit_strerror");

    if (code == CKR_OK)
        return 0;
    if (code == CKR_PIN_INCORRECT || code == CKR_PIN_INVALID || code == CKR_PIN_LEN_RANGE)
        return err_say(e, ERR_AUTH_FAILED, "the token has refused the PIN");
    return err_say(e, ERR_UNAVAILABLE, "the token's %s has failed with 0x%lx: %s", function, code,
                   describe(code));
}

bool pkcs11_is_uri(const char *text)
{
    return strncasecmp(text, "pkcs11:", strlen("pkcs11:")) == 0;
}

static int read_uri(struct pkcs11_key *k, const char *text, struct err *e)
{
    k->p11_kit = dlopen(P11_KIT, RTLD_NOW);
    if (!k->p11_kit)
        return err_say(e, ERR_CONFIG, "a key in a token needs the package libp11-kit0");
    k->uri = URI(k, new)();
    assert(k->uri);
    if (URI(k, parse)(text, P11_KIT_URI_FOR_ANY, k->uri) != P11_KIT_URI_OK ||
        URI(k, any_unrecognized)(k->uri))
        return err_say(e, ERR_USAGE, "expected a URI such as 'pkcs11:token=NAME;object=NAME'");
    if (URI(k, get_pin_value)(k->uri))
        return err_say(e, ERR_USAGE,
                       "other users can read a pin-value among the arguments: type the PIN, or use "
                       "pin-source or " PKCS11_PIN_VARIABLE);
    if (URI(k, get_module_name)(k->uri))
        return err_say(e, ERR_USAGE, "module-name is not supported: give module-path, or neither");
    return 0;
}

static int load_module(struct pkcs11_key *k, struct err *e)
{
    void *module = dlopen(URI(k, get_module_path)(k->uri) ?: P11_KIT, RTLD_NOW);
    const CK_C_GetFunctionList list =
        module ? (CK_C_GetFunctionList)dlsym(module, "C_GetFunctionList") : NULL;
    CK_C_INITIALIZE_ARGS arguments = {.flags = CKF_OS_LOCKING_OK};
    CK_FUNCTION_LIST *api = NULL;

    if (!list)
        return err_say(e, ERR_CONFIG, "load the token's module: %s", dlerror());
    const int r = check(k, "C_Initialize", list(&api) ?: api->C_Initialize(&arguments), e);
    if (r == 0)
        k->api = api;
    return r;
}

static bool slot_matches(const struct pkcs11_key *k, CK_SLOT_ID slot, CK_TOKEN_INFO *ret_token)
{
    const CK_SLOT_ID wanted = URI(k, get_slot_id)(k->uri);
    CK_SLOT_INFO info;
    CK_INFO module;

    if (wanted != (CK_SLOT_ID)-1 && wanted != slot)
        return false;
    if (k->api->C_GetInfo(&module) != CKR_OK || !URI(k, match_module_info)(k->uri, &module))
        return false;
    if (k->api->C_GetSlotInfo(slot, &info) != CKR_OK || !URI(k, match_slot_info)(k->uri, &info))
        return false;
    if (k->api->C_GetTokenInfo(slot, ret_token) != CKR_OK ||
        !(ret_token->flags & CKF_TOKEN_INITIALIZED))
        return false;
    return URI(k, match_token_info)(k->uri, ret_token);
}

static int find_token(struct pkcs11_key *k, struct err *e)
{
    CK_SLOT_ID slots[SLOTS_MAX];
    CK_ULONG n = SLOTS_MAX;
    size_t found = 0;
    const int r = CALL(k, e, C_GetSlotList, CK_TRUE, slots, &n);

    for (size_t i = 0; r == 0 && i < n; i++) {
        CK_TOKEN_INFO token;
        if (!slot_matches(k, slots[i], &token))
            continue;
        k->slot = slots[i];
        k->token = token;
        found++;
    }
    if (r == 0 && found != 1)
        return err_say(
            e, ERR_CONFIG,
            "%s the URI: 'p11tool --list-token-urls' shows those that this user can reach",
            found ? "several tokens match" : "no token matches");
    return r;
}

static int read_pin_file(struct pkcs11_key *k, const char *source, struct err *e)
{
    cleanup_buf struct buf text = {.max = PIN_FILE_MAX};
    const char *path =
        source + (slice_starts(slice_str(source), SLICE_LIT("file:")) ? strlen("file:") : 0);
    const int r = file_read(AT_FDCWD, path, &text);

    if (r < 0)
        return err_set(e, r, "read the pin-source");
    const char *lines = text_copy(k->a, utf8_skip_mark(buf_slice(&text)));
    k->pin = slice_of(lines, strcspn(lines, "\r\n"));
    if (text.n)
        explicit_bzero(text.p, text.n);
    return 0;
}

static int read_pin(struct pkcs11_key *k, struct err *e)
{
    const char *source = URI(k, get_pin_source)(k->uri), *variable = getenv(PKCS11_PIN_VARIABLE);
    int r = 0;

    if (source) {
        r = read_pin_file(k, source, e);
    } else if (variable) {
        k->pin = slice_str(variable);
    } else if (k->token.flags & CKF_PROTECTED_AUTHENTICATION_PATH) {
        return 0;
    } else {
        cleanup_free char *typed = ask_secret("PIN of the token: ");
        k->pin = slice_str(text_copy(k->a, slice_str(typed)));
        explicit_bzero(typed, k->pin.n);
    }
    return r == 0 && !k->pin.n ? err_say(e, ERR_USAGE, "the PIN is empty") : r;
}

/* Signals wait until the call ends, because a software token rewrites its file during a login, and
 * loses its keys if it is interrupted. */
static int log_in(const struct pkcs11_key *k, CK_USER_TYPE user, struct err *e)
{
    CK_BYTE *pin = k->pin.n ? arena_dup(k->a, k->pin.p, k->pin.n) : NULL;
    sigset_t all, before;

    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &before);
    const CK_RV code = k->api->C_Login(k->session, user, pin, k->pin.n);
    sigprocmask(SIG_SETMASK, &before, NULL);
    return code == CKR_USER_ALREADY_LOGGED_IN ? 0 : check(k, "C_Login", code, e);
}

static int open_session(struct pkcs11_key *k, struct err *e)
{
    const int r = CALL(k, e, C_OpenSession, k->slot, CKF_SERIAL_SESSION, NULL, NULL, &k->session);

    if (r < 0 || !(k->token.flags & CKF_LOGIN_REQUIRED))
        return r;
    if (k->token.flags & CKF_USER_PIN_FINAL_TRY)
        return err_say(e, ERR_UNAVAILABLE,
                       "one more wrong PIN would lock the token, so none is sent: check the PIN, "
                       "and log in once with the token's own tool");
    return read_pin(k, e) ?: log_in(k, CKU_USER, e);
}

/* Returns an attribute of the key, which is empty if the key lacks it or it is longer than a
 * modulus. */
static struct slice get_attribute(const struct pkcs11_key *k, CK_ATTRIBUTE_TYPE type)
{
    uint8_t bytes[RSA_BYTES];
    CK_ATTRIBUTE attribute = {type, bytes, sizeof bytes};

    if (k->api->C_GetAttributeValue(k->session, k->object, &attribute, 1) != CKR_OK)
        return SLICE_EMPTY;
    return slice_of(text_copy(k->a, slice_of(bytes, attribute.ulValueLen)), attribute.ulValueLen);
}

static int find_key(struct pkcs11_key *k, struct err *e)
{
    CK_OBJECT_CLASS kind = CKO_PRIVATE_KEY;
    CK_OBJECT_HANDLE objects[2] = {0};
    CK_ULONG n = 0, found = 0;

    /* This replaces a type in the URI, so the URI of the key's certificate names the key too. */
    (void)URI(k, set_attribute)(k->uri, &(CK_ATTRIBUTE){CKA_CLASS, &kind, sizeof kind});
    CK_ATTRIBUTE *wanted = URI(k, get_attributes)(k->uri, &n);
    int r = CALL(k, e, C_FindObjectsInit, k->session, wanted, n);
    r = r ?: CALL(k, e, C_FindObjects, k->session, objects, ARRAY_LEN(objects), &found);
    r = r ?: CALL(k, e, C_FindObjectsFinal, k->session);
    k->object = objects[0];
    if (r == 0 && found != 1)
        return err_say(e, ERR_CONFIG,
                       "%s the URI: 'p11tool --login --list-privkeys URI' shows them",
                       found ? "several private keys match" : "no private key matches");
    return r;
}

static int describe_key(struct pkcs11_key *k, struct err *e)
{
    const struct slice p256_oid = SLICE_LIT("\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07");
    const struct slice usual_exponent = SLICE_LIT("\x01\x00\x01");
    const struct slice always = get_attribute(k, CKA_ALWAYS_AUTHENTICATE);

    k->needs_pin_each_time = always.n && always.p[0];
    k->modulus = get_attribute(k, CKA_MODULUS);
    const bool has_2048_bits = k->modulus.n == RSA_BYTES && k->modulus.p[0] & 0x80;
    if (has_2048_bits && slice_eq(get_attribute(k, CKA_PUBLIC_EXPONENT), usual_exponent))
        return 0;
    if (!k->modulus.n && slice_eq(get_attribute(k, CKA_EC_PARAMS), p256_oid))
        return 0;
    return err_say(e, ERR_CONFIG,
                   "the token's key is neither P-256 nor RSA 2048 with the exponent 65537");
}

int pkcs11_key_open(struct arena *a, const char *uri, struct pkcs11_key **ret, struct err *e)
{
    struct pkcs11_key *k = arena_dup(a, &(struct pkcs11_key){a}, sizeof *k);

    assert(k);
    *ret = k;
    const int r = read_uri(k, uri, e) ?: load_module(k, e);
    if (!k->api)
        return r;
    return find_token(k, e) ?: open_session(k, e) ?: find_key(k, e) ?: describe_key(k, e);
}

void pkcs11_key_close(struct pkcs11_key **key)
{
    const struct pkcs11_key *k = take_ptr(key);

    if (k && k->api)
        (void)k->api->C_Finalize(NULL);
    if (k && k->uri)
        URI(k, free)(k->uri);
}

struct slice pkcs11_key_modulus(const struct pkcs11_key *key)
{
    return key->modulus;
}

int pkcs11_key_sign(struct pkcs11_key *k, const uint8_t digest[SHA256_BYTES], struct slice *ret,
                    struct err *e)
{
    /* RSA signs the digest behind this beginning of a DigestInfo (RFC 8017, 9.2). */
    static const uint8_t prefix[] = {0x30, 0x31, 0x30, 0x0d, 0x06, 0x09, 0x60, 0x86, 0x48, 0x01,
                                     0x65, 0x03, 0x04, 0x02, 0x01, 0x05, 0x00, 0x04, 0x20};
    const bool is_rsa = k->modulus.n > 0;
    const size_t skipped = is_rsa ? 0 : sizeof prefix;
    CK_MECHANISM mechanism = {is_rsa ? CKM_RSA_PKCS : CKM_ECDSA};
    uint8_t input[sizeof prefix + SHA256_BYTES], raw[RSA_BYTES],
        der[ECDSA_BYTES + ECDSA_DER_OVERHEAD];
    CK_ULONG n = sizeof raw;

    memcpy(input, prefix, sizeof prefix);
    memcpy(input + sizeof prefix, digest, SHA256_BYTES);
    int r = CALL(k, e, C_SignInit, k->session, &mechanism, k->object);
    if (r == 0 && k->needs_pin_each_time)
        r = log_in(k, CKU_CONTEXT_SPECIFIC, e);
    r = r ?: CALL(k, e, C_Sign, k->session, input + skipped, sizeof input - skipped, raw, &n);
    if (r < 0)
        return r;
    if (n != (is_rsa ? RSA_BYTES : ECDSA_BYTES))
        return err_say(e, ERR_UNAVAILABLE, "the token has made a signature of %lu bytes", n);
    const struct slice signature =
        is_rsa ? slice_of(raw, n) : ecdsa_raw_to_der(slice_of(raw, n), der, sizeof der);
    *ret = slice_of(text_copy(k->a, signature), signature.n);
    return 0;
}
