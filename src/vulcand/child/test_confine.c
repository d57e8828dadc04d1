/* Tests the child's seccomp filter. Each action runs in a process of its own, once without the
 * filter and once with it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>

#include "base/process.h"
#include "vulcand/child/child.h"

enum outcome { WORKED, FORBIDDEN, FAILED_OTHERWISE, NO_SECCOMP };

static pid_t parent;
static int tcp;      /* a socket that is not connected, as after a reset */
static int log_file; /* a file that is open for appending */
static struct sockaddr_in server = {AF_INET};

static long opens_file(void)
{
    return open("/dev/null", O_RDONLY | O_CLOEXEC);
}

static long looks_at_file(void)
{
    return stat("/", &(struct stat){0});
}

static long executes(void)
{
    char name[] = "true";

    return execv("/bin/true", (char *[]){name, NULL});
}

static long forks(void)
{
    const pid_t pid = fork();

    if (pid == 0)
        _exit(0);
    return pid;
}

static long makes_socket(void)
{
    return socket(AF_INET, SOCK_STREAM, 0);
}

static long connects(void)
{
    return connect(tcp, (struct sockaddr *)&server, sizeof server);
}

static long connects_by_sending(void)
{
    return sendto(tcp, "x", 1, MSG_FASTOPEN, (struct sockaddr *)&server, sizeof server);
}

static long connects_by_a_message(void)
{
    const struct msghdr m = {.msg_name = &server, .msg_namelen = sizeof server};

    return sendmsg(tcp, &m, MSG_FASTOPEN);
}

static long listens(void)
{
    return listen(tcp, 1);
}

static long signals_parent(void)
{
    return kill(parent, 0);
}

static long signals_its_thread(void)
{
    return tgkill(parent, parent, 0);
}

static long has_parent_signalled(void)
{
    return fcntl(tcp, F_SETOWN, parent);
}

static long reads_memory(void)
{
    pid_t copy;

    return process_vm_readv(parent, &(struct iovec){&copy, sizeof copy}, 1,
                            &(struct iovec){&parent, sizeof parent}, 1, 0);
}

static long asks_for_tracing(void)
{
    return ptrace(PTRACE_TRACEME, 0, NULL, NULL);
}

static long reads_limit_of_parent(void)
{
    return prlimit(parent, RLIMIT_NOFILE, NULL, &(struct rlimit){0});
}

static long allows_core_dump(void)
{
    return prctl(PR_SET_DUMPABLE, 1);
}

static long maps_code(void)
{
    return mmap(NULL, 4096, PROT_READ | PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) == MAP_FAILED
               ? -1
               : 0;
}

static long stops_appending(void)
{
    return fcntl(log_file, F_SETFL, 0);
}

static long rewinds(void)
{
    return lseek(log_file, 0, SEEK_SET);
}

/* Sets a socket option at IPPROTO_IP, the level at which the rules of iptables are set too. */
static long sets_option_of_ip(void)
{
    return setsockopt(tcp, IPPROTO_IP, IP_TTL, &(int){1}, sizeof(int));
}

/* Setting SO_MARK needs CAP_NET_ADMIN or CAP_NET_RAW. */
static long marks_packets(void)
{
    return setsockopt(tcp, SOL_SOCKET, SO_MARK, &(int){1}, sizeof(int));
}

static void *idle(void *arg)
{
    return NULL;
}

static long starts_thread(void)
{
    pthread_t thread;

    errno = pthread_create(&thread, NULL, idle, NULL) ?: pthread_join(thread, NULL);
    return errno ? -1 : 0;
}

/* Forbids seccomp(2), as a unit's SystemCallFilter=@system-service does under systemd 252. */
static bool forbid_seccomp(uint32_t action)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_seccomp, 0, 1), BPF_STMT(BPF_RET | BPF_K, action),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
    const struct sock_fprog program = {ARRAY_LEN(code), code};

    return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
           prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0;
}

static void a_unit_that_forbids_the_call_seccomp_does_not_prevent_it(void **state)
{
    static const uint32_t actions[] = {SECCOMP_RET_ERRNO | EPERM, SECCOMP_RET_KILL_PROCESS};

    for (size_t i = 0; i < ARRAY_LEN(actions); i++) {
        const pid_t pid = fork();

        if (pid == 0 && !forbid_seccomp(actions[i]))
            _exit(NO_SECCOMP);
        if (pid == 0)
            _exit(confine() == 0 && makes_socket() < 0 ? FORBIDDEN : WORKED);
        const int outcome = process_exit_code(process_wait(pid));

        if (outcome == NO_SECCOMP) {
            print_message("the emulator has no seccomp\n");
            skip();
        }
        assert_int_equal(outcome, FORBIDDEN);
    }
}

static enum outcome run(long (*attempt)(void), bool is_confined)
{
    int status;

    parent = getpid();
    const pid_t pid = fork();

    if (pid == 0) {
        tcp = socket(AF_INET, SOCK_STREAM, 0);
        log_file = open("/dev/null", O_WRONLY | O_APPEND | O_CLOEXEC);
        if (is_confined && confine() < 0)
            _exit(NO_SECCOMP);
        if (attempt() >= 0)
            _exit(WORKED);
        _exit(errno == EPERM ? FORBIDDEN : FAILED_OTHERWISE);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static void a_confined_process_reaches_nothing_but_its_descriptors(void **state)
{
    static long (*const attempts[])(void) = {opens_file,
                                             looks_at_file,
                                             executes,
                                             forks,
                                             makes_socket,
                                             connects,
                                             connects_by_sending,
                                             connects_by_a_message,
                                             listens,
                                             signals_parent,
                                             signals_its_thread,
                                             has_parent_signalled,
                                             reads_memory,
                                             asks_for_tracing,
                                             reads_limit_of_parent,
                                             allows_core_dump,
                                             maps_code,
                                             stops_appending,
                                             rewinds,
                                             sets_option_of_ip,
                                             marks_packets};
    cleanup_close int listener = socket(AF_INET, SOCK_STREAM, 0);

#if defined __SANITIZE_ADDRESS__ || defined __SANITIZE_THREAD__
    print_message("with a sanitizer, the filter has to be wider\n");
    skip();
#endif
    if (run(starts_thread, true) == NO_SECCOMP) {
        print_message("the emulator has no seccomp\n");
        skip();
    }
    assert(listener >= 0);
    server.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(bind(listener, (struct sockaddr *)&server, sizeof server), 0);
    assert_int_equal(listen(listener, 8), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&server, &(socklen_t){sizeof server}),
                     0);
    /* Without this, Yama would keep the child from reading its parent, even without the filter. */
    prctl(PR_SET_PTRACER, PR_SET_PTRACER_ANY);
    for (size_t i = 0; i < ARRAY_LEN(attempts); i++) {
        if (run(attempts[i], false) == FORBIDDEN)
            print_message("attempt %zu is forbidden here anyway\n", i);
        if (run(attempts[i], true) != FORBIDDEN)
            fail_msg("attempt %zu is not forbidden", i);
    }
    assert_int_equal(run(starts_thread, true), WORKED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_confined_process_reaches_nothing_but_its_descriptors),
        cmocka_unit_test(a_unit_that_forbids_the_call_seccomp_does_not_prevent_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
