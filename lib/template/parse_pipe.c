/* What stands within an action: pipelines, commands and their operands. */
#include "template/parser.h"

#include "base/goquote.h"

static int add_var(struct parser *p, struct slice name)
{
    if (p->nvars == VARS_MAX) {
        parser_fail(p, "more than %d variables", VARS_MAX);
        return -1;
    }
    p->vars[p->nvars++] = name;
    return 0;
}

static const struct template_func *find_in(const struct template_func *table, struct slice name)
{
    for (; table->name; table++)
        if (slice_eq_str(name, table->name))
            return table;
    return NULL;
}

static const struct template_func *find_func(const struct parser *p, struct slice name)
{
    const struct template_func *const *tables = p->t->conf.funcs;

    for (size_t i = 0; tables && tables[i]; i++) {
        const struct template_func *f = find_in(tables[i], name);
        if (f)
            return f;
    }
    return find_in(builtin_funcs, name);
}

static struct node *identifier(struct parser *p, const struct item *i)
{
    struct node *n = parser_node(p, NODE_IDENTIFIER, i->pos);

    if (n && !(n->func = find_func(p, i->val)))
        return parser_fail_at(p, i->pos, "function \"%.*s\" not defined", (int)i->val.n,
                              (const char *)i->val.p);
    return n;
}

static struct node *variable(struct parser *p, const struct item *i)
{
    struct node *n = parser_node(p, NODE_VARIABLE, i->pos);

    if (!n || parser_add_name(p, n, i->val) < 0)
        return NULL;
    for (size_t v = 0; v < p->nvars; v++)
        if (slice_eq(p->vars[v], i->val))
            return n;
    return parser_fail_at(p, i->pos, "undefined variable \"%.*s\"", (int)i->val.n,
                          (const char *)i->val.p);
}

static struct node *number(struct parser *p, const struct item *i)
{
    struct node *n = parser_node(p, NODE_NUMBER, i->pos);
    int r = n ? number_parse(i->type, i->val, &n->number) : 0;

    if (r < 0 && i->type == ITEM_CHAR_CONSTANT)
        return parser_fail_at(p, i->pos, "malformed character constant: %.*s", (int)i->val.n,
                              (const char *)i->val.p);
    if (r < 0)
        return parser_fail(p, "%s: \"%.*s\"",
                           r == -ERANGE ? "integer overflow" : "illegal number syntax",
                           (int)i->val.n, (const char *)i->val.p);
    return n;
}

static struct node *string(struct parser *p, const struct item *i)
{
    struct node *n = parser_node(p, NODE_STRING, i->pos);

    return n && parser_unquote(p, i, &n->text) == 0 ? n : NULL;
}

static struct node *field(struct parser *p, const struct item *i)
{
    struct node *n = parser_node(p, NODE_FIELD, i->pos);

    return n && parser_add_name(p, n, slice_skip(i->val, 1)) == 0 ? n : NULL;
}

static struct node *parens(struct parser *p)
{
    struct node *n =
        parser_enter(p) ? parser_pipe(p, "parenthesized pipeline", ITEM_RIGHT_PAREN) : NULL;

    p->nest--;
    return n;
}

/* NULL without failure: there is none here. */
static struct node *term(struct parser *p)
{
    struct item i = parser_next_word(p);
    struct node *n;

    switch (i.type) {
    case ITEM_IDENTIFIER:
        n = identifier(p, &i);
        break;
    case ITEM_VARIABLE:
        n = variable(p, &i);
        break;
    case ITEM_FIELD:
        n = field(p, &i);
        break;
    case ITEM_CHAR_CONSTANT:
    case ITEM_NUMBER:
        n = number(p, &i);
        break;
    case ITEM_STRING:
    case ITEM_RAW_STRING:
        n = string(p, &i);
        break;
    case ITEM_DOT:
        n = parser_node(p, NODE_DOT, i.pos);
        break;
    case ITEM_NIL:
        n = parser_node(p, NODE_NIL, i.pos);
        break;
    case ITEM_BOOL:
        n = parser_node(p, NODE_BOOL, i.pos);
        if (n)
            n->flag = i.val.n == 4;
        break;
    case ITEM_LEFT_PAREN:
        return parens(p);
    default:
        parser_put_back(p);
        return NULL;
    }
    if (n)
        n->written = i.val;
    return n;
}

static void *not_a_holder(struct parser *p, const struct node *n)
{
    struct buf quoted;

    buf_init(&quoted, ERR_MSG_MAX / 2);
    go_quote(&quoted, n->written);
    parser_fail(p, "unexpected . after term %.*s", (int)quoted.n, (const char *)quoted.p);
    buf_deinit(&quoted);
    return NULL;
}

/* A term with the fields behind it. */
static struct node *operand(struct parser *p)
{
    struct node *n = term(p);
    struct item behind = n ? parser_peek(p) : (struct item){ITEM_EOF};

    if (!n || behind.type != ITEM_FIELD)
        return n;
    if (n->type == NODE_PIPE || n->type == NODE_IDENTIFIER) {
        struct node *chain = parser_node(p, NODE_CHAIN, behind.pos);
        if (!chain)
            return NULL;
        node_append(chain, n);
        n = chain;
    } else if (n->type != NODE_FIELD && n->type != NODE_VARIABLE) {
        return not_a_holder(p, n);
    }
    n->pos = (uint32_t)behind.pos;
    while (parser_peek(p).type == ITEM_FIELD)
        if (parser_add_name(p, n, slice_skip(parser_next(p).val, 1)) < 0)
            return NULL;
    return n;
}

/* Operands up to a pipe or the end. */
static struct node *command(struct parser *p)
{
    struct node *n = parser_node(p, NODE_COMMAND, parser_peek_word(p).pos);
    struct item i = {ITEM_SPACE};

    while (n && i.type == ITEM_SPACE) {
        parser_peek_word(p);
        struct node *arg = operand(p);
        if (p->failure)
            return NULL;
        if (arg)
            node_append(n, arg);
        i = parser_next(p);
    }
    if (i.type == ITEM_RIGHT || i.type == ITEM_RIGHT_PAREN)
        parser_put_back(p);
    else if (i.type != ITEM_PIPE)
        return parser_unexpected(p, &i, "operand");
    return !n || n->first ? n : parser_fail(p, "empty command");
}

/* "$x :=", "$x =", and "$i, $x :=" of a range. Whether it went well. */
static bool declarations(struct parser *p, struct node *pipe, const char *context)
{
    bool range = strcmp(context, "range") == 0;

    while (parser_peek_word(p).type == ITEM_VARIABLE) {
        struct item v = parser_next_word(p), after = parser_peek(p), sign = parser_peek_word(p);
        bool comma = sign.type == ITEM_CHAR && slice_eq_str(sign.val, ",");
        if (!comma && sign.type != ITEM_ASSIGN && sign.type != ITEM_DECLARE) {
            /* An argument: put back what was read. */
            p->token[1] = after.type == ITEM_SPACE ? after : v;
            p->token[2] = v;
            p->peeked = after.type == ITEM_SPACE ? 3 : 2;
            return true;
        }
        parser_next_word(p);
        if (parser_add_name(p, pipe, v.val) < 0 || add_var(p, v.val) < 0)
            return false;
        pipe->flag = sign.type == ITEM_ASSIGN;
        if (!comma)
            return true;
        enum item_type then = parser_peek_word(p).type;
        if (!range || pipe->nnames == 2)
            return parser_fail(p, "too many declarations in %s", context);
        if (then != ITEM_VARIABLE && then != ITEM_RIGHT && then != ITEM_RIGHT_PAREN)
            return parser_fail(p, "range can only initialize variables");
    }
    return true;
}

/* A value that is no function cannot take what comes through a pipe. */
static struct node *checked(struct parser *p, struct node *pipe, const char *context)
{
    int stage = 1;

    if (!pipe->first)
        return parser_fail(p, "missing value for %s", context);
    for (const struct node *c = pipe->first->next; c; c = c->next) {
        stage++;
        if (c->first->type >= NODE_DOT)
            return parser_fail(p, "non executable command in pipeline stage %d", stage);
    }
    return pipe;
}

struct node *parser_pipe(struct parser *p, const char *context, enum item_type end)
{
    struct node *pipe = parser_node(p, NODE_PIPE, parser_peek_word(p).pos);

    if (!pipe || !declarations(p, pipe, context))
        return NULL;
    for (;;) {
        struct item i = parser_next_word(p);
        if (i.type == end)
            return checked(p, pipe, context);
        if (i.type != ITEM_LEFT_PAREN && i.type != ITEM_BOOL && i.type != ITEM_CHAR_CONSTANT &&
            i.type != ITEM_DOT && i.type != ITEM_FIELD && i.type != ITEM_IDENTIFIER &&
            i.type != ITEM_NUMBER && i.type != ITEM_NIL && i.type != ITEM_RAW_STRING &&
            i.type != ITEM_STRING && i.type != ITEM_VARIABLE)
            return parser_unexpected(p, &i, context);
        parser_put_back(p);
        struct node *c = command(p);
        if (!c)
            return NULL;
        node_append(pipe, c);
    }
}
