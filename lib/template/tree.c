#include "template/tree.h"

#include "base/goquote.h"

struct part *template_part(const struct template *t, struct slice name)
{
    for (struct part *p = t->parts; p; p = p->next)
        if (slice_eq(p->name, name))
            return p;
    return NULL;
}

int template_place(const struct template *t, size_t pos, struct buf *out)
{
    size_t line = 1, start = 0;

    for (size_t i = 0; i < pos && i < t->text.n; i++)
        if (t->text.p[i] == '\n') {
            line++;
            start = i + 1;
        }
    return buf_printf(out, "template: %.*s:%zu:%zu: ", (int)t->name.n, (const char *)t->name.p,
                      line, pos - start);
}

static int write_names(struct buf *out, const struct node *n, size_t from)
{
    int r = 0;

    for (size_t i = from; i < n->nnames && r == 0; i++) {
        r = buf_append_byte(out, '.');
        if (r == 0)
            r = buf_append_slice(out, n->names[i]);
    }
    return r;
}

static int write_in_parens(struct buf *out, const struct node *n)
{
    int r = buf_append_byte(out, '(');

    if (r == 0)
        r = node_write(out, n);
    return r < 0 ? r : buf_append_byte(out, ')');
}

/* Children with something between them. */
static int write_row(struct buf *out, const struct node *n, const char *between)
{
    int r = 0;

    for (const struct node *it = n->first; it && r == 0; it = it->next) {
        if (it != n->first)
            r = buf_append_str(out, between);
        if (r == 0)
            r = it->type == NODE_PIPE ? write_in_parens(out, it) : node_write(out, it);
    }
    return r;
}

static int write_pipe(struct buf *out, const struct node *n)
{
    int r = 0;

    for (size_t i = 0; i < n->nnames && r == 0; i++)
        r = buf_printf(out, "%s%.*s", i ? ", " : "", (int)n->names[i].n,
                       (const char *)n->names[i].p);
    if (n->nnames && r == 0)
        r = buf_append_str(out, n->flag ? " = " : " := ");
    return r < 0 ? r : write_row(out, n, " | ");
}

/* {{template "name" pipe}}, {{pipe}}. Go's errors quote no other of the nodes around actions. */
static int write_action(struct buf *out, const struct node *n)
{
    int r = buf_append_str(out, n->type == NODE_TEMPLATE ? "{{template " : "{{");

    if (r == 0 && n->type == NODE_TEMPLATE)
        r = go_quote(out, n->text);
    if (r == 0 && n->type == NODE_TEMPLATE && n->pipe)
        r = buf_append_byte(out, ' ');
    if (r == 0 && n->pipe)
        r = write_pipe(out, n->pipe);
    return r < 0 ? r : buf_append_str(out, "}}");
}

int node_write(struct buf *out, const struct node *n)
{
    int r = 0;

    switch (n->type) {
    case NODE_PIPE:
        return write_pipe(out, n);
    case NODE_COMMAND:
        return write_row(out, n, " ");
    case NODE_VARIABLE:
        r = buf_append_slice(out, n->names[0]);
        return r < 0 ? r : write_names(out, n, 1);
    case NODE_CHAIN:
        r = n->first->type == NODE_PIPE ? write_in_parens(out, n->first)
                                        : node_write(out, n->first);
        return r < 0 ? r : write_names(out, n, 0);
    case NODE_FIELD:
        return write_names(out, n, 0);
    case NODE_IDENTIFIER:
    case NODE_DOT:
    case NODE_NIL:
    case NODE_BOOL:
    case NODE_NUMBER:
    case NODE_STRING:
        return buf_append_slice(out, n->written);
    case NODE_END:
        return buf_append_str(out, "{{end}}");
    case NODE_ELSE:
        return buf_append_str(out, "{{else}}");
    default:
        return write_action(out, n);
    }
}
