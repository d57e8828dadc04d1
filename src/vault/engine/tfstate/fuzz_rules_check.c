/* Whatever a client sends as a summary, checking it gives a bounded list of reasons. */
#include "vault/engine/tfstate/rules_check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char text[] = "{\"max_changes\":2,\"pass_types\":[\"a*\"],\"hold_types\":[\"*b\"],"
                               "\"required_attributes\":[\"tags.owner\",\"a*:zone\"]}";
    struct json *rules, *summary;
    struct arena a;

    arena_init(&a, 16 << 20);
    if (json_parse(&a, SLICE_LIT(text), &rules, NULL) == 0 &&
        json_parse_exact(&a, slice_of(data, size), &summary, NULL) == 0 &&
        rules_can_check(summary)) {
        const struct json *reasons = rules_check(&a, rules, summary);
        assert(arena_failed(&a) || reasons->n <= RULES_REASONS_MAX + 1);
    }
    arena_deinit(&a);
    return 0;
}
