#include "etcd/api/api.h"

#include "etcd/api/access.h"

/* --- calls that wait --- */

static void proposal_answer(void *ctx, int code, const ProtobufCMessage *response)
{
    struct grpc_call *c = ctx;
    struct api_state *p = grpc_call_state(c);

    p->pending = NULL;
    if (code < 0)
        grpc_call_fail(c, code);
    else
        grpc_call_reply(c, response);
}

static void propose_again(struct page_wait *w)
{
    const struct api_retry *r = container_of(w, struct api_retry, wait);

    api_propose(r->call, r->what, r->msg);
}

/* The call may be finished on return, so the pending proposal is noted by the server itself. */
void api_propose(struct grpc_call *c, Steadpb__RaftRequest__RequestCase what,
                 const ProtobufCMessage *msg)
{
    struct api_state *p = grpc_call_state(c);
    /* Of these, msg is the call's own request, which lasts. */
    const bool may_wait = what == STEADPB__RAFT_REQUEST__REQUEST_PUT ||
                          what == STEADPB__RAFT_REQUEST__REQUEST_TXN ||
                          what == STEADPB__RAFT_REQUEST__REQUEST_DELETE_RANGE;

    p->retry = (struct api_retry){{propose_again}, p->retry.tries + 1, c, .msg = msg, .what = what};
    if (may_wait && p->retry.tries <= API_FETCHES_MAX &&
        server_prefetch_write(grpc_call_app(c), what, msg, &p->retry.wait))
        return;
    const struct auth_who who = access_who(c);
    int r = server_propose_as(grpc_call_app(c), &who, what, msg, proposal_answer, c, &p->pending);
    if (r < 0)
        grpc_call_fail(c, r);
}

static void fail_read(struct grpc_call *c, const ProtobufCMessage *msg, int code)
{
    api_note_unread(c, msg, code);
    grpc_call_fail(c, code);
}

static void on_current(struct read_wait *w, int code)
{
    struct api_state *st = container_of(w, struct api_state, read);
    struct grpc_call *c = take_ptr(&st->call);

    /* What was applied meanwhile may have taken his rights, and then written what he asks for. */
    if (code == 0 && st->msg && st->msg->descriptor == grpc_call_method(c)->request)
        code = access_check(c, st->msg);
    if (code < 0)
        fail_read(c, st->msg, code);
    else
        st->answer(c, st->msg);
}

void api_read(struct grpc_call *c, const ProtobufCMessage *msg, bool serializable,
              void (*answer)(struct grpc_call *c, const ProtobufCMessage *msg))
{
    struct api_state *st = grpc_call_state(c);

    st->read.done = on_current;
    st->read_began_ns = server_now_ns(grpc_call_app(c));
    int r = serializable ? 0 : server_read(grpc_call_app(c), &st->read);
    if (r == 0) {
        answer(c, msg);
    } else if (r < 0) {
        fail_read(c, msg, r);
    } else {
        st->call = c;
        st->msg = msg;
        st->answer = answer;
    }
}

void api_cancel(struct grpc_call *c)
{
    struct api_state *st = grpc_call_state(c);

    if (st->pending)
        server_proposal_abandon(take_ptr(&st->pending));
    if (take_ptr(&st->call))
        server_read_cancel(&st->read);
    server_await_pages_cancel(&st->retry.wait);
    if (st->long_read)
        server_read_long_cancel(take_ptr(&st->long_read));
}

/* --- leases --- */

uint64_t api_term(const struct server *s)
{
    Etcdserverpb__ResponseHeader now;

    server_header(s, &now);
    return now.raft_term;
}

int64_t api_lease_pick_id(struct server *s)
{
    int64_t id;

    do {
        id = (int64_t)(rng_u64(server_rng(s)) & LEASE_ID_MAX);
    } while (id == 0 || lease_exists(server_leases(s), id));
    return id;
}

void api_fail_inside(struct grpc_call *c, int code)
{
    if (code == ERR_CANCELED || code == ERR_STOPPED)
        grpc_call_fail(c, code);
    else
        grpc_call_finish(c, GRPC_UNKNOWN, err_text(code));
}
