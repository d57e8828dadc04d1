/*
 * names: lists of policy names as tokens carry them: lower case, sorted, each once. Pure but for
 * the arena.
 */
#ifndef VAULT_CORE_NAMES_H
#define VAULT_CORE_NAMES_H

#include "base/arena.h"
#include "base/slice.h"

#define NAMES_MAX 10000 /* in one list: a token's record stays below a few hundred kilobytes */

struct names {
    struct slice *v;
    size_t n;
};

/* Trimmed, lower case, without empty ones, sorted, each once. With "root" among them it is the only
 * one left, and nothing is added; else "default" joins when add_default. -ENOMEM, ERR_LIMIT. */
int names_clean(struct arena *a, struct names in, bool add_default, struct names *ret);
/* Sorts n of any slices by their bytes and leaves each once: how many these are. */
size_t names_sort(struct slice *v, size_t n);
/* Sorted, each once, of two lists that are sorted already. -ENOMEM. */
int names_union(struct arena *a, struct names x, struct names y, struct names *ret);
bool names_has(struct names l, struct slice name);
/* Each '*' in a pattern stands for anything. */
bool names_has_glob(struct names patterns, struct slice name);
bool names_subset(struct names all, struct names some);
void names_remove(struct names *l, struct slice name);
/* ["a" "b"]: as Go's %q prints a list; the first hundred. */
struct slice names_text(struct arena *a, struct names l);
/* An entry of token_bound_cidrs as Vault shows it: a single address has no "/32" or "/128". */
struct slice names_short_cidr(struct slice cidr);

#endif
