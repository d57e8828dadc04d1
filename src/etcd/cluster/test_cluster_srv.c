#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "etcd/cluster/cluster.h"
#include "etcd/cluster/cluster_srv.h"

#define OURS "http://10.0.0.2:2380"

static const struct srv_place three[] = {{"h1.a.b.", 2380, false, false},
                                         {"h2.a.b.", 2380, false, true},
                                         {"h3.a.b", 2381, false, false}};

static void the_list_has_our_name_and_numbers(void **state)
{
    static const struct {
        const char *name, *list;
    } rows[] = {
        {"b", "0=http://h1.a.b:2380,b=http://h2.a.b:2380,1=http://h3.a.b:2381"},
        {"0", "1=http://h1.a.b:2380,0=http://h2.a.b:2380,2=http://h3.a.b:2381"},
        {"1", "0=http://h1.a.b:2380,1=http://h2.a.b:2380,2=http://h3.a.b:2381"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        cleanup_free char *list = NULL, *own = NULL;
        struct err e = {0};
        assert_int_equal(srv_members(three, 3, rows[i].name, OURS, &list, &own, &e), 0);
        assert_string_equal(list, rows[i].list);
        assert_string_equal(own, "http://h2.a.b:2380");
    }
}

/* Some of them may speak TLS. */
static void every_member_makes_the_same_cluster(void **state)
{
    uint64_t ids[3];

    for (size_t i = 0; i < 3; i++) {
        struct srv_place places[] = {
            {"h1.", 1, true, false}, {"h2.", 1, false, false}, {"h3.", 1, true, false}};
        cleanup_free char *list = NULL, *own = NULL;
        struct cluster c;
        struct member *self;
        places[i].own = true;
        const char *url = places[i].tls ? "https://x:1" : "http://x:1";
        assert_int_equal(srv_members(places, 3, "default", url, &list, &own, NULL), 0);
        const struct cluster_told told = {"default", (char *[]){own, NULL}, list, "token", NULL};
        assert_int_equal(cluster_begin(&told, &c, &self, NULL), 0);
        assert_int_equal(c.n, 3);
        assert_string_equal(self->name, "default");
        ids[i] = cluster_first_id(&c);
        cluster_deinit(&c);
    }
    assert_true(ids[0] == ids[1] && ids[1] == ids[2]);
}

static void wrong_records_are_refused_with_the_reason(void **state)
{
    static const struct {
        struct srv_place places[2];
        const char *why;
    } rows[] = {
        {{{"h1.", 1, false, false}, {"h2.", 1, false, false}},
         "cannot find local etcd member \"a\""},
        {{{"h1.", 1, false, false}, {"h2.", 1, true, true}},
         "scheme mismatch with expected peer " OURS},
        {{{"h1.", 1, true, false}, {"H1", 1, false, false}},
         "twice, as https://h1:1 and http://H1:1"},
        {{{"h1.", 1, false, true}, {"h2.", 1, false, true}},
         "twice, as http://h1:1 and http://h2:1"},
        {{{"h1.", 1, false, true}, {"h2,x=http://h3.", 1, false, false}}, "no host and port"},
        {{{"h1.", 1, false, true}, {".", 1, false, false}}, "no host and port"},
        {{{"h1.", 1, false, true}, {"", 1, false, false}}, "no host and port"},
        {{{"h1.", 1, false, true}, {"h2.", 0, false, false}}, "no host and port"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char *list = NULL, *own = NULL;
        struct err e = {0};
        assert_int_equal(srv_members(rows[i].places, 2, "a", OURS, &list, &own, &e), ERR_CONFIG);
        assert_null(list);
        assert_null(own);
        if (!strstr(e.msg, rows[i].why))
            fail_msg("'%s', expected '%s'", e.msg, rows[i].why);
    }
}

static void no_more_members_than_a_cluster_holds(void **state)
{
    struct srv_place places[RAFT_MEMBERS_MAX + 1];
    char *list, *own;
    struct err e = {0};

    for (size_t i = 0; i < ARRAY_LEN(places); i++)
        places[i] = (struct srv_place){"h.", (uint16_t)(i + 1), false, i == 0};
    assert_int_equal(srv_members(places, ARRAY_LEN(places), "a", OURS, &list, &own, &e),
                     ERR_CONFIG);
    assert_non_null(strstr(e.msg, "more than"));
    assert_int_equal(srv_members(places, ARRAY_LEN(places) - 1, "a", OURS, &list, &own, &e), 0);
    free(list);
    free(own);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_list_has_our_name_and_numbers),
        cmocka_unit_test(every_member_makes_the_same_cluster),
        cmocka_unit_test(wrong_records_are_refused_with_the_reason),
        cmocka_unit_test(no_more_members_than_a_cluster_holds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
