/*
 * gotext: values as Go's fmt prints them, because upstream's tables are made of that, and
 * durations and paragraphs as upstream's command line shapes them.
 */
#ifndef VAULT_CLI_GOTEXT_H
#define VAULT_CLI_GOTEXT_H

#include "vault/cli/cli.h"

#define GOTEXT_LINE_MAX 78 /* columns of wrapped prose */

/* %v: text bare, null as <nil>, [a b], map[k:v] sorted. In the arena. */
char *go_text(struct cli *c, const struct json *v);
/* %q of a list of strings: ["a" "b"]; NULL or null: []. */
char *go_quoted(struct cli *c, const struct json *list);
/* Whether upstream shows a field of that name as a duration. */
bool go_is_duration(struct slice key);
/* The value as go_text, or as a duration when the key says so and it is a whole number. */
char *go_field(struct cli *c, struct slice key, const struct json *v);
/* RFC 3339 as time.Time prints itself: "2023-07-22 05:20:00.1 +0000 UTC". Anything else unchanged.
 */
char *go_time(struct cli *c, struct slice rfc3339);
/* A paragraph in lines of up to GOTEXT_LINE_MAX columns, broken where the lines come out most even,
 * each after `pad` blanks. */
char *go_wrap(struct cli *c, const char *text, unsigned pad);

#endif
