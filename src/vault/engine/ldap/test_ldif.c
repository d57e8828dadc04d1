#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/engine/ldap/ldif.h"

static void describe(const struct json *changes, struct buf *out)
{
    json_each (change, changes) {
        buf_printf(out, "%.*s %.*s", SLICE_ARG(json_get_str(change, "type")),
                   SLICE_ARG(json_get_str(change, "dn")));
        json_each (part, json_get(change, "parts")) {
            buf_printf(out, ", %.*s %.*s", SLICE_ARG(json_get_str(part, "type")),
                       SLICE_ARG(json_get_str(part, "attribute")));
            json_each (value, json_get(part, "values"))
                buf_printf(out, "[%.*s]", SLICE_ARG(value->text));
        }
        buf_append_byte(out, ';');
    }
}

static void texts_are_read_or_refused(void **state)
{
    static const char *const cases[][2] = {
        {"dn: o=a\nb: 1\nc:: IDI=\nB:3\nd:", "add o=a, add b[1][3], add c[ 2], add d[];"},
        {"\xef\xbb\xbfversion: 1\r\n# a\r\n b\r\nDN: o=\r\n a\r\nchangeType: Delete\r\n",
         "delete o=a;"},
        {"\ndn: o=a\nchangetype: modify\nreplace: b\nb: 1\n-\ndelete: c\n\n\ndn: o=b\nc: 1\n",
         "modify o=a, replace b[1], delete c;add o=b, add c[1];"},
        {"dn: o=a\nb: 1\n  2\n  \r\ndn: o=b\nc: 1\n   ", "add o=a, add b[1 2];add o=b, add c[1];"},
        {"# a\n", "must specify at least one LDIF entry"},
        {"dn:: bz1hAGI=", "line 1: expected dn: and a name"},
        {"dn: o=a\nb:< file:///a", "line 2: expected a value, and no URL"},
        {"dn: o=a\nb:: !", "line 2: expected base64"},
        {"dn: o=a\nchangetype: modrdn", "line 2: expected the changetype add, delete or modify"},
        {"dn: o=a\nb: 1\ndn: o=b",
         "line 3: expected an attribute of a new entry, or an empty line"},
        {"dn: o=a\nchangetype: modify\ndelete: b\nc: 1",
         "line 4: expected the same attribute, or -"},
    };
    struct arena a;

    arena_init(&a, (size_t)1 << 20);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_buf struct buf out = {.max = LDIF_MAX};
        struct json *changes = NULL;
        struct err e = {0};
        const int r = ldif_parse(&a, slice_str(cases[i][0]), &changes, &e);
        describe(changes, &out);
        assert_string_equal(r < 0 ? e.msg : buf_cstr(&out), cases[i][1]);
    }
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(texts_are_read_or_refused)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
