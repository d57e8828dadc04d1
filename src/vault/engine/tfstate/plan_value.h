/* plan_value: the values in a plan file, which the Go library cty encodes as MessagePack. Pure. */
#ifndef VAULT_ENGINE_TFSTATE_PLAN_VALUE_H
#define VAULT_ENGINE_TFSTATE_PLAN_VALUE_H

#include "wire/json/json.h"

/* Gives an array of the paths, such as tags.owner or rules.0.port, whose value is known and not
 * empty. Returns 0, ERR_MALFORMED (also beyond JSON_DEPTH_MAX) or -ENOMEM. */
int plan_value_paths(struct arena *a, struct slice value, struct json **ret);

#endif
