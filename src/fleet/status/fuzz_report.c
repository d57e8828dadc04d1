#include "fleet/status/regression.h"
#include "fleet/status/status.h"

static void assert_printable(const struct json *value)
{
    for (size_t i = 0; i < value->text.n; i++)
        assert(value->text.p[i] >= ' ' && value->text.p[i] <= '~');
    json_each (child, value)
        assert_printable(child);
}

static void judge(struct arena *a, enum role role, const struct json *json)
{
    const struct settings settings = {0};
    const struct machine m = {"m", "10.0.0.1", "k", role};
    const struct report report = {&m, report_read(a, role, json)};
    const struct status_input in = {&settings, &m, &report, 1};
    const struct machine_report *content = report.content;
    struct json *status = NULL;
    const enum health health = status_judge(a, &in, &status);
    const int r = regression_check(a, content, content, NULL);

    assert_printable(status);
    assert(!content->unreadable || (r < 0 && health != HEALTH_GOOD));
    assert(role == ROLE_SERVER || health == HEALTH_DOWN);
}

/* The bytes are the report of a fleet's only machine, which is tried in both roles. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct json *json = NULL;
    struct arena a;

    arena_init(&a, SIZE_MAX);
    if (json_parse(&a, slice_of(data, size), &json, NULL) == 0) {
        judge(&a, ROLE_SERVER, json);
        judge(&a, ROLE_WORKER, json);
    }
    arena_deinit(&a);
    return 0;
}
