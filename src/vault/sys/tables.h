/*
 * tables: the route tables of this room; sys.c puts them together with those of the others.
 */
#ifndef VAULT_SYS_TABLES_H
#define VAULT_SYS_TABLES_H

#include "vault/core/engine.h"

extern const struct route counter_routes[];   /* counters.c */
extern const struct route host_routes[];      /* host.c */
extern const struct route inspect_routes[];   /* inspect.c */
extern const struct route logger_routes[];    /* loggers.c */
extern const struct route metric_routes[];    /* metrics.c */
extern const struct route mfa_sys_routes[];   /* mfa_routes.c */
extern const struct route mount_routes[];     /* mounts.c */
extern const struct route node_routes[];      /* node.c */
extern const struct route openapi_routes[];   /* openapi.c */
extern const struct route plugin_routes[];    /* plugins.c */
extern const struct route policy_routes[];    /* policy_routes.c */
extern const struct route pprof_routes[];     /* pprof.c */
extern const struct route raft_routes[];      /* raft.c */
extern const struct route raw_routes[];       /* raw.c */
extern const struct route snapshot_routes[];  /* snapshot.c */
extern const struct route status_routes[];    /* status.c */
extern const struct route ui_header_routes[]; /* ui_headers.c */

#endif
