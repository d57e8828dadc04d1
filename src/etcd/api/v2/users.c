/* /v2/auth: hashes a new password, then does what etcd/v2/accounts.h plans. */
#include "etcd/api/v2/call.h"

#define PLANS_MAX 16 /* each further one means that somebody else has changed the same record */

struct change {
    struct v2_account_call asked;
    struct v2_plan plan;
    unsigned plans;
};

bool v2_read_accounts(struct v2_call *c)
{
    c->linearizable = !v2_is_method(c, "GET");
    return true;
}

static void plan(struct v2_call *c);

static void on_written(struct v2_call *c)
{
    struct change *x = c->state;

    if (server_v2_outcome(c->server)->error || x->plan.goes_on)
        plan(c);
    else
        v2_reply_json(c, x->plan.status, x->plan.answer);
}

static void plan(struct v2_call *c)
{
    struct change *x = c->state;
    struct table_reader r = rows_reader(server_mvcc(c->server));
    int rc = x->plans++ == PLANS_MAX
                 ? ERR_TOO_MANY_REQUESTS
                 : v2_accounts_plan(&(struct v2_accounts){&r, &c->arena}, &x->asked, &x->plan);

    if (rc < 0)
        v2_fail(c, rc);
    else if (x->plan.writes)
        v2_write(c, &x->plan.request, on_written);
    else
        v2_reply_json(c, x->plan.status, x->plan.answer);
}

static void on_hashed(void *ctx, int code, struct slice hash)
{
    struct v2_call *c = ctx;
    struct change *x = c->state;

    c->password = NULL;
    x->asked.hash = slice_of(code ? NULL : arena_dup(&c->arena, hash.p, hash.n), hash.n);
    if (x->asked.hash.p)
        plan(c);
    else
        v2_fail(c, code ? code : ERR_LIMIT);
}

static void begin(struct v2_call *c, struct change *x)
{
    struct slice body = c->x->req->body;

    if (v2_is_method(c, "PUT") && json_parse(&c->arena, body, &x->asked.body, NULL) < 0)
        x->asked.body = NULL;
    struct slice password = json_get_str(x->asked.body, "password");
    c->state = x;
    c->has_password |= password.n > 0;
    if (x->asked.page != V2_USERS || !password.n) {
        plan(c);
        return;
    }
    int r = passwords_hash(server_passwords(c->server), password, on_hashed, c, &c->password);
    if (r < 0)
        v2_reply_message(c, r == ERR_PASSWORD_UNUSABLE ? 400 : 500, "%s", err_text(r));
}

static void serve(struct v2_call *c, enum v2_account_page page)
{
    struct change *x = arena_alloc(&c->arena, sizeof *x);
    struct slice name = v2_rest_name(c);

    if (!x || !name.p || memchr(name.p, '/', name.n)) {
        v2_reply_message(c, 400, "Invalid path");
    } else if (page != V2_ENABLE && !name.n && !v2_is_method(c, "GET")) {
        v2_refuse_method(c, "GET");
    } else if (c->x->req->body.n > V2_ACCOUNT_BYTES_MAX) {
        v2_reply_message(c, 413, "A user or role has at most %u bytes.", V2_ACCOUNT_BYTES_MAX);
    } else {
        *x = (struct change){.asked = {page, c->x->req->method, name}};
        begin(c, x);
    }
}

void v2_serve_users(struct v2_call *c)
{
    serve(c, V2_USERS);
}

void v2_serve_roles(struct v2_call *c)
{
    serve(c, V2_ROLES);
}

void v2_serve_enable(struct v2_call *c)
{
    serve(c, V2_ENABLE);
}
