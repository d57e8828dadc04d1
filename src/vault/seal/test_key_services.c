/*
 * The seals "transit" and "awskms" against a stub on loopback, and "pkcs11" against a mock of an
 * HSM's library. This program is its own helper process, and shares the mock's state with it.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <semaphore.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include <cmocka.h>

#include "base/arena_testing.h"
#include "base/emulator_testing.h"
#include "http-client/stub_testing.h"
#include "vault/seal/pkcs11_call.h"
#include "vault/store/failures_testing.h"

/* This header comes last, because it defines macros with names such as value and count. */
#include <p11-kit/pkcs11.h>

#define assert_contains(text, part) assert_string_equal(strstr(text, part) ? (part) : (text), part)

#define KEY        ((const uint8_t *)"0123456789abcdef0123456789abcdef")
#define KEY_BASE64 "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="

static struct auto_seal *seal;
static atomic_bool stopping;
static struct wrapped_key wrapped;
static struct err e;
static struct stub stub;
static long resources_before;

/* Settings are words such as name=text, of which the last one of a name counts. */
static int open_seal(const char *type, const char *words, struct auto_seal **ret)
{
    const struct seal_conf conf = {seal_type_find(slice_str(type)), json_obj(&arena)};
    char *rest = arena_dup(&arena, words, strlen(words));

    while (rest && *rest) {
        const char *name = strsep(&rest, "="), *text = strsep(&rest, " ");
        json_set_cstr(conf.settings, name,
                      strcmp(text, "true") ? json_cstr(&arena, text) : json_bool(&arena, true));
    }
    auto_seal_free(*ret);
    return auto_seal_new(&conf, &stopping, ret, &e);
}

static char hsm_file[] = "/dev/shm/test-hsm-XXXXXX";

/* Opens a seal with working settings, and these changes. */
static int configure(const char *type, const char *changes, struct auto_seal **ret)
{
    cleanup_free char *words = xasprintf(
        "address=%s key_name=k mount_path=/a/b/ token=first "
        "endpoint=%s kms_key_id=arn:aws:kms:eu-west-1:1:key/k access_key=first secret_key=s "
        "lib=%s token_label=ours pin=1234 key_label=k %s",
        stub.url, stub.url, hsm_file, changes);

    return open_seal(type, words, ret);
}

static void reload(const char *changes)
{
    struct auto_seal *other = NULL;

    assert_int_equal(configure(seal->type->name, changes, &other), 0);
    seal->type->swap_credentials(seal->self, other->self);
    auto_seal_free(other);
}

static int round_trip(void)
{
    return auto_seal_wrap(seal, KEY, &wrapped, &e);
}

static int decrypt(struct slice ciphertext)
{
    struct slice plain = SLICE_EMPTY;
    const int r = seal->type->decrypt(seal->self, &arena, ciphertext, &plain, &e);

    assert_true(r < 0 || slice_eq(plain, slice_of(KEY, SEAL_KEY_BYTES)));
    return r;
}

static bool has_version_of(const char *text)
{
    struct wrapped_key other;

    assert_int_equal(wrapped_key_set(&other, slice_str(text)), 0);
    return seal->type->same_version(&wrapped, &other);
}

static void wrong_settings_are_named(void **state)
{
    cleanup_free char *long_pin = xasprintf("pin=%0256d", 0),
                      *long_id = xasprintf("key_id=%0514d", 0);
    const char *const cases[][3] = {
        {"transit", "mount_path=/", "mount_path is required"},
        {"transit", "token=a\nb", "token contains a newline"},
        {"transit", "namespace=a\rb", "namespace contains a newline"},
        {"transit", "address=http://a@127.0.0.1", "user or a password"},
        {"transit", "tls_client_key=a", "need each other"},
        {"awskms", "kms_key_id=", "kms_key_id is required"},
        {"awskms", "secret_key=", "need each other"},
        {"awskms", "region=r endpoint=127.0.0.1?", "expected an endpoint"},
        {"pkcs11", "lib=", "lib and pin"},
        {"pkcs11", "pin=", "lib and pin"},
        {"pkcs11", long_pin, "more than 255 bytes"},
        {"pkcs11", "token_label=", "slot or token_label"},
        {"pkcs11", "slot=-1", "expected a number"},
        {"pkcs11", "slot=1x", "expected a number"},
        {"pkcs11", "slot=99999999999999999999", "expected a number"},
        {"pkcs11", "key_label=", "key_label or key_id"},
        {"pkcs11", "key_id=xy", "hexadecimal"},
        {"pkcs11", long_id, "hexadecimal"},
        {"pkcs11", "mechanism=1", "expected CKM_AES_GCM"},
        {"pkcs11", "rsa_oaep_hash=md5", "expected sha1"},
    };

    stub_init(&stub);
    stub_start(&stub);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(configure(cases[i][0], cases[i][1], &seal), ERR_CONFIG);
        assert_contains(e.msg, cases[i][2]);
    }
    stub_stop(&stub);
    assert_int_equal(stub.nrequests, 0);
    assert_null(seal_type_find(SLICE_LIT("other")));
}

/*
 * Services over HTTP.
 */

/* Makes eight requests, the first two with the first credentials. */
static void use_service(const char *type, const char *good, const char *changes)
{
    uint8_t key[SEAL_KEY_BYTES];

    stub_init(&stub);
    for (int i = 0; i < 8; i++)
        stub_add(&stub, i < 6 ? 200 : 403, "", i < 3 ? good : "{}");
    stub_start(&stub);
    assert_int_equal(configure(type, changes, &seal), 0);
    assert_int_equal(round_trip(), 0);
    reload("token=second access_key=second");
    assert_int_equal(decrypt(SLICE_LIT("abc")), 0);
    assert_int_equal(decrypt(SLICE_LIT("abc")), ERR_MALFORMED);
    assert_int_equal(round_trip(), ERR_MALFORMED);
    assert_int_equal(auto_seal_unwrap(seal, &wrapped, key, &e), ERR_MALFORMED);
    assert_true(round_trip() < 0);
    assert_contains(e.msg, "403");
    assert_true(auto_seal_unwrap(seal, &wrapped, key, &e) < 0);
    assert_contains(e.msg, "403");
    stub_stop(&stub);
}

static void transit_speaks_the_api_of_vault(void **state)
{
    use_service("transit",
                "{\"data\":{\"ciphertext\":\"vault:v2:a\",\"plaintext\":\"" KEY_BASE64 "\"}}",
                "namespace=n");
    assert_contains(auto_seal_describe(seal), "key k of n/a/b/ at http://127.0.0.1:");
    assert_contains(stub.requests[0], "PUT /v1/a/b/encrypt/k ");
    assert_contains(stub.requests[0], "X-Vault-Token: first\r\nX-Vault-Namespace: n\r\n");
    assert_contains(stub.requests[0], "{\"plaintext\":\"" KEY_BASE64 "\"}");
    assert_contains(stub.requests[1], "PUT /v1/a/b/decrypt/k ");
    assert_contains(stub.requests[1], "{\"ciphertext\":\"vault:v2:a\"}");
    assert_contains(stub.requests[2], "X-Vault-Token: second\r\n");
    assert_true(has_version_of("vault:v2:b"));
    assert_false(has_version_of("vault:v3:a") || has_version_of("a"));
    fail_next("locked_alloc");
    assert_int_equal(seal->type->wrap(seal->self, KEY, &wrapped, &e), -ENOMEM);
}

static void transit_renews_only_a_renewable_token(void **state)
{
    static const struct {
        const char *changes, *body;
        int status, result;
        uint64_t next_ms;
    } cases[] = {{"", "{\"auth\":{\"lease_duration\":30}}", 200, 0, 10000},
                 {"", "{}", 400},
                 {"", "a proxy's page", 400, ERR_UNAVAILABLE},
                 {"", "{}", 403, ERR_UNAVAILABLE},
                 {"token=", ""},
                 {"disable_renewal=true", ""}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        uint64_t next_ms = 1;
        stub_init(&stub);
        stub_add(&stub, cases[i].status, "", cases[i].body);
        stub_start(&stub);
        assert_int_equal(configure("transit", cases[i].changes, &seal), 0);
        assert_int_equal(seal->type->renew(seal->self, &next_ms, &e), cases[i].result);
        stub_stop(&stub);
        assert_int_equal(next_ms, cases[i].next_ms);
        assert_int_equal(stub.nrequests, cases[i].status != 0);
    }
}

static void transit_works_without_a_token_and_reports_a_closed_connection(void **state)
{
    stub_init(&stub);
    stub_add(&stub, 200, "", "{\"data\":{\"plaintext\":\"!\"}}");
    stub_start(&stub);
    assert_int_equal(configure("transit", "token= namespace=n", &seal), 0);
    assert_int_equal(decrypt(SLICE_LIT("abc")), ERR_MALFORMED);
    assert_true(decrypt(SLICE_LIT("abc")) < 0);
    stub_stop(&stub);
    assert_contains(stub.requests[0], "X-Vault-Request: true\r\nX-Vault-Namespace: n\r\n");
}

static void awskms_speaks_the_api_of_kms(void **state)
{
    use_service("awskms",
                "{\"CiphertextBlob\":\"YQ==\",\"KeyId\":\"arn\",\"Plaintext\":\"" KEY_BASE64 "\"}",
                "");
    assert_string_equal(auto_seal_describe(seal), "key arn:aws:kms:eu-west-1:1:key/k in eu-west-1");
    assert_contains(stub.requests[0], "TrentService.Encrypt");
    assert_contains(stub.requests[0], "key/k\",\"Plaintext\":\"" KEY_BASE64 "\"}");
    assert_contains(stub.requests[1], "Credential=first/");
    assert_contains(stub.requests[1], "{\"CiphertextBlob\":\"YQ==\"}");
    assert_contains(stub.requests[2], "Credential=second/");
    assert_contains(stub.requests[2], "{\"CiphertextBlob\":\"YWJj\"}");
    assert_true(has_version_of("Yg== arn"));
    assert_false(has_version_of("YQ== other") || has_version_of("YQ=="));
}

/*
 * The HSM. It has the token "ours" in slot 17, and two that are named "twin".
 */

enum { HANGS = CKR_VENDOR_DEFINED, CRASHES, IS_SIGNALLED, REWRITES_TOKEN };

static struct hsm {
    _Atomic time_t now_s; /* The monotonic clock moves only when a call hangs. */
    sem_t may_go_on;
    char failing[32]; /* The next call of this function gives `failure`. */
    CK_RV failure;
    CK_ULONG aes_keys, rsa_keys, found, token_flags;
    CK_RSA_PKCS_OAEP_PARAMS oaep;
    bool logged_out;
    atomic_bool token_is_empty;
    _Atomic unsigned logins, closed, finalized;
} *hsm;
static CK_BYTE pad; /* The mock's cipher combines each byte with this one. */

__typeof__(clock_gettime) __real_clock_gettime, __wrap_clock_gettime;
__typeof__(dlopen) __real_dlopen, __wrap_dlopen;

int __wrap_clock_gettime(clockid_t id, struct timespec *ret)
{
    *ret = (struct timespec){hsm ? hsm->now_s : 0};
    return id == CLOCK_MONOTONIC ? 0 : __real_clock_gettime(id, ret);
}

static bool map_hsm(const char *path)
{
    cleanup_close int fd = open(path, O_RDWR | O_CLOEXEC);

    hsm = mmap(NULL, sizeof *hsm, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    return hsm != MAP_FAILED;
}

/* The library of a new helper is this program, and its path names the shared state. */
void *__wrap_dlopen(const char *path, int flags)
{
    return __real_dlopen(!hsm && map_hsm(path) ? NULL : path, flags);
}

static void let_fail(const char *function, CK_RV failure)
{
    (void)snprintf(hsm->failing, sizeof hsm->failing, "%s", function);
    hsm->failure = failure;
}

static CK_RV respond(const char *function)
{
    if (strcmp(function, hsm->failing) != 0)
        return CKR_OK;
    hsm->failing[0] = 0;
    switch (hsm->failure) {
    case HANGS:
        hsm->now_s += 15;
        return (CK_RV)sem_wait(&hsm->may_go_on);
    case REWRITES_TOKEN:
        hsm->token_is_empty = true;
        usleep(300 * 1000);
        hsm->token_is_empty = false;
        return CKR_OK;
    case CRASHES:
        return (CK_RV)raise(SIGKILL);
    case IS_SIGNALLED:
        (void)signal(SIGTERM, SIG_DFL);
        return (CK_RV)raise(SIGTERM);
    default:
        return hsm->failure;
    }
}

CK_RV C_Initialize(void *arguments)
{
    return respond(__func__);
}

CK_RV C_Finalize(void *unused)
{
    hsm->finalized++;
    return CKR_OK;
}

CK_RV C_GetSlotList(CK_BBOOL present, CK_SLOT_ID *slots, CK_ULONG *n)
{
    for (*n = 0; *n < 3 && !hsm->token_is_empty; ++*n)
        slots[*n] = 16 + *n;
    return respond(__func__);
}

CK_RV C_GetTokenInfo(CK_SLOT_ID slot, CK_TOKEN_INFO *info)
{
    memset(info->label, ' ', sizeof info->label);
    memcpy(info->label, slot == 17 ? "ours" : "twin", 4);
    info->flags = hsm->token_flags;
    return respond(__func__);
}

CK_RV C_OpenSession(CK_SLOT_ID slot, CK_FLAGS flags, void *ctx, CK_NOTIFY notify,
                    CK_SESSION_HANDLE *session)
{
    *session = 1;
    return slot == 17 ? respond(__func__) : CKR_SLOT_ID_INVALID;
}

CK_RV C_CloseSession(CK_SESSION_HANDLE session)
{
    hsm->closed++;
    return CKR_OK;
}

CK_RV C_GetSessionInfo(CK_SESSION_HANDLE session, CK_SESSION_INFO *info)
{
    info->state = hsm->logged_out ? CKS_RO_PUBLIC_SESSION : CKS_RO_USER_FUNCTIONS;
    return respond(__func__);
}

CK_RV C_Login(CK_SESSION_HANDLE session, CK_USER_TYPE user, CK_BYTE *pin, CK_ULONG n)
{
    hsm->logins++;
    hsm->logged_out = false;
    return respond(__func__) ?: slice_eq_str(slice_of(pin, n), "1234") ? CKR_OK : CKR_PIN_INCORRECT;
}

/* The keys have "k" as their label and as their id. */
CK_RV C_FindObjectsInit(CK_SESSION_HANDLE session, CK_ATTRIBUTE *wanted, CK_ULONG n)
{
    hsm->found = *(CK_OBJECT_CLASS *)wanted->pValue;
    for (CK_ULONG i = 1; i < n; i++)
        if (hsm->logged_out || !slice_eq_str(slice_of(wanted[i].pValue, wanted[i].ulValueLen), "k"))
            hsm->found = 0;
    return respond(__func__);
}

/* The handle of a key is its class. */
CK_RV C_FindObjects(CK_SESSION_HANDLE session, CK_OBJECT_HANDLE *keys, CK_ULONG max, CK_ULONG *n)
{
    *keys = hsm->found;
    *n = *keys == CKO_SECRET_KEY ? hsm->aes_keys : hsm->rsa_keys;
    if (!hsm->found)
        *n = 0;
    return respond(__func__);
}

CK_RV C_FindObjectsFinal(CK_SESSION_HANDLE session)
{
    return respond(__func__);
}

static CK_RV begin_cipher(const CK_MECHANISM *how, CK_OBJECT_HANDLE key, CK_OBJECT_HANDLE rsa_key)
{
    const bool is_aes = how->mechanism == CKM_AES_GCM;

    pad = is_aes ? **(CK_BYTE **)how->pParameter : 1; /* The nonce is the first parameter. */
    if (!is_aes)
        hsm->oaep = *(CK_RSA_PKCS_OAEP_PARAMS *)how->pParameter;
    return key == (is_aes ? CKO_SECRET_KEY : rsa_key) ? CKR_OK : CKR_KEY_TYPE_INCONSISTENT;
}

CK_RV C_EncryptInit(CK_SESSION_HANDLE session, CK_MECHANISM *how, CK_OBJECT_HANDLE key)
{
    return begin_cipher(how, key, CKO_PUBLIC_KEY) ?: respond(__func__);
}

CK_RV C_DecryptInit(CK_SESSION_HANDLE session, CK_MECHANISM *how, CK_OBJECT_HANDLE key)
{
    return begin_cipher(how, key, CKO_PRIVATE_KEY) ?: respond(__func__);
}

CK_RV C_Encrypt(CK_SESSION_HANDLE session, CK_BYTE *in, CK_ULONG n, CK_BYTE *out, CK_ULONG *ret_n)
{
    for (*ret_n = 0; *ret_n < n; ++*ret_n)
        out[*ret_n] = in[*ret_n] ^ pad;
    return respond(__func__);
}

__attribute__((visibility("default"))) CK_RV C_GetFunctionList(CK_FUNCTION_LIST **ret)
{
#define HAS(function) .function = function
    static CK_FUNCTION_LIST list = {
        HAS(C_Initialize),      HAS(C_Finalize),     HAS(C_GetSlotList),      HAS(C_GetTokenInfo),
        HAS(C_OpenSession),     HAS(C_CloseSession), HAS(C_GetSessionInfo),   HAS(C_Login),
        HAS(C_FindObjectsInit), HAS(C_FindObjects),  HAS(C_FindObjectsFinal), HAS(C_EncryptInit),
        HAS(C_DecryptInit),     HAS(C_Encrypt),      .C_Decrypt = C_Encrypt};

    *ret = &list;
    return respond(__func__);
}

/* The helper is this program, started again. */
static void need_helper(void)
{
    skip_in_emulator("way to start the program again");
}

static void assert_fails(int result, const char *message)
{
    assert_int_equal(round_trip(), result);
    assert_contains(e.msg, message);
}

static void one_helper_logs_in_once_and_outlives_a_signal(void **state)
{
    uint8_t key[SEAL_KEY_BYTES];

    need_helper();
    let_fail("C_Encrypt", IS_SIGNALLED);
    assert_int_equal(round_trip(), 0);
    const struct wrapped_key first = wrapped;
    assert_int_equal(round_trip(), 0);
    assert_memory_not_equal(first.bytes, wrapped.bytes, 12);
    assert_true(has_version_of("any"));
    for (sweep_begin(FAIL_KEYS); sweep_next();)
        SWEPT(round_trip() ?: decrypt(wrapped_key_bytes(&first)), "");
    assert_int_equal(decrypt(slice_of(first.bytes, 12)), ERR_DATA_DAMAGED);
    assert_int_equal(decrypt(slice_of(&first, AUTO_SEAL_WRAPPED_MAX + 1)), ERR_DATA_DAMAGED);
    assert_int_equal(wrapped_key_set(&wrapped, slice_of(&first, AUTO_SEAL_WRAPPED_MAX + 1)),
                     ERR_DATA_DAMAGED);
    assert_int_equal(wrapped_key_set(&wrapped, slice_of(&first, AUTO_SEAL_WRAPPED_MAX)), 0);
    assert_int_equal(auto_seal_unwrap(seal, &wrapped, key, &e), ERR_MALFORMED);
    stopping = true;
    assert_fails(ERR_UNAVAILABLE, "the server is stopping");
    auto_seal_free(take_ptr(&seal));
    assert_true(hsm->logins == 1 && hsm->closed == 1 && hsm->finalized == 1);
}

static void the_settings_choose_exactly_one_token_and_key(void **state)
{
    static const struct {
        const char *changes;
        CK_ULONG aes_keys;
        int result;
        const char *text; /* The text expected in the error, or else in the seal's description. */
        CK_ULONG hash, mgf;
    } cases[] = {
        {"token_label= slot=0x11 key_label= key_id=0x6b", 1, 0, "key #0x6b of token #0x11 in /"},
        {"", 0, 0, "key k of token ours in /", CKM_SHA256, CKG_MGF1_SHA256},
        {"mechanism=CKM_RSA_PKCS_OAEP rsa_oaep_hash=SHA1", 1, 0, "", CKM_SHA_1, CKG_MGF1_SHA1},
        {"mechanism=0x1087", 0, ERR_NOT_FOUND, "no such key"},
        {"mechanism=9 key_id=6c", 1, ERR_NOT_FOUND, "no such key"},
        {"mechanism=aes_gcm", 2, ERR_CONFIG, "several such keys"},
        {"slot=16", 1, ERR_CONFIG, "no such token"},
        {"token_label=twin", 1, ERR_CONFIG, "more than one such token"},
        {"lib=/nonexistent/hsm.so", 1, ERR_CONFIG, "cannot open shared object"},
    };

    need_helper();
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(configure("pkcs11", cases[i].changes, &seal), 0);
        hsm->aes_keys = cases[i].aes_keys;
        hsm->oaep = (CK_RSA_PKCS_OAEP_PARAMS){0};
        assert_int_equal(round_trip(), cases[i].result);
        assert_contains(cases[i].result ? e.msg : auto_seal_describe(seal), cases[i].text);
        assert_int_equal(hsm->oaep.hashAlg, cases[i].hash);
        assert_int_equal(hsm->oaep.mgf, cases[i].mgf);
    }
}

/* Waits until the earlier helpers have ended. */
static void start_again(void)
{
    assert_int_equal(configure("pkcs11", "", &seal), 0);
}

static void an_error_of_the_library_names_its_function(void **state)
{
    static const char *const functions[] = {
        "C_GetFunctionList", "C_Initialize",  "C_GetSlotList",      "C_OpenSession", "C_Login",
        "C_FindObjectsInit", "C_FindObjects", "C_FindObjectsFinal", "C_EncryptInit", "C_Encrypt"};

    need_helper();
    for (size_t i = 0; i < ARRAY_LEN(functions); i++) {
        let_fail(functions[i], i ? CKR_DEVICE_ERROR : CKR_HOST_MEMORY);
        assert_fails(ERR_UNAVAILABLE, functions[i]);
        assert_contains(e.msg, i ? "CKR_DEVICE_ERROR" : "error 0x2");
        start_again();
    }
    let_fail("C_GetTokenInfo", CKR_DEVICE_ERROR);
    assert_int_equal(configure("pkcs11", "slot=16", &seal), 0);
    assert_fails(ERR_UNAVAILABLE, "C_GetTokenInfo");
    let_fail("C_EncryptInit", CKR_MECHANISM_PARAM_INVALID);
    assert_int_equal(configure("pkcs11", "mechanism=9", &seal), 0);
    assert_fails(ERR_UNAVAILABLE, "RSA with this rsa_oaep_hash");
    for (int length = 0; length < 2; length++) {
        let_fail("C_Login", length ? CKR_PIN_LEN_RANGE : CKR_PIN_INVALID);
        assert_fails(ERR_AUTH_FAILED, "has refused the PIN");
        start_again();
    }
    fail_next("socketpair");
    assert_fails(-EIO, "make a socket");
    fail_next("process_start");
    assert_fails(-EIO, "start a process");
}

static void a_new_helper_makes_good_a_lost_session(void **state)
{
    need_helper();
    let_fail("C_Login", CKR_USER_ALREADY_LOGGED_IN);
    assert_int_equal(round_trip(), 0);
    let_fail("C_Encrypt", CRASHES);
    assert_int_equal(round_trip(), 0);
    let_fail("C_DecryptInit", CKR_DEVICE_REMOVED);
    assert_int_equal(round_trip(), 0);
    hsm->logged_out = true;
    assert_int_equal(round_trip(), 0);
    let_fail("C_GetSessionInfo", CKR_DEVICE_REMOVED);
    assert_int_equal(decrypt(SLICE_LIT("short")), ERR_DATA_DAMAGED);
    assert_int_equal(hsm->logins, 5);
}

static void no_pin_is_sent_that_could_lock_the_token(void **state)
{
    need_helper();
    assert_int_equal(round_trip(), 0);
    reload("pin=wrong");
    for (int again = 0; again < 2; again++)
        assert_fails(ERR_AUTH_FAILED, "has refused the PIN");
    reload("");
    hsm->token_flags = CKF_USER_PIN_FINAL_TRY;
    assert_fails(ERR_UNAVAILABLE, "one more wrong PIN");
    assert_int_equal(hsm->logins, 2);
    hsm->token_flags = 0;
    for (int again = 0; again < 2; again++) {
        let_fail("C_Login", CRASHES);
        assert_fails(ERR_UNAVAILABLE, "has crashed");
    }
    assert_fails(ERR_UNAVAILABLE, "has not answered 2 logins");
    assert_int_equal(hsm->logins, 4);
}

static void *decrypt_often(void *ciphertext)
{
    for (int i = 0; i < 50; i++) {
        uint8_t key[SEAL_KEY_BYTES];
        if (auto_seal_unwrap(seal, ciphertext, key, NULL) < 0 || memcmp(key, KEY, sizeof key) != 0)
            return NULL;
    }
    return ciphertext;
}

static void threads_take_turns_at_one_helper(void **state)
{
    struct wrapped_key too_short = {1};
    uint8_t key[SEAL_KEY_BYTES];
    pthread_t thread;
    void *result;

    need_helper();
    assert_int_equal(round_trip(), 0);
    assert_int_equal(pthread_create(&thread, NULL, decrypt_often, &wrapped), 0);
    for (int i = 0; i < 50; i++)
        assert_int_equal(auto_seal_unwrap(seal, &too_short, key, &e), ERR_DATA_DAMAGED);
    pthread_join(thread, &result);
    assert_non_null(result);
    assert_int_equal(hsm->logins, 1);
}

static void *encrypt_once(void *other)
{
    struct wrapped_key ciphertext;

    return auto_seal_wrap(other, KEY, &ciphertext, NULL) == 0 ? other : NULL;
}

static void a_seal_does_not_open_the_token_while_another_logs_in(void **state)
{
    struct auto_seal *other = NULL;
    pthread_t thread;
    void *result;

    need_helper();
    assert_int_equal(configure("pkcs11", "key_id=6b", &other), 0);
    let_fail("C_Login", REWRITES_TOKEN);
    assert_int_equal(pthread_create(&thread, NULL, encrypt_once, other), 0);
    while (!hsm->logins)
        usleep(1000);
    const int r = round_trip();
    pthread_join(thread, &result);
    auto_seal_free(other);
    assert_int_equal(r, 0);
    assert_non_null(result);
}

static void let_one_helper_end(void)
{
    sem_post(&hsm->may_go_on);
    assert_int_equal(waitid(P_ALL, 0, &(siginfo_t){0}, WEXITED | WNOWAIT), 0);
}

static void a_late_refusal_counts_for_its_own_pin_only(void **state)
{
    need_helper();
    for (int corrected = 0; corrected < 2; corrected++) {
        assert_int_equal(configure("pkcs11", "pin=wrong", &seal), 0);
        hsm->logins = 0;
        let_fail("C_Login", HANGS);
        assert_fails(ERR_UNAVAILABLE, "has not responded in 15 s");
        let_one_helper_end();
        if (corrected)
            reload("");
        assert_int_equal(round_trip(), corrected ? 0 : ERR_AUTH_FAILED);
        assert_int_equal(hsm->logins, 1 + corrected);
    }
}

static void at_most_four_helpers_hang(void **state)
{
    need_helper();
    assert_int_equal(round_trip(), 0);
    for (int i = 0; i < 4; i++) {
        let_fail(i ? "C_Login" : "C_Encrypt", HANGS);
        assert_fails(ERR_UNAVAILABLE, "has not responded");
    }
    assert_fails(ERR_UNAVAILABLE, "4 processes named vault-pkcs11");
    let_one_helper_end();
    assert_int_equal(round_trip(), 0);
}

static int setup(void **state)
{
    *hsm = (struct hsm){.now_s = 1000, .aes_keys = 1, .rsa_keys = 1};
    sem_init(&hsm->may_go_on, true, 0);
    stopping = false;
    resources_before = resources_held();
    return setup_arena(state) ?: configure("pkcs11", "", &seal);
}

static int teardown(void **state)
{
    for (int i = 0; i < 4; i++)
        sem_post(&hsm->may_go_on);
    auto_seal_free(take_ptr(&seal));
    assert_int_equal(waitpid(-1, NULL, WNOHANG), -1);
    assert_int_equal(resources_held(), resources_before);
    return teardown_arena(state);
}

static int make_hsm(void **state)
{
    cleanup_close int fd = mkstemp(hsm_file);

    return ftruncate(fd, sizeof *hsm) ?: !map_hsm(hsm_file);
}

static int remove_hsm(void **state)
{
    return unlink(hsm_file);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(wrong_settings_are_named),
        TEST(transit_speaks_the_api_of_vault),
        TEST(transit_renews_only_a_renewable_token),
        TEST(awskms_speaks_the_api_of_kms),
        TEST(one_helper_logs_in_once_and_outlives_a_signal),
        TEST(the_settings_choose_exactly_one_token_and_key),
        TEST(an_error_of_the_library_names_its_function),
        TEST(a_new_helper_makes_good_a_lost_session),
        TEST(no_pin_is_sent_that_could_lock_the_token),
        TEST(a_late_refusal_counts_for_its_own_pin_only),
        TEST(at_most_four_helpers_hang),
        TEST(transit_works_without_a_token_and_reports_a_closed_connection),
        TEST(threads_take_turns_at_one_helper),
        TEST(a_seal_does_not_open_the_token_while_another_logs_in),
    };

    /* The helper forbids tracing, which the check for leaks at a normal exit would need. */
    if (strcmp(argv[0], PKCS11_CHILD_NAME) == 0)
        _exit(pkcs11_child_main());
    return cmocka_run_group_tests(tests, make_hsm, remove_hsm);
}
