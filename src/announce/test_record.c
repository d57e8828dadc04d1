#include "announce/record.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* The words of a command line become "KEY VALUE" of its first record, or the error. */
static void keys_are_those_that_skydns_and_vulcand_read(void **state)
{
    static const struct {
        const char *words[7], *expected;
    } cases[] = {
        {{"--name=Web.skydns.local.", "--port=80", "--address=10.5.1.2"},
         "/skydns/local/skydns/web/10-5-1-2-80-00000abc "
         "{\"host\":\"10.5.1.2\",\"port\":80,\"ttl\":10}"},
        {{"--name=a.b", "--check=none", "--address=::1", "--skydns-prefix=/dns/", "--ttl=1m"},
         "/dns/b/a/0000-0000-0000-0000-0000-0000-0000-0001-00000abc "
         "{\"host\":\"::1\",\"port\":0,\"ttl\":60}"},
        {{"--backend=b", "--port=80", "--address=10.5.1.2"},
         "vulcand/backends/b/servers/10-5-1-2-80-00000abc "
         "{\"Id\":\"10-5-1-2-80-00000abc\",\"URL\":\"http://10.5.1.2:80\"}"},
        {{"--backend=b", "--port=1", "--address=1.2.3.4", "--vulcand-api=v2"},
         "/vulcand/backends/"},
        {{"--backend=b", "--port=1", "--address=1.2.3.4", "--vulcand-prefix=/v/"}, "/v/backends/"},
        {{"--backend=b", "--port=1", "--address=fd00::2", "--scheme=https"}, "https://[fd00::2]:1"},
        {{"--port=1", "--address=1.2.3.4"}, "nothing to announce"},
        {{"--backend=b", "--check=none", "--address=1.2.3.4"}, "--port is needed"},
        {{"--backend=a/b", "--port=1", "--address=1.2.3.4"}, "cannot be the ID"},
        {{"--name=web", "--port=1", "--address=1.2.3.4"}, "is not a name"},
        {{"--name=a..b", "--port=1", "--address=1.2.3.4"}, "is not a name"},
        {{"--name=*.a.b", "--port=1", "--address=1.2.3.4"}, "is not a name"},
        {{"--name=a.b", "--port=1", "--address=0.0.0.0"}, "not the IP address of a host"},
        {{"--name=a.b", "--port=1", "--", "nginx", "run"}, "--address is needed"},
        {{"--name=a.b", "--port=1", "--address=1.2.3.4", "--net=x"}, "either"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char *argv[8] = {(char *)(uintptr_t)"announce"};
        struct conf c = {0};
        struct opt_set set;
        struct err e = {0};
        int argc = 1;

        for (; cases[i].words[argc - 1]; argc++)
            argv[argc] = (char *)(uintptr_t)cases[i].words[argc - 1];
        if (conf_read(&c, &set, argc, argv, &e) == 0) {
            struct record *records = records_new(&c, &c.ip, 0xabc);
            const struct key_entry *entry = records->entry;
            err_say(&e, -1, "%.*s %.*s", (int)entry->key_len, entry->bytes, (int)entry->value_len,
                    key_entry_value(entry).p);
            records_free(records);
        }
        if (!strstr(e.msg, cases[i].expected))
            fail_msg("case %zu: %s", i, e.msg);
        conf_free(&c, &set);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_are_those_that_skydns_and_vulcand_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
