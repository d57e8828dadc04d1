/*
 * page: a long list, page by page. A list request may have the parameters of OpenBao: "after", the
 * last key of the page before, and "limit". HashiCorp's Vault has neither.
 */
#ifndef VAULT_CORE_PAGE_H
#define VAULT_CORE_PAGE_H

#include "vault/core/request.h"

/* The rows for the fields of a route that reads a page. */
#define PAGE_FIELDS                                                                                \
    {"after", F_STR, NULL, "A list begins behind this key, which need not exist"},                 \
        {"limit", F_STR, NULL, "A list has at most so many keys; 0 means all"}

struct page {
    struct slice after; /* Empty for the first page. */
    size_t limit;       /* 0 means no limit. */
};

/* Reads the page that the request asks for. Returns 0, or REQ_FAILED with status 400. */
int page_read(struct request *rq, struct page *ret);
/* Responds with that page of the names directly below dir. Returns as a handler does. */
int page_list(struct request *rq, const struct view *v, struct slice dir);

#endif
