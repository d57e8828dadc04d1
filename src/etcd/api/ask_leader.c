#include "etcd/api/ask_leader.h"

#include "etcd/server/machine.h"

struct ask_leader {
    struct server *server;
    const char *method, *path, *token;
    struct peers_question *question; /* NULL: the next tick tries again */
    struct ticker ticker;
    uint64_t began_ns;
    uint32_t try_ms;
    ask_leader_done *done;
    void *ctx;
    size_t n;
    uint8_t body[];
};

static void end(struct ask_leader *a, int status, struct slice body)
{
    ask_leader_done *done = a->done;
    void *ctx = a->ctx;

    list_del(&a->ticker.link);
    free(a);
    done(ctx, status, body);
}

/* Others than these say that it does not lead any more, or is late itself. */
static bool is_answer(int status)
{
    return status == 200 || status == 404 || status == 412;
}

static void on_answer(void *ctx, int status, struct slice body)
{
    struct ask_leader *a = ctx;

    a->question = NULL;
    if (is_answer(status))
        end(a, status, body);
}

static void try_again(struct ticker *t)
{
    struct ask_leader *a = container_of(t, struct ask_leader, ticker);
    struct server *s = a->server;
    struct raft_status st;

    if (a->question)
        return;
    server_raft_status(s, &st);
    if (st.leader == server_member_id(s))
        end(a, 0, SLICE_EMPTY);
    else if (server_now_ns(s) - a->began_ns > server_request_timeout_ns(s))
        end(a, st.leader ? ERR_TIMEOUT : ERR_NO_LEADER, SLICE_EMPTY);
    else if (st.leader && a->token)
        a->question =
            server_network(s)->ask_as(server_peers(s), a->token, st.leader, a->method, a->path,
                                      slice_of(a->body, a->n), a->try_ms, on_answer, a);
    else if (st.leader)
        a->question = server_network(s)->ask(server_peers(s), st.leader, a->method, a->path,
                                             slice_of(a->body, a->n), a->try_ms, on_answer, a);
}

struct ask_leader *ask_leader_start_as(struct server *s, const char *token, const char *method,
                                       const char *path, struct slice body, uint32_t try_ms,
                                       ask_leader_done *done, void *ctx)
{
    struct ask_leader *a = xcalloc(1, sizeof *a + body.n);
    struct raft_status st;

    a->server = s;
    a->method = method;
    a->path = path;
    a->token = token;
    a->try_ms = try_ms;
    a->done = done;
    a->ctx = ctx;
    a->began_ns = server_now_ns(s);
    a->n = body.n;
    if (body.n)
        memcpy(a->body, body.p, body.n);
    a->ticker.tick = try_again;
    server_on_tick(s, &a->ticker);
    server_raft_status(s, &st);
    if (st.leader && st.leader != server_member_id(s))
        try_again(&a->ticker);
    return a;
}

struct ask_leader *ask_leader_start(struct server *s, const char *method, const char *path,
                                    struct slice body, uint32_t try_ms, ask_leader_done *done,
                                    void *ctx)
{
    return ask_leader_start_as(s, NULL, method, path, body, try_ms, done, ctx);
}

void ask_leader_cancel(struct ask_leader *a)
{
    if (a->question)
        server_network(a->server)->ask_cancel(a->question);
    list_del(&a->ticker.link);
    free(a);
}
