/*
 * formats: the parsers that resources take from libraries. libcrypto and libxml2 are loaded only
 * when they are needed, since that takes longer than a small profile.
 *
 * Each method raises Stead::FormatError with a message that quotes no value of its input.
 */
#ifndef CHECK_FORMATS_H
#define CHECK_FORMATS_H

#include <mruby.h>

/* Defines Stead.parse_toml, Stead.parse_certificate and Stead.xpath. */
void formats_define(mrb_state *mrb);

#endif
