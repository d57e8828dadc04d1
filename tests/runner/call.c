/*
 * runner-call: the runner's client for tests. It prints the facts, and then the response to each
 * line of JSON on its input. A body is the member "body" in both directions.
 *
 *     runner-call [--sudo] [--timeout-ms N] TARGET [OPTION of ssh or rkt...]
 */
#include "base/clock.h"
#include "runner/client.h"
#include "runner/message.h"

static void print(struct arena *a, const struct json *value)
{
    const struct slice text = json_text(a, value);

    printf("%.*s\n", (int)text.n, (const char *)text.p);
    (void)fflush(stdout);
}

static int call(struct runner *runner, struct arena *a, const char *line, struct err *e)
{
    struct runner_response response = {0};
    struct json *request = NULL;
    int r = json_parse_object(a, slice_str(line), &request, e);

    if (r < 0)
        return r;
    const struct slice body = json_get_str(request, "body");
    json_remove(request, SLICE_LIT("body"));
    r = runner_call(runner, a, request, body, &response, e);
    if (r < 0)
        return r;
    if (response.body.n)
        json_set_cstr(response.head, "body", json_str(a, response.body));
    print(a, response.head);
    return 0;
}

int main(int argc, char **argv)
{
    struct runner_conf conf = {0};
    struct runner *runner = NULL;
    cleanup_free char *line = NULL;
    struct err e = {0};
    struct arena a;
    size_t size = 0;
    int i = 1;

    for (; i + 1 < argc && argv[i][0] == '-'; i++) {
        if (strcmp(argv[i], "--sudo") == 0)
            conf.sudo = true;
        else
            conf.connect_timeout_ns = conf.call_timeout_ns =
                strtoull(argv[++i], NULL, 10) * NS_PER_MS;
    }
    assert(i < argc);
    conf.target = argv[i];
    conf.ssh_options = conf.rkt_options = (const char *const *)argv + i + 1;
    arena_init(&a, 8 * RUNNER_MESSAGE_MAX);
    int r = runner_open(&conf, &runner, &e);
    if (r == 0)
        print(&a, runner_facts(runner));
    while (r == 0 && getline(&line, &size, stdin) > 0) {
        r = call(runner, &a, line, &e);
        arena_reset(&a);
    }
    if (r < 0)
        fprintf(stderr, "%s\n", e.msg);
    runner_close(runner);
    arena_deinit(&a);
    return r < 0 ? err_exit(r) : 0;
}
