#include "fleet/trust/recovery_key.h"

#include "base/clock.h"
#include "crypto/digest.h"
#include "fleet/client/api.h"
#include "fleet/client/vault.h"
#include "fleet/cluster/access.h"
#include "fleet/cluster/registry.h"
#include "fleet/core/level.h"
#include "fleet/trust/os_files.h"
#include "tpm/pcr.h"

#define DEPOSIT_FILE RUN_DIR "/deposit.json"
/* The limit on recovery keys under one machine name. Each installation or change adds a key, and no
 * machine may fill vault. */
#define KEYS_PER_NAME_MAX 64
/* A deposited key is checked once a day, since vault may have been restored from an older backup.
 * Each check adds to the audit log. */
#define RECHECK_S 86400
#define RETRY_S   10

#define OLDER_SERVER "a server has an older release"

static int read_line(struct fleet *f, const char *path, const char **ret, struct err *e)
{
    const int r = fleet_read_file(f, path, ret, e);

    *ret = text_copy(&f->a, slice_trim(slice_str(*ret), "\n"));
    return r;
}

int recovery_key_read(struct fleet *f, const char **ret, struct err *e)
{
    return read_line(f, OS_RECOVERY_KEY_FILE, ret, e);
}

static bool is_encrypted(void)
{
    return access(OS_RECOVERY_KEY_FILE, F_OK) == 0 || errno != ENOENT;
}

void recovery_key_advise(const struct fleet *f)
{
    if (f->self.role == ROLE_SERVER && is_encrypted())
        puts("Type 'stead trust recovery-key' on this server, and keep the key outside the fleet.\n"
             "It opens the disk if the TPM fails, and vault's copy may then be out of reach.");
}

/* Lists the volumes whose recovery keys vault has for that machine name. Gives NULL if there are
 * none. */
static int list_volumes(struct fleet *f, const char *name, const struct json **ret, struct err *e)
{
    struct json *response = NULL;
    const int r = vault_call(f, "GET", text_fmt(&f->a, RECOVERY_KEYS_PATH "/%s/?list=true", name),
                             NULL, &response, e);

    *ret = json_get(json_get(response, "data"), "keys");
    return r == ERR_NOT_FOUND ? 0 : r;
}

static const char *key_path(struct fleet *f, const char *name, const char *volume)
{
    return text_fmt(&f->a, RECOVERY_KEYS_PATH "/%s/%s", name, volume);
}

static bool consists_of(const char *text, size_t n, const char *characters)
{
    return strspn(text, characters) == n && !text[n];
}

static int deposit(struct fleet *f, const struct machine *m, const struct json *body,
                   struct json **ret, struct err *e)
{
    const char *volume = text_member(&f->a, body, "volume"), *key = text_member(&f->a, body, "key");
    const struct json *volumes = NULL;
    bool found = false;

    if (!consists_of(volume, (size_t)2 * SHA256_BYTES, "0123456789abcdef") ||
        (json_get(body, "key") && !consists_of(key, DISK_KEY_CHARS, "0123456789abcdefABCDEF-")))
        return err_say(e, ERR_USAGE, "the volume or its recovery key is malformed");
    int r = list_volumes(f, m->name, &volumes, e);
    if (r == ERR_PERMISSION_DENIED)
        r = access_protect_recovery_keys(f, e) ?: list_volumes(f, m->name, &volumes, e);
    json_each (item, volumes)
        found |= slice_eq_str(item->text, volume);
    *ret = json_obj(&f->a);
    json_set_cstr(*ret, "deposited", json_bool(&f->a, found || *key));
    if (r < 0 || found || !*key)
        return r;
    if (volumes && volumes->n >= KEYS_PER_NAME_MAX)
        return err_say(e, ERR_LIMIT,
                       "vault has %d keys in " RECOVERY_KEYS_PATH "/%s: delete old ones",
                       KEYS_PER_NAME_MAX, m->name);
    return access_protect_recovery_keys(f, e)
               ?: vault_call(f, "PUT", key_path(f, m->name, volume),
                             text_object(&f->a, "key", key, NULL), NULL, e);
}

/* Only a machine that knows the secret digest behind its pinned volume may name a successor. Its
 * certificate is not enough, since an earlier recovery key reveals that in a copy of the disk. */
static int check_announcement(struct fleet *f, const struct machine *m, struct slice digest,
                              struct err *e)
{
    uint8_t value[SHA256_BYTES] = {0};

    if (digest.n != SHA256_BYTES)
        return err_say(e, ERR_USAGE, "the digest of the replaced volume is malformed");
    if (!m->tpm.volume)
        return 0;
    tpm_pcr_extend(value, digest.p);
    if (strcmp(text_hex(&f->a, slice_of(value, sizeof value)), m->tpm.volume) != 0)
        return err_say(e, ERR_CONFIG,
                       "the fleet has pinned another volume for %s: see 'stead status'", m->name);
    if (f->roster.settings.level < LEVEL_NEXT_VOLUME)
        return err_say(e, ERR_CONFIG,
                       "a server of an earlier release would refuse the machine with its new key: "
                       "type 'stead upgrade' first");
    return 0;
}

int recovery_key_serve(struct fleet *f, const struct machine *m, const struct json *body,
                       struct json **ret, struct err *e)
{
    const char *volume = text_member(&f->a, body, "volume");
    const bool is_next = json_get(body, "replaces") != NULL;
    struct machine now;
    int r = registry_get_machine(f, m->name, &now, e);

    if (r == 0 && (now.removing || strcmp(now.key, m->key) != 0))
        r = err_say(e, ERR_USER_NOT_FOUND, "it knows no machine with this key");
    if (r == 0 && is_next)
        r = check_announcement(f, &now, text_member_bytes(&f->a, body, "replaces"), e);
    r = r ?: deposit(f, m, body, ret, e);
    if (r != 0 || !json_get_bool(*ret, "deposited", false))
        return r;
    if (is_next)
        json_set_cstr(*ret, "announced", json_bool(&f->a, true));
    const char **recorded = is_next ? &now.next_volume : &now.volume;
    if (*recorded && strcmp(*recorded, volume) == 0)
        return 0;
    *recorded = volume;
    return registry_put_machine(f, &now, e);
}

static int send_request(struct fleet *f, const struct json *body, struct json **ret, struct err *e)
{
    const int r = f->self.role == ROLE_SERVER
                      ? recovery_key_serve(f, &f->self, body, ret, e)
                      : api_call_servers(f, RECOVERY_KEY_ROUTE, body, ret, e);

    return r == ERR_UNIMPLEMENTED ? err_say(e, r, OLDER_SERVER) : r;
}

int recovery_key_announce(struct fleet *f, const struct disk_key *current,
                          const struct disk_key *next, struct err *e)
{
    uint8_t digest[SHA256_BYTES], value[SHA256_BYTES];
    char text[DISK_KEY_CHARS + 1];
    struct json *response = NULL;

    disk_key_measurement(next, digest, value);
    struct json *body = text_object(&f->a, "volume", text_hex(&f->a, slice_of(value, sizeof value)),
                                    "key", disk_key_format(next, text), NULL);
    disk_key_measurement(current, digest, value);
    json_set_cstr(body, "replaces",
                  json_cstr(&f->a, text_hex(&f->a, slice_of(digest, sizeof digest))));
    const int r = send_request(f, body, &response, e);
    if (r == 0 && !json_get_bool(response, "announced", false))
        return err_say(e, ERR_UNIMPLEMENTED, OLDER_SERVER);
    return r;
}

int recovery_key_fetch(struct fleet *f, const char *name, struct json **ret, struct err *e)
{
    const struct json *volumes = NULL;
    int r = list_volumes(f, name, &volumes, e);

    *ret = json_obj(&f->a);
    json_each (item, volumes) {
        const char *volume = text_copy(&f->a, item->text);
        struct json *response = NULL;
        r = r ?: vault_call(f, "GET", key_path(f, name, volume), NULL, &response, e);
        json_set_cstr(*ret, volume,
                      json_str(&f->a, json_get_str(json_get(response, "data"), "key")));
    }
    return r;
}

/* Loads the record of the key's deposit. A record from before the machine joined again, with
 * another machine key, is ignored. */
static struct json *load_state(struct fleet *f)
{
    struct json *state = NULL;
    const char *text;

    if (fleet_read_file(f, DEPOSIT_FILE, &text, NULL) == 0 &&
        json_parse_object(&f->a, slice_str(text), &state, NULL) == 0 &&
        slice_eq_str(json_get_str(state, "machine"), f->self.key))
        return state;
    return text_object(&f->a, "machine", f->self.key, NULL);
}

/* Adds a file's line to the request, sends that, and notes the response in the state. */
static int send_with(struct fleet *f, struct json *body, const char *member, const char *path,
                     struct json *state, struct err *e)
{
    struct json *response = NULL;
    const char *line;
    int r = read_line(f, path, &line, e);

    if (r < 0)
        return r;
    json_set_cstr(body, member, json_cstr(&f->a, line));
    r = send_request(f, body, &response, e);
    if (r == 0)
        json_set_cstr(state, "deposited",
                      json_bool(&f->a, json_get_bool(response, "deposited", false)));
    return r;
}

void recovery_key_deposit_if_due(struct fleet *f)
{
    const int64_t now_s = (int64_t)(clock_mono_ns(&clock_system) / NS_PER_S);
    struct err e = {0};

    if (f->stage != STAGE_MEMBER || !is_encrypted())
        return;
    struct json *state = load_state(f), *body = json_obj(&f->a);
    if (now_s < json_get_i64(state, "next_s", 0))
        return;
    /* The key leaves the machine only if vault lacks it. */
    int r = send_with(f, body, "volume", OS_VOLUME_FILE, state, &e);
    if (r == 0 && !json_get_bool(state, "deposited", false))
        r = send_with(f, body, "key", OS_RECOVERY_KEY_FILE, state, &e);
    json_set_cstr(state, "problem", json_cstr(&f->a, r < 0 ? e.msg : ""));
    json_set_cstr(
        state, "next_s",
        json_i64(&f->a, now_s + (json_get_bool(state, "deposited", false) ? RECHECK_S : RETRY_S)));
    /* A failed write is ignored. Without the file, the key is merely reported as not deposited. */
    (void)fleet_write_record(f, DEPOSIT_FILE, state, NULL);
}

void recovery_key_report(struct fleet *f, struct json *report)
{
    if (!is_encrypted())
        return;
    const struct json *state = load_state(f);
    json_set_cstr(report, "recovery_key_deposited",
                  json_bool(&f->a, json_get_bool(state, "deposited", false)));
    json_set_cstr(report, "recovery_key_problem", json_str(&f->a, json_get_str(state, "problem")));
}
