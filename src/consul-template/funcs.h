/*
 * funcs: what templates can call besides what Go gives them. Their names, arguments and outputs are
 * upstream's.
 */
#ifndef CONSUL_TEMPLATE_FUNCS_H
#define CONSUL_TEMPLATE_FUNCS_H

#include "consul-template/deps.h"
#include "template/template.h"

/* What a template has used, to know when it is to be made again. */
struct use {
    const uint64_t *version;
    uint64_t seen;
    bool has_key; /* it is a certificate with its private key */
    bool earlier; /* it is from an earlier execution, and this one has not come to it */
};
struct uses {
    struct use *all;
    size_t n, cap;
};
/* The ctx of an execution. */
struct run {
    struct deps *deps;
    const struct item *item;
    const struct template *template;
    bool dry;       /* nothing is written */
    unsigned depth; /* of executeTemplate in itself */
    struct uses *uses;
    size_t missing; /* calls that had nothing to answer with yet */
    struct value_map *scratch;
};
#define PAIR_TYPE "*dependency.KeyPair"

/* Tables for template_conf; the first that has a name counts. */
extern const struct template_func store_funcs[], vault_funcs[], text_funcs[], data_funcs[],
    maths_funcs[], file_funcs[], toml_funcs[], sockaddr_funcs[], spew_funcs[], foreign_funcs[];

/* Notes that the template depends on it. The result is valid until the next call. */
struct use *run_use(struct run *run, const uint64_t *version);
/* An argument as a C string in the arena, or NULL. */
const char *run_text(struct template_call *c, size_t i);
/* Any value as text: a string as it is, others as they print. p NULL when the arena is full. */
struct slice run_print(struct template_call *c, struct value v);
/* Fails with the path and the text of code, a negated errno. */
int run_fail_on_file(struct template_call *c, int code, struct value path);
/* A list that holds these, or -ENOBUFS. */
int run_return_list(struct template_call *c, const char *of, const struct value *items, size_t n);

/* Returns the digest of the first argument in hexadecimal. The name is OpenSSL's, such as "MD5". */
int run_return_digest(struct template_call *c, const char *name);

/* A template can put a map into itself, or one list twice into each of many others. So a walk over
 * a value is limited in depth and in steps. It starts zeroed. */
struct value_walk {
    unsigned depth;
    uint64_t steps;
    bool failed;
};
/* Returns whether the walk may go into one more value. If so, value_walk_leave has to follow. */
bool value_walk_enter(struct value_walk *w);
void value_walk_leave(struct value_walk *w);
/* Returns 0, or fails the call with ERR_LIMIT if the walk was cut short. */
int value_walk_check(const struct value_walk *w, struct template_call *c);

/* Functions of templates that merge their further arguments into the first, map within map. The
 * first fills only what is missing or empty there, and the second replaces values too. */
int run_merge(struct template_call *c);
int run_merge_overwrite(struct template_call *c);

/* How a value reads in JSON. 0, -ENOBUFS, ERR_LIMIT. */
struct json_writer;
void value_write_json(struct json_writer *w, struct value v);
int value_json(struct template_call *c, struct value v, bool html, bool pretty);

#endif
