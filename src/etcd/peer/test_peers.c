#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include <arpa/inet.h>
#include <sys/mman.h>
#include <sys/socket.h>

#include "base/file.h"
#include "etcd/peer/peers_fixture.h"

struct pair {
    struct rig rig;
    struct node a, b;
};

/* Two members that hear each other. */
static void pair_start(struct pair *p)
{
    *p = (struct pair){0};
    rig_init(&p->rig);
    node_start(&p->rig, &p->a, 0xa, 0);
    node_start(&p->rig, &p->b, 0xb, 0);
    know(&p->a, &p->b);
    know(&p->b, &p->a);
    run_until_active(&p->rig, &p->a, 0xb);
    run_until_active(&p->rig, &p->b, 0xa);
    run_for(&p->rig, 250); /* the second stream too */
}

static void pair_stop(struct pair *p)
{
    node_stop(&p->rig, &p->a);
    node_stop(&p->rig, &p->b);
    rig_deinit(&p->rig);
}

static void members_talk_both_ways(void **state)
{
    struct pair p;

    pair_start(&p);
    say(&p.a, 0xb, RAFT_MSG_VOTE, 7);
    run_until(&p.rig, &p.b.heard, 1);
    assert_string_equal(p.b.text, "5 from a 7");
    say(&p.b, 0xa, RAFT_MSG_VOTE_RESP, 8);
    run_until(&p.rig, &p.a.heard, 1);
    assert_string_equal(p.a.text, "6 from b 8");
    pair_stop(&p);
}

static void appends_arrive_all_and_in_order(void **state)
{
    struct pair p;

    pair_start(&p);
    for (uint64_t i = 0; i < 20; i++) {
        append(&p.a, 0xb, 1 + i * 1000, 1000);
        say(&p.a, 0xb, RAFT_MSG_HEARTBEAT, 0);
    }
    run_until(&p.rig, &p.b.heard, 20020);
    assert_int_equal(p.b.entries, 20000);
    assert_false(p.b.gap);
    assert_int_equal(p.a.unreachable, 0);
    pair_stop(&p);
}

/* Before there is a stream, and to somebody who is no member yet but has spoken. */
static void the_first_messages_are_posted(void **state)
{
    struct rig r;
    struct node a = {0}, b = {0};

    rig_init(&r);
    node_start(&r, &a, 0xa, 0);
    node_start(&r, &b, 0xb, 0);
    know(&a, &b);
    say(&a, 0xb, RAFT_MSG_PRE_VOTE, 1);
    run_until(&r, &b.heard, 1);
    say(&b, 0xa, RAFT_MSG_PRE_VOTE_RESP, 1); /* b was never told of a */
    run_until(&r, &a.heard, 1);
    assert_string_equal(a.text, "18 from b 1");
    assert_int_equal(peers_active_since_ns(b.peers, 0xa), 0);
    know(&b, &a);
    run_until_active(&r, &a, 0xb);
    node_stop(&r, &a);
    node_stop(&r, &b);
    rig_deinit(&r);
}

static void a_member_that_comes_back_is_heard_again(void **state)
{
    struct pair p;

    pair_start(&p);
    uint16_t port = p.b.port;
    node_stop(&p.rig, &p.b);
    run_until(&p.rig, &p.a.unreachable, 1);
    assert_int_equal(peers_active_since_ns(p.a.peers, 0xb), 0);
    run_for(&p.rig, 1000);                       /* ten attempts at each stream */
    assert_true(warnings >= 1 && warnings <= 4); /* one for each reason */
    node_start(&p.rig, &p.b, 0xb, port);
    know(&p.b, &p.a);
    run_until_active(&p.rig, &p.a, 0xb);
    run_until_active(&p.rig, &p.b, 0xa);
    run_for(&p.rig, 250);
    append(&p.a, 0xb, 1, 10);
    run_until(&p.rig, &p.b.heard, 10);
    assert_false(p.b.gap);
    pair_stop(&p);
}

static void links_live_without_messages(void **state)
{
    struct pair p;

    pair_start(&p);
    uint64_t since = peers_active_since_ns(p.a.peers, 0xb);
    run_for(&p.rig, 6000); /* longer than any silence may be */
    assert_int_equal(peers_active_since_ns(p.a.peers, 0xb), since);
    assert_int_equal(p.a.heard + p.b.heard + warnings, 0);
    pair_stop(&p);
}

/* --- requests that are refused --- */

struct answer {
    int status, done;
    char body[100];
};

static void on_answer(void *ctx, int status, struct slice body)
{
    struct answer *a = ctx;

    a->status = status;
    a->done = 1;
    snprintf(a->body, sizeof a->body, "%.*s", (int)body.n, body.n ? (const char *)body.p : "");
}

#define VOTE       "\x08\x05\x10\x0a\x18\x0b\x20\x01" /* from b to a */
#define VOTE_OF_C  "\x08\x05\x10\x0a\x18\x0c\x20\x01"
#define VOTE_FOR_D "\x08\x05\x10\x0d\x18\x0b\x20\x01"

static const struct refusal {
    const char *method, *path, *cluster, *version, *least, *to, *body;
    int status;
    const char *text;
    const char *from; /* NULL: the request does not say */
} refusals[] = {
    {"POST", "/raft", "c1", "3.5.16", "3.0.0", "", VOTE, 204, ""},
    {"GET", "/raft", "c1", "3.5.16", "3.0.0", "", "", 405, "Method Not Allowed\n"},
    {"POST", "/raft", "c1", "2.3.8", "3.0.0", "", VOTE, 412, "incompatible version\n"},
    {"POST", "/raft", "c1", NULL, NULL, "", VOTE, 412, "incompatible version\n"},
    {"POST", "/raft", "c1", "4.9.0", "4.0.0", "", VOTE, 412, "incompatible version\n"},
    {"POST", "/raft", "c1", "no", "3.0.0", "", VOTE, 412, "incompatible version\n"},
    {"POST", "/raft", "c2", "3.5.16", "3.0.0", "", VOTE, 412, "cluster ID mismatch\n"},
    {"POST", "/raft", "c1", "3.5.16", "3.0.0", "", "garbage", 400,
     "error unmarshalling raft message\n"},
    {"POST", "/raft", "c1", "3.5.16", "3.0.0", "", VOTE_OF_C, 403,
     "{\"message\":\"cannot process message from removed member\"}", "c"},
    {"POST", "/raft", "c1", "3.5.16", "3.0.0", "", VOTE_OF_C, 500,
     "cannot process message from removed member\n", "b"}, /* only passed on by b */
    {"POST", "/raft", "c1", "3.5.16", "3.0.0", "", VOTE_FOR_D, 500,
     "cannot process message to mismatch member\n"},
    {"GET", "/members/hashkv", "c1", "3.5.16", "3.0.0", "d", "", 412, "to field mismatch\n"},
    {"GET", "/raft/stream/message/c", "c1", "3.5.16", "3.0.0", "d", "", 412, "to field mismatch\n"},
    {"POST", "/raft/stream/message/b", "c1", "3.5.16", "3.0.0", "a", "", 405,
     "Method Not Allowed\n"},
    {"GET", "/raft/stream/message/b", "c2", "3.5.16", "3.0.0", "a", "", 412,
     "cluster ID mismatch\n"},
    {"GET", "/raft/stream/other/b", "c1", "3.5.16", "3.0.0", "a", "", 404, "invalid path\n"},
    {"GET", "/raft/stream/message/xyz", "c1", "3.5.16", "3.0.0", "a", "", 404, "invalid from\n"},
    {"GET", "/raft/stream/message/c", "c1", "3.5.16", "3.0.0", "a", "", 410, "removed member\n"},
    {"GET", "/raft/stream/message/e", "c1", "3.5.16", "3.0.0", "a", "", 404,
     "error sender not found\n"},
    {"GET", "/raft/stream/message/b", "c1", "3.5.16", "3.0.0", "d", "", 412, "to field mismatch\n"},
    {"POST", "/raft/snapshot", "c2", "3.5.16", "3.0.0", "", "", 412, "cluster ID mismatch\n"},
    {"POST", "/raft/snapshot", "c1", "3.5.16", "3.0.0", "", "garbage, and more of it", 500,
     "the body could not be stored\n"}, /* its length has no end */
    {"POST", "/raft/snapshot", "c1", "3.5.16", "3.0.0", "", "", 400,
     "failed to decode raft message\n"},
};

static void ask(struct rig *r, struct http_client *c, const struct node *n,
                const struct refusal *row, struct answer *ret)
{
    char *urls[] = {(char *)(uintptr_t)n->url, NULL};
    const struct http_header h[] = {{SLICE_LIT("X-Etcd-Cluster-ID"), slice_str(row->cluster)},
                                    {SLICE_LIT("X-Raft-To"), slice_str(row->to)},
                                    {SLICE_LIT("X-Server-Version"), slice_str(row->version)},
                                    {SLICE_LIT("X-Min-Cluster-Version"), slice_str(row->least)},
                                    {SLICE_LIT("X-Server-From"), slice_str(row->from)}};

    *ret = (struct answer){0};
    http_fetch(c, &(struct http_fetch_conf){.method = row->method,
                                            .urls = urls,
                                            .path = row->path,
                                            .headers = h,
                                            .nheaders = row->from      ? 5
                                                        : row->version ? 4
                                                                       : 2,
                                            .body = slice_str(row->body),
                                            .timeout_ms = WAIT_MS,
                                            .done = on_answer,
                                            .ctx = ret});
    run_until(r, &ret->done, 1);
}

static void strangers_are_refused_as_upstream_does(void **state)
{
    struct rig r;
    struct node a = {0}, b = {.id = 0xb, .url = "http://127.0.0.1:1"};

    rig_init(&r);
    node_start(&r, &a, 0xa, 0);
    a.removed = 0xc;
    know(&a, &b);
    struct http_client *c = http_client_new(&(struct http_client_conf){.loop = &r.loop});
    for (size_t i = 0; i < ARRAY_LEN(refusals); i++) {
        struct answer got;
        ask(&r, c, &a, &refusals[i], &got);
        if (got.status != refusals[i].status || strcmp(got.body, refusals[i].text) != 0)
            fail_msg("row %zu: %d %s", i, got.status, got.body);
        assert_int_equal(a.heard, 1); /* the first one only */
    }
    assert_int_equal(a.snapshots, 0);
    a.stopped = 0;
    http_client_stop(c, on_stopped, &a);
    run_until(&r, &a.stopped, 1);
    http_client_free(c);
    node_stop(&r, &a);
    rig_deinit(&r);
}

/* --- a member that does not do as members do --- */

static int listen_raw(struct node *n)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    socklen_t size = sizeof a;

    assert_int_equal(bind(fd, (struct sockaddr *)&a, sizeof a), 0);
    assert_int_equal(listen(fd, 50), 0);
    getsockname(fd, (struct sockaddr *)&a, &size);
    snprintf(n->url, sizeof n->url, "http://127.0.0.1:%u", ntohs(a.sin_port));
    return fd;
}

/* Answers whoever connects within a second. */
static int answer_raw(struct rig *r, int fd, struct slice answer)
{
    char request[2000];
    int n = 0;

    for (int i = 0; i < 20; i++) {
        run_for(r, 20);
        int conn = accept4(fd, NULL, NULL, SOCK_CLOEXEC);
        if (conn < 0)
            continue;
        run_for(r, 5);
        assert_true(recv(conn, request, sizeof request, 0) > 0);
        assert_int_equal(send(conn, answer.p, answer.n, MSG_NOSIGNAL), answer.n);
        run_for(r, 5);
        close(conn);
        n++;
    }
    return n;
}

static void garbage_changes_nothing_and_is_logged_once(void **state)
{
#define STREAM "HTTP/1.1 200 OK\r\nX-Server-Version: 3.5.16\r\n\r\n"
    static const struct {
        struct slice answer;
        const char *why;
    } rows[] = {
        {SLICE_LIT("SSH-2.0-OpenSSH\r\n"), "answer not understood: not an HTTP/1 answer"},
        {SLICE_LIT("HTTP/1.1 200 OK\r\n\r\n"), "the server there has no streams"},
        {SLICE_LIT(STREAM "\xff\xff\xff\xff\xff\xff\xff\xff"),
         "error=\"a "} /* message too long, or frame unknown */,
        {SLICE_LIT("HTTP/1.1 412 No\r\nContent-Length: 20\r\n\r\ncluster ID mismatch\n"),
         "refused with status 412: cluster ID mismatch"},
        {SLICE_LIT("HTTP/1.1 500 No\r\nContent-Length: 0\r\n\r\n"), "refused with status 500: "},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct rig r;
        struct node a = {0}, b = {.id = 0xb};
        rig_init(&r);
        node_start(&r, &a, 0xa, 0);
        int fd = listen_raw(&b);
        know(&a, &b);
        assert_true(answer_raw(&r, fd, rows[i].answer) > 2);
        assert_int_equal(a.heard, 0);
        /* Each stream says it once. Where the answer begins well, it says that too. */
        if (warnings > 4 || !strstr(warning, rows[i].why))
            fail_msg("row %zu: %d lines, %s", i, warnings, warning);
        close(fd);
        node_stop(&r, &a);
        rig_deinit(&r);
    }
}

static void we_learn_that_we_are_removed(void **state)
{
    struct pair p;

    pair_start(&p);
    p.b.removed = 0xa;
    say(&p.a, 0xb, RAFT_MSG_HEARTBEAT, 0);
    run_for(&p.rig, 100);
    assert_int_equal(p.b.heard, 0);
    peers_drop(p.b.peers, 0xa); /* which ends the streams; a comes again and is told */
    run_until(&p.rig, &p.a.told_removed, 1);
    pair_stop(&p);
}

static void only_the_member_that_was_dialled_can_say_so(void **state)
{
#define GONE(fields) "HTTP/1.1 410 Gone\r\n" fields "Content-Length: 15\r\n\r\nremoved member\n"
#define OURS         "X-Etcd-Cluster-ID: c1\r\n"
    static const struct {
        const char *answer;
        bool removed;
    } rows[] = {
        {GONE(OURS), true}, /* as upstream's members and release 0.2 say it */
        {GONE(OURS "X-Server-From: b\r\n"), true},
        {GONE(OURS "X-Server-From: c\r\n"), false},
        {GONE("X-Etcd-Cluster-ID: c2\r\n"), false},
        {GONE(""), false},
        {"HTTP/1.1 410 Gone\r\n" OURS "Content-Length: 4\r\n\r\nGone", false},
        {"HTTP/1.1 403 Forbidden\r\n" OURS "Content-Length: 0\r\n\r\n", false},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct rig r;
        struct node a = {0}, b = {.id = 0xb};
        rig_init(&r);
        node_start(&r, &a, 0xa, 0);
        int fd = listen_raw(&b);
        know(&a, &b);
        say(&a, 0xb, RAFT_MSG_HEARTBEAT, 0);
        assert_true(answer_raw(&r, fd, slice_str(rows[i].answer)) > 2);
        if ((a.told_removed > 0) != rows[i].removed)
            fail_msg("row %zu", i);
        close(fd);
        node_stop(&r, &a);
        rig_deinit(&r);
    }
}

static void another_member_at_an_address_is_named_once(void **state)
{
    struct pair p;

    pair_start(&p);
    struct node c = {.id = 0xc};
    memcpy(c.url, p.b.url, sizeof c.url);
    watched = "expected-member-id=c answering-member-id=b advice";
    know(&p.a, &c);
    say(&p.a, 0xc, RAFT_MSG_HEARTBEAT, 0);
    run_until(&p.rig, &watched_seen, 1);
    run_for(&p.rig, 400);
    assert_int_equal(watched_seen, 1);
    assert_int_equal(p.a.told_removed + p.b.heard, 0);
    watched = NULL;
    pair_stop(&p);
}

static void a_copy_of_a_member_is_not_heard_beside_it(void **state)
{
    struct node copy = {0};
    struct pair p;

    pair_start(&p);
    node_start(&p.rig, &copy, 0xb, 0);
    know(&copy, &p.a);
    say(&copy, 0xa, RAFT_MSG_HEARTBEAT, 0);
    run_until(&p.rig, &copy.unreachable, 1);
    run_for(&p.rig, 300);
    say(&p.a, 0xb, RAFT_MSG_HEARTBEAT, 0);
    run_until(&p.rig, &p.b.heard, 1);
    assert_int_equal(p.a.heard + copy.heard, 0);
    assert_int_equal(peers_active_since_ns(copy.peers, 0xa), 0);
    node_stop(&p.rig, &copy);
    pair_stop(&p);
}

/* --- */

static void a_member_that_takes_nothing_holds_up_nobody(void **state)
{
    static const char get[] = "GET /raft/stream/msgapp/d HTTP/1.1\r\nHost: a\r\nX-Raft-To: a\r\n"
                              "X-Etcd-Cluster-ID: c1\r\nX-Server-Version: 3.5.16\r\n\r\n";
    cleanup_free uint8_t *big = xcalloc(1, 1u << 20);
    struct node d = {.id = 0xd, .url = "http://127.0.0.1:1"};
    struct pair p;

    pair_start(&p);
    know(&p.a, &d);
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons(p.a.port),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&to, sizeof to), 0);
    assert_int_equal(send(fd, get, sizeof get - 1, 0), sizeof get - 1);
    run_for(&p.rig, 100);
    p.a.unreachable = 0;
    for (uint64_t i = 1; i <= 100; i++) { /* 100 MiB, of which it reads none */
        const struct raft_entry e = {.term = 1, .index = i + 1, .data = slice_of(big, 1u << 20)};
        const struct raft_message m = {
            .type = RAFT_MSG_APP, .to = 0xd, .term = 1, .index = i, .entries = &e, .nentries = 1};
        peers_send(p.a.peers, &m, 1);
        append(&p.a, 0xb, i, 1);
        uv_run(&p.rig.loop, UV_RUN_NOWAIT);
    }
    run_until(&p.rig, &p.b.heard, 100);
    assert_false(p.b.gap);
    assert_true(p.a.unreachable > 0);
    close(fd);
    pair_stop(&p);
}

/* Nor does one that takes a request and never answers. */
static void single_messages_wait_in_a_short_queue(void **state)
{
    struct node a = {0}, b = {.id = 0xb};
    int conns[50], n = 0;
    struct rig r;

    rig_init(&r);
    node_start(&r, &a, 0xa, 0);
    int fd = listen_raw(&b);
    know(&a, &b);
    for (int i = 0; i < 60; i++)
        say(&a, 0xb, RAFT_MSG_PRE_VOTE, 1);
    run_for(&r, 50);
    assert_int_equal(a.unreachable, 0);
    for (int i = 0; i < 60; i++)
        say(&a, 0xb, RAFT_MSG_PRE_VOTE, 1);
    run_for(&r, 50);
    assert_int_equal(a.unreachable, 1);
    while (n < 50 && (conns[n] = accept4(fd, NULL, NULL, SOCK_CLOEXEC)) >= 0)
        n++;
    assert_int_equal(n, 6); /* two streams and four messages */
    while (n)
        close(conns[--n]);
    close(fd);
    node_stop(&r, &a);
    rig_deinit(&r);
}

static void a_member_is_found_at_any_of_its_urls(void **state)
{
    struct node a = {0}, b = {0};
    struct answer got = {0};
    struct rig r;

    rig_init(&r);
    node_start(&r, &a, 0xa, 0);
    node_start(&r, &b, 0xb, 0);
    char nobody[] = "http://127.0.0.1:1", *urls[] = {nobody, nobody, b.url, NULL};
    know(&b, &a);
    peers_set(a.peers, 0xb, urls);
    run_until_active(&r, &a, 0xb);
    run_for(&r, 500); /* the second stream too */
    assert_non_null(peers_ask(a.peers, 0xb, "GET", "/", SLICE_EMPTY, WAIT_MS, on_answer, &got));
    run_until(&r, &got.done, 1);
    assert_int_equal(got.status, 200);
    append(&a, 0xb, 1, 1);
    say(&b, 0xa, RAFT_MSG_APP_RESP, 2);
    append(&b, 0xa, 1, 1);
    run_until(&r, &a.heard, 2);
    node_stop(&r, &a);
    node_stop(&r, &b);
    rig_deinit(&r);
}

static void questions_are_answered(void **state)
{
    struct answer got = {0};
    struct pair p;

    pair_start(&p);
    assert_non_null(peers_ask(p.a.peers, 0xb, "POST", "/leases", SLICE_LIT("which?"), WAIT_MS,
                              on_answer, &got));
    run_until(&p.rig, &got.done, 1);
    assert_int_equal(got.status, 200);
    assert_string_equal(got.body, "which?");
    assert_null(peers_ask(p.a.peers, 0xf, "GET", "/version", SLICE_EMPTY, 1, on_answer, &got));
    peers_ask_cancel(peers_ask(p.a.peers, 0xb, "GET", "/", SLICE_EMPTY, WAIT_MS, on_answer, &got));
    peers_ask(p.a.peers, 0xb, "GET", "/", SLICE_EMPTY, WAIT_MS, on_answer,
              &got); /* open at the end */
    pair_stop(&p);
}

/* --- snapshots --- */

#define DB_BYTES (20u * 1024 * 1024 + 3)

static int database(void)
{
    int fd = memfd_create("db", MFD_CLOEXEC);
    cleanup_free uint8_t *bytes = xmalloc(DB_BYTES);

    for (size_t i = 0; i < DB_BYTES; i++)
        bytes[i] = (uint8_t)(i * 7 % 253);
    assert_int_equal(file_write_fd(fd, slice_of(bytes, DB_BYTES)), 0);
    lseek(fd, 0, SEEK_SET);
    return fd;
}

static void send_snapshot(struct node *n, uint64_t from, uint64_t to)
{
    static const struct raft_snapshot snapshot = {
        .index = 300, .term = 2, .config = {.members = {{0xa, RAFT_VOTER}}, .n = 1}};
    const struct raft_message m = {
        .type = RAFT_MSG_SNAP, .from = from, .to = to, .term = 2, .snapshot = &snapshot};

    peers_send_snapshot(n->peers, &m, SLICE_LIT("{\"Root\":{}}"), database(), DB_BYTES, 0);
}

static void a_snapshot_arrives_as_a_file(void **state)
{
    char dir[] = "/tmp/test_peers.XXXXXX";
    cleanup_buf struct buf got;
    struct pair p;

    pair_start(&p);
    node_stop(&p.rig, &p.b);
    p.b.dir = mkdtemp(dir);
    cleanup_free char *left = xasprintf("%s/received-7", dir), *whole = xasprintf("%s/x.db", dir);
    assert_int_equal(file_write(AT_FDCWD, left, SLICE_LIT("half"), 0600), 0);
    assert_int_equal(file_write(AT_FDCWD, whole, SLICE_LIT("all"), 0600), 0);
    node_start(&p.rig, &p.b, 0xb, 0);
    assert_int_equal(access(left, F_OK), -1); /* what a crash left */
    know(&p.a, &p.b);
    send_snapshot(&p.a, 0xa, 0xb);
    run_until(&p.rig, &p.a.sent_well, 1);
    assert_int_equal(p.b.snapshots, 1);
    assert_int_equal(p.b.last, 300);
    assert_string_equal(p.b.v2, "{\"Root\":{}}");
    cleanup_free char *path = xasprintf("%s/000000000000012c.snap.db", dir);
    assert_string_equal(p.b.path, path);
    buf_init(&got, DB_BYTES);
    assert_int_equal(file_read(AT_FDCWD, path, &got), 0);
    assert_int_equal(got.n, DB_BYTES);
    for (size_t i = 0; i < DB_BYTES; i++)
        if (got.p[i] != (uint8_t)(i * 7 % 253))
            fail_msg("byte %zu", i);
    pair_stop(&p);
    file_remove_all(AT_FDCWD, dir);
}

static size_t files_in(const char *dir)
{
    cleanup_free char *command = xasprintf("test -z \"$(ls -A %s)\"", dir);

    return (size_t)system(command);
}

/* From a removed member, to another one, to nobody, and cut off in the middle. */
static void a_snapshot_that_fails_leaves_nothing(void **state)
{
    char dir[] = "/tmp/test_peers.XXXXXX";
    struct pair p;

    pair_start(&p);
    node_stop(&p.rig, &p.b);
    p.b.dir = mkdtemp(dir);
    node_start(&p.rig, &p.b, 0xb, 0);
    know(&p.a, &p.b);
    p.b.removed = 0xc;
    send_snapshot(&p.a, 0xc, 0xb);
    run_until(&p.rig, &p.a.sent_badly, 1);
    assert_int_equal(p.a.told_removed, 0); /* c is removed, not a */
    send_snapshot(&p.a, 0xa, 0xf);
    run_until(&p.rig, &p.a.sent_badly, 2);
    send_snapshot(&p.a, 0xa, 0xb);
    run_for(&p.rig, 3);
    node_stop(&p.rig, &p.a); /* in the middle */
    run_for(&p.rig, 200);
    assert_int_equal(p.b.snapshots, 0);
    assert_int_equal(files_in(dir), 0);
    node_stop(&p.rig, &p.b);
    rig_deinit(&p.rig);
    file_remove_all(AT_FDCWD, dir);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(members_talk_both_ways),
        cmocka_unit_test(appends_arrive_all_and_in_order),
        cmocka_unit_test(the_first_messages_are_posted),
        cmocka_unit_test(a_member_that_comes_back_is_heard_again),
        cmocka_unit_test(links_live_without_messages),
        cmocka_unit_test(strangers_are_refused_as_upstream_does),
        cmocka_unit_test(garbage_changes_nothing_and_is_logged_once),
        cmocka_unit_test(we_learn_that_we_are_removed),
        cmocka_unit_test(only_the_member_that_was_dialled_can_say_so),
        cmocka_unit_test(another_member_at_an_address_is_named_once),
        cmocka_unit_test(a_copy_of_a_member_is_not_heard_beside_it),
        cmocka_unit_test(a_member_that_takes_nothing_holds_up_nobody),
        cmocka_unit_test(single_messages_wait_in_a_short_queue),
        cmocka_unit_test(a_member_is_found_at_any_of_its_urls),
        cmocka_unit_test(questions_are_answered),
        cmocka_unit_test(a_snapshot_arrives_as_a_file),
        cmocka_unit_test(a_snapshot_that_fails_leaves_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
