/*
 * lex: a template's text as a row of items, which are those of Go's text/template/parse: its errors
 * name them. Pure; every slice is a view into the text.
 */
#ifndef TEMPLATE_LEX_H
#define TEMPLATE_LEX_H

#include "base/slice.h"

enum item_type {
    ITEM_ERROR, /* val: what is wrong; the last item */
    ITEM_EOF,
    ITEM_TEXT,
    ITEM_LEFT,  /* the left delimiter */
    ITEM_RIGHT, /* the right one */
    ITEM_BOOL,
    ITEM_CHAR, /* any other sign: a comma */
    ITEM_CHAR_CONSTANT,
    ITEM_ASSIGN,  /* = */
    ITEM_DECLARE, /* := */
    ITEM_FIELD,   /* .name */
    ITEM_IDENTIFIER,
    ITEM_LEFT_PAREN,
    ITEM_RIGHT_PAREN,
    ITEM_NUMBER,
    ITEM_PIPE,
    ITEM_RAW_STRING,
    ITEM_STRING,
    ITEM_SPACE,
    ITEM_VARIABLE, /* $name */
    ITEM_KEYWORD,  /* no item: those after it are keywords */
    ITEM_BLOCK,
    ITEM_BREAK,
    ITEM_CONTINUE,
    ITEM_DEFINE,
    ITEM_DOT,
    ITEM_ELSE,
    ITEM_END,
    ITEM_IF,
    ITEM_NIL,
    ITEM_RANGE,
    ITEM_TEMPLATE,
    ITEM_WITH,
};

struct item {
    enum item_type type;
    size_t pos; /* of its first byte */
    struct slice val;
};

#define LEX_ERROR_MAX 120 /* our texts, and the start of what is wrong */
struct lexer {
    struct slice text;
    struct slice left, right;
    size_t pos, start;
    bool inside; /* an action */
    bool ended;  /* after an error */
    int parens;  /* open in this action */
    char error[LEX_ERROR_MAX];
};

/* left, right: the delimiters, "{{" and "}}" where empty. text must be shorter than SIZE_MAX / 2.
 */
void lex_init(struct lexer *l, struct slice text, struct slice left, struct slice right);
struct item lex_next(struct lexer *l);

#endif
