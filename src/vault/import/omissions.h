/* omissions: what an import leaves out, as lines of text grouped by mount. */
#ifndef VAULT_IMPORT_OMISSIONS_H
#define VAULT_IMPORT_OMISSIONS_H

#include <stdio.h>

#include "wire/json/json.h"

#define OMISSIONS_LISTED_MAX 20000 /* Further ones are only counted, which bounds the memory. */

struct omissions {
    struct arena arena;
    struct json *by_mount; /* {path: [line]} */
    uint64_t count;
};

void omissions_init(struct omissions *o);
void omissions_deinit(struct omissions *o);
/* Both texts are copied, with control characters replaced. */
void omissions_add(struct omissions *o, struct slice mount, struct slice line);
/* Prints each mount's path, in order, with its lines indented below it. */
void omissions_print(struct omissions *o, FILE *out);

#endif
