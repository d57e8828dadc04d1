/*
 * web: the static files of a web UI, which scripts/embed has compiled into the program, and the
 * headers that they are served with. The module is pure.
 */
#ifndef WEB_WEB_H
#define WEB_WEB_H

#include "wire/http/http.h"

/* A table of these ends with a NULL name, and has an "index.html". */
struct web_file {
    const char *name, *type;
    struct slice body;
};

/* The file for a path below the UI's root. "assets/NAME" is that file, or NULL if there is none.
 * Every other path is a page, which index.html draws. */
const struct web_file *web_find(const struct web_file *files, struct slice path);

#define WEB_HEADERS 5

/* Appends the file's type and the security policy to the n headers in h, which has room for
 * WEB_HEADERS more. One that is there already is left as it is. Returns the new count. */
size_t web_headers(const struct web_file *file, struct http_header *h, size_t n);

#endif
