/* sys: the engine at sys/, whose routes lie in many rooms. */
#include "vault/sys/sys.h"

#include "vault/audit/audit.h"
#include "vault/engine/tools.h"
#include "vault/identity/lockout.h"
#include "vault/policy/password.h"
#include "vault/seal/seal.h"
#include "vault/sys/cors.h"
#include "vault/sys/quota.h"
#include "vault/sys/tables.h"
#include "vault/token/lease.h"
#include "vault/token/token.h"

static const struct route *const tables[] = {seal_routes,      mount_routes,
                                             policy_routes,    lease_routes,
                                             audit_routes,     wrapping_routes,
                                             tools_routes,     metric_routes,
                                             host_routes,      plugin_routes,
                                             counter_routes,   node_routes,
                                             logger_routes,    raft_routes,
                                             pprof_routes,     inspect_routes,
                                             mfa_sys_routes,   snapshot_routes,
                                             openapi_routes,   cors_routes,
                                             ui_header_routes, password_routes,
                                             quota_routes,     raw_routes,
                                             lockout_routes,   NULL};

const struct engine sys_engine = {.type = "system",
                                  .description = "Control, policy and debugging",
                                  .routes = status_routes,
                                  .more = tables};
