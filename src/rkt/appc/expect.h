/*
 * expect: what the strings of a manifest have to look like. Each returns what was expected, as
 * words for an error, or NULL when the text is good. Pure.
 */
#ifndef RKT_APPC_EXPECT_H
#define RKT_APPC_EXPECT_H

#include "rkt/appc/manifest.h"

const char *expect_identifier(struct slice s);
const char *expect_name(struct slice s);
const char *expect_semver(struct slice s);
const char *expect_hash(struct slice s);         /* "sha512-" and hexadecimal digits */
const char *expect_absolute(struct slice s);     /* a path that begins with '/' */
const char *expect_variable(struct slice s);     /* the name of one of the environment */
const char *expect_any_variable(struct slice s); /* the same with all that Kubernetes allows */
const char *expect_protocol(struct slice s);
const char *expect_something(struct slice s); /* any text but "" */

/* Labels as a whole: none is called "name", and os and arch are a pair the specification knows. */
const char *expect_labels(const struct ac_pairs *labels);
const char *expect_propagation(struct slice s);

#endif
