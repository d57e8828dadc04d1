/*
 * cdi_spec: a file of the Container Device Interface (its SPEC.md, up to version 1.1), which says
 * what a container needs for each of a vendor's devices. Pure.
 */
#ifndef RKT_CRI_CDI_SPEC_H
#define RKT_CRI_CDI_SPEC_H

#include "wire/json/json.h"

/* Reads JSON or YAML into a tree in the arena. Every member is known and has its type, those that
 * are required are there, and those that are null or empty strings are not. Strings end with their
 * only NUL, and numbers fit 32 bits. Returns 0, or a negative code with the line and the cause. */
int cdi_spec_parse(struct arena *a, struct slice text, struct json **ret, struct err *e);

/* Whether a device of that file has the name VENDOR/CLASS=NAME. */
bool cdi_is_named(const struct json *spec, const struct json *device, const char *name);

/* A string of that tree, or NULL if the member is absent. */
static inline const char *cdi_text(const struct json *object, const char *key)
{
    return (const char *)json_get_str(object, key).p;
}

#endif
