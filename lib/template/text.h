/*
 * text: what functions of templates do with texts, as Go's package strings does it. Programs name
 * them, and order their arguments, each in its own way. All set c->ret; 0, or negative as a
 * function of a template.
 */
#ifndef TEMPLATE_TEXT_H
#define TEMPLATE_TEXT_H

#include <locale.h>
#include <wctype.h>

#include "template/template.h"

/* The locale for iswupper_l and its kin: C.UTF-8, or C where that is missing. It is never freed. */
locale_t text_locale(void);
bool text_is_space(uint32_t c);
/* Both return the part of s without white space, or without the characters of set, at its ends. */
struct slice text_trim_space(struct slice s);
struct slice text_trim(struct slice s, struct slice set);

/* Without sep at every character. */
int text_split(struct template_call *c, struct slice s, struct slice sep);
int text_join(struct template_call *c, const struct value_list *l, struct slice sep);
int text_upper(struct template_call *c, struct slice s);
int text_lower(struct template_call *c, struct slice s);
/* The first n, or all when n is negative. An empty old stands between all characters. */
int text_replace(struct template_call *c, struct slice s, struct slice old, struct slice new,
                 int64_t n);
int text_base64_encode(struct template_call *c, struct slice s);
/* Line ends are skipped. */
int text_base64_decode(struct template_call *c, struct slice s);

/* The tree of a JSON text, in the arena. */
struct json;
int text_parse_json(struct template_call *c, struct slice s, struct json **ret);
/* Fails as Go's strconv.FUNC does on the first argument. why: of go_parse_int or go_parse_uint, or
 * NULL for wrong syntax. */
int text_fail_to_parse(struct template_call *c, const char *func, const struct err *why);

#endif
