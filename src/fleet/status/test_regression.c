#include "fleet/status/regression.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define PACKET(state)         "'probes':{'packet':{'state':'" state "','why':'lost'}}"
#define SECRET(state, sealed) "'probes':{'secret':{'state':'" state "','sealed':" sealed "}}"
#define PORTS(state)          "'probes':{'ports':{'state':'" state "','why':'TCP port 443'}}"
#define DISK(free)            "'disks':{'rkt':{'disk_free':" free "}}"
#define NOTHING               "'name':'w'"

static const struct machine_report *report(struct arena *a, const char *members)
{
    const char *problems = strstr(members, "'problems'") ? "" : "'problems':[],";
    cleanup_free char *text = xasprintf("{'vault':'active',%s%s}", problems, members);
    struct json *parsed = NULL;

    for (char *quote; (quote = strchr(text, '\''));)
        *quote = '"';
    assert_int_equal(json_parse_object(a, slice_str(text_fmt(a, "%s", text)), &parsed, NULL), 0);
    return report_read(a, ROLE_SERVER, parsed);
}

static void a_turn_fails_exactly_if_something_has_got_worse(void **state)
{
    /* Each has the reports before and after the turn, and a part of the refusal or NULL. */
    static const char *const cases[][3] = {
        {PACKET("ok"), PACKET("ok"), NULL},
        {PACKET("ok"), PACKET("failed"), "another machine fails: lost"},
        {PACKET("ok"), PACKET("unknown"), "another machine: lost"},
        {PACKET("ok"), PACKET("a word of a later release"), "another machine: lost"},
        {PACKET("ok"), NOTHING, NULL},
        {PACKET("failed"), PACKET("failed"), NULL},
        {PACKET("unknown"), PACKET("failed"), NULL},
        {NOTHING, PACKET("failed"), NULL},
        {SECRET("ok", "false"), SECRET("failed", "false"), "reading a secret"},
        {SECRET("ok", "false"), SECRET("failed", "true"), NULL},
        {PORTS("ok"), PORTS("failed"), "TCP port 443"},
        {DISK("9000000000"), DISK("9"), "the disk of rkt is full"},
        {DISK("9"), DISK("8"), NULL},
        {NOTHING, "'warning':'flanneld reports: no route'", "no route"},
        {NOTHING, "'warning':'vulcand reports: a host cannot be unsealed or is invalid'", "a host"},
        {NOTHING, "'warning':'vulcand reports: the server a/1 at 127.0.0.1:80 is refused'", NULL},
        {"'warning':'flanneld reports: old'", "'warning':'flanneld reports: new'", NULL},
        {NOTHING, "'seal_fails':true", "would not unseal"},
        {PACKET("ok"), "'probes':[]", "cannot be read"},
        {PACKET("ok") ",'pods':'two'", PACKET("failed"), "another machine fails: lost"},
        {"'problems':['down']", "'warning':'flanneld reports: not looked for before'", NULL},
        {"'problems':['down']", "'problems':['down']", "down"},
    };
    __attribute__((cleanup(arena_deinit))) struct arena a;

    arena_init(&a, ARENA_MAX);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct err e = {0};
        const int r = regression_check(&a, report(&a, cases[i][0]), report(&a, cases[i][1]), &e);
        if (cases[i][2] ? r != ERR_UNAVAILABLE || !strstr(e.msg, cases[i][2]) : r != 0)
            fail_msg("case %zu: %d %s", i, r, e.msg);
    }
    const struct machine_report *none = report_read(&a, ROLE_SERVER, NULL);
    assert_int_equal(regression_check(&a, none, report(&a, PACKET("failed")), NULL), 0);
    assert_int_equal(regression_check(&a, none, none, NULL), ERR_UNAVAILABLE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_turn_fails_exactly_if_something_has_got_worse),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
