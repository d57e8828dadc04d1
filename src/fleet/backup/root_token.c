#include "fleet/backup/root_token.h"

#include "base/base64.h"
#include "fleet/client/vault.h"

/* This file under /run keeps the root token in memory, so that an interrupted command can revoke
 * the token when it is run again. */
#define TOKEN_FILE RUN_DIR "/root-token"

/* How long the revocation is retried. An election passes within this time. */
#define REVOKE_WAIT_S 10

static int revoke_self(struct fleet *f, void *ctx, struct err *e)
{
    return vault_call(f, "POST", "auth/token/revoke-self", NULL, NULL, e);
}

/* Saves the root token, or revokes it if that fails. Without the file, no later command could
 * revoke the token. */
static int save_or_revoke(struct fleet *f, struct err *e)
{
    const int r = fleet_write_file(f, TOKEN_FILE, f->vault_token, 0600, NULL, e);

    if (r < 0) {
        (void)fleet_retry(f, REVOKE_WAIT_S, revoke_self, NULL, &(struct err){0});
        f->vault_token = NULL;
    }
    return r;
}

/* The attempt is only in the active vault's memory, so a failover or another command ends it. */
static bool was_interrupted(const struct err *e)
{
    return strstr(e->msg, "in progress") || strstr(e->msg, "incorrect nonce");
}

int root_token_make(struct fleet *f, const struct json *shares, struct err *e)
{
    static const char attempt[] = "sys/generate-root/attempt";
    struct json *begun = NULL, *status = NULL;
    int r = vault_call_anonymous(f, "DELETE", attempt, NULL, NULL, e);
    size_t n = 0;

    r = r ?: vault_call_anonymous(f, "PUT", attempt, json_obj(&f->a), &begun, e);
    json_each (share, shares) {
        const struct json *body = text_object(&f->a, "key", text_copy(&f->a, share->text), "nonce",
                                              text_member(&f->a, begun, "nonce"), NULL);
        r = r ?: vault_call_anonymous(f, "PUT", "sys/generate-root/update", body, &status, e);
        if (json_get_bool(status, "complete", false))
            break;
    }
    if (r < 0 || !json_get_bool(status, "complete", false)) {
        (void)vault_call_anonymous(f, "DELETE", attempt, NULL, NULL, &(struct err){0});
        if (r == ERR_USAGE && was_interrupted(e))
            return err_wrap(e, ERR_UNAVAILABLE, "the making of a root token was interrupted");
        return r ?: err_say(e, ERR_USAGE, "vault needs more different unseal keys");
    }
    const struct slice otp = json_get_str(begun, "otp");
    const struct slice encoded = json_get_str(status, "encoded_token");
    uint8_t *token = arena_alloc(&f->a, base64_decoded_max(encoded.n) + 1);
    assert(token);
    if (base64_decode_any(encoded, token, &n) < 0 || n == 0 || n != otp.n)
        return err_say(e, ERR_MALFORMED, "vault has made no root token");
    for (size_t i = 0; i < n; i++)
        token[i] ^= otp.p[i];
    f->vault_token = text_copy(&f->a, slice_of(token, n));
    return save_or_revoke(f, e);
}

int root_token_revoke(struct fleet *f, struct err *e)
{
    int r = fleet_read_file(f, TOKEN_FILE, &f->vault_token, e);

    r = r ?: revoke_self(f, NULL, e);
    f->vault_token = NULL;
    if (r == 0 || r == -ENOENT || r == ERR_PERMISSION_DENIED)
        return fleet_remove_file(TOKEN_FILE, e);
    return r;
}

int root_token_prove_shares(struct fleet *f, const struct json *shares, struct err *e)
{
    return root_token_make(f, shares, e) ?: root_token_revoke(f, e);
}
