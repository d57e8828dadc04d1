/* The input is a template, a NUL, and a text that serves as every name and value of an entity. The
 * entity must get exactly the claims that the check of the template has seen. */
#include "vault/identity/oidc/template.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *nul = size ? memchr(data, 0, size) : NULL;
    const struct slice template = slice_of(data, nul ? (size_t)(nul - data) : size);
    const struct slice value = slice_skip(slice_of(data, size), nul ? template.n + 1 : size);
    struct json *checked = NULL, *claims = NULL;
    struct arena a;

    arena_init(&a, (size_t)256 << 20);
    struct json *metadata = json_obj(&a), *item = json_obj(&a), *list = json_arr(&a);
    json_set(metadata, value, json_str(&a, value));
    json_set_cstr(metadata, "k", json_str(&a, value));
    json_set_cstr(item, "mount_accessor", json_cstr(&a, "m"));
    json_set_cstr(item, "name", json_str(&a, value));
    json_set_cstr(item, "metadata", json_clone(&a, metadata));
    json_add(list, item);
    const struct policy_subject subject = {value, value, metadata, list, list};
    if (oidc_template_render(&a, template, &(struct policy_subject){0}, 1, &checked, NULL) == 0 &&
        oidc_template_render(&a, template, &subject, 1, &claims, NULL) == 0) {
        assert(claims->n == checked->n);
        json_each (claim, claims)
            assert(json_get_slice(checked, claim->key));
    }
    arena_deinit(&a);
    return 0;
}
