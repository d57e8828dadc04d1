/*
 * http_url: "http://host:port/path?query", taken apart (RFC 3986, RFC 9110 section 4.2). Pure.
 */
#ifndef WIRE_HTTP_URL_H
#define WIRE_HTTP_URL_H

#include "base/buf.h"

#define HTTP_HOST_MAX 254 /* a DNS name's longest, and a NUL */

struct http_url {
    bool tls;                 /* https:// */
    char host[HTTP_HOST_MAX]; /* a name or an address; IPv6 without its brackets */
    uint16_t port;            /* 80 or 443 where the URL has none */
    struct slice authority;   /* host and port as they stand there: for the Host field */
    struct slice target;      /* path and query, "/" if there is none */
};

/* The slices are views of url. -EINVAL: no such URL, or one with a user name or a fragment. */
int http_url_parse(const char *url, struct http_url *ret);

#endif
