/* The stand-in of an app, with a guest that follows a script and then hangs up. */
#include "rkt/vm/stand_in.h"

#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <sys/socket.h>

#include <cmocka.h>

#include "rkt/engine/event.h"

#define WORDS(...)                                                                                 \
    {(const uint8_t *)(const uint32_t[]){__VA_ARGS__}, sizeof((uint32_t[]){__VA_ARGS__})}
#define SAY(kind, value) FRAME_##kind, 0, value, 0
#define FAILS(word)      FRAME_FAILED, 0, 0, 4, word
#define RUNS             SAY(STARTED, 0), SAY(UP, 0)
#define BROKEN           "broken the protocol"

static const struct script {
    const char *name;
    struct slice says;
    int status;
    const char *failure; /* a part of what the monitor reads from `up`, or NULL for nothing */
    bool out_of_memory;
} scripts[] = {
    {"an ordinary end", WORDS(RUNS, SAY(EXITED, 7)), 7},
    {"a lack of memory", WORDS(RUNS, SAY(OOM, 0), SAY(EXITED, 137)), 137, NULL, true},
    {"a failed start", WORDS(FAILS(0x21216f6e), SAY(EXITED, 203)), 203, "no!!"},
    {"a failure with escapes", WORDS(FAILS(0x1b1b1b1b), SAY(EXITED, 203)), 203, ""},
    {"a failure without a reason", WORDS(SAY(FAILED, 0), SAY(EXITED, 0)), 0, "no reason"},
    {"no answer", {0}, 254, "has ended"},
    {"a crash", WORDS(RUNS), 137},
    {"a status before the start", WORDS(SAY(STARTED, 0), SAY(EXITED, 0)), 254, BROKEN},
    {"a second start", WORDS(RUNS, SAY(UP, 0), SAY(EXITED, 0)), 137},
    {"a failure after the start", WORDS(RUNS, FAILS(0), SAY(EXITED, 0)), 137},
    {"too few figures", WORDS(RUNS, FRAME_USAGE, 0, 0, 4, 0, SAY(EXITED, 0)), 137},
    {"data for the input", WORDS(RUNS, FRAME_DATA, 0, 0, 4, 0, SAY(EXITED, 0)), 137},
    {"a frame of the host's", WORDS(SAY(SIGNAL, SIGKILL)), 254, BROKEN},
    {"a frame of the pod's", WORDS(SAY(BOOTED, 0)), 254, BROKEN},
};

static void follow(void **state)
{
    const struct script *s = *state;
    int port[2], events[2], up[2];
    char text[ERR_MSG_MAX] = "";
    struct event ev;
    struct mux m;

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, port), 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, events), 0);
    assert_int_equal(pipe2(up, O_NONBLOCK), 0);
    if (s->says.n)
        assert_int_equal(write(port[1], s->says.p, s->says.n), s->says.n);
    close(port[1]);
    mux_init(&m, port[0]);
    const struct stand_in_conf c = {
        {open("/dev/null", O_RDONLY), -1, -1}, events[1], up[1], -1, -1};
    assert_int_equal(stand_in_run(&m, &c), s->status);
    mux_deinit(&m);
    const ssize_t n = read(up[0], text, sizeof text - 1);
    assert_true(s->failure ? n > 0 && strstr(text, s->failure) : n == 0);
    assert_null(strchr(text, '\033'));
    assert_int_equal(event_receive(events[0], &ev, &(pid_t){0}, &(int){0}) == 1, s->out_of_memory);
}

int main(void)
{
    struct CMUnitTest tests[ARRAY_LEN(scripts)];

    (void)signal(SIGPIPE, SIG_IGN);
    for (size_t i = 0; i < ARRAY_LEN(scripts); i++)
        tests[i] = (struct CMUnitTest){scripts[i].name, follow,
                                       .initial_state = (void *)(uintptr_t)&scripts[i]};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
