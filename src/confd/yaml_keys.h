/*
 * yaml_keys: a YAML or JSON file as keys: {a: {b: [x]}} is /a/b/0 with the value x. Pure.
 */
#ifndef CONFD_YAML_KEYS_H
#define CONFD_YAML_KEYS_H

#include "base/err.h"
#include "etcd-client/keys.h"

#define YAML_KEYS_BYTES_MAX (16u << 20) /* of one file */

/* Adds them to ret. Numbers and truth values are written as Go writes them: 0x10 is 16, yes is
 * true. 0, or ERR_CONFIG with the line. */
int yaml_keys_read(struct slice text, struct keys *ret, struct err *e);

#endif
