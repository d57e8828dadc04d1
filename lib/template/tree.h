/*
 * tree: a parsed template, between the parser and the execution. Nodes are those of Go's
 * text/template/parse, whose texts errors quote.
 */
#ifndef TEMPLATE_TREE_H
#define TEMPLATE_TREE_H

#include "template/lex.h"
#include "template/template.h"

enum node_type {
    NODE_LIST, /* first, next... */
    NODE_TEXT,
    NODE_ACTION, /* pipe */
    NODE_IF,     /* pipe, body, otherwise */
    NODE_RANGE,
    NODE_WITH,
    NODE_BREAK,
    NODE_CONTINUE,
    NODE_TEMPLATE, /* text: its name; pipe may be NULL */
    NODE_END,      /* only while parsing */
    NODE_ELSE,
    /* within an action */
    NODE_PIPE,       /* names: variables it sets; first: commands */
    NODE_COMMAND,    /* first: what to call, and arguments */
    NODE_IDENTIFIER, /* func */
    NODE_VARIABLE,   /* names: "$x", fields */
    NODE_FIELD,      /* names: fields */
    NODE_CHAIN,      /* first: what has the fields in names */
    NODE_DOT,
    NODE_NIL,
    NODE_BOOL,
    NODE_NUMBER,
    NODE_STRING, /* text: without quotes */
};

/* A number may be good for several types. */
struct number {
    bool is_int, is_uint, is_float;
    bool ideal_float; /* a float64 where any type would do */
    int64_t i;
    uint64_t u;
    double f;
};

struct node {
    enum node_type type;
    uint32_t pos;
    struct node *next;         /* the sibling after this */
    struct node *first, *last; /* children */
    struct node *pipe, *body, *otherwise;
    struct slice text, written; /* written: as it stands in the template */
    struct slice *names;
    size_t nnames;
    bool flag; /* NODE_BOOL: its value; NODE_PIPE: sets variables that are there already */
    struct number number;
    const struct template_func *func;
};

/* What {{define}} and {{block}} name, and the whole. */
struct part {
    struct slice name;
    struct node *root;
    struct part *next;
};

struct template
{
    struct arena arena;
    struct slice name, text;
    struct template_conf conf;
    struct part *parts; /* the whole stands first */
};

struct part *template_part(const struct template *t, struct slice name);

/* The number that text is in a template, or -EINVAL: none; -ERANGE: a whole one past 64 bits. */
int number_parse(enum item_type type, struct slice text, struct number *ret);

/* As Go writes a node in its errors. */
int node_write(struct buf *out, const struct node *n);
/* "template: NAME:LINE:COLUMN: " of a place in the text, as context for e; 0 or -ENOBUFS. */
int template_place(const struct template *t, size_t pos, struct buf *out);

/* Functions every template has, and what they are to the execution. */
extern const struct template_func builtin_funcs[];
/* These two see their arguments one by one, and end at the one that decides. */
extern const struct template_func *const func_and, *const func_or;

#endif
