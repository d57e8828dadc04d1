/* What pipelines, fields and variables are worth, after evalPipeline and evalField in Go. */
#include "template/exec.h"

/* The parser takes "$x = 1" for a variable, declared or not. */
static int find_var(struct exec *x, struct slice name, struct value **ret)
{
    for (size_t i = x->nvars; i-- > x->first;)
        if (slice_eq(x->vars[i].name, name)) {
            *ret = &x->vars[i].value;
            return 0;
        }
    return exec_fail(x, ERR_CONFIG, "undefined variable: %.*s", (int)name.n, (const char *)name.p);
}

int exec_set_var(struct exec *x, struct slice name, struct value v)
{
    struct value *var;
    int r = find_var(x, name, &var);

    if (r == 0)
        *var = v;
    return r;
}

static bool has_args(struct exec_args args)
{
    return args.first || args.final;
}

static int map_member(struct exec *x, const struct value_map *m, struct slice name,
                      struct exec_args args, struct value *ret)
{
    const struct value *v = value_map_get(m, name);

    if (has_args(args))
        return exec_fail(x, ERR_CONFIG, "%.*s is not a method but has arguments", (int)name.n,
                         (const char *)name.p);
    if (!v && x->t->conf.missing == TEMPLATE_MISSING_ERROR)
        return exec_fail(x, ERR_CONFIG, "map has no entry for key \"%.*s\"", (int)name.n,
                         (const char *)name.p);
    *ret = v ? *v : x->t->conf.missing == TEMPLATE_MISSING_ZERO ? value_zero(m->of) : value_none();
    return 0;
}

static const struct template_func *find_method(const struct template_func *methods,
                                               struct slice name)
{
    for (const struct template_func *f = methods; f && f->name; f++)
        if (slice_eq_str(name, f->name))
            return f;
    return NULL;
}

/* The methods of json.Number. 0: done; 1: it has no such method. */
static int number_method(struct exec *x, struct value number, struct slice name, struct value *ret)
{
    const struct value v = value_numeric(value_unboxed(number));

    if (slice_eq_str(name, "String"))
        *ret = value_str(number.s);
    else if (slice_eq_str(name, "Float64"))
        *ret = value_float(v.kind == VALUE_FLOAT ? v.f : (double)v.i);
    else if (!slice_eq_str(name, "Int64"))
        return 1;
    else if (v.kind == VALUE_FLOAT)
        return exec_fail(x, ERR_CONFIG, "error calling Int64: the number is no int64");
    else
        *ret = v;
    return 0;
}

/* receiver.name, called with args if it is a method. node: the whole chain. */
static int eval_field(struct exec *x, struct value dot, struct value receiver, struct slice name,
                      const struct node *node, struct exec_args args, struct value *ret)
{
    char type[VALUE_TYPE_MAX];

    if (receiver.kind == VALUE_NONE && receiver.boxed)
        return exec_fail(x, ERR_CONFIG, "nil pointer evaluating " VALUE_ANY ".%.*s", (int)name.n,
                         (const char *)name.p);
    if (receiver.kind == VALUE_NONE) {
        if (x->t->conf.missing == TEMPLATE_MISSING_ERROR)
            return exec_fail(x, ERR_CONFIG, "nil data; no entry for key \"%.*s\"", (int)name.n,
                             (const char *)name.p);
        *ret = value_none();
        return 0;
    }
    if (receiver.kind == VALUE_MAP) {
        const struct template_func *f = find_method(receiver.map->methods, name);

        return f ? exec_call(x, dot, f, NULL, node, args, ret)
                 : map_member(x, receiver.map, name, args, ret);
    }
    if (receiver.is_number && !has_args(args)) {
        int r = number_method(x, receiver, name, ret);
        if (r <= 0)
            return r;
    }
    if (receiver.kind == VALUE_STRUCT) {
        const struct template_func *f = find_method(receiver.st->type->methods, name);
        const struct value *v = value_field(receiver.st, name);
        if (f)
            return exec_call(x, dot, f, receiver.st, node, args, ret);
        if (v && has_args(args))
            return exec_fail(x, ERR_CONFIG, "%.*s has arguments but cannot be invoked as function",
                             (int)name.n, (const char *)name.p);
        if (v) {
            *ret = *v;
            return 0;
        }
    }
    return exec_fail(x, ERR_CONFIG, "can't evaluate field %.*s in type %s", (int)name.n,
                     (const char *)name.p, value_type(receiver, type));
}

/* node->names from one on, each a field of what the one before gave; args go to the last. */
static int eval_chain(struct exec *x, struct value dot, struct value receiver,
                      const struct node *node, size_t from, struct exec_args args,
                      struct value *ret)
{
    int r = 0;

    *ret = receiver;
    for (size_t i = from; i < node->nnames && r == 0; i++) {
        bool last = i + 1 == node->nnames;
        r = eval_field(x, dot, *ret, node->names[i], node, last ? args : (struct exec_args){0},
                       ret);
    }
    return r;
}

/* Fields, variables and functions: what may be called, or stands for a value by itself. whole: the
 * command with the arguments, or n itself. */
static int eval_callable(struct exec *x, struct value dot, const struct node *n,
                         const struct node *whole, struct exec_args args, struct value *ret)
{
    struct value receiver = dot, *var;

    if (n->type == NODE_IDENTIFIER)
        return exec_call(x, dot, n->func, NULL, whole, args, ret);
    if (n->type == NODE_VARIABLE) {
        int r = find_var(x, n->names[0], &var);
        if (r < 0)
            return r;
        receiver = *var;
    }
    if (n->type == NODE_VARIABLE && n->nnames == 1 && has_args(args))
        return exec_fail(x, ERR_CONFIG, "can't give argument to non-function %.*s",
                         (int)n->names[0].n, (const char *)n->names[0].p);
    if (n->type == NODE_CHAIN) {
        int r = exec_operand(x, dot, n->first, &receiver);
        if (r < 0)
            return r;
    }
    return eval_chain(x, dot, receiver, n, n->type == NODE_VARIABLE, args, ret);
}

/* An integer fits in an int, which has 64 bits here. */
static int eval_number(struct exec *x, const struct node *n, struct value *ret)
{
    if (n->number.ideal_float)
        *ret = value_public(value_float(n->number.f));
    else if (n->number.is_int)
        *ret = value_public(value_int(n->number.i));
    else
        return exec_fail(x, ERR_CONFIG, "%.*s overflows int", (int)n->written.n,
                         (const char *)n->written.p);
    return 0;
}

int exec_operand(struct exec *x, struct value dot, const struct node *n, struct value *ret)
{
    x->at = n;
    switch (n->type) {
    case NODE_PIPE:
        return exec_pipe(x, dot, n, ret);
    case NODE_DOT:
        *ret = dot;
        return 0;
    case NODE_NIL:
        *ret = value_nil();
        return 0;
    case NODE_BOOL:
        *ret = value_public(value_bool(n->flag));
        return 0;
    case NODE_NUMBER:
        return eval_number(x, n, ret);
    case NODE_STRING:
        *ret = value_public(value_str(n->text));
        return 0;
    default:
        return eval_callable(x, dot, n, n, (struct exec_args){0}, ret);
    }
}

static int eval_command(struct exec *x, struct value dot, const struct node *command,
                        const struct value *final, struct value *ret)
{
    const struct node *n = command->first;
    struct exec_args args = {n->next, final};

    if (n->type != NODE_PIPE)
        x->at = n;
    if (n->type == NODE_FIELD || n->type == NODE_CHAIN || n->type == NODE_IDENTIFIER ||
        n->type == NODE_VARIABLE)
        return eval_callable(x, dot, n, command, args, ret);
    if (has_args(args)) {
        struct buf text;
        buf_init(&text, ERR_MSG_MAX / 2);
        node_write(&text, n);
        exec_fail(x, ERR_CONFIG, "can't give argument to non-function %.*s", (int)text.n,
                  (const char *)text.p);
        buf_deinit(&text);
        return ERR_CONFIG;
    }
    if (n->type == NODE_NIL)
        return exec_fail(x, ERR_CONFIG, "nil is not a command");
    return exec_operand(x, dot, n, ret);
}

static int eval_commands(struct exec *x, struct value dot, const struct node *pipe,
                         struct value *ret)
{
    struct value before;

    for (const struct node *c = pipe->first; c; c = c->next) {
        before = *ret;
        int r = eval_command(x, dot, c, c == pipe->first ? NULL : &before, ret);
        if (r < 0)
            return r;
        *ret = value_unboxed(*ret);
    }
    return 0;
}

int exec_pipe(struct exec *x, struct value dot, const struct node *pipe, struct value *ret)
{
    *ret = value_none();
    if (!pipe)
        return 0;
    x->at = pipe;
    int r = exec_enter(x);
    if (r == 0)
        r = eval_commands(x, dot, pipe, ret);
    exec_leave(x);
    for (size_t i = 0; i < pipe->nnames && r == 0; i++)
        if (pipe->flag)
            r = exec_set_var(x, pipe->names[i], *ret);
        else
            exec_push(x, pipe->names[i], *ret);
    return r;
}
