#include "announce/pod.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/buf.h"

static void status_is_asked_of_the_same_rkt_about_the_same_pod(void **state)
{
    static const struct {
        const char *words[12], *expected;
    } cases[] = {
        {{"rkt", "run", "--uuid-file-save=u", "i"}, "rkt status --format=json --uuid-file u "},
        {{"/bin/stead", "rkt", "--dir", "d", "run", "--uuid-file-save", "u", "i"},
         "/bin/stead rkt --dir d status --format=json --uuid-file u "},
        {{"rkt", "run", "i", "--", "--dir=app", "---", "--local-config=c", "--uuid-file-save=u"},
         "rkt --local-config c status --format=json --uuid-file u "},
        {{"rkt", "run-prepared", "--net", "a", "5bc080ca", "--dns=1"},
         "rkt status --format=json 5bc080ca "},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char *const *command = (char *const *)(uintptr_t)cases[i].words;
        cleanup_buf struct buf line = {.max = SIZE_MAX};
        struct pod p;

        assert_true(pod_is_started_by(command));
        assert_int_equal(pod_init(&p, command, NULL), 0);
        for (const char **word = p.status; *word; word++)
            buf_printf(&line, "%s ", *word);
        assert_string_equal(buf_cstr(&line), cases[i].expected);
        pod_deinit(&p);
    }
}

#define RUNS(networks) "{\"state\":\"running\",\"started_at\":1,\"networks\":[" networks "]}"
#define NET(name, ip)  "{\"netName\":\"" name "\",\"ip\":\"" ip "\"}"

static void the_address_is_that_of_the_network_which_other_hosts_reach(void **state)
{
    static const struct {
        const char *status, *net;
        int result;
        const char *address;
    } cases[] = {
        {RUNS(NET("default-restricted", "1.1.1.1") "," NET("f", "2.2.2.2")), NULL, 0, "2.2.2.2"},
        {RUNS(NET("default", "1.1.1.1")), NULL, 0, "1.1.1.1"},
        {RUNS(NET("f", "2.2.2.2") "," NET("g", "3.3.3.3")), "g", 0, "3.3.3.3"},
        {RUNS(NET("f", "2.2.2.2")), "g", ERR_CONFIG, ""},
        {RUNS(""), NULL, ERR_CONFIG, ""},
        {"{\"state\":\"running\",\"networks\":[" NET("f", "") "]}", NULL, POD_NOT_YET, ""},
        {"{\"state\":\"exited\",\"started_at\":1}", NULL, POD_NOT_YET, ""},
        {"state=running", NULL, ERR_MALFORMED, ""},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct err e = {0};
        struct ip ip = {0};
        char text[IP_TEXT];

        assert_int_equal(pod_address_in(slice_str(cases[i].status), cases[i].net, &ip, &e),
                         cases[i].result);
        assert_string_equal(ip_text(&ip, text), cases[i].address);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(status_is_asked_of_the_same_rkt_about_the_same_pod),
        cmocka_unit_test(the_address_is_that_of_the_network_which_other_hosts_reach),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
