/*
 * syntax: rewrites the parse tree of a profile where mruby would give it another meaning than Ruby.
 *
 * core/syntax.rb prepares the text, and has the methods that the new nodes call.
 */
#ifndef RUBY_SYNTAX_H
#define RUBY_SYNTAX_H

#include <mruby.h>
#include <mruby/compile.h>

/* Changes the tree of a parser that has found no error. New nodes belong to the parser. Returns 0,
 * or ERR_LIMIT if the tree is too deep. */
int syntax_mend(struct mrb_parser_state *parser);

#endif
