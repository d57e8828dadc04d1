#include "plan/session.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/file.h"
#include "plan/summary.h"

#define TOKEN_FILE_BYTES_MAX 65536 /* Batch tokens are long. */

static const char *variable(const char *name)
{
    const char *value = getenv(name);

    return client_env_is_set(value) ? value : NULL;
}

const char *session_data_dir(void)
{
    const char *named = getenv("TF_DATA_DIR");

    return named && *named ? named : ".terraform";
}

const char *session_text(struct session *s, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    const struct slice text = arena_vfmt(&s->arena, fmt, ap);
    va_end(ap);
    if (!text.p)
        abort();
    return (const char *)text.p;
}

static int find_token(struct session *s)
{
    cleanup_buf struct buf file = {.max = TOKEN_FILE_BYTES_MAX};
    struct slice token = slice_str(variable("VAULT_TOKEN"));

    if (!token.n && variable("HOME")) {
        const char *path = session_text(s, "%s/.vault-token", variable("HOME"));
        const int r = file_read(AT_FDCWD, path, &file);
        if (r < 0 && r != -ENOENT)
            return err_set(&s->err, r, "read %s", path);
        token = buf_slice(&file);
    }
    token = slice_trim(token, " \t\r\n");
    if (!token.n)
        return err_say(&s->err, ERR_CONFIG,
                       "there is no token: run 'stead vault login', or set VAULT_TOKEN");
    vault_set_token(s->vault, token);
    buf_wipe(&file);
    return 0;
}

int session_connect(struct session *s)
{
    const char *const named[] = {variable("VAULT_ADDR"), NULL};
    const char *skip_verify = variable("VAULT_SKIP_VERIFY");
    struct vault_conf *c = &s->conf;

    *c = (struct vault_conf){.ca_cert = variable("VAULT_CACERT"),
                             .ca_path = variable("VAULT_CAPATH"),
                             .ca_bytes = variable("VAULT_CACERT_BYTES"),
                             .client_cert = variable("VAULT_CLIENT_CERT"),
                             .client_key = variable("VAULT_CLIENT_KEY"),
                             .server_name = variable("VAULT_TLS_SERVER_NAME"),
                             .insecure = skip_verify && strchr("1tT", skip_verify[0]),
                             .user_agent = "stead-plan"};
    const struct client_env_given given = {.service = CLIENT_ENV_VAULT,
                                           .addresses = named[0] ? named : NULL,
                                           .ca = c->ca_cert || c->ca_path || c->ca_bytes,
                                           .cert = c->client_cert || c->client_key};
    const int r = client_env_read(&given, &s->file, &s->err);
    if (r < 0)
        return r;
    c->address = named[0] ?: s->file.addresses ? s->file.addresses[0] : "https://127.0.0.1:8200";
    c->ca_cert = c->ca_cert ?: s->file.ca;
    c->client_cert = c->client_cert ?: s->file.cert;
    c->client_key = c->client_key ?: s->file.key;
    return vault_new(c, &s->vault, &s->err) ?: find_token(s);
}

void session_deinit(struct session *s)
{
    if (s->vault)
        vault_close(s->vault);
    client_env_deinit(&s->file);
    arena_deinit(&s->arena);
}

int session_ask(struct session *s, const char *method, const char *route, const char *name,
                const struct json *body, struct json **ret)
{
    const char *path =
        session_text(s, "%s/%s%s%s", s->options.mount, route, name ? "/" : "", name ?: "");
    struct json *response = NULL;
    const int r = vault_ask(s->vault, &s->arena, method, path, body, &response, &s->err);

    *ret = json_get(response, "data");
    if (r < 0 && strstr(s->err.msg, "no handler for route"))
        return err_say(&s->err, ERR_CONFIG,
                       "nothing is mounted at %s/: name another mount with --mount, or run 'stead "
                       "vault secrets enable -path=%s terraform-state'",
                       s->options.mount, s->options.mount);
    const struct slice type = json_get_str(response, "mount_type");
    if (r == 0 && type.n && !slice_eq_str(type, "terraform-state"))
        return err_say(&s->err, ERR_CONFIG,
                       "%s/ is not a mount of terraform-state; name another one with --mount",
                       s->options.mount);
    return r;
}

int session_read_plan(struct session *s, const char *id, struct stored_plan *ret)
{
    if (!strchr(id, '/') && s->options.state)
        id = session_text(s, "%s/%s", s->options.state, id);
    const char *slash = strrchr(id, '/');
    if (!slash || !slash[1])
        return err_say(&s->err, ERR_USAGE, "a plan's id looks like shop/database/5f0c2a9e81d7");
    *ret = (struct stored_plan){id, session_text(s, "%.*s", (int)(slash - id), id)};
    const int r = session_ask(s, "GET", "plan", id, NULL, &ret->record);
    if (r < 0)
        return r;
    ret->summary_text = json_get_str(ret->record, "summary");
    ret->hash = summary_hash(&s->arena, ret->summary_text);
    if (!slice_eq_str(json_get_str(ret->record, "hash"), ret->hash) ||
        !slice_starts(slice_str(ret->hash), slice_str(slash + 1)) ||
        json_parse_exact(&s->arena, ret->summary_text, &ret->summary, NULL) < 0)
        return err_say(&s->err, ERR_DATA_DAMAGED, "the summary of %s does not match its hash", id);
    if (json_get_i64(ret->summary, "format", 0) != SUMMARY_FORMAT)
        return err_say(&s->err, ERR_FORMAT, "%s was made by a later release of stead-plan", id);
    json_remove(ret->record, SLICE_LIT("summary"));
    return 0;
}
