#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/util.h"
#include "crypto/bind_now.h"

/* This program is its own subject: with REPORT as its first argument it binds and says what it is
 * then. */
#define REPORT "report"

/* What a child ends with where only an emulator can run this program, which the kernel does not
 * know of. */
#define EMULATED 10

/* What LD_BIND_NOW was when the program began: environ may have changed since. */
static bool began_bound(void)
{
    char text[65536] = "";
    FILE *f = fopen("/proc/self/environ", "re");
    size_t n = f ? fread(text, 1, sizeof text - 1, f) : 0;
    bool found = false;

    for (size_t i = 0; i < n; i += strlen(text + i) + 1)
        found = found || (!strncmp(text + i, "LD_BIND_NOW=", 12) && text[i + 12]);
    if (f)
        fclose(f);
    return found;
}

static int report(char **argv)
{
    char name[16];
    int r = bind_now(argv);
    const char *now = getenv("LD_BIND_NOW");

    prctl(PR_GET_NAME, name);
    printf("%d %d %s %s %s %s %s %d", r, getpid(), name, argv[0], argv[2], getenv("OTHER"),
           now ? now : "unset", began_bound());
    return getenv("STEAD_BIND_NOW") ? 1 : 0;
}

/* What a child says that runs this program, with its own number as "PID". */
static void run(const char *ld_bind_now, const char *mark, char *out, size_t n)
{
    char *argv[] = {(char[]){"vault-by-name"}, (char[]){REPORT}, (char[]){"a b"}, NULL};
    char self[4096] = ""; /* by its own name, which the process then has */
    int fds[2], status;

    assert_true(readlink("/proc/self/exe", self, sizeof self - 1) > 0);
    assert_int_equal(pipe(fds), 0);
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        dup2(fds[1], STDOUT_FILENO);
        setenv("OTHER", "kept", 1);
        if (ld_bind_now)
            setenv("LD_BIND_NOW", ld_bind_now, 1);
        if (mark)
            setenv("STEAD_BIND_NOW", mark, 1);
        execv(self, argv);
        _exit(errno == ENOEXEC ? EMULATED : 9);
    }
    close(fds[1]);
    ssize_t got = read(fds[0], out, n - 1);
    out[MAX(got, 0)] = 0;
    close(fds[0]);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    if (WIFEXITED(status) && WEXITSTATUS(status) == EMULATED) {
        print_message("the emulator has no way to start the program again\n");
        skip();
    }
    assert_int_equal(status, 0);
    char number[16];
    snprintf(number, sizeof number, " %d ", (int)pid);
    char *at = strstr(out, number);
    assert_non_null(at); /* the same process from beginning to end */
    memmove(at + 5, at + strlen(number), strlen(at + strlen(number)) + 1);
    memcpy(at, " PID ", 5);
}

#define NAME "test_bind_now"

static void the_same_process_goes_on_with_all_bound(void **state)
{
    static const struct {
        const char *ld_bind_now, *mark, *says;
    } cases[] = {
        {NULL, NULL, "0 PID " NAME " vault-by-name a b kept unset 1"},
        {"", NULL, "0 PID " NAME " vault-by-name a b kept unset 1"},
        /* Bound already: the operator's own setting stays. */
        {"yes", NULL, "0 PID " NAME " vault-by-name a b kept yes 1"},
        /* What a parent has left behind is nobody's mark. */
        {NULL, "1 other", "0 PID " NAME " vault-by-name a b kept unset 1"},
        {NULL, "nonsense", "0 PID " NAME " vault-by-name a b kept unset 1"},
    };
    char said[256];

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        run(cases[i].ld_bind_now, cases[i].mark, said, sizeof said);
        assert_string_equal(said, cases[i].says);
    }
}

int main(int argc, char **argv)
{
    if (argc > 1 && !strcmp(argv[1], REPORT))
        return report(argv);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_same_process_goes_on_with_all_bound),
    };
    return cmocka_run_group_tests_name("bind_now", tests, NULL, NULL);
}
