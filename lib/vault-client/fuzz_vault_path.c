#include "vault-client/vault_path.h"

/* The input is a path, a line end and Vault's name for its mount. Cleaning a second time changes
 * nothing, and the paths that are made of it are clean and lie in the mount. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size ? memchr(data, '\n', size) : NULL;
    struct arena a;

    if (!end || memchr(data, 0, size))
        return 0;
    const size_t n = (size_t)(end - data);
    arena_init(&a, 16 * size + 4096);
    const struct slice path = slice_str(vault_path_clean(&a, slice_of(data, n)));
    const struct vault_mount m = vault_mount_of(path, slice_of(end + 1, size - n - 1), true);
    const struct slice made[] = {path, slice_str(vault_path_of_secret(&a, &m, path)),
                                 slice_str(vault_path_of_folder(&a, &m, path))};
    for (size_t i = 0; i < ARRAY_LEN(made); i++)
        if (!slice_eq_str(made[i], vault_path_clean(&a, made[i])) || !slice_starts(made[i], m.path))
            abort();
    arena_deinit(&a);
    return 0;
}
