/*
 * transit_export: the part that exports in the clear and wrapped have in common.
 */
#ifndef VAULT_ENGINE_TRANSIT_TRANSIT_EXPORT_H
#define VAULT_ENGINE_TRANSIT_TRANSIT_EXPORT_H

#include "vault/core/request.h"
#include "vault/engine/transit/transit_key.h"

#define TRANSIT_NAME_MAX 256 /* bytes of a key's name: the store's keys have 500 in all */

/* Which versions the field "version" asks for: none given is all usable ones. They are made ready.
 * 0, REQ_FAILED, ERR_DATA_DAMAGED, or as place_long. */
int transit_versions_asked(struct request *rq, const struct transit_key *k, int64_t *ret_first,
                           int64_t *ret_last);

#endif
