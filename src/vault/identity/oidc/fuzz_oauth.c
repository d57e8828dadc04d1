/* Any bytes as each parameter of OAuth. A redirect URI that is accepted leads to this machine. */
#include "vault/identity/oidc/oauth.h"
#include "wire/http/http_url.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct slice text = slice_of(data, size),
                       registered = SLICE_LIT("http://localhost:8250/cb");
    const struct oauth_request q = {text, text, text, text, text, .has_code_challenge = true};
    struct slice id, secret;
    struct http_url url;
    struct arena a;

    arena_init(&a, (size_t)64 << 20);
    if (!oauth_check_redirect(text, json_strs(&a, &registered, 1)).code) {
        assert(!memchr(data, '@', size) && !memchr(data, 0, size));
        if (http_url_parse(arena_dup(&a, data, size), &url) == 0)
            assert(strcmp(url.host, "localhost") == 0 && slice_eq_str(url.target, "/cb"));
    }
    (void)oauth_check_redirect(text, json_strs(&a, &text, 1));
    (void)oauth_check_request(&q);
    (void)oauth_check_challenge(&q, true);
    assert(!size || oauth_check_verifier(text, text, SLICE_LIT("S256")).code);
    (void)oauth_basic_parse(&a, text, &id, &secret);
    (void)oauth_bearer(text);
    arena_deinit(&a);
    return 0;
}
