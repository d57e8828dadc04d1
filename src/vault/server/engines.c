/* engines: the table of everything that can be mounted. */
#include "vault/core/engine.h"

#include "vault/auth/app_id.h"
#include "vault/auth/approle.h"
#include "vault/auth/aws/iam.h"
#include "vault/auth/cert.h"
#include "vault/auth/github.h"
#include "vault/auth/jwt.h"
#include "vault/auth/kubernetes.h"
#include "vault/auth/ldap/ldap.h"
#include "vault/auth/userpass.h"
#include "vault/engine/database.h"
#include "vault/engine/kubernetes/kube_engine.h"
#include "vault/engine/kv.h"
#include "vault/engine/ldap/ldap_engine.h"
#include "vault/engine/pki/pki.h"
#include "vault/engine/ssh/ssh.h"
#include "vault/engine/tfstate/tfstate.h"
#include "vault/engine/totp.h"
#include "vault/engine/transit/transit.h"
#include "vault/identity/identity.h"
#include "vault/sys/sys.h"
#include "vault/token/token.h"

static const struct {
    const char *alias, *type;
    int version; /* the row of that type; 0: what the mount says */
} aliases[] = {{"kv-v1", "kv", 1},
               {"kv-v2", "kv", 2},
               {"generic", "kv", 1},
               {"postgres", "postgresql", 0},
               {"openldap", "ldap", 0}};

const struct engine *engine_find(const char *type, bool auth, int version)
{
    for (size_t i = 0; i < ARRAY_LEN(aliases); i++)
        if (!auth && !strcmp(type, aliases[i].alias)) {
            type = aliases[i].type;
            version = aliases[i].version ? aliases[i].version : version;
        }
    for (const struct engine *const *e = engines; *e; e++)
        if ((*e)->auth == auth && !strcmp((*e)->type, type) &&
            (!version || !(*e)->version || (*e)->version == version))
            return *e;
    return NULL;
}

const struct engine *const engines[] = {&sys_engine,
                                        &cubbyhole_engine,
                                        &identity_engine,
                                        &token_engine,
                                        &kv1_engine,
                                        &kv2_engine,
                                        &transit_engine,
                                        &totp_engine,
                                        &database_engine,
                                        &pki_engine,
                                        &postgresql_engine,
                                        &app_id_engine,
                                        &approle_engine,
                                        &userpass_engine,
                                        &cert_engine,
                                        &github_engine,
                                        &jwt_engine,
                                        &oidc_engine,
                                        &kubernetes_engine,
                                        &ssh_engine,
                                        &ldap_engine,
                                        &tfstate_engine,
                                        &aws_engine,
                                        &aws_auth_engine,
                                        &kubernetes_secrets_engine,
                                        &ldap_secrets_engine,
                                        NULL};
