/*
 * exec: the execution of a parsed template, between its files: exec.c walks over what stands around
 * actions, eval.c finds the values within them, call.c calls functions.
 */
#ifndef TEMPLATE_EXEC_H
#define TEMPLATE_EXEC_H

#include "template/tree.h"

struct exec_var {
    struct slice name;
    struct value value;
};
struct exec {
    const struct template *t;
    const struct template_run *run;
    const struct part *part; /* under way */
    const struct node *at;   /* what an error names */
    struct exec_var *vars;   /* innermost last; those before first belong to who called the part */
    size_t nvars, vars_cap, first;
    struct value *args; /* of calls whose arguments are being found */
    size_t nargs, args_cap;
    int depth;
    uint64_t steps;
    struct err *e;
};

/* Where a function is called, and why it has failed. */
struct template_site {
    const struct template *t;
    const struct node *node;
    struct err e;
};

/* Fills e with the text and its values, as template_fail describes it. */
void redact_message(struct err *e, int code, const char *text, const struct value *values);

/* Both fill e with the place and the words, and return code. Their arguments come from the
 * template's text; a value goes through redact_message first. */
int exec_fail(struct exec *x, int code, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* The arena or the output is full, as r (-ENOBUFS) says. */
int exec_full(struct exec *x, int r);
/* One more thing under way, and the end of it. 0 or ERR_LIMIT; then exec_leave is due all the same.
 */
int exec_enter(struct exec *x);
static inline void exec_leave(struct exec *x)
{
    x->depth--;
}
void exec_push(struct exec *x, struct slice name, struct value v);
/* Of the innermost variable of that name. 0, or ERR_CONFIG when there is none. */
int exec_set_var(struct exec *x, struct slice name, struct value v);

/* The value of a pipeline (NULL: no value), after setting its variables. */
int exec_pipe(struct exec *x, struct value dot, const struct node *pipe, struct value *ret);

/* What a function is called with: arguments not yet evaluated, and what comes through the pipe. */
struct exec_args {
    const struct node *first;  /* and its siblings */
    const struct value *final; /* NULL: nothing comes */
};
/* node: what is called, for errors. self: of a method. */
int exec_call(struct exec *x, struct value dot, const struct template_func *f,
              const struct value_struct *self, const struct node *node, struct exec_args args,
              struct value *ret);
/* The value of one argument, of any type. */
int exec_operand(struct exec *x, struct value dot, const struct node *n, struct value *ret);

#endif
