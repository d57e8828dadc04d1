#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/sched.h>
#include <linux/seccomp.h>
#include <seccomp.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#include "rkt/prepare/filter.h"
#include "rkt/prepare/shorten.h"

/* What the kernel would answer: the few instructions that libseccomp uses, done here. */
static uint32_t decide(const struct buf *program, struct seccomp_data data)
{
    const struct sock_filter *code = (const void *)program->p;
    uint32_t a = 0;

    for (size_t pc = 0; pc < program->n / sizeof(*code); pc++) {
        const struct sock_filter *i = &code[pc];
        bool jump = false;
        switch (i->code) {
        case BPF_LD | BPF_W | BPF_ABS:
            memcpy(&a, (const char *)&data + i->k, sizeof a);
            continue;
        case BPF_ALU | BPF_AND | BPF_K:
            a &= i->k;
            continue;
        case BPF_RET | BPF_K:
            return i->k;
        case BPF_JMP | BPF_JA:
            pc += i->k;
            continue;
        case BPF_JMP | BPF_JEQ | BPF_K:
            jump = a == i->k;
            break;
        case BPF_JMP | BPF_JGT | BPF_K:
            jump = a > i->k;
            break;
        case BPF_JMP | BPF_JGE | BPF_K:
            jump = a >= i->k;
            break;
        default:
            fail_msg("instruction %x", i->code);
        }
        pc += jump ? i->jt : i->jf;
    }
    fail_msg("the program has no end");
    return 0;
}

#if defined(__x86_64__)
#define ARCH AUDIT_ARCH_X86_64
#elif defined(__aarch64__)
#define ARCH AUDIT_ARCH_AARCH64
#endif

#define ALLOW      SECCOMP_RET_ALLOW
#define KILL       SECCOMP_RET_KILL_PROCESS
#define FAIL(code) (SECCOMP_RET_ERRNO | (code))

static uint32_t verdict(const struct app_limits *l, int number, uint64_t argument)
{
    struct seccomp_data data = {.nr = number, .arch = ARCH, .args = {argument}};
    cleanup_buf struct buf program;
    struct err e = {0};

    buf_init(&program, FILTER_BYTES_MAX);
    if (filter_compile(l, &program, &e) < 0)
        fail_msg("%s", e.msg);
    return decide(&program, data);
}

#define SET(...) ((const char *[]){__VA_ARGS__, NULL})

static void each_call_gets_its_answer(void **state)
{
    static const struct app_limits none = {0};
    const struct app_limits more = {.seccomp = SECCOMP_RETAIN,
                                    .syscalls = SET("mbind", "@rkt/default-filter"),
                                    .seccomp_errno = "ENOSYS"};
    const struct app_limits retain = {.seccomp = SECCOMP_RETAIN, .syscalls = SET("read", "clone3")},
                            retain_errno = {.seccomp = SECCOMP_RETAIN,
                                            .syscalls = SET("@docker/default-whitelist"),
                                            .seccomp_errno = "EPERM"},
                            retain_sockets = {.seccomp = SECCOMP_RETAIN,
                                              .syscalls = SET("@rkt/default-whitelist", "socket")},
                            remove = {.seccomp = SECCOMP_REMOVE,
                                      .syscalls = SET("@systemd/mount", "read")},
                            remove_errno = {.seccomp = SECCOMP_REMOVE,
                                            .syscalls = SET("read", "@other/x"),
                                            .seccomp_errno = "ENOTSUP"},
                            within = {.seccomp = SECCOMP_REMOVE,
                                      .syscalls = SET("mkdirat"),
                                      .seccomp_errno = "EROFS",
                                      .seccomp_within = true},
                            within_list = {.seccomp = SECCOMP_RETAIN,
                                           .syscalls = SET("clone", "mount"),
                                           .seccomp_errno = "EROFS",
                                           .seccomp_within = true},
                            within_all = {.seccomp = SECCOMP_RETAIN,
                                          .syscalls = SET("@appc.io/all"),
                                          .seccomp_within = true},
                            remove_none = {.seccomp = SECCOMP_REMOVE,
                                           .syscalls = SET("@appc.io/empty")};
    const struct {
        const struct app_limits *l;
        int number;
        uint64_t argument;
        uint32_t expected;
    } cases[] = {
        {&none, SYS_read, 0, ALLOW},
        {&none, SYS_ptrace, 0, ALLOW},
        {&none, SYS_adjtimex, 0, ALLOW},
        {&more, SYS_mbind, 0, ALLOW},
        {&more, SYS_mount, 0, FAIL(EPERM)},
        {&more, SYS_clone, CLONE_NEWUSER, FAIL(EPERM)},
        {&more, SYS_io_uring_setup, 0, FAIL(ENOSYS)},
        {&none, SYS_clone, CLONE_VM | CLONE_THREAD, ALLOW},
        {&none, SYS_clone, CLONE_NEWUSER, FAIL(EPERM)},
        {&none, SYS_clone, CLONE_NEWNET | CLONE_VM, FAIL(EPERM)},
        {&none, SYS_clone3, 0, FAIL(ENOSYS)},
        {&none, SYS_mount, 0, FAIL(EPERM)},
        {&none, SYS_socket, AF_UNIX, ALLOW},
        {&none, SYS_socket, AF_INET6, ALLOW},
        {&none, SYS_socket, AF_VSOCK, FAIL(EAFNOSUPPORT)},
        {&none, SYS_socket, AF_ALG, FAIL(EAFNOSUPPORT)},
        {&none, SYS_socket, 1ULL << 32 | AF_VSOCK, FAIL(EAFNOSUPPORT)}, /* an int to the kernel */
        {&within, SYS_socket, AF_VSOCK, FAIL(EAFNOSUPPORT)},
        {&within_all, SYS_socket, AF_VSOCK, FAIL(EAFNOSUPPORT)},
        {&retain_errno, SYS_socket, AF_VSOCK, FAIL(EAFNOSUPPORT)},
        {&retain_sockets, SYS_socket, AF_VSOCK, ALLOW},
        {&remove, SYS_socket, AF_VSOCK, ALLOW},
        {&remove_none, SYS_socket, AF_VSOCK, FAIL(EAFNOSUPPORT)},
        {&none, SYS_io_uring_setup, 0, FAIL(ENOSYS)},
        {&none, 1000, 0, FAIL(ENOSYS)},
        {&none, 0x40000000, 0, FAIL(ENOSYS)},   /* x32 */
        {&within, SYS_mkdirat, 0, FAIL(EROFS)}, /* somebody else's list, and ours */
        {&within, SYS_unlinkat, 0, ALLOW},
        {&within, SYS_mount, 0, FAIL(EPERM)},
        {&within, SYS_clone, CLONE_NEWUSER, FAIL(EPERM)},
        {&within, 1000, 0, FAIL(ENOSYS)},
        {&within_list, SYS_clone, CLONE_VM, ALLOW},
        {&within_list, SYS_clone, CLONE_NEWUSER, FAIL(EPERM)},
        {&within_list, SYS_mount, 0, FAIL(EPERM)},
        {&within_list, SYS_mkdirat, 0, FAIL(EROFS)},
        {&within_all, SYS_mount, 0, FAIL(EPERM)},
        {&within_all, SYS_mkdirat, 0, ALLOW},
        {&retain, SYS_read, 0, ALLOW},
        {&retain, SYS_execve, 0, ALLOW},
        {&retain, SYS_clone3, 0, ALLOW},
        {&retain, SYS_write, 0, KILL},
        {&retain, SYS_rseq, 0, FAIL(ENOSYS)},
        {&retain, 1000, 0, FAIL(ENOSYS)},
        {&retain_errno, SYS_read, 0, ALLOW},
        {&retain_errno, SYS_mount, 0, FAIL(EPERM)},
        {&retain_errno, SYS_clone, CLONE_NEWUSER, FAIL(EPERM)},
        {&retain_errno, SYS_clone, 0, ALLOW},
        {&remove, SYS_read, 0, KILL},
        {&remove, SYS_mount, 0, KILL},
        {&remove, SYS_write, 0, ALLOW},
        {&remove_errno, SYS_read, 0, FAIL(ENOTSUP)},
        {&remove_errno, SYS_mount, 0, ALLOW},
        {&remove_none, SYS_mount, 0, FAIL(EPERM)},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        uint32_t got = verdict(cases[i].l, cases[i].number, cases[i].argument);
        if (got != cases[i].expected)
            fail_msg("case %zu, call %d: %x, not %x", i, cases[i].number, got, cases[i].expected);
    }
}

#define OTHER_ARCH 7
#define RANDOM_MAX 60 /* instructions */

/* Random, but valid: it looks at the processor family first, and jumps forward only. */
static void random_program(struct buf *out)
{
    static const uint16_t ops[] = {BPF_JEQ, BPF_JGT, BPF_JGE};
    static const struct sock_filter head[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, arch)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ARCH, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, OTHER_ARCH, 5, 0),
        BPF_STMT(BPF_RET | BPF_K, 99),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JGT | BPF_K, 20, 0, 4),
        BPF_STMT(BPF_RET | BPF_K, 98),
        BPF_STMT(BPF_RET | BPF_K, 97),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 5, 0, 0),
    };
    size_t n = 4 + (size_t)rand() % RANDOM_MAX;

    buf_append(out, head, sizeof(head));
    for (size_t left = n; left-- > 0;) {
        uint32_t k = (uint32_t)rand() % 24;
        struct sock_filter i = BPF_STMT(BPF_RET | BPF_K, k % 3);
        if (left && k == 23)
            i = (struct sock_filter)BPF_STMT(BPF_LD | BPF_W | BPF_ABS,
                                             offsetof(struct seccomp_data, args));
        else if (left && k == 22)
            i = (struct sock_filter)BPF_STMT(BPF_JMP | BPF_JA, (uint32_t)((size_t)rand() % left));
        else if (left && k > 2)
            i = (struct sock_filter)BPF_JUMP(BPF_JMP | ops[k % 3] | BPF_K, (uint32_t)rand() % 24,
                                             (uint8_t)((size_t)rand() % left),
                                             (uint8_t)((size_t)rand() % left));
        buf_append(out, &i, sizeof(i));
    }
}

static void a_shorter_program_answers_the_same(void **state)
{
    static const uint32_t archs[] = {ARCH, OTHER_ARCH, 1};
    size_t shorter = 0;

    srand(1);
    for (int round = 0; round < 3000; round++) {
        cleanup_buf struct buf old, new;
        buf_init(&old, FILTER_BYTES_MAX);
        buf_init(&new, FILTER_BYTES_MAX);
        random_program(&old);
        buf_append_slice(&new, buf_slice(&old));
        assert_int_equal(shorten(&new, archs, 2), 0);
        shorter += new.n < old.n;
        for (int i = 0; i < 3 * 26 * 4; i++) {
            struct seccomp_data data = {
                .arch = archs[i % 3], .nr = i / 3 % 26 - 1, .args = {(uint64_t)(i / 78) * 7}};
            if (decide(&old, data) != decide(&new, data))
                fail_msg("round %d: call %d of %x", round, data.nr, data.arch);
        }
    }
    assert_true(shorter > 1000);
}

/* The kernel reads it at every start of an app. */
static void the_default_is_short(void **state)
{
    static const struct app_limits none = {0};
    cleanup_buf struct buf program;

    buf_init(&program, FILTER_BYTES_MAX);
    assert_int_equal(filter_compile(&none, &program, NULL), 0);
    assert_uint_in_range(program.n / sizeof(struct sock_filter), 50, 400);
}

static void retaining_all_is_no_filter(void **state)
{
    const struct app_limits l = {.seccomp = SECCOMP_RETAIN, .syscalls = SET("@appc.io/all")};
    cleanup_buf struct buf program;

    buf_init(&program, FILTER_BYTES_MAX);
    assert_int_equal(filter_compile(&l, &program, NULL), 0);
    assert_int_equal(program.n, 0);
}

static void mistakes_are_named(void **state)
{
    const struct {
        struct app_limits l;
        const char *error;
    } cases[] = {
        {{.seccomp = SECCOMP_REMOVE, .syscalls = SET("raed")}, "there is no system call \"raed\""},
        {{.seccomp = SECCOMP_REMOVE, .syscalls = SET("@systemd/x")},
         "there is no group \"@systemd/x\" of system calls"},
        {{.seccomp = SECCOMP_REMOVE, .syscalls = SET("read"), .seccomp_errno = "EX"},
         "there is no errno \"EX\""},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_buf struct buf program;
        struct err e = {0};
        buf_init(&program, FILTER_BYTES_MAX);
        assert_int_equal(filter_compile(&cases[i].l, &program, &e), ERR_CONFIG);
        assert_string_equal(e.msg, cases[i].error);
    }
}

static void endless_sets_are_refused(void **state)
{
    const char *names[FILTER_NAMES_MAX + 2] = {NULL};
    const struct app_limits l = {.seccomp = SECCOMP_RETAIN, .syscalls = names};
    cleanup_buf struct buf program;

    for (size_t i = 0; i <= FILTER_NAMES_MAX; i++)
        names[i] = "read";
    buf_init(&program, FILTER_BYTES_MAX);
    assert_int_equal(filter_compile(&l, &program, NULL), ERR_LIMIT);
}

/* The text has ' for ". Returns 0 or the failure. */
static int profile_verdict(const char *text, uint64_t caps, int number, uint64_t argument,
                           uint32_t *ret)
{
    cleanup_free char *json = xstrdup(text);
    cleanup_buf struct buf program = {.max = FILTER_BYTES_MAX};
    struct arena a;

    for (char *quote = json; (quote = strchr(quote, '\''));)
        *quote = '"';
    arena_init(&a, 1 << 20);
    const int r = filter_of_profile(&a, slice_str(json), caps, &program, NULL);
    arena_deinit(&a);
    if (r == 0)
        *ret =
            decide(&program, (struct seccomp_data){.nr = number, .arch = ARCH, .args = {argument}});
    return r;
}

static void a_profile_decides_by_names_arguments_and_capabilities(void **state)
{
    static const char profile[] =
        "{'defaultAction':'SCMP_ACT_ERRNO','defaultErrnoRet':5,'syscalls':["
        "{'names':['read','no_such_call'],'action':'SCMP_ACT_ALLOW'},"
        "{'name':'write','action':'SCMP_ACT_ERRNO'},"
        "{'names':['close'],'action':'SCMP_ACT_KILL_PROCESS'},"
        "{'names':['personality'],'action':'SCMP_ACT_ALLOW','args':["
        "{'index':0,'value':8,'op':'SCMP_CMP_EQ'},{'index':0,'value':9,'op':'SCMP_CMP_EQ'}]},"
        "{'names':['kill'],'action':'SCMP_ACT_ALLOW','args':["
        "{'index':0,'value':6,'valueTwo':2,'op':'SCMP_CMP_MASKED_EQ'},{'index':1,'op':'SCMP_CMP_EQ'"
        "}]},"
        "{'names':['fchown'],'action':'SCMP_ACT_ALLOW','includes':{'caps':['CAP_CHOWN']}},"
        "{'names':['fchmod'],'action':'SCMP_ACT_ALLOW','excludes':{'caps':['CAP_CHOWN']}},"
        "{'names':['dup'],'action':'SCMP_ACT_ALLOW','includes':{'arches':['s390x']}},"
        "{'names':['dup3'],'action':'SCMP_ACT_ALLOW','includes':{'minKernel':'4.8'}},"
        "{'names':['fsync'],'action':'SCMP_ACT_ALLOW','includes':{'minKernel':'100.1'}}]}";
    static const struct {
        int call;
        uint32_t argument, caps, verdict;
    } cases[] = {
        {SYS_read, 0, 0, ALLOW},          {SYS_write, 0, 0, FAIL(EPERM)},
        {SYS_close, 0, 0, KILL},          {SYS_getpid, 0, 0, FAIL(5)},
        {SYS_personality, 8, 0, ALLOW},   {SYS_personality, 9, 0, ALLOW},
        {SYS_personality, 7, 0, FAIL(5)}, {SYS_kill, 3, 0, ALLOW},
        {SYS_kill, 6, 0, FAIL(5)},        {SYS_fchown, 0, 1, ALLOW},
        {SYS_fchown, 0, 0, FAIL(5)},      {SYS_fchmod, 0, 1, FAIL(5)},
        {SYS_fchmod, 0, 0, ALLOW},        {SYS_dup, 0, 0, FAIL(5)},
        {SYS_dup3, 0, 0, ALLOW},          {SYS_fsync, 0, 0, FAIL(5)},
        {1000, 0, 0, FAIL(ENOSYS)},
    };
    static const char *const wrong[] = {
        "",
        "[]",
        "{'defaultAction':'SCMP_ACT_NOTIFY'}",
        "{'defaultAction':'SCMP_ACT_ALLOW','syscalls':[{'names':['read']}]}",
        "{'defaultAction':'SCMP_ACT_ALLOW','syscalls':[{'names':'read','action':'SCMP_ACT_KILL'}]}",
        "{'defaultAction':'SCMP_ACT_ALLOW','syscalls':[{'names':['read'],'action':'SCMP_ACT_KILL','"
        "args':[{'index':6,'op':'SCMP_CMP_EQ'}]}]}",
    };
    uint32_t found = 0;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(
            profile_verdict(profile, cases[i].caps, cases[i].call, cases[i].argument, &found), 0);
        assert_int_equal(found, cases[i].verdict);
    }
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
        assert_true(profile_verdict(wrong[i], 0, 0, 0, &found) < 0);
}

int main(void)
{
    seccomp_api_set(3); /* what it may use: the kernel is not asked, which may be an emulator */
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_profile_decides_by_names_arguments_and_capabilities),
        cmocka_unit_test(each_call_gets_its_answer),
        cmocka_unit_test(a_shorter_program_answers_the_same),
        cmocka_unit_test(the_default_is_short),
        cmocka_unit_test(retaining_all_is_no_filter),
        cmocka_unit_test(mistakes_are_named),
        cmocka_unit_test(endless_sets_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
