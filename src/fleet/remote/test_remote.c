#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/file.h"
#include "fleet/remote/logs.h"

static struct arena arena;

static void a_token_gives_its_highest_role_for_no_longer_than_it_lasts(void **state)
{
    static const struct {
        const char *members;
        enum person_role role; /* PERSON_NONE if it is refused. */
        int64_t expires_s;
    } cases[] = {
        {"\"policies\": [\"stead-reader\"], \"ttl\": 60", PERSON_READER, 59},
        {"\"policies\": [\"stead-reader\"], \"identity_policies\": [\"stead-deployer\"], \"ttl\": "
         "99999",
         PERSON_DEPLOYER, LOGIN_TTL_MAX_S},
        {"\"policies\": [\"root\"], \"ttl\": 0, \"expire_time\": null", PERSON_ADMINISTRATOR,
         LOGIN_TTL_MAX_S},
        {"\"policies\": [\"root\"], \"ttl\": 0, \"expire_time\": \"now\""},
        {"\"policies\": [\"stead-server\", \"stead-machines\"], \"ttl\": 60"},
        {"\"identity_policies\": [\"root\"], \"ttl\": 60"},
        {"\"policies\": [\"root\"], \"ttl\": 60, \"num_uses\": 2"},
        {"\"policies\": [\"root\"], \"ttl\": 60, \"bound_cidrs\": [\"127.0.0.1\"]"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const char *text =
            text_fmt(&arena, "{\"display_name\": \"../system:a\\u0000\", %s}", cases[i].members);
        struct json *token = NULL;
        struct login l;
        assert_int_equal(json_parse_object(&arena, slice_str(text), &token, NULL), 0);
        const int r = person_decide(&arena, token, "id", 0, &l, NULL);
        assert_int_equal(r < 0 ? PERSON_NONE : l.role, cases[i].role);
        assert_int_equal(l.expires_s, cases[i].expires_s);
        assert_string_equal(l.user, "person:_._system_a_:id");
    }
}

#define LINE(n) "2027-01-01T00:00:0" #n ".000000000Z stdout F " #n "\n"

static void a_cursor_follows_rotations_and_reports_a_gap(void **state)
{
    static const struct {
        const char *rotated, *current, *expected;
        bool lost;
    } steps[] = {
        {LINE(0) LINE(1), LINE(2) "2027-01", "12"},
        {LINE(0) LINE(1), LINE(2) LINE(3), "3"},
        {LINE(2) LINE(3) LINE(4), "", "4"},
        {LINE(2) LINE(3) LINE(4), LINE(5), "5"},
        {LINE(5), LINE(5), ""},
        {LINE(7), LINE(8), "78", true},
    };
    char dir[] = "/tmp/stead-logs-XXXXXX";
    const struct json *cursors = NULL;

    assert_non_null(mkdtemp(dir));
    const char *path = text_fmt(&arena, "%s/app", dir), *rotated = text_fmt(&arena, "%s.1", path);
    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        struct log_page page = {&arena, 2, 0, cursors, json_obj(&arena), json_arr(&arena)};
        const char *seen = "";
        assert_int_equal(file_write(AT_FDCWD, rotated, slice_str(steps[i].rotated), 0600), 0);
        assert_int_equal(file_write(AT_FDCWD, path, slice_str(steps[i].current), 0600), 0);
        assert_int_equal(logs_read_file(&page, "app", path, NULL), 0);
        json_each (line, page.lines)
            seen = text_join(&arena, seen, "", text_member(&arena, line, "text"));
        assert_string_equal(seen, steps[i].expected);
        assert_int_equal(page.lost, steps[i].lost);
        cursors = page.cursors;
    }
    assert_int_equal(file_remove_all(AT_FDCWD, dir), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_token_gives_its_highest_role_for_no_longer_than_it_lasts),
        cmocka_unit_test(a_cursor_follows_rotations_and_reports_a_gap),
    };

    arena_init(&arena, SIZE_MAX);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
