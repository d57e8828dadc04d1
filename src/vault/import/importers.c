#include "vault/import/importers.h"

/* clang-format off */
const struct importer importers[] = {
    /* Policies and the system mount, then identity. */

    /* Secrets engines. */
    {"kv", false, import_kv},

    /* Auth methods. */

    /* Tokens and leases come last, because they refer to everything else. */

    {NULL},
};
/* clang-format on */
