#include "fleet/remote/logs.h"

/* The input is tried as an app's log and as vault's description of a token. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct slice text = size ? slice_of(data, size) : SLICE_LIT("");
    struct json *token = NULL;
    struct login l;
    struct arena a;

    arena_init(&a, SIZE_MAX);
    const size_t taken = logs_parse(&(struct log_page){&a, .lines = json_arr(&a)}, "", text);
    assert(taken <= size);
    if (json_parse_object(&a, text, &token, NULL) == 0 &&
        person_decide(&a, token, "0123456789abcdef", 0, &l, NULL) == 0)
        assert(strlen(l.user) <= 64 && !strpbrk(l.user, "/%? ,") && l.expires_s <= LOGIN_TTL_MAX_S);
    arena_deinit(&a);
    return 0;
}
