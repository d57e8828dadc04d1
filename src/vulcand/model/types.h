/* types: the values that the fields of vulcand's objects have besides strings and numbers. */
#ifndef VULCAND_MODEL_TYPES_H
#define VULCAND_MODEL_TYPES_H

#include "base/slice.h"

struct model_strings {
    const char *const *items; /* NULL if the JSON had null or nothing */
    size_t n;
};

/* A length of time that JSON has as a string such as "5s". */
struct model_duration {
    const char *text; /* as it was written, or "" */
    uint64_t ns;      /* 0 if it is not set */
};

/* Both are PEM. The certificate may be followed by its chain. */
struct model_key_pair {
    struct slice key, cert;
};

#endif
