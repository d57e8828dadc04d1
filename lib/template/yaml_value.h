/*
 * yaml_value: YAML as values of templates, as Go's yaml.v2 reads and writes it. Apart from its kin:
 * not every program with templates has libyaml.
 */
#ifndef TEMPLATE_YAML_VALUE_H
#define TEMPLATE_YAML_VALUE_H

#include "base/err.h"
#include "template/value.h"

#define YAML_DEEP_MAX   64
#define YAML_VALUES_MAX 1000000 /* of one text: aliases multiply */

/* Moments stay texts. Keys are texts always. 0, or ERR_CONFIG with the line, ERR_LIMIT, -ENOBUFS.
 * No error here quotes the text or a value. */
int yaml_to_value(struct arena *a, struct slice text, struct value *ret, struct err *e);
/* Appended to out, with a line end. 0, ERR_LIMIT, -ENOBUFS. */
int yaml_from_value(struct value v, struct buf *out, struct err *e);

#endif
