/*
 * yaml_value: YAML as values of templates, as Go's yaml.v2 reads and writes it. Apart from its kin:
 * not every program with templates has libyaml.
 */
#ifndef TEMPLATE_YAML_VALUE_H
#define TEMPLATE_YAML_VALUE_H

#include "base/err.h"
#include "template/value.h"

/* Reads the first document. Timestamps stay strings, and keys are always strings. Returns 0,
 * ERR_CONFIG with the place, ERR_LIMIT (wire/config/yaml.h) or -ENOBUFS. No error quotes the text.
 */
int yaml_to_value(struct arena *a, struct slice text, struct value *ret, struct err *e);
/* Appended to out, with a line end. 0, ERR_LIMIT, -ENOBUFS. */
int yaml_from_value(struct value v, struct buf *out, struct err *e);

#endif
