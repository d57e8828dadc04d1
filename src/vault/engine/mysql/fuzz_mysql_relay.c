/* Any bytes as what a server responds to a login and a query. The first byte chooses the DSN. */
#include "vault/core/dial.h"
#include "vault/engine/mysql/mysql_link.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct slice responses;

/* These take the place of core/dial.c. */

int dial_open(struct dial *d, const char *host, const char *port)
{
    return 0;
}

int dial_open_unix(struct dial *d, const char *path)
{
    return 0;
}

int dial_start_tls(struct dial *d, const char *host, const struct dial_tls *conf)
{
    return 0;
}

int dial_read(struct dial *d, void *to, size_t n, size_t *ret_n)
{
    *ret_n = MIN(n, responses.n);
    if (!*ret_n)
        return ERR_UNAVAILABLE;
    memcpy(to, responses.p, *ret_n);
    responses = slice_skip(responses, *ret_n);
    return 0;
}

int dial_write(struct dial *d, struct slice bytes)
{
    return 0;
}

void dial_close(struct dial *d)
{
}

int dial_tls_check(const struct dial_tls *conf, struct err *e)
{
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const dsns[] = {"u:p@unix(/s)/", "u:p@tcp(h)/?tls=true",
                                       "u:p@tcp(h)/?tls=preferred", "u:p@tcp(h)/d"};
    struct db_link link = {0};
    struct err e = {0};
    struct arena a;

    if (!size)
        return 0;
    responses = slice_of(data + 1, size - 1);
    if (mysql_link_open(&link, &(struct db_server){.conninfo = dsns[data[0] % ARRAY_LEN(dsns)]},
                        &e) < 0) {
        assert(!link.conn);
        return 0;
    }
    arena_init(&a, (size_t)64 << 20);
    (void)mysql_link_query(
        &link, &(struct db_query){"SELECT 1", .limit_ms = DB_PROMPT_MS, .arena = &a}, &e);
    mysql_link_close(link.conn);
    arena_deinit(&a);
    return 0;
}
