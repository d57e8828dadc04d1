#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <cmocka.h>

#include "base/notify.h"
#include "base/util.h"

/* A service manager's socket of that name, as NOTIFY_SOCKET writes it. */
static int listen_at(const char *name)
{
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    size_t n = strlen(name);
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);

    assert(fd >= 0 && n < sizeof(at.sun_path));
    memcpy(at.sun_path, name, n);
    if (name[0] == '@')
        at.sun_path[0] = '\0';
    assert_int_equal(
        bind(fd, (struct sockaddr *)&at, (socklen_t)(offsetof(struct sockaddr_un, sun_path) + n)),
        0);
    setenv("NOTIFY_SOCKET", name, 1);
    return fd;
}

static void assert_told(const char *name)
{
    cleanup_close int fd = listen_at(name);
    char got[64] = "";

    assert_int_equal(notify_send(NOTIFY_READY), 1);
    assert_int_equal(recv(fd, got, sizeof(got), MSG_DONTWAIT), strlen("READY=1"));
    assert_string_equal(got, "READY=1");
}

static void tells_the_socket_it_was_given(void **state)
{
    char dir[] = "/tmp/test_notify.XXXXXX";

    assert_non_null(mkdtemp(dir));
    cleanup_free char *path = xasprintf("%s/socket", dir);
    assert_told(path);
    unlink(path);
    rmdir(dir);
    cleanup_free char *abstract = xasprintf("@test_notify.%d", (int)getpid());
    assert_told(abstract);
}

static void a_problem_is_one_line_and_is_told_once(void **state)
{
    static const struct {
        const char *problem, *told;
    } steps[] = {
        {NULL, ""},
        {"refused \xff\nREADY=1", "STATUS=refused ?"},
        {"refused \xff", ""},
        {NULL, "STATUS="},
    };
    cleanup_free char *name = xasprintf("@test_notify.%d", (int)getpid());
    cleanup_close int fd = listen_at(name);

    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        char got[64] = "";
        notify_problem(steps[i].problem);
        (void)recv(fd, got, sizeof(got) - 1, MSG_DONTWAIT);
        assert_string_equal(got, steps[i].told);
    }
}

static int busy_manager;

static void read_one_message(int number)
{
    char got[64];

    (void)recv(busy_manager, got, sizeof(got), MSG_DONTWAIT);
}

static void what_is_said_once_waits_for_a_busy_manager(void **state)
{
    static const char *const messages[] = {NOTIFY_READY, "MAINPID=7"};
    const struct sigaction reading = {.sa_handler = read_one_message};
    cleanup_free char *name = xasprintf("@test_notify.%d", (int)getpid());
    cleanup_close int fd = listen_at(name);

    busy_manager = fd;
    assert_int_equal(sigaction(SIGALRM, &reading, NULL), 0);
    for (size_t i = 0; i < ARRAY_LEN(messages); i++) {
        char last[64] = "";
        while (notify_send("STATUS=filling") == 1)
            continue;
        assert_int_equal(notify_send("STATUS=filling"), -EAGAIN);
        notify_tell("STATUS=dropped");
        setitimer(ITIMER_REAL, &(struct itimerval){.it_value.tv_usec = 20000}, NULL);
        notify_tell(messages[i]);
        setitimer(ITIMER_REAL, &(struct itimerval){0}, NULL);
        for (ssize_t n; (n = recv(fd, last, sizeof(last) - 1, MSG_DONTWAIT)) >= 0;)
            last[n] = '\0';
        assert_string_equal(last, messages[i]);
    }
}

static void says_nothing_when_nobody_asked(void **state)
{
    unsetenv("NOTIFY_SOCKET");
    assert_int_equal(notify_send(NOTIFY_READY), 0);
    setenv("NOTIFY_SOCKET", "", 1);
    assert_int_equal(notify_send(NOTIFY_READY), 0);
}

static void names_what_is_no_socket(void **state)
{
    char longer[300];

    memset(longer, 'x', sizeof(longer) - 1);
    longer[0] = '/';
    longer[sizeof(longer) - 1] = '\0';
    setenv("NOTIFY_SOCKET", longer, 1);
    assert_int_equal(notify_send(NOTIFY_READY), -EAFNOSUPPORT);
    setenv("NOTIFY_SOCKET", "vsock:2:1234", 1);
    assert_int_equal(notify_send(NOTIFY_READY), -EAFNOSUPPORT);
    setenv("NOTIFY_SOCKET", "/nobody/listens/here", 1);
    assert_int_equal(notify_send(NOTIFY_READY), -ENOENT);
}

static void a_child_can_forget(void **state)
{
    setenv("NOTIFY_SOCKET", "/nobody/listens/here", 1);
    notify_forget();
    assert_int_equal(notify_send(NOTIFY_READY), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tells_the_socket_it_was_given),
        cmocka_unit_test(a_problem_is_one_line_and_is_told_once),
        cmocka_unit_test(what_is_said_once_waits_for_a_busy_manager),
        cmocka_unit_test(says_nothing_when_nobody_asked),
        cmocka_unit_test(names_what_is_no_socket),
        cmocka_unit_test(a_child_can_forget),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
