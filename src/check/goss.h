/*
 * goss: what the Ruby that reads Goss's files needs from C, which is all that Goss takes from Go:
 * templates, regular expressions, and YAML that keeps its lines and repeated keys.
 */
#ifndef CHECK_GOSS_H
#define CHECK_GOSS_H

#include <mruby.h>

/* Defines Stead::Goss.yaml_tree, any_match? and sleep. */
void goss_define(mrb_state *mrb);
/* Defines Stead::Goss.render. */
void goss_template_define(mrb_state *mrb);

#endif
