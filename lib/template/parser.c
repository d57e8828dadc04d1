#include "template/parser.h"

#include <stdarg.h>

#include "base/goquote.h"
#include "base/utf8.h"

/* Returns NULL, so that callers can return it. The first error stays. */
void *parser_fail_at(struct parser *p, size_t pos, const char *fmt, ...)
{
    char text[ERR_MSG_MAX];
    struct buf place;
    va_list args;

    if (p->failure)
        return NULL;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    buf_init(&place, ERR_MSG_MAX);
    template_place(p->t, pos, &place);
    p->failure = err_say(p->e, ERR_CONFIG, "%.*s%s", (int)place.n, (const char *)place.p, text);
    buf_deinit(&place);
    return NULL;
}

void *parser_memory_gone(struct parser *p)
{
    if (!p->failure)
        p->failure =
            err_say(p->e, ERR_LIMIT, "template: %.*s: needs more than %zu MiB of memory",
                    (int)p->t->name.n, (const char *)p->t->name.p, TEMPLATE_TREE_MAX >> 20);
    return NULL;
}

struct node *parser_node(struct parser *p, enum node_type type, size_t pos)
{
    struct node *n = arena_alloc(&p->t->arena, sizeof *n);

    if (!n)
        return parser_memory_gone(p);
    *n = (struct node){.type = type, .pos = (uint32_t)pos};
    return n;
}

void node_append(struct node *parent, struct node *n)
{
    if (parent->last)
        parent->last->next = n;
    else
        parent->first = n;
    parent->last = n;
}

int parser_add_name(struct parser *p, struct node *n, struct slice name)
{
    struct slice *more = arena_alloc(&p->t->arena, (n->nnames + 1) * sizeof *more);

    if (!more) {
        parser_memory_gone(p);
        return -1;
    }
    if (n->nnames)
        memcpy(more, n->names, n->nnames * sizeof *more);
    more[n->nnames++] = name;
    n->names = more;
    return 0;
}

/* How an error quotes an item. */
static const char *item_text(const struct item *i, char *out, size_t room)
{
    struct buf quoted;

    if (i->type == ITEM_EOF)
        return "EOF";
    if (i->type > ITEM_KEYWORD) {
        snprintf(out, room, "<%.*s>", (int)i->val.n, (const char *)i->val.p);
        return out;
    }
    struct slice s = i->val;
    bool cut = s.n > 10;
    buf_init(&quoted, room);
    while (utf8_count(s) > 10)
        s.n--;
    go_quote(&quoted, s);
    snprintf(out, room, "%.*s%s", (int)quoted.n, (const char *)quoted.p, cut ? "..." : "");
    buf_deinit(&quoted);
    return out;
}

void *parser_unexpected(struct parser *p, const struct item *i, const char *context)
{
    char text[100], started[ERR_MSG_MAX] = "";

    if (i->type != ITEM_ERROR)
        return parser_fail(p, "unexpected %s in %s", item_text(i, text, sizeof text), context);
    size_t line = 1, action_line = 1;
    for (size_t at = 0; at < i->pos && at < p->t->text.n; at++)
        if (p->t->text.p[at] == '\n') {
            line++;
            action_line += at < p->action;
        }
    if (p->in_action && line != action_line) {
        bool said = i->val.n > 7 && memcmp(i->val.p + i->val.n - 7, " action", 7) == 0;
        snprintf(started, sizeof started, "%s started at %.*s:%zu", said ? "" : " in action",
                 (int)p->t->name.n, (const char *)p->t->name.p, action_line);
    }
    return parser_fail(p, "%.*s%s", (int)i->val.n, (const char *)i->val.p, started);
}

/*
 * Items, with up to three put back.
 */

struct item parser_next(struct parser *p)
{
    if (p->peeked > 0)
        p->peeked--;
    else
        p->token[0] = lex_next(&p->lex);
    return p->token[p->peeked];
}

void parser_put_back(struct parser *p)
{
    p->peeked++;
}

struct item parser_peek(struct parser *p)
{
    struct item i = parser_next(p);

    parser_put_back(p);
    return i;
}

struct item parser_next_word(struct parser *p)
{
    struct item i;

    do
        i = parser_next(p);
    while (i.type == ITEM_SPACE);
    return i;
}

struct item parser_peek_word(struct parser *p)
{
    struct item i = parser_next_word(p);

    parser_put_back(p);
    return i;
}

bool parser_expect(struct parser *p, enum item_type type, const char *context)
{
    struct item i = parser_next_word(p);

    if (i.type != type)
        parser_unexpected(p, &i, context);
    return i.type == type;
}

/* What a quoted string says, in *ret. */
int parser_unquote(struct parser *p, const struct item *i, struct slice *ret)
{
    struct slice in = i->val;
    struct buf out;

    buf_init(&out, i->val.n + 1);
    int r = go_unquote(&in, &out);
    if (r < 0 || in.n) {
        parser_fail(p, "invalid syntax");
        r = -1;
    } else {
        *ret = slice_of(arena_dup(&p->t->arena, out.p, out.n), out.n);
        if (!ret->p) {
            parser_memory_gone(p);
            r = -1;
        }
    }
    buf_deinit(&out);
    return r;
}

/* Whether there is room for one more within the others. */
bool parser_enter(struct parser *p)
{
    if (p->nest == TEMPLATE_NEST_MAX)
        parser_fail(p, "blocks and parentheses stand in each other more than %d deep",
                    TEMPLATE_NEST_MAX);
    return p->nest++ < TEMPLATE_NEST_MAX;
}
