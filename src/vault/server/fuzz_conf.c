/* A server's settings, as somebody typed them. */
#include "vault/server/conf.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct server_conf c;
    struct err e = {0};

    if (size > CONF_FILE_MAX / 64)
        return 0;
    server_conf_init(&c);
    int r = server_conf_parse(&c, "f", slice_of(data, size), &e);
    assert(r == 0 || e.msg[0] || arena_failed(&c.arena));
    assert(c.nlisteners <= CONF_LISTENERS_MAX);
    if (r == 0 && server_conf_check(&c, &e) == 0) {
        assert(c.storage_type && c.nlisteners);
        for (size_t i = 0; i < c.nlisteners; i++)
            assert(c.listeners[i].host);
        assert(json_text(&c.arena, c.sanitized).p || arena_failed(&c.arena));
    }
    server_conf_deinit(&c);
    return 0;
}
