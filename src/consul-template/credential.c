#include "consul-template/credential.h"

#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "base/utf8.h"
#include "consul-template/dest.h"

static int keep(const char *path, struct slice line, struct buf *kept, struct err *e)
{
    for (size_t i = 0; i < line.n; i++)
        if (line.p[i] < ' ')
            return err_say(e, ERR_CONFIG, "%s: expected one line in UTF-8", path);
    if (!line.n)
        return kept->n ? 0 : err_say(e, ERR_CONFIG, "%s is empty", path);
    if (slice_eq(line, buf_slice(kept)))
        return 0;
    buf_wipe(kept);
    buf_append_slice(kept, line);
    return 1;
}

int credential_read(const char *path, bool remove, struct buf *kept, struct err *e)
{
    cleanup_buf struct buf text = {.max = kept->max - 1};

    if (!*path)
        return 0;
    int r = file_read(AT_FDCWD, path, &text);
    if (r < 0)
        return kept->n ? 0 : err_set(e, r, "%s", path);
    const struct slice line = slice_trim(utf8_skip_mark(buf_slice(&text)), " \t\r\n");
    r = keep(path, line, kept, e);
    if (r >= 0 && line.n && remove && unlink(path) < 0)
        log_printf(LOG_WARN, "(vault) %s cannot be removed: %s", path, err_text(-errno));
    buf_wipe(&text);
    return r;
}

static struct json *body_with(struct arena *a, struct slice token)
{
    struct json *body = json_obj(a);

    json_set_cstr(body, "token", json_str(a, token));
    return body;
}

int credential_unwrap(struct vault *v, struct arena *a, struct slice token, const char *made_at,
                      struct json **ret, struct err *e)
{
    cleanup_free char *header =
        xasprintf(VAULT_TOKEN_HEADER "%.*s", (int)token.n, (const char *)token.p);
    int r = 0;

    if (*made_at) {
        r = vault_ask_with(v, a, VAULT_TOKEN_HEADER, "sys/wrapping/lookup", body_with(a, token),
                           ret, e);
        if (r == 0 && !slice_eq_str(json_get_str(json_get(*ret, "data"), "creation_path"), made_at))
            r = err_say(e, ERR_NOT_TRUSTED, "it was not made at %s", made_at);
    }
    if (r == 0)
        r = vault_ask_with(v, a, header, "sys/wrapping/unwrap", NULL, ret, e);
    explicit_bzero(header, strlen(header));
    return r < 0 ? err_wrap(e, r, "unwrap the token") : 0;
}

int credential_write(struct vault *v, struct arena *a, const struct sink *s, struct err *e)
{
    struct slice text = vault_token(v);

    if (s->wrap_ns) {
        cleanup_free char *header =
            xasprintf("X-Vault-Wrap-TTL: %" PRIu64, (uint64_t)((s->wrap_ns - 1) / NS_PER_S + 1));
        struct json *answer;
        int r = vault_ask_with(v, a, header, "sys/wrapping/wrap", body_with(a, text), &answer, e);
        if (r < 0)
            return r;
        struct json *wrapped = json_get(answer, "wrap_info");
        if (!json_get_str(wrapped, "token").n)
            return err_say(e, ERR_MALFORMED, "Vault has not wrapped the token for %s", s->path);
        /* As upstream's, it has every field and ends with a newline. */
        if (!json_get(wrapped, "wrapped_accessor"))
            json_set_cstr(wrapped, "wrapped_accessor", json_cstr(a, ""));
        const struct slice object = json_text(a, wrapped);
        const struct json *line =
            object.n ? json_fmt(a, "%.*s\n", (int)object.n, (const char *)object.p) : NULL;
        if (!line)
            return err_say(e, ERR_LIMIT, "the wrapped token for %s is too large", s->path);
        text = line->text;
    }
    const struct item file = {.dest = s->path, .mode = s->mode, .uid = s->uid, .gid = s->gid};
    int r = dest_replace(&file, text, NULL, e);
    return r < 0 ? err_wrap(e, r, "write the token to %s", s->path) : 0;
}
