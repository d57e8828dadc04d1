/*
 * libcurl: loaded when it is first needed. It brings some thirty libraries along, which a confd or
 * locksmithd that asks only etcd would carry for nothing.
 */
#ifndef FETCH_LIBCURL_H
#define FETCH_LIBCURL_H

#define CURL_DISABLE_TYPECHECK /* its macros know the functions by their own names only */
#include <curl/curl.h>

#include "base/err.h"

#define LIBCURL_FUNCTIONS(X)                                                                       \
    X(easy_init)                                                                                   \
    X(easy_cleanup)                                                                                \
    X(easy_setopt)                                                                                 \
    X(easy_getinfo) X(easy_perform) X(easy_strerror) X(slist_append) X(slist_free_all)

/* curl_easy_init is libcurl.easy_init, once libcurl_load has succeeded. */
extern struct libcurl {
#define X(name) __typeof__(curl_##name) *name;
    LIBCURL_FUNCTIONS(X)
#undef X
} libcurl;

/* From any thread, any number of times. 0, or ERR_CONFIG: it is not installed. */
int libcurl_load(struct err *e);

#endif
