#include <setjmp.h>
#include <stdint.h>
#include <sys/socket.h>

#include <cmocka.h>

#include "base/file.h"
#include "io/unix_socket.h"

static char dir[32], path[64];
static struct unix_socket_file file;
static struct err e;

static int set_up(void **state)
{
    snprintf(dir, sizeof dir, "/tmp/test_unix.XXXXXX");
    assert_non_null(mkdtemp(dir));
    snprintf(path, sizeof path, "%s/socket", dir);
    return 0;
}

static int tear_down(void **state)
{
    return file_remove_all(AT_FDCWD, dir);
}

static void urls_name_a_path_and_a_host(void **state)
{
    static const struct {
        const char *url, *path, *host;
        bool tls;
    } cases[] = {
        {"unix:///a/b.sock", "/a/b.sock", "b.sock"},
        {"unix:/a:1/b", "/a:1/b", "b"},
        {"unix://localhost:2379", "localhost:2379", "localhost"},
        {"unixs:a/b:1", "a/b:1", "b", true},
        {"unixs://:1", ":1", ":1", true},
    };
    struct unix_url url;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(unix_url_parse(cases[i].url, &url, &e), 0);
        assert_string_equal(url.path, cases[i].path);
        assert_string_equal(url.host, cases[i].host);
        assert_int_equal(url.tls, cases[i].tls);
    }
    assert_false(unix_url_is("unixx://a") || unix_url_is("unix") || unix_url_is("http://unix:1"));
    assert_int_equal(unix_url_parse("unix://", &url, &e), ERR_CONFIG);
    assert_int_equal(unix_url_parse("unix:///a/", &url, &e), ERR_CONFIG);
}

static void a_path_has_at_most_107_bytes(void **state)
{
    for (int n = UNIX_PATH_BYTES - 1; n <= UNIX_PATH_BYTES; n++) {
        cleanup_free char *text = xasprintf("unix:%s/%0*d", dir, n - (int)strlen(dir) - 1, 0);
        const char *name = text + strlen("unix:");
        const bool fits = n < UNIX_PATH_BYTES;
        struct unix_url url;
        assert_int_equal(unix_url_parse(text, &url, &e), fits ? 0 : ERR_CONFIG);
        cleanup_close int listener = unix_socket_listen(name, 1, &file, &e);
        cleanup_close int client = unix_socket_connect(name);
        assert_int_equal(MIN(listener, 0), fits ? 0 : -ENAMETOOLONG);
        assert_int_equal(MIN(client, 0), fits ? 0 : -ENAMETOOLONG);
    }
}

static void only_a_socket_on_which_nobody_listens_is_replaced(void **state)
{
    int listener = unix_socket_listen(path, 0, &file, &e);

    assert_true(listener >= 0);
    assert_int_equal(unix_socket_listen(path, 0, &file, &e), -EADDRINUSE);
    /* That attempt has filled the listener's queue. */
    assert_int_equal(unix_socket_connect(path), -EAGAIN);
    assert_int_equal(unix_socket_listen(path, 0, &file, &e), -EADDRINUSE);
    assert_non_null(strstr(e.msg, path));
    close(listener);
    assert_int_equal(unix_socket_connect(path), -ECONNREFUSED);

    cleanup_close int next = unix_socket_listen(path, 0, &file, &e);
    cleanup_close int client = unix_socket_connect(path);
    assert_true(next >= 0 && client >= 0);
    assert_true(fcntl(client, F_GETFL) & O_NONBLOCK);
    unix_socket_remove(&file);
    assert_int_equal(unix_socket_connect(path), -ENOENT);
}

static void other_files_are_left_alone(void **state)
{
    cleanup_free char *below = xasprintf("%s/below", path);
    struct unix_socket_file second;

    assert_int_equal(unix_socket_listen(below, 1, &file, &e), -ENOENT);
    cleanup_close int listener = unix_socket_listen(path, 1, &file, &e);
    assert_int_equal(unlink(path), 0);
    cleanup_close int successor = unix_socket_listen(path, 1, &second, &e);
    unix_socket_remove(&file);
    assert_int_equal(unlink(path), 0);

    assert_int_equal(file_write(AT_FDCWD, path, SLICE_LIT("data"), 0600), 0);
    assert_int_equal(unix_socket_listen(path, 1, &file, &e), -EEXIST);
    assert_int_equal(unix_socket_listen(below, 1, &file, &e), -ENOTDIR);
    unix_socket_remove(&second);
    assert_int_equal(access(path, F_OK), 0);
}

#define T(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(urls_name_a_path_and_a_host),
        T(a_path_has_at_most_107_bytes),
        T(only_a_socket_on_which_nobody_listens_is_replaced),
        T(other_files_are_left_alone),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
