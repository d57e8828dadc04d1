#include "fleet/config/store.h"

#include "base/log.h"
#include "fleet/client/api.h"
#include "fleet/client/etcd.h"
#include "fleet/client/vault.h"
#include "fleet/cluster/registry.h"

#define SECRET_PATH   VAULT_STORE "/config/%s"
#define VERSION_BYTES 8
/* How long transient failures are retried. An election passes within this time. */
#define WAIT_S 20

static int put_setting(struct fleet *f, void *change, struct err *e)
{
    struct settings s = {0};

    /* Connect again, because etcd may have been restarted since the connection was made. */
    etcd_disconnect(f);
    const int r = registry_get_settings(f, &s, e) ?: config_change_settings(&f->a, change, &s, e);
    return r ?: registry_put_settings(f, &s, e) ?: registry_refresh(f, NULL, e);
}

static int copy_secrets(struct fleet *f, void *unused, struct err *e)
{
    return config_copy_secrets(f, e);
}

int config_store(struct fleet *f, const struct config_change *c, struct err *e)
{
    const struct config_key *k = config_key_find(c->key);
    struct config_change change = *c;

    if (!k || !k->secret)
        return fleet_retry(f, WAIT_S, put_setting, &change, e);
    change.scope = CONFIG_SECRETS;
    change.value = c->value ? fleet_random_hex(f, VERSION_BYTES) : NULL;
    /* The servers' policy allows no deletion, so an unset secret is overwritten. */
    const struct json *secret =
        text_object(&f->a, "value", c->value ?: "", "version", change.value ?: "", NULL);
    int r = vault_call(f, "PUT", text_fmt(&f->a, SECRET_PATH, k->name), secret, NULL, e);
    r = r ?: fleet_retry(f, WAIT_S, put_setting, &change, e);
    return r ?: fleet_retry(f, WAIT_S, copy_secrets, NULL, e);
}

static int copy_secret(struct fleet *f, const struct settings *s, const char *key,
                       struct json *copy, struct err *e)
{
    struct arena *a = &f->a;
    const char *wanted = text_member(a, config_scope(s, CONFIG_SECRETS), key);
    const char *version_key = text_fmt(a, "%s.version", key);
    struct json *response = NULL;

    if (slice_eq_str(json_get_str(copy, version_key), wanted))
        return 0;
    const int r =
        *wanted ? vault_call(f, "GET", text_fmt(a, SECRET_PATH, key), NULL, &response, e) : 0;
    if (r < 0)
        return err_wrap(e, r, "read the setting %s from vault", key);
    const struct json *secret = json_get(response, "data");
    json_set_cstr(copy, key, json_cstr(a, text_member(a, secret, "value")));
    json_set_cstr(copy, version_key, json_cstr(a, text_member(a, secret, "version")));
    if (!slice_eq_str(json_get_str(secret, "version"), wanted))
        return err_say(e, ERR_UNAVAILABLE,
                       "a change of the setting %s has not finished: if this lasts, set it again",
                       key);
    return 0;
}

int config_copy_secrets(struct fleet *f, struct err *e)
{
    struct settings s = {0};

    if (!config_scope(&f->roster.settings, CONFIG_SECRETS))
        return 0;
    /* The settings are read again under the lock, so that a slow round cannot undo a command. */
    cleanup_shared_lock int lock = fleet_lock_shared("secrets", API_TIMEOUT_MS, e);
    int r = lock < 0 ? lock : registry_get_settings(f, &s, e);
    if (r < 0)
        return r;
    /* A missing or damaged copy is made anew. One that cannot be read may still be whole. */
    struct json *copy = NULL;
    const int loaded = fleet_read_json(f, SECRETS_FILE, &copy, e);
    if (loaded == -ENOENT || loaded == ERR_MALFORMED)
        copy = json_obj(&f->a);
    else if (loaded < 0)
        return loaded;
    for (const struct config_key *k = config_keys; k->name; k++) {
        struct err why = {0};
        if (k->secret && copy_secret(f, &s, k->name, copy, &why) < 0)
            r = err_say(e, why.code, "%s", why.msg);
    }
    return fleet_write_record(f, SECRETS_FILE, copy, e) ?: r;
}

int config_current_secret(struct fleet *f, const char *key, const char **ret, struct err *e)
{
    const struct slice wanted =
        json_get_str(config_scope(&f->roster.settings, CONFIG_SECRETS), key);

    *ret = "";
    if (!wanted.n)
        return 0;
    const struct json *copy = fleet_read_record(f, SECRETS_FILE);
    if (!slice_eq(json_get_str(copy, text_fmt(&f->a, "%s.version", key)), wanted))
        return err_say(e, ERR_UNAVAILABLE,
                       "this server has no current copy of %s: unseal vault, or set the key again",
                       key);
    *ret = text_member(&f->a, copy, key);
    return 0;
}

static int restore_secret(struct fleet *f, const char *key, const struct json *copy, struct err *e)
{
    struct arena *a = &f->a;
    const char *wanted = text_member(a, config_scope(&f->roster.settings, CONFIG_SECRETS), key);
    const char *path = text_fmt(a, SECRET_PATH, key);
    const int r = *wanted ? vault_call(f, "GET", path, NULL, NULL, e) : 0;

    if (r != ERR_NOT_FOUND ||
        !slice_eq_str(json_get_str(copy, text_fmt(a, "%s.version", key)), wanted))
        return r;
    log_warn("upkeep", "restoring a setting that vault lacks", LOG_STR("name", key));
    return vault_call(f, "PUT", path,
                      text_object(a, "value", text_member(a, copy, key), "version", wanted, NULL),
                      NULL, e);
}

int config_restore_secrets(struct fleet *f, struct err *e)
{
    const struct json *copy = fleet_read_record(f, SECRETS_FILE);
    int r = 0;

    for (const struct config_key *k = config_keys; r == 0 && k->name; k++)
        r = k->secret ? restore_secret(f, k->name, copy, e) : 0;
    return r;
}
