#include "fleet/config/keys.h"
#include "fleet/config/service_keys.h"
#include "fleet/config/settings_file.h"
#include "fleet/core/window.h"

/* The input is "KEY VALUE". A service's value that passes makes exactly one line. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    __attribute__((cleanup(arena_deinit))) struct arena a;
    struct settings s = {0};
    const char *lines;

    arena_init(&a, ARENA_MAX);
    (void)settings_file_parse(&a, text_copy(&a, slice_of(data, size)), &(struct json *){0},
                              &(struct err){0});
    cleanup_free char *key = xstrdup(text_copy(&a, slice_of(data, size)));
    char *value = key;
    (void)strsep(&value, " ");
    const struct config_change c = {CONFIG_ALL, key, value ?: ""};
    if (config_check(&a, &c, &(struct err){0}) < 0 || config_change_settings(&a, &c, &s, NULL) < 0)
        return 0;
    (void)window_check_open(&a, &s, ROLE_SERVER, 0, NULL);
    if (service_key_find(key)) {
        assert(config_render(&a, &s, ROLE_SERVER, config_service_find(key), &lines, NULL) == 0);
        assert(strcspn(lines, "\r\n") + 1 == strlen(lines));
        assert(*config_digest(&a, lines));
    }
    const struct config_change removal = {CONFIG_ALL, key};
    assert(config_check(&a, &removal, NULL) == 0 &&
           config_change_settings(&a, &removal, &s, NULL) == 0);
    assert(!settings_shared(&s, key).n);
    return 0;
}
