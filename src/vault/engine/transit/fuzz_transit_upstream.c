/* A backup of HashiCorp's Vault comes from a client. It must be refused, or give a key that works.
 */
#include "vault/engine/transit/transit_upstream.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct json *backup, *tree;
    struct err e = {0};
    struct arena a;

    arena_init(&a, 1 << 22);
    if (json_parse_object(&a, slice_of(data, size), &backup, NULL) == 0 &&
        transit_tree_from_upstream(&a, json_get(backup, "policy"),
                                   json_get(backup, "archived_keys"), &tree, &e) == 0)
        assert(transit_tree_decodes(&a, tree) || arena_failed(&a));
    arena_deinit(&a);
    return 0;
}
