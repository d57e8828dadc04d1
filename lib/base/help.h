/*
 * help: the text of --help, within the 80 columns of a terminal.
 *
 * scripts/manual makes the pages of docs/settings from what the programs print for --help. It sets
 * STEAD_HELP=manual: then nothing is folded, and opt_print_help prints each row of a table as
 * fields, the hidden rows too.
 */
#ifndef BASE_HELP_H
#define BASE_HELP_H

#include <stdio.h>

#include "base/util.h"

#define HELP_COLUMNS 80

/* Prints whole lines, and folds at blanks those that are too wide. A line with a gap of two blanks
 * is a row of a list, and goes on below what follows the gap. A line that begins with "$ " is a
 * command, and goes on after a backslash; its comment moves above it. Any other is prose: it goes
 * on at its own indentation, and what is left of it is joined with the next line of its paragraph.
 */
PRINTF_LIKE(2, 3) void help_printf(FILE *out, const char *fmt, ...);
/* The same for a text of several lines, each of which gets indent before it. */
void help_indented(FILE *out, const char *indent, const char *text);
/* Whether scripts/manual is the reader. */
bool help_is_for_manual(void);

#endif
