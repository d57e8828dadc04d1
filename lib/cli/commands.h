/*
 * commands: finds what the words of a command line mean in a program's tables.
 *
 * A row is a struct of the program's own that begins with `const char *name`: words with one blank
 * between them, as "kv metadata get". A parent is the words before the one in question, "kv
 * metadata"; empty for the first.
 */
#ifndef CLI_COMMANDS_H
#define CLI_COMMANDS_H

#include "base/slice.h"

struct commands {
    const void
        *groups; /* pointers to arrays of rows, ending with NULL; an array ends with a NULL name */
    size_t row_size;
    bool (*is_hidden)(
        const void *row); /* such a one is found by its whole name only; may be NULL */
};
#define COMMANDS(groups, ...) (&(const struct commands){groups, sizeof **(groups), __VA_ARGS__})

/* The row after this one; NULL begins, and ends. */
const void *commands_next(const struct commands *t, const void *row);
/* The row with the longest name that argv begins with, and how many words that is. NULL and 0:
 * none. */
const void *commands_find(const struct commands *t, int argc, char **argv, int *ret_words);
/* The same where the beginning of each word does, if only one word begins so; of two rows the
 * shorter. Without a row, *ret_parent is what the *ret_words words name that were understood. */
const void *commands_find_short(const struct commands *t, int argc, char **argv, int *ret_words,
                                struct slice *ret_parent);
/* The word behind parent that typed is, or is the beginning of: a part of a name. Empty: none, or
 * several. */
struct slice commands_complete(const struct commands *t, struct slice parent, const char *typed);
/* The word behind parent that a typo may have meant, or NULL. free(). */
char *commands_nearest(const struct commands *t, struct slice parent, const char *typed);

#endif
