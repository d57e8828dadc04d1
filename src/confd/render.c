#include "confd/round.h"

#include "base/file.h"
#include "base/log.h"
#include "confd/funcs.h"
#include "template/paths.h"
#include "confd/view.h"
#include "template/regex.h"

#define MEMORY_MAX ((size_t)1 << 30) /* of one template: its keys, and what it makes of them */

static const struct template_func *const tables[] = {view_funcs,    text_funcs,  data_funcs,
                                                     machine_funcs, regex_funcs, NULL};

static int parse(const struct resource *r, struct template **ret, struct err *e)
{
    cleanup_buf struct buf text = {.max = TEMPLATE_TEXT_MAX};
    struct slice base = path_base(slice_str(r->src));
    cleanup_free char *name = xasprintf("%.*s", (int)base.n, (const char *)base.p);
    int failure;

    log_printf(LOG_DEBUG, "Compiling source template %s", r->src);
    failure = file_read(AT_FDCWD, r->src, &text);
    if (failure == -ENOENT)
        return err_say(e, failure, "Missing template: %s", r->src);
    if (failure < 0)
        return err_set(e, failure, "%s", r->src);
    failure =
        template_parse(name, buf_slice(&text), &(struct template_conf){.funcs = tables}, ret, e);
    return failure < 0 ? err_wrap(e, failure, "Unable to process template %s", r->src) : 0;
}

int render(const struct resource *r, const struct source *s, struct buf *out, struct err *e)
{
    struct template *t;
    struct view v;
    struct arena a;
    int failure = source_check(s, r->wishes, r->nwishes, e);

    if (failure < 0)
        return err_wrap(e, failure, "cannot read the keys of %s", r->file);
    failure = parse(r, &t, e);
    if (failure < 0)
        return failure;
    arena_init(&a, MEMORY_MAX);
    failure =
        view_make(&a, source_keys(s), r->wishes, r->nwishes, r->prefix, source_by_prefix(s), &v);
    if (failure < 0) {
        err_set(e, failure, "the keys of %s", r->file);
    } else {
        const struct template_run run = {.data = value_none(), .ctx = &v, .arena = &a, .out = out};
        failure = template_execute(t, &run, e);
    }
    arena_deinit(&a);
    template_free(t);
    return failure;
}

int render_validate(const struct resource *r, struct err *e)
{
    struct template *t = NULL;
    int failure = parse(r, &t, e);

    template_free(t);
    if (failure < 0 || !*r->check_cmd)
        return failure;
    failure =
        template_parse("checkcmd", slice_str(r->check_cmd), &(struct template_conf){0}, &t, e);
    if (failure == 0)
        template_free(t);
    return failure < 0 ? err_wrap(e, failure, "%s", r->file) : 0;
}
