/*
 * client_http: one exchange in HTTP/1.0 with an endpoint of etcd, on a connection of its own. The
 * wait for its answer can be left and taken up again.
 */
#ifndef CLIENT_CLIENT_HTTP_H
#define CLIENT_CLIENT_HTTP_H

#include "etcd-client/client_internal.h"

struct page {
    int fd; /* -1: none is under way */
    struct tls_conn *tls;
    struct buf request; /* what is left of it; with TLS it waits in there */
    struct buf *answer; /* the caller's: gets head and body as they come, up to its maximum */
};

/* For endpoints with TLS; tls_context_free. 0, or what is wrong with conf's files. */
int page_tls(const struct client_conf *conf, struct tls_context **ret, struct err *e);
/* Connects before deadline_ns (monotonic); request is the whole text, and is copied. 0, or
 * negative: nothing was sent. page_close in either case. */
int page_open(struct page *p, const struct endpoint *ep, struct tls_context *tls,
              struct slice request, uint64_t deadline_ns, struct err *e);
/* Until the other side has ended the connection: 0. After ERR_DEADLINE, and -EINTR (wake_fd, or -1,
 * is readable), it may be called again. */
int page_wait(struct page *p, uint64_t deadline_ns, int wake_fd, struct err *e);
void page_close(struct page *p);

#endif
