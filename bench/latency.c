/*
 * latency: one client, one call at a time, on one connection: how long until it is answered.
 *
 * usage: bench_latency --target ADDR:PORT [--call put|range|serializable] [--count N] [--beside 1]
 * prints: median_us mean_us p99_us longest_us failed
 *
 * --beside 1: beside other load. Prints "ready", then calls with pauses of 1 ms until its standard
 * input ends. A call that fails is counted; otherwise it ends the program.
 */
#include "h2client.h"

#include <poll.h>

#include "rpc.pb-c.h"

#define PATH_PUT    "/etcdserverpb.KV/Put"
#define PATH_RANGE  "/etcdserverpb.KV/Range"
#define VALUE_BYTES 256
#define COUNT_MAX   1000000

struct outcome {
    bool ended;
    size_t failed;
    int status; /* of the last that did */
};

static void on_end(void *ctx, int status)
{
    struct outcome *o = ctx;

    o->ended = true;
    o->failed += status != 0;
    o->status = status ? status : o->status;
}

static double call_us(struct h2c *c, const char *path, const ProtobufCMessage *request,
                      struct outcome *o)
{
    struct h2c_callbacks cb = {NULL, on_end, o};
    double start = bench_now_s();

    o->ended = false;
    h2c_call(c, path, request, false, &cb);
    while (!o->ended)
        h2c_poll(&c, 1, -1);
    return (bench_now_s() - start) * 1e6;
}

static int by_value(const void *a, const void *b)
{
    double x = *(const double *)a, y = *(const double *)b;

    return (x > y) - (x < y);
}

int main(int argc, char **argv)
{
    static uint8_t value[VALUE_BYTES];
    static char key[] = "bench/one";
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const char *call = bench_arg(argc, argv, "call", "put");
    bool reads = strcmp(call, "put") != 0, beside = bench_arg_u64(argc, argv, "beside", 0);
    size_t count =
        MIN(bench_arg_u64(argc, argv, "count", beside ? COUNT_MAX : 10000), (uint64_t)COUNT_MAX);
    struct outcome o = {0};
    cleanup_free double *us = xcalloc(count, sizeof(*us));
    struct h2c *c = h2c_connect(bench_arg(argc, argv, "target", NULL));
    double sum = 0;

    if (count == 0)
        bench_die("--count must be at least 1");
    put.key = range.key = (ProtobufCBinaryData){strlen(key), (uint8_t *)key};
    put.value = (ProtobufCBinaryData){sizeof(value), value};
    range.serializable = strcmp(call, "serializable") == 0;
    if (beside) {
        puts("ready");
        fflush(stdout);
    }
    for (size_t i = 0; i < count; i++) {
        us[i] =
            reads ? call_us(c, PATH_RANGE, &range.base, &o) : call_us(c, PATH_PUT, &put.base, &o);
        sum += us[i];
        if (o.failed && !beside)
            bench_die("a call ended with gRPC status %d", o.status);
        if (beside && poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, 1) > 0)
            count = i + 1;
    }
    qsort(us, count, sizeof(*us), by_value);
    printf("%.1f %.1f %.1f %.1f %zu\n", us[count / 2], sum / (double)count, us[count * 99 / 100],
           us[count - 1], o.failed);
    h2c_free(c);
    return 0;
}
