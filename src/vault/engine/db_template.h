/*
 * db_template: names of database users, made from a connection's username_template.
 *
 * The template is Go's text/template (lib/template) with the fields and functions that Vault gives
 * it. It comes from a client of the API and runs in a worker thread, so its size, run time and
 * memory are bounded. The module is pure except for the functions random and uuid.
 */
#ifndef VAULT_ENGINE_DB_TEMPLATE_H
#define VAULT_ENGINE_DB_TEMPLATE_H

#include "base/arena.h"
#include "base/err.h"
#include "template/template.h"

#define DB_TEMPLATE_MAX                                                                            \
    4096 /* bytes of a template, of each function's result, and of the output                      \
          */

struct db_who {
    struct slice display, role; /* {{.DisplayName}}, {{.RoleName}} */
    uint64_t now_ns;            /* since 1970 */
    size_t name_max;            /* In bytes. 0 means DB_NAME_MAX. */
    const char *aws_type;       /* If it is set, it is {{.Type}}, and role is {{.PolicyName}}. */
    const struct value_struct *data;   /* If it is set, it replaces all those fields. */
    const struct template_func *funcs; /* Further functions, or NULL. */
};

/* Makes a user's name in the arena. The name is cut to name_max as the database would cut it,
 * and has '-' in place of control characters and '/'. Returns 0, -ENOMEM, or ERR_CONFIG if the
 * template is wrong, exceeds a limit or makes an empty name; then e says what and where. */
int db_template_name(struct arena *a, struct slice text, const struct db_who *who,
                     struct slice *ret, struct err *e);

/* Gives the output as it is. It and the template have at most max bytes. Errors are as above. */
int db_template_text(struct arena *a, struct slice text, const struct db_who *who, size_t max,
                     struct slice *ret, struct err *e);

/* Vault's functions, in db_template_fn.c. The context of the execution is a struct db_who. */
extern const struct template_func db_template_funcs[];

#endif
