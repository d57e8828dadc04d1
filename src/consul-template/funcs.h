/*
 * funcs: what templates can call besides what Go gives them. Their names, arguments and outputs are
 * upstream's.
 */
#ifndef CONSUL_TEMPLATE_FUNCS_H
#define CONSUL_TEMPLATE_FUNCS_H

#include "consul-template/deps.h"
#include "template/func.h"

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
/* Fails with the path and the text of code, a negated errno. */
int run_fail_on_file(struct template_call *c, int code, struct value path);

#endif
