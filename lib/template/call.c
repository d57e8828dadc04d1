/* Calls of functions: arguments become what the function takes, by the rules of evalArg and
 * validateType in Go's exec.go. */
#include "template/exec.h"

#define TYPE_VALUE "reflect.Value"

/* What a function takes, read from its text. */
struct signature {
    const char *rest;
    struct slice type; /* of the next argument */
    bool variadic;     /* which is repeated */
};

static void next_type(struct signature *s)
{
    if (s->variadic)
        return;
    const char *comma = strchrnul(s->rest, ',');
    s->type = slice_of(s->rest, (size_t)(comma - s->rest));
    s->rest = *comma ? comma + 1 : comma;
    if (slice_starts(s->type, SLICE_LIT("..."))) {
        s->variadic = true;
        s->type = slice_skip(s->type, 3);
    }
}

/* How many arguments of their own a function has before the one that repeats. */
static size_t count_types(const char *takes, bool *ret_variadic)
{
    struct signature s = {.rest = takes};
    size_t n = 0;

    while (*s.rest && !s.variadic) {
        next_type(&s);
        n += !s.variadic;
    }
    *ret_variadic = s.variadic;
    return n;
}

static int check_count(struct exec *x, const struct template_func *f, struct exec_args args)
{
    size_t given = 0;
    bool variadic;
    size_t want = count_types(f->takes, &variadic);

    for (const struct node *n = args.first; n; n = n->next)
        given++;
    size_t all = given + (args.final != NULL);
    if (variadic && all < want)
        return exec_fail(x, ERR_CONFIG, "wrong number of args for %s: want at least %zu got %zu",
                         f->name, want, given);
    if (!variadic && all != want)
        return exec_fail(x, ERR_CONFIG, "wrong number of args for %s: want %zu got %zu", f->name,
                         want, all);
    return 0;
}

static bool can_be_nil(struct slice type)
{
    return slice_eq_str(type, VALUE_ANY) || slice_eq_str(type, TYPE_VALUE) ||
           slice_starts(type, SLICE_LIT("[]")) || slice_starts(type, SLICE_LIT("map["));
}

/* What a nil of that type is. */
static int make_nil(struct exec *x, struct slice type, struct value *ret)
{
    static const char map[] = "map[string]";
    struct arena *a = x->run->arena;
    bool is_list = slice_starts(type, SLICE_LIT("[]"));

    *ret = slice_eq_str(type, TYPE_VALUE) ? value_none() : value_nil();
    if (!is_list && !slice_starts(type, SLICE_LIT(map)))
        return 0;
    struct slice item = slice_skip(type, is_list ? 2 : sizeof map - 1);
    const char *of = arena_dup(a, item.p, item.n);
    const struct value_list *l = of && is_list ? value_list_new(a, of, 0) : NULL;
    struct value_map *m = of && !is_list ? value_map_new(a, of) : NULL;
    *ret = is_list ? value_of_list(l) : value_of_map(m);
    return l || m ? 0 : exec_full(x, -ENOBUFS);
}

/* A list with a type of its own may be given where such a list is taken. */
static bool is_list_of(struct slice type, struct value v)
{
    return v.kind == VALUE_LIST && slice_starts(type, SLICE_LIT("[]")) &&
           slice_eq_str(slice_skip(type, 2), v.list->of);
}

/* Makes v what a function with an argument of that type is given, or says that it cannot be. */
static int fit(struct exec *x, struct slice type, struct value *v)
{
    char is[VALUE_TYPE_MAX];

    if (v->kind == VALUE_NONE && (!v->boxed || slice_eq_str(type, VALUE_ANY))) {
        if (!can_be_nil(type))
            return exec_fail(x, ERR_CONFIG, "invalid value; expected %.*s", (int)type.n,
                             (const char *)type.p);
        return make_nil(x, type, v);
    }
    if (slice_eq_str(type, TYPE_VALUE))
        return 0;
    if (v->kind != VALUE_NONE)
        v->boxed = false;
    if (v->is_number && slice_eq_str(type, "string")) /* Go refuses this, to nobody's benefit. */
        v->is_number = false;
    if (slice_eq_str(type, VALUE_ANY) || slice_eq_str(type, value_type(*v, is)) ||
        is_list_of(type, *v))
        return 0;
    return exec_fail(x, ERR_CONFIG, "wrong type for value; expected %.*s; got %s", (int)type.n,
                     (const char *)type.p, value_type(*v, is));
}

/* A constant takes the type of the argument. 0: done; 1: it is for fit to see. */
static int constant(struct exec *x, struct slice type, const struct node *n, struct value *ret)
{
    const struct number *number = &n->number;
    bool is_number = n->type == NODE_NUMBER;
    struct value zero = value_none();
    char name[VALUE_TYPE_MAX];

    if (type.n < sizeof name) {
        memcpy(name, type.p, type.n);
        name[type.n] = 0;
        zero = value_zero(name);
    }
    enum value_basic basic = value_basic(zero);
    const char *want = NULL;

    *ret = value_public(zero);
    if (basic == BASIC_INT && is_number && number->is_int)
        ret->i = number->i;
    else if (basic == BASIC_UINT && is_number && number->is_uint)
        ret->u = number->u;
    else if (basic == BASIC_FLOAT && is_number && number->is_float)
        ret->f = number->f;
    else if (basic == BASIC_BOOL && n->type == NODE_BOOL)
        ret->truth = n->flag;
    else if (basic == BASIC_STR && n->type == NODE_STRING)
        ret->s = n->text;
    else
        want = basic == BASIC_INT     ? "integer"
               : basic == BASIC_UINT  ? "unsigned integer"
               : basic == BASIC_FLOAT ? "float"
               : basic == BASIC_BOOL  ? "bool"
               : basic == BASIC_STR   ? "string"
                                      : NULL;
    if (want)
        return exec_fail(x, ERR_CONFIG, "expected %s; found %.*s", want, (int)n->written.n,
                         (const char *)n->written.p);
    if (basic != BASIC_NONE)
        return 0;
    if (slice_eq_str(type, VALUE_ANY) || slice_eq_str(type, TYPE_VALUE))
        return 1;
    return exec_fail(x, ERR_CONFIG, "can't handle %.*s for arg of type %.*s", (int)n->written.n,
                     (const char *)n->written.p, (int)type.n, (const char *)type.p);
}

static int eval_arg(struct exec *x, struct value dot, struct slice type, const struct node *n,
                    struct value *ret)
{
    int r;

    x->at = n;
    if (n->type == NODE_NIL)
        return can_be_nil(type) ? make_nil(x, type, ret)
                                : exec_fail(x, ERR_CONFIG, "cannot assign nil to %.*s", (int)type.n,
                                            (const char *)type.p);
    if (n->type == NODE_BOOL || n->type == NODE_NUMBER || n->type == NODE_STRING) {
        r = constant(x, type, n, ret);
        if (r <= 0)
            return r;
    }
    r = exec_operand(x, dot, n, ret);
    return r < 0 ? r : fit(x, type, ret);
}

static void push_arg(struct exec *x, struct value v)
{
    if (x->nargs == x->args_cap) {
        x->args_cap = x->args_cap ? 2 * x->args_cap : 16;
        x->args = xrealloc(x->args, x->args_cap * sizeof *x->args);
    }
    x->args[x->nargs++] = v;
}

/* and, or: the first value that decides, or the last. */
static int call_logic(struct exec *x, struct value dot, bool stop_at, struct exec_args args,
                      struct value *ret)
{
    for (const struct node *n = args.first; n; n = n->next) {
        int r = eval_arg(x, dot, SLICE_LIT(TYPE_VALUE), n, ret);
        if (r < 0 || value_is_true(*ret) == stop_at)
            return r;
    }
    if (args.final)
        *ret = *args.final;
    return 0;
}

/* Not inlined: its error text is large, and exec_call recurses. */
__attribute__((noinline)) static int call_it(struct exec *x, const struct template_func *f,
                                             const struct value_struct *self,
                                             const struct node *node, size_t from,
                                             struct value *ret)
{
    struct template_site site = {.t = x->t, .node = node};
    const struct err *e = &site.e;
    struct template_call c = {.args = x->args ? x->args + from : NULL,
                              .n = x->nargs - from,
                              .self = self,
                              .arena = x->run->arena,
                              .ctx = x->run->ctx,
                              .site = &site};
    int r = f->call(&c) ?: c.failure;

    if (r == 0 && arena_failed(c.arena)) /* its result may lack a part */
        r = -ENOBUFS;
    if (r == 0 && x->run->result_max && c.ret.kind == VALUE_STR && c.ret.s.n > x->run->result_max)
        r = template_fail(&c, ERR_LIMIT, "the result is longer than %v bytes",
                          template_count(x->run->result_max));
    if (r < 0)
        x->at = node;
    if (r == -ENOBUFS && !e->msg[0])
        return exec_full(x, r);
    if (r < 0)
        return exec_fail(x, r, "error calling %s: %s", f->name, e->msg[0] ? e->msg : err_text(r));
    *ret = c.ret;
    ret->is_public = c.ret_from_args && template_args_are_public(&c);
    return 0;
}

int template_map_set(struct template_call *c, struct value_map *m, struct slice key, struct value v)
{
    if (m->n >= TEMPLATE_KEYS_MAX && !value_map_get(m, key))
        return template_fail(c, ERR_LIMIT, "the map would have more than %v keys",
                             template_count(TEMPLATE_KEYS_MAX));
    return value_map_set(c->arena, m, key, value_boxed(v));
}

int exec_call(struct exec *x, struct value dot, const struct template_func *f,
              const struct value_struct *self, const struct node *node, struct exec_args args,
              struct value *ret)
{
    struct signature s = {.rest = f->takes};
    size_t from = x->nargs;
    int r = check_count(x, f, args);

    *ret = value_none();
    /* The call and its arguments count as steps, or a long pipeline in a loop would cost nothing.
     */
    x->steps++;
    for (const struct node *n = args.first; n; n = n->next)
        x->steps++;
    if (r == 0 && (f == func_and || f == func_or))
        return call_logic(x, dot, f == func_or, args, ret);
    for (const struct node *n = args.first; n && r == 0; n = n->next) {
        struct value v;
        next_type(&s);
        r = eval_arg(x, dot, s.type, n, &v);
        push_arg(x, v);
    }
    if (r == 0 && args.final) {
        struct value v = *args.final;
        next_type(&s);
        r = fit(x, s.type, &v);
        push_arg(x, v);
    }
    if (r == 0)
        r = call_it(x, f, self, node, from, ret);
    x->nargs = from;
    return r;
}
