#include "fleet/core/fleet_limits.h"
#include "fleet/trust/ledger.h"

#include "auditlog/entry.h"

/* No input could guess a hash, so each line that is an object is chained before it is read. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    __attribute__((cleanup(arena_deinit))) struct arena a;
    cleanup_ledger struct ledger l, again;

    arena_init(&a, ARENA_MAX);
    ledger_init(&l, &a);
    ledger_init(&again, &a);
    for (struct slice rest = slice_of(data, size); rest.n;) {
        struct slice line = runlog_take_line(&rest);
        struct json *entry;
        if (json_parse_object(&a, line, &entry, NULL) == 0)
            line = ledger_next_line(&l, entry, 1);
        (void)ledger_read(&l, line, INT64_MAX, NULL);
    }
    for (const struct ledger_log *log = l.first; log; log = log->next)
        assert(ledger_is_id(log->id) && !strchr(log->id, '/') && ledger_find(&l, log->id) == log);
    assert(ledger_read(&again, buf_slice(&l.text), INT64_MAX, NULL) == 0 && again.n == l.n);
    return 0;
}
