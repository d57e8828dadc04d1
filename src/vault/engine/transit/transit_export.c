/* Keys that may leave: export, backup, restore. */
#include "vault/engine/transit/transit_export.h"

#include <openssl/crypto.h>

#include "vault/core/place.h"
#include "vault/engine/transit/transit_batch.h"
#include "vault/engine/transit/transit_handlers.h"
#include "vault/engine/transit/transit_store.h"
#include "vault/engine/transit/transit_upstream.h"

enum form { FORM_DEFAULT, FORM_RAW, FORM_DER, FORM_PEM };
enum what { WHAT_ENCRYPTION, WHAT_SIGNING, WHAT_HMAC, WHAT_PUBLIC, WHAT_CERTIFICATES };

static const char *const forms[] = {"", "raw", "der", "pem"};
static const char *const whats[] = {"encryption-key", "signing-key", "hmac-key", "public-key",
                                    "certificate-chain"};

static int find_name(const char *const *names, size_t n, struct slice s)
{
    for (size_t i = 0; i < n; i++)
        if (slice_eq_str(s, names[i]))
            return (int)i;
    return -1;
}

/* Upstream ends RSA keys with a line end and the others without. */
static struct slice as_pem(struct arena *a, const struct transit_key *k, EVP_PKEY *pkey,
                           enum pkey_format what)
{
    struct slice s = pkey_pem(a, pkey, what);

    if (k->type->family != FAMILY_RSA && s.n && s.p[s.n - 1] == '\n')
        s.n--;
    return s;
}

static struct slice private_text(struct arena *a, const struct transit_key *k,
                                 const struct transit_version *v, enum form form)
{
    bool ed = k->type->family == FAMILY_ED25519;

    if (v->public_only)
        return slice_str("");
    if (ed && (form == FORM_DEFAULT || form == FORM_RAW))
        return text_to_base64(a, secret_slice(&v->key));
    if (form == FORM_DER)
        return text_to_base64(a, pkey_der(a, v->pkey, PKEY_PKCS8));
    return as_pem(a, k, v->pkey, form == FORM_PEM || ed ? PKEY_PKCS8 : PKEY_TRADITIONAL);
}

static struct slice public_text(struct arena *a, const struct transit_key *k,
                                const struct transit_version *v, enum form form)
{
    uint8_t raw[ED25519_BYTES];

    if (form == FORM_DER)
        return text_to_base64(a, pkey_der(a, v->pkey, PKEY_SPKI));
    if (k->type->family == FAMILY_ED25519 && form != FORM_PEM &&
        transit_pkey_ed25519_public(v->pkey, raw) == 0)
        return text_to_base64(a, slice_of(raw, sizeof(raw)));
    return as_pem(a, k, v->pkey, PKEY_SPKI);
}

/* What a type cannot be exported as. */
static const char *why_not(const struct transit_key *k, enum what what, enum form form)
{
    const struct transit_type *t = k->type;
    bool symmetric = what == WHAT_HMAC || !transit_type_asymmetric(t);

    if (what == WHAT_CERTIFICATES)
        return t->signs ? NULL
                        : "certificate chain not supported for keys that do not support signing";
    if (!k->exportable && what != WHAT_PUBLIC)
        return "private key material is not exportable";
    if (what == WHAT_ENCRYPTION && !t->encrypts)
        return "encryption not supported for the key";
    if (what == WHAT_SIGNING && !t->signs)
        return "signing not supported for the key";
    if (what == WHAT_PUBLIC && !transit_type_asymmetric(t))
        return "public key export not supported for the key";
    if (what == WHAT_PUBLIC && k->derived)
        return "public key export not supported for derived keys: it differs with each context";
    if (symmetric && (form == FORM_DER || form == FORM_PEM))
        return "unknown format for symmetric key; supported values are `` or `raw`";
    if (!symmetric && form == FORM_RAW && t->family != FAMILY_ED25519)
        return t->family == FAMILY_RSA
                   ? "unknown key format for rsa key; supported values are ``, `der`, or `pem`"
                   : "unknown key format for ec key; supported values are ``, `der`, or `pem`";
    return NULL;
}

static struct slice export_text(struct arena *a, const struct transit_key *k,
                                const struct transit_version *v, enum what what, enum form form)
{
    if (what == WHAT_CERTIFICATES)
        return slice_str(v->certificates ? v->certificates : "");
    if (what == WHAT_HMAC)
        return text_to_base64(a, secret_slice(&v->hmac));
    if (what == WHAT_PUBLIC)
        return public_text(a, k, v, form);
    if (!transit_type_asymmetric(k->type))
        return text_to_base64(a, secret_slice(&v->key));
    return private_text(a, k, v, form);
}

static int versions_named(struct request *rq, const struct transit_key *k, int64_t *ret_first,
                          int64_t *ret_last)
{
    struct slice s = req_str(rq, "version");
    int64_t v;

    *ret_first = k->min_decryption;
    *ret_last = k->latest;
    if (!s.n)
        return 0;
    if (slice_eq_str(s, "latest")) {
        *ret_first = k->latest;
        return 0;
    }
    if (text_integer(s.p[0] == 'v' ? slice_skip(s, 1) : s, TRANSIT_VERSION_MAX, &v) < 0)
        return req_fail(rq, 400, "invalid key version");
    if (v < k->min_decryption)
        return req_fail(rq, 400, "version for export is below minimum decryption version");
    if (v > k->latest)
        return req_fail(rq, 400, "version does not exist or cannot be found");
    *ret_first = *ret_last = v;
    return 0;
}

int transit_versions_asked(struct request *rq, const struct transit_key *k, int64_t *ret_first,
                           int64_t *ret_last)
{
    int r = versions_named(rq, k, ret_first, ret_last);

    if (r == 0)
        r = batch_place(rq, k, (size_t)(*ret_last - *ret_first + 1));
    if (r < 0)
        return r;
    return transit_key_ready(k, *ret_first, *ret_last) ? 0 : ERR_DATA_DAMAGED;
}

static int export_versions(struct request *rq, const struct transit_key *k, enum what what,
                           enum form form)
{
    struct json *keys = json_obj(rq->arena);
    int64_t first, last;
    int r = transit_versions_asked(rq, k, &first, &last);

    if (r < 0)
        return r;
    for (int64_t n = first; n <= last; n++) {
        struct slice text = export_text(rq->arena, k, transit_key_version(k, n), what, form);
        if (!text.p)
            return -EIO;
        transit_versions_add(rq->arena, keys, n, json_str(rq->arena, text));
    }
    out_cstr(rq, "name", k->name);
    out_cstr(rq, "type", k->type->name);
    json_set_cstr(out(rq), "keys", keys);
    return 0;
}

int transit_export_read(struct request *rq)
{
    int what = find_name(whats, ARRAY_LEN(whats), req_str(rq, "type"));
    int form = find_name(forms, ARRAY_LEN(forms), req_str(rq, "format"));
    const struct transit_key *k;
    const char *why;
    int r;

    if (what < 0)
        return req_fail(rq, 400, "invalid export type: %s", req_cstr(rq, "type"));
    if (form < 0)
        return req_fail(rq, 400, "invalid format: %s", req_cstr(rq, "format"));
    r = transit_get(rq, req_str(rq, "name"), &k);
    if (r < 0)
        return r == -ENOENT ? REQ_NOTHING : r;
    why = why_not(k, (enum what)what, (enum form)form);
    if (why)
        return req_fail(rq, 400, "%s", why);
    return export_versions(rq, k, (enum what)what, (enum form)form);
}

/* A backup is {"policy": the stored key} in base64. */
int transit_backup_read(struct request *rq)
{
    struct json *tree, *whole = json_obj(rq->arena);
    struct slice text;
    int r = transit_tree_get(rq, req_str(rq, "name"), &tree);

    if (r == -ENOENT)
        return req_fail(rq, 400, "encryption key not found");
    if (r < 0)
        return r;
    if (!json_get_bool(tree, "exportable", false))
        return req_fail(rq, 500, "exporting is disallowed on the policy");
    if (!json_get_bool(tree, "allow_plaintext_backup", false))
        return req_fail(rq, 500, "plaintext backup is disallowed on the policy");
    json_set_cstr(tree, "backup_time", json_i64(rq->arena, (int64_t)rq->now_ns));
    json_set_cstr(tree, "backup_version",
                  json_i64(rq->arena, json_get_i64(tree, "latest_version", 0)));
    r = transit_tree_put(rq, tree);
    if (r < 0)
        return r;
    json_set_cstr(whole, "policy", tree);
    text = json_text(rq->arena, whole);
    out_str(rq, "backup", text_to_base64(rq->arena, text));
    OPENSSL_cleanse((void *)(uintptr_t)text.p, text.n);
    return 0;
}

static bool is_word(uint8_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
}

/* A name the paths of this engine can name again. */
static bool is_name(struct slice s)
{
    if (!s.n || s.n > TRANSIT_NAME_MAX || !is_word(s.p[0]) || !is_word(s.p[s.n - 1]))
        return false;
    for (size_t i = 0; i < s.n; i++)
        if (!is_word(s.p[i]) && s.p[i] != '-' && s.p[i] != '.')
            return false;
    return true;
}

static int read_upstream(struct request *rq, const struct json *policy, const struct json *archive,
                         struct json **ret)
{
    struct err e = {0};
    int r = transit_tree_from_upstream(rq->arena, policy, archive, ret, &e);

    return r == ERR_USAGE ? req_fail(rq, 400, "failed to decode the backup: %s", e.msg) : r;
}

static int read_backup(struct request *rq, struct json **ret)
{
    struct slice text;
    struct json *whole;

    if (!req_str(rq, "backup").n)
        return req_fail(rq, 400, "'backup' must be supplied");
    if (text_base64(rq->arena, req_str(rq, "backup"), &text) < 0 ||
        json_parse_object(rq->arena, text, &whole, NULL) < 0)
        return req_fail(rq, 400, "failed to decode the backup: it is no base64 of JSON");
    *ret = json_get(whole, "policy");
    if (!*ret || (*ret)->kind != JSON_OBJ)
        return req_fail(rq, 400, "failed to decode the backup: it holds no key");
    if (json_get(whole, "archived_keys"))
        return read_upstream(rq, *ret, json_get(whole, "archived_keys"), ret);
    *ret = json_clone(rq->arena, *ret);
    return *ret ? 0 : -ENOMEM;
}

int transit_restore_write(struct request *rq)
{
    struct slice name = req_str(rq, "name");
    const struct transit_key *k;
    struct json *tree = NULL;
    int r = place_long(rq); /* every version is read */

    if (r == 0)
        r = read_backup(rq, &tree);
    if (r < 0)
        return r;
    if (!name.n)
        name = json_get_str(tree, "name");
    if (!is_name(name))
        return req_fail(rq, 400, "failed to decode the backup: it names no key");
    r = transit_get(rq, name, &k);
    if (r == 0 && !req_bool(rq, "force"))
        return req_fail(rq, 500, "key \"%.*s\" already exists", (int)name.n, (const char *)name.p);
    if (r < 0 && r != -ENOENT)
        return r;
    json_set_cstr(tree, "name", json_str(rq->arena, name));
    json_set_cstr(tree, "restore_time", json_i64(rq->arena, (int64_t)rq->now_ns));
    json_set_cstr(tree, "restore_version",
                  json_i64(rq->arena, json_get_i64(tree, "latest_version", 0)));
    if (!transit_tree_decodes(rq->arena, tree))
        return req_fail(rq, 400, "failed to decode the backup: its key is damaged");
    return transit_tree_put(rq, tree);
}
