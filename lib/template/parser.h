/*
 * parser: what the files of the parser share. It follows Go's text/template/parse: the same
 * grammar, the same words for what is wrong.
 *
 * Functions that return a node return NULL after a failure, which stays in the parser.
 */
#ifndef TEMPLATE_PARSER_H
#define TEMPLATE_PARSER_H

#include "template/tree.h"

#define VARS_MAX 1000 /* that stand at one place: people write a handful */

struct parser {
    struct template *t;
    struct lexer lex;
    struct item token[3]; /* [0]: the last that was read */
    int peeked;           /* items put back */
    struct slice vars[VARS_MAX];
    size_t nvars;
    size_t action; /* where the one under way began */
    bool in_action;
    int ranges; /* around this place */
    int nest;
    struct part *last;
    struct err *e;
    int failure; /* the first */
};

/* Both return NULL, so that callers can return it. Only the first failure counts. */
void *parser_fail_at(struct parser *p, size_t pos, const char *fmt, ...) PRINTF_LIKE(3, 4);
void *parser_memory_gone(struct parser *p);
/* At the last item that was read. */
#define parser_fail(p, ...) parser_fail_at((p), (p)->token[0].pos, __VA_ARGS__)
/* The item cannot stand in context. */
void *parser_unexpected(struct parser *p, const struct item *i, const char *context);

struct node *parser_node(struct parser *p, enum node_type type, size_t pos);
void node_append(struct node *parent, struct node *n);
/* 0 or -1. */
int parser_add_name(struct parser *p, struct node *n, struct slice name);

/* Items; a word is one that is no space. Up to three can be put back. */
struct item parser_next(struct parser *p);
struct item parser_next_word(struct parser *p);
struct item parser_peek(struct parser *p);
struct item parser_peek_word(struct parser *p);
void parser_put_back(struct parser *p);
/* Whether the next word is of that type; else it has failed. */
bool parser_expect(struct parser *p, enum item_type type, const char *context);
/* What a quoted string says, in *ret. 0 or -1. */
int parser_unquote(struct parser *p, const struct item *i, struct slice *ret);

/* Whether there is room for one more block or parenthesis in the others; p->nest-- ends it. */
bool parser_enter(struct parser *p);

/* A pipeline up to end, which is read too. */
struct node *parser_pipe(struct parser *p, const char *context, enum item_type end);

#endif
