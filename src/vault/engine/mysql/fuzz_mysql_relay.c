/* Any bytes as what a server responds to a login and a query. The first byte chooses the DSN. */
#include "vault/core/dial_testing.h"
#include "vault/engine/mysql/mysql_link.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const dsns[] = {"u:p@unix(/s)/", "u:p@tcp(h)/?tls=true",
                                       "u:p@tcp(h)/?tls=preferred", "u:p@tcp(h)/d"};
    struct db_link link = {0};
    struct err e = {0};
    struct arena a;

    if (!size)
        return 0;
    dial_testing_responses = slice_of(data + 1, size - 1);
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
