#include "template/exec.h"

#include <stdarg.h>

#include "template/format.h"

/* How a part of a template ended. */
enum { WALK_ON, WALK_BREAK, WALK_CONTINUE };

static int walk(struct exec *x, struct value dot, const struct node *n);

int exec_fail(struct exec *x, int code, const char *fmt, ...)
{
    char text[ERR_MSG_MAX];
    struct buf place, node;
    va_list args;

    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    buf_init(&place, ERR_MSG_MAX);
    buf_init(&node, ERR_MSG_MAX / 2);
    template_place(x->t, x->at->pos, &place);
    node_write(&node, x->at); /* as much of it as fits */
    err_say(x->e, code, "%.*sexecuting \"%.*s\" at <%.*s>: %s", (int)place.n, (const char *)place.p,
            (int)x->part->name.n, (const char *)x->part->name.p, (int)node.n, (const char *)node.p,
            text);
    buf_deinit(&place);
    buf_deinit(&node);
    return code;
}

int exec_full(struct exec *x, int r)
{
    if (r != -ENOBUFS)
        return exec_fail(x, r, "%s", err_text(r));
    if (arena_failed(x->run->arena))
        return exec_fail(x, ERR_LIMIT, "needs more than %zu MiB of memory",
                         x->run->arena->max >> 20);
    return exec_fail(x, ERR_LIMIT, "the output grows past %zu bytes", x->run->out->max);
}

int exec_enter(struct exec *x)
{
    uint64_t max = x->run->steps_max ? x->run->steps_max : TEMPLATE_STEPS_MAX;
    int depth_max = x->run->depth_max ? x->run->depth_max : TEMPLATE_DEPTH_MAX;

    x->depth++;
    if (x->depth > depth_max)
        return exec_fail(x, ERR_LIMIT, "exceeded maximum template depth (%d)", depth_max);
    if (++x->steps > max)
        return exec_fail(x, ERR_LIMIT, "still not done after %" PRIu64 " steps", max);
    return 0;
}

void exec_push(struct exec *x, struct slice name, struct value v)
{
    if (x->nvars == x->vars_cap) {
        x->vars_cap = x->vars_cap ? 2 * x->vars_cap : 16;
        x->vars = xrealloc(x->vars, x->vars_cap * sizeof *x->vars);
    }
    x->vars[x->nvars++] = (struct exec_var){name, v};
}

static int walk_list(struct exec *x, struct value dot, const struct node *list)
{
    int r = WALK_ON;

    for (const struct node *n = list ? list->first : NULL; n && r == WALK_ON; n = n->next)
        r = walk(x, dot, n);
    return r;
}

static int walk_action(struct exec *x, struct value dot, const struct node *n)
{
    struct value v;
    int r = exec_pipe(x, dot, n->pipe, &v);

    if (r < 0 || n->pipe->nnames)
        return r;
    x->at = n;
    r = v.kind == VALUE_NONE ? buf_append_str(x->run->out, "<no value>")
                             : format_value(x->run->out, v);
    if (r == ERR_LIMIT)
        return exec_fail(x, r, VALUE_TOO_LARGE);
    return r < 0 ? exec_full(x, r) : 0;
}

static int walk_if_or_with(struct exec *x, struct value dot, const struct node *n)
{
    size_t vars = x->nvars;
    struct value v;
    int r = exec_pipe(x, dot, n->pipe, &v);

    if (r == 0 && value_is_true(v))
        r = walk_list(x, n->type == NODE_WITH ? v : dot, n->body);
    else if (r == 0)
        r = walk_list(x, dot, n->otherwise);
    x->nvars = vars;
    return r;
}

/* One turn of a range. 0: on; 1: {{break}}; or negative. */
static int turn(struct exec *x, const struct node *n, struct value index, struct value item)
{
    const struct node *pipe = n->pipe;
    size_t vars = x->nvars;
    const struct value values[2] = {pipe->nnames == 2 ? index : item, item};

    int r = exec_enter(x);
    for (size_t i = 0; i < pipe->nnames && r == 0; i++)
        if (pipe->flag)
            r = exec_set_var(x, pipe->names[i], values[i]);
        else
            x->vars[vars - pipe->nnames + i].value = values[i];
    if (r == 0)
        r = walk_list(x, item, n->body);
    x->nvars = vars;
    exec_leave(x);
    return r == WALK_CONTINUE ? 0 : r;
}

static int64_t range_count(struct value v)
{
    if (v.kind == VALUE_LIST)
        return (int64_t)v.list->n;
    if (v.kind == VALUE_MAP)
        return (int64_t)v.map->n;
    if (v.kind == VALUE_NONE)
        return 0;
    if (value_basic(v) == BASIC_INT)
        return v.i;
    return value_basic(v) == BASIC_UINT ? (int64_t)(v.u < INT64_MAX ? v.u : INT64_MAX) : -1;
}

static int can_range(struct exec *x, const struct node *n, struct value v)
{
    enum value_basic basic = value_basic(v);
    struct err why;

    if (v.kind == VALUE_NONE || v.kind == VALUE_LIST || v.kind == VALUE_MAP)
        return 0;
    bool number = basic == BASIC_INT || basic == BASIC_UINT;
    if (number && n->pipe->nnames < 2)
        return 0;
    redact_message(&why, ERR_CONFIG,
                   number ? "can't use %v to iterate over more than one variable"
                          : "range can't iterate over %v",
                   &v);
    return exec_fail(x, ERR_CONFIG, "%s", why.msg);
}

static int walk_range(struct exec *x, struct value dot, const struct node *n)
{
    size_t vars = x->nvars;
    struct value v;
    int r = exec_pipe(x, dot, n->pipe, &v);

    if (r == 0) {
        v = value_numeric(v);
        r = can_range(x, n, v);
    }
    int64_t count = r == 0 ? range_count(v) : 0;
    /* The body may add to the map or remove from it, so the loop is over a copy, as in Go. */
    cleanup_free struct value_member *members = NULL;
    if (v.kind == VALUE_MAP && count > 0)
        members = memcpy(xcalloc(v.map->n, sizeof *members), value_map_at(v.map, 0),
                         v.map->n * sizeof *members);
    for (int64_t i = 0; i < count && r == 0; i++) {
        if (v.kind == VALUE_LIST)
            r = turn(x, n, value_int(i), v.list->items[i]);
        else if (members)
            r = turn(x, n, value_str(members[i].key), members[i].value);
        else
            r = turn(x, n, value_none(),
                     value_basic(v) == BASIC_INT
                         ? (struct value){.kind = v.kind, .i = i}
                         : (struct value){.kind = v.kind, .u = (uint64_t)i});
    }
    if (r == 0 && count <= 0)
        r = walk_list(x, dot, n->otherwise);
    else if (r == WALK_BREAK)
        r = 0;
    x->nvars = vars;
    return r;
}

static int walk_template(struct exec *x, struct value dot, const struct node *n)
{
    const struct part *part = template_part(x->t, n->text), *caller = x->part;
    size_t vars = x->nvars, first = x->first;
    struct value v;

    if (!part)
        return exec_fail(x, ERR_CONFIG, "template \"%.*s\" not defined", (int)n->text.n,
                         (const char *)n->text.p);
    int r = exec_pipe(x, dot, n->pipe, &v);
    if (r < 0)
        return r;
    x->part = part;
    x->first = x->nvars;
    exec_push(x, SLICE_LIT("$"), v);
    r = walk_list(x, v, part->root);
    if (r < 0)
        return r; /* the error has been written; nothing is used any more */
    x->nvars = vars;
    x->first = first;
    x->part = caller;
    return 0;
}

static int walk_one(struct exec *x, struct value dot, const struct node *n)
{
    int r;

    switch (n->type) {
    case NODE_TEXT:
        r = buf_append_slice(x->run->out, n->text);
        return r < 0 ? exec_full(x, r) : 0;
    case NODE_ACTION:
        return walk_action(x, dot, n);
    case NODE_IF:
    case NODE_WITH:
        return walk_if_or_with(x, dot, n);
    case NODE_RANGE:
        return walk_range(x, dot, n);
    case NODE_TEMPLATE:
        return walk_template(x, dot, n);
    case NODE_BREAK:
        return WALK_BREAK;
    default:
        assert(n->type == NODE_CONTINUE);
        return WALK_CONTINUE;
    }
}

static int walk(struct exec *x, struct value dot, const struct node *n)
{
    x->at = n;
    int r = exec_enter(x);
    if (r == 0)
        r = walk_one(x, dot, n);
    exec_leave(x);
    return r;
}

int template_execute(const struct template *t, const struct template_run *run, struct err *e)
{
    const struct part *part = run->part.n ? template_part(t, run->part) : t->parts;

    if (!part) /* the name may be a secret */
        return err_say(e, ERR_CONFIG, "no template of that name is defined");
    struct exec x = {.t = t, .run = run, .part = part, .at = part->root, .e = e};
    exec_push(&x, SLICE_LIT("$"), run->data);
    int r = walk_list(&x, run->data, part->root);
    free(x.vars);
    free(x.args);
    return r;
}
