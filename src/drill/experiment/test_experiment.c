#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/clock.h"
#include "drill/experiment/drill_testing.h"
#include "drill/experiment/fault_types.h"

#define BEGIN          "title: t\ndescription: d\n"
#define STEP(provider) "method:\n- type: action\n  name: n\n  provider: " provider "\n"
#define FAULT(rest)    BEGIN STEP("{type: fault, duration: 1m, " rest "}") "machines: b\n"
#define PROBE(rest)                                                                                \
    BEGIN "method: []\nsteady-state-hypothesis:\n  title: h\n  probes:\n"                          \
          "  - {type: probe, name: p, " rest "}\n"
#define TOLERANCE(t) PROBE("provider: {type: process, path: x}, tolerance: " t)

static void a_mistake_is_told_with_its_line(void **state)
{
    /* clang-format off */
    static const char *const cases[][2] = {
        {"", "line 1: expected a mapping"},
        {"{\"title\": \"t\",\n \"method\": [}", "line 2"},
        {BEGIN "method: []\n---\na: b\n", "line 4: expected only one document"},
        {BEGIN, "line 1: an experiment needs 'method'"},
        {BEGIN "method: []\nrollback: []\n", "line 4: an experiment has no key 'rollback'; did you mean 'rollbacks'?"},
        {BEGIN "method: {}\n", "line 3: 'method' must be a list"},
        {BEGIN "method: [{ref: x}]\n", "line 3: neither the method nor the hypothesis has an activity 'x'"},
        {BEGIN "method: []\ncontrols: [{name: x}]\n", "line 4: controls are not supported"},
        {BEGIN "method: []\nruntime: {rollbacks: {strategy: often}}\n", "line 4: there is no such strategy"},
        {BEGIN "method: []\nconfiguration:\n  v: {type: env, key: UNSET}\n", "line 5: give --var v=VALUE"},
        {BEGIN "method: []\nconfiguration:\n  v: {type: probe}\n", "line 5: configuration from a probe"},
        {BEGIN "method: []\nsecrets:\n  s: {v: {type: vault, path: p, key: k}}\n", "line 5: the secret in Vault has no key 'k'"},
        {BEGIN "method: []\nmachines: [a, c]\n", "line 4: the fleet has no machine 'c'"},
        {BEGIN "method: []\nmachines: ['docker://x']\n", "line 4: a machine is a name"},
        {BEGIN STEP("{type: python, module: m, func: f}"), "line 6: Python providers are not supported"},
        {BEGIN STEP("{type: process, path: x, timeout: soon}"), "line 6: 'timeout' must be seconds"},
        {BEGIN STEP("{type: process, path: x, timeout: -1}"), "line 6: 'timeout' must be seconds"},
        {BEGIN STEP("{type: http, url: 'file:///x'}"), "line 6: a URL begins with"},
        {BEGIN STEP("{type: http, url: 'http://x', headers: {a: \"b\\r\\nc: d\"}}"), "line 6: a header has"},
        {BEGIN STEP("{type: manual}"), "line 6: this provider needs 'expected'"},
        {BEGIN STEP("{type: manual, expected: 1}") "  background: true\n", "line 4: the provider 'manual' cannot run in the background"},
        {BEGIN STEP("{type: recovery, timeout: 1}"), "line 6: a recovery needs a hypothesis"},
        {BEGIN STEP("{type: fault, fault: cut-link, duration: 9, machine: b}"), "line 6: an experiment with faults has to name its 'machines'"},
        {FAULT("fault: cut-link, machine: a"), "line 6: no fault may be caused on a"},
        {FAULT("fault: cut-link, machine: 'ssh://10.0.0.2:2222'"), "line 6: no fault may be caused on ssh:"},
        {FAULT("fault: cut-link, machine: b, peers: []"), "line 6: 'peers' is empty"},
        {FAULT("fault: cut-link, machine: b, peers: ['1.2.3.4 accept']"), "line 6: '1.2.3.4 accept' is neither"},
        {FAULT("fault: cut-link, machine: b") "rollbacks: [{ref: n}]\n", "line 8: the provider 'fault' cannot be used in the rollbacks"},
        {FAULT("fault: stop, machine: b, service: 'stead-*'"), "line 6: this is not the name of a service"},
        {FAULT("fault: kill, machine: b"), "line 6: the fault kill needs 'service' or 'pod'"},
        {FAULT("fault: kill, machine: b, pod: p, service: s"), "line 6: this fault has no key 'pod'"},
        {FAULT("fault: stop-leader, of: skydns"), "line 6: the fault stop-leader needs 'of'"},
        {FAULT("fault: fill-disk, machine: b, path: var"), "line 6: 'path' must be an absolute path"},
        {FAULT("fault: fill-disk, machine: b, path: /, size: 99999999999T"), "line 6: 'size' must be"},
        {FAULT("fault: fill-disk, machine: b, path: /, size: "), "line 6: 'size' must be"},
        {PROBE("provider: {type: process, path: x}"), "line 7: a probe of the hypothesis needs 'tolerance'"},
        {PROBE("provider: {type: undo}, tolerance: 0"), "line 7: the provider 'undo' cannot be used in the hypothesis"},
        {FAULT("machine: b, fault: loss, percent: 0"), "line 6: 'percent' must be"},
        {FAULT("machine: b, fault: loss, percent: 101"), "line 6: 'percent' must be"},
        {FAULT("machine: b, fault: loss, percent: 5, ports: []"), "line 6: 'ports' is empty"},
        {FAULT("machine: b, fault: loss, percent: 5, peers: []"), "line 6: 'peers' is empty"},
        {FAULT("machine: b, fault: cut-link, ports: [80, http]"), "line 6: 'ports' must be"},
        {FAULT("machine: b, fault: cut-link, ports: 65536"), "line 6: 'ports' must be"},
        {FAULT("machine: b, fault: cut-link, may_end: true"), "line 6: this fault has no key 'may_end'"},
        {FAULT("machine: b, fault: delay, delay: 100"), "line 6: 'delay' must be"},
        {FAULT("machine: b, fault: clock, offset: -61m"), "line 6: 'offset' must be"},
        {FAULT("machine: b, fault: clock, offset: 4"), "line 6: 'offset' must be"},
        {FAULT("machine: b, fault: clock, offset: '--9'"), "line 6: 'offset' must be"},
        {TOLERANCE("true"), "line 7: this tolerance can never be met"},
        {TOLERANCE("{type: regex, target: body, pattern: x}"), "line 7: the probe's output has no member 'body'"},
        {TOLERANCE("{type: regex, target: stdout, pattern: '('}"), "line 7: "},
        {TOLERANCE("{type: range, target: stdout, range: [1]}"), "line 7: a range is a list of two numbers"},
        {TOLERANCE("{type: jsonpath, path: '$[?(@.a = 1 or @.b)]'}"), "line 7: a JSON path may have"},
    };
    /* clang-format on */

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct experiment x = {0};
        struct err e = {0};
        struct arena a;

        arena_init(&a, 1 << 20);
        if (testing_load(&a, slice_str(cases[i][0]), &x, &e) >= 0 || !strstr(e.msg, cases[i][1]))
            fail_msg("expected \"%s\", got \"%s\"", cases[i][1], e.msg);
        arena_deinit(&a);
    }
}

static void variables_are_substituted_as_in_python(void **state)
{
    static const char text[] = BEGIN STEP("{type: process, path: x, timeout: '${n}', arguments: "
                                          "['${n}', '$n', '$n1 ${n}1 $$n ${ $', '${list}', "
                                          "'$word', '$hidden']}") "configuration: {n: {type: env, "
                                                                  "key: SET, env_var_type: int}, "
                                                                  "list: [yes], hidden: shown}\n"
                                                                  "secrets: {app: {type: vault, "
                                                                  "path: p}, other: {hidden: "
                                                                  "secret}}\n";
    struct experiment x = {0};
    struct err e = {0};
    struct arena a;

    arena_init(&a, 1 << 20);
    assert_int_equal(testing_load(&a, slice_str(text), &x, &e), 0);
    assert(x.method.items);
    assert_string_equal(document_text(&a, json_get(x.method.items[0].settings, "arguments")),
                        "[42,\"42\",\"$n1 421 $n ${ $\",[true],\"from vault\",\"shown\"]");
    assert_int_equal(x.method.items[0].timeout_ns, 42 * NS_PER_S);
    assert_string_equal(document_text(&a, x.variables.secrets),
                        "[{\"word\":\"from vault\"},\"secret\"]");
    arena_deinit(&a);
}

static void a_merge_does_not_override_the_keys_before_it(void **state)
{
    static const char text[] =
        FAULT("fault: cut-link, machine: b, peers: '::ffff:10.0.0.3', <<: {machine: a}");
    struct experiment x = {0};
    struct err e = {0};
    struct arena a;

    arena_init(&a, 1 << 20);
    assert_int_equal(testing_load(&a, slice_str(text), &x, &e), 0);
    assert(x.method.items);
    assert_string_equal(document_text(&a, x.method.items[0].fault_arguments),
                        "[\"ssh://10.0.0.2\",\"all\",\"10.0.0.3\"]");
    arena_deinit(&a);
}

static void a_fault_is_permitted_by_what_its_machine_resolves_to(void **state)
{
    struct experiment x = {0};
    struct err e = {0};
    struct arena a;

    arena_init(&a, 1 << 20);
    assert_int_equal(
        testing_load(&a, slice_str(FAULT("fault: cut-link, machine: 10.0.0.2, peers: 'a, ::1'")),
                     &x, &e),
        0);
    assert(x.method.items);
    assert_string_equal(document_text(&a, x.method.items[0].fault_arguments),
                        "[\"ssh://10.0.0.2\",\"all\",\"10.0.0.1\",\"::1\"]");
    assert_int_equal(machines_permit(&x.machines, &(struct machine){"b", "local://"}, &e),
                     ERR_CONFIG);
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_mistake_is_told_with_its_line),
        cmocka_unit_test(variables_are_substituted_as_in_python),
        cmocka_unit_test(a_merge_does_not_override_the_keys_before_it),
        cmocka_unit_test(a_fault_is_permitted_by_what_its_machine_resolves_to),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
