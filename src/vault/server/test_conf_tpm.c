#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/server/conf.h"

#define LISTENER  "listener \"tcp\" { tls_disable = true }\n"
#define ON_DISK   LISTENER "storage \"file\" { path = \"data\" }\n"
#define TPM(keys) "seal \"tpm\" { " keys " }\n"

static int read_conf(struct server_conf *c, const char *text, struct err *e)
{
    server_conf_init(c);
    int r = server_conf_parse(c, "vault.hcl", slice_str(text), e);

    return r < 0 ? r : server_conf_check(c, e);
}

static void pcrs_have_several_spellings(void **state)
{
    static const struct {
        const char *text;
        uint32_t mask;
    } cases[] = {
        {ON_DISK TPM("pcrs = 7"), 0x80},
        {ON_DISK TPM("pcrs = \"7, 11\""), 0x880},
        {ON_DISK TPM("pcrs = \"0+14\" disabled = false"), 0x4001},
        {ON_DISK TPM("pcrs = [7, \"11\"]"), 0x880},
    };
    static struct server_conf c;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(read_conf(&c, cases[i].text, &(struct err){0}), 0);
        assert_int_equal(c.tpm.pcrs, cases[i].mask);
        assert_string_equal(c.tpm.device, "/dev/tpmrm0");
        assert_string_equal(c.tpm.key_file, "data/tpm-seal");
        server_conf_deinit(&c);
    }
}

static void wrong_blocks_are_refused(void **state)
{
    static const char *const cases[][2] = {
        {ON_DISK TPM(""), "either pcrs, or both"},
        {ON_DISK TPM("policy = \"p\""), "either pcrs, or both"},
        {ON_DISK TPM("pcrs = 7 policy_key = \"k\""), "either pcrs, or both"},
        {ON_DISK TPM("pcrs = []"), "line 3: pcrs: expected a list"},
        {ON_DISK TPM("pcrs = \"7,x\""), "expected a list"},
        {ON_DISK TPM("pcrs = \"7,10\""), "0 to 9 and 11 to 14"},
        {ON_DISK TPM("pcrs = 15"), "0 to 9 and 11 to 14"},
        {ON_DISK TPM("pcrs = 23"), "0 to 9 and 11 to 14"},
        {ON_DISK TPM("pcrs = 7 device = \"\""), "device: expected a path"},
        {ON_DISK TPM("pcrs = 7") TPM("pcrs = 4"), "one such block"},
        {ON_DISK TPM("pcrs = 7") "seal \"transit\" {}", "works with key shares"},
        {LISTENER TPM("pcrs = 7") "storage \"inmem\" {}", "outlasts the server"},
        {LISTENER TPM("pcrs = 7") "storage \"etcd\" {}", "needs a local file"},
    };
    static struct server_conf c;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct err e = {0};

        if (read_conf(&c, cases[i][0], &e) != ERR_CONFIG || !strstr(e.msg, cases[i][1]))
            fail_msg("%s gave: %s", cases[i][0], e.msg);
        server_conf_deinit(&c);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pcrs_have_several_spellings),
        cmocka_unit_test(wrong_blocks_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
