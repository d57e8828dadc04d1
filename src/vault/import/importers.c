#include "vault/import/importers.h"

#include "vault/import/access.h"
#include "vault/import/engines/engines.h"

/* clang-format off */
const struct importer importers[] = {
    /* Policies and the system mount, then identity. */
    {"system", false, import_system},
    {"identity", false, import_identity},

    /* Audit devices. */
    {"system", false, import_audit_devices},

    /* Secrets engines. */
    {"kv", false, import_kv},
    {"transit", false, import_transit},
    {"totp", false, import_totp},
    {"pki", false, import_pki},
    {"ssh", false, import_ssh},
    {"database", false, import_database},
    {"postgresql", false, import_postgresql},
    {"aws", false, import_aws},
    {"kubernetes", false, import_kube_engine},
    {"ldap", false, import_ldap_engine},

    /* Auth methods. */
    {"userpass", true, import_userpass},
    {"approle", true, import_approle},
    {"cert", true, import_cert},
    {"jwt", true, import_jwt},
    {"oidc", true, import_jwt},
    {"kubernetes", true, import_kubernetes},
    {"ldap", true, import_ldap},
    {"github", true, import_github},
    {"app-id", true, import_app_id},
    {"aws", true, import_aws_auth},

    /* Tokens and leases come last, because they refer to everything else. */
    {"system", false, import_quotas},
    {"token", true, import_tokens},

    {NULL},
};
/* clang-format on */
