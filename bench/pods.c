/*
 * pods: keys like those of Kubernetes' pods, 500 in each namespace, in an order that looks random.
 *
 * usage: bench_pods --target ADDR:PORT --keys N --write COUNT [--first I] [--step N]
 *        bench_pods --target ADDR:PORT --keys N --hot COUNT [--rate N]
 *
 * --write puts the keys I, I + step, ... of that order in transactions.
 *
 * --hot reads and writes COUNT scattered keys once, and prints "ready". Until its standard input
 * ends, it then starts --rate puts and as many reads of them a second, whether or not earlier ones
 * are answered. A call's time counts from when it was due.
 * It prints, for puts and then for reads: p99_ms longest_ms failed
 */
#include "h2client.h"

#include <poll.h>

#include "rpc.pb-c.h"

#define VALUE_BYTES    3900
#define KEY_BYTES      80
#define NAMESPACE_KEYS 500
#define BATCH          100
#define BATCHES_OPEN   4
#define CALLS_MAX      4000000       /* These last for over five hours at the default rate. */
#define SHUFFLE        2654435761ULL /* A prime above any number of keys gives a permutation. */

enum kind { PUT, READ, KINDS };

struct series {
    double *ms;
    size_t sent, done, failed;
};

struct call {
    struct series *series;
    double due_s;
};

static struct h2c *conns[KINDS];
static struct series series[KINDS];
static uint64_t keys;
static uint8_t value[VALUE_BYTES];

static Etcdserverpb__PutRequest put_of(uint64_t i, char key[KEY_BYTES])
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    const uint64_t n = i % keys * SHUFFLE % keys;

    snprintf(key, KEY_BYTES, "/registry/pods/namespace-%06" PRIu64 "/deployment-%08x-%05" PRIu64,
             n / NAMESPACE_KEYS, (unsigned)(n / 10 * SHUFFLE), n % NAMESPACE_KEYS);
    put.key = (ProtobufCBinaryData){strlen(key), (uint8_t *)key};
    put.value = (ProtobufCBinaryData){sizeof value, value};
    return put;
}

static void on_end(void *ctx, int status)
{
    cleanup_free struct call *c = ctx;

    c->series->ms[c->series->done++] = (bench_now_s() - c->due_s) * 1e3;
    c->series->failed += status != 0;
}

static void start(enum kind kind, const char *path, const ProtobufCMessage *request, double due_s)
{
    struct call *c = xmalloc(sizeof *c);

    *c = (struct call){&series[kind], due_s};
    if (series[kind].sent++ == CALLS_MAX)
        bench_die("more than %d calls", CALLS_MAX);
    h2c_call(conns[kind], path, request, false, &(struct h2c_callbacks){NULL, on_end, c});
}

static void wait_until_open(size_t calls)
{
    while (series[PUT].sent - series[PUT].done + series[READ].sent - series[READ].done > calls)
        h2c_poll(conns, KINDS, -1);
}

static void write_keys(uint64_t first, uint64_t step, uint64_t count)
{
    for (uint64_t i = 0; i < count && !series[PUT].failed;) {
        char names[BATCH][KEY_BYTES];
        Etcdserverpb__PutRequest put[BATCH];
        Etcdserverpb__RequestOp op[BATCH], *ops[BATCH];
        Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;

        for (size_t n = 0; n < BATCH && i < count; n++, i++) {
            put[n] = put_of(first + i * step, names[n]);
            op[n] = (Etcdserverpb__RequestOp)ETCDSERVERPB__REQUEST_OP__INIT;
            op[n].request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
            op[n].request_put = &put[n];
            ops[txn.n_success++] = &op[n];
        }
        txn.success = ops;
        start(PUT, "/etcdserverpb.KV/Txn", &txn.base, 0);
        wait_until_open(BATCHES_OPEN - 1);
    }
    wait_until_open(0);
    if (series[PUT].failed)
        bench_die("a transaction failed");
}

static void call_key(enum kind kind, uint64_t i, double due_s)
{
    char key[KEY_BYTES];
    const Etcdserverpb__PutRequest put = put_of(i, key);
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;

    range.key = put.key;
    if (kind == PUT)
        start(kind, "/etcdserverpb.KV/Put", &put.base, due_s);
    else
        start(kind, "/etcdserverpb.KV/Range", &range.base, due_s);
}

static int by_value(const void *a, const void *b)
{
    const double x = *(const double *)a, y = *(const double *)b;

    return (x > y) - (x < y);
}

static void use_hot_keys(uint64_t hot, uint64_t rate)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};

    for (uint64_t i = 0; i < hot * KINDS; i++) {
        call_key(i % KINDS, i / KINDS, 0);
        wait_until_open(0);
    }
    series[PUT].sent = series[PUT].done = series[READ].sent = series[READ].done = 0;
    puts("ready");
    (void)fflush(stdout);
    double due_s = bench_now_s();
    for (uint64_t i = 0; i < KINDS || poll(&input, 1, 0) == 0; i++) {
        for (double left_s; (left_s = due_s - bench_now_s()) > 0;)
            h2c_poll(conns, KINDS, (int)(left_s * 1e3) + 1);
        call_key(i % KINDS, (uint64_t)random() % hot, due_s);
        due_s += 1.0 / (double)(rate * KINDS);
    }
    wait_until_open(0);
    for (struct series *s = series; s < series + KINDS; s++) {
        qsort(s->ms, s->done, sizeof *s->ms, by_value);
        printf("%.1f %.1f %zu\n", s->ms[s->done * 99 / 100], s->ms[s->done - 1], s->failed);
    }
}

int main(int argc, char **argv)
{
    const uint64_t hot = bench_arg_u64(argc, argv, "hot", 0);
    const uint64_t rate = bench_arg_u64(argc, argv, "rate", 200);

    keys = bench_arg_u64(argc, argv, "keys", 0);
    if (keys == 0 || keys >= SHUFFLE || rate == 0)
        bench_die("--keys is 1 to %llu, and --rate at least 1", SHUFFLE - 1);
    for (size_t i = 0; i < sizeof value; i++)
        value[i] = (uint8_t)random();
    for (size_t i = 0; i < KINDS; i++) {
        conns[i] = h2c_connect(bench_arg(argc, argv, "target", NULL));
        series[i].ms = xcalloc(CALLS_MAX, sizeof(double));
    }
    if (hot)
        use_hot_keys(hot, rate);
    else
        write_keys(bench_arg_u64(argc, argv, "first", 0), bench_arg_u64(argc, argv, "step", 1),
                   bench_arg_u64(argc, argv, "write", keys));
    return 0;
}
