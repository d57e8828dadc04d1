/* What the tables of functions share. */
#include "consul-template/funcs.h"

struct use *run_use(struct run *run, const uint64_t *version)
{
    struct uses *u = run->uses;

    for (size_t i = 0; i < u->n; i++)
        if (u->all[i].version == version) {
            u->all[i].earlier = false;
            return &u->all[i];
        }
    if (u->n == u->cap) {
        u->cap = MAX(2 * u->cap, 8u);
        u->all = xrealloc(u->all, u->cap * sizeof *u->all);
    }
    u->all[u->n] = (struct use){version, *version};
    return &u->all[u->n++];
}

int run_fail_on_file(struct template_call *c, int code, struct value path)
{
    return template_fail(c, code, "%v: %v", path, template_words(err_text(code)));
}
