#include "vault/cli/shown.h"

#include <strings.h>

#include "vault/cli/env.h"

/* 'text' for a shell, its own single quotes written as '"'"'. */
static void quote(FILE *out, struct slice s)
{
    fputc('\'', out);
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] == '\'')
            fputs("'\"'\"'", out);
        else
            fputc(s.p[i], out);
    }
    fputs("' ", out);
}

static void quoted_option(struct cli *c, const char *option, const char *value)
{
    if (!value)
        return;
    fprintf(c->out, "%s ", option);
    quote(c->out, slice_str(value));
}

static void print_curl(struct cli *c, const struct http_api_request *rq, const char *base)
{
    const char *address = env_setting(c, ENV_ADDRESS);

    fputs("curl ", c->out);
    if (c->f.tls_skip_verify || env_bool("VAULT_SKIP_VERIFY"))
        fputs("--insecure ", c->out);
    if (strncmp(address, "unix://", 7) == 0)
        quoted_option(c, "--unix-socket", address + 7);
    if (strcmp(rq->method, "GET") != 0)
        fprintf(c->out, "-X %s ", rq->method);
    quoted_option(c, "--cacert", env_setting(c, ENV_CACERT));
    quoted_option(c, "--capath", env_setting(c, ENV_CAPATH));
    quoted_option(c, "--cert", env_setting(c, ENV_CLIENT_CERT));
    quoted_option(c, "--key", env_setting(c, ENV_CLIENT_KEY));
    for (const char *const *h = rq->headers; *h; h++) {
        bool token = strncasecmp(*h, "X-Vault-Token:", 14) == 0;
        fprintf(c->out, "-H \"%s\" ", token ? "X-Vault-Token: $(vault print token)" : *h);
    }
    if (rq->body.n) {
        fputs("-d ", c->out);
        quote(c->out, rq->body);
    }
    fprintf(c->out, "%s%s\n", base, rq->target);
}

/* Paths whose policies need sudo too, as patterns of whole beginnings. */
static bool needs_sudo(const char *path)
{
    static const char *const begin[] = {
        "sys/raw/",
        "sys/remount",
        "sys/revoke-prefix/",
        "sys/leases/revoke-prefix/",
        "sys/revoke-force/",
        "sys/leases/revoke-force/",
        "sys/leases/lookup/",
        "sys/config/cors",
        "sys/config/auditing/",
        "sys/audit",
        "sys/auth/",
        "sys/rotate",
        "sys/seal",
        "sys/step-down",
        "sys/plugins/catalog/",
        "auth/token/accessors",
    };

    for (size_t i = 0; i < ARRAY_LEN(begin); i++)
        if (strncmp(path, begin[i], strlen(begin[i])) == 0)
            return !slice_starts(slice_str(path), SLICE_LIT("sys/seal-"));
    return false;
}

static void print_policy(struct cli *c, const struct api_call *call)
{
    static const struct {
        const char *method, *capabilities;
    } needs[] = {
        {"GET", "\"read\""},
        {"PUT", "\"create\", \"update\""},
        {"POST", "\"create\", \"update\""},
        {"DELETE", "\"delete\""},
        {"PATCH", "\"patch\""},
    };
    const char *have = "";

    for (size_t i = 0; i < ARRAY_LEN(needs); i++)
        if (strcmp(needs[i].method, call->method) == 0)
            have = needs[i].capabilities;
    if (call->query && strstr(call->query, "list=true"))
        have = "\"list\"";
    cli_say(c, "path \"%s\" {\n  capabilities = [%s%s]\n}", call->path, have,
            needs_sudo(call->path) ? ", \"sudo\"" : "");
}

void shown_print(struct cli *c, const struct api_call *call, const struct http_api_request *rq,
                 const char *base)
{
    if (c->f.output_policy)
        print_policy(c, call);
    else
        print_curl(c, rq, base);
}
