/*
 * v2_fixture: a tree in a store of its own, asked as clients ask: "PUT /a?value=1".
 */
#ifndef ETCD_V2_FIXTURE_H
#define ETCD_V2_FIXTURE_H

#include "etcd/store/store_fixture.h"
#include "etcd/v2/answer.h"
#include "etcd/v2/form.h"

#define NOW_NS 1800000000000000000LL

static inline struct v2_outcome v2_do(struct store *s, const struct v2_request *r)
{
    struct v2_tree t;
    struct v2_change x = {.tree = &t, .arena = &s->arena};

    assert_true(v2_begin(&t, s->m) >= 0);
    assert_int_equal(v2_change(&x, r), 0);
    assert_int_equal(v2_end(&t), 0);
    return x.outcome;
}

static inline int v2_list(struct store *s, struct slice path, bool recursive, struct buf *out)
{
    struct table_reader r = rows_reader(s->m);
    struct v2_found f;
    int rc = v2_find(&r, path, &f);

    return rc > 0 ? v2_answer_error(rc, slice_of(path.p, f.end), 0, out)
                  : v2_answer_get(&r, path, &f.node, recursive, NOW_NS, out);
}

/* The answer, in the store's arena. */
static inline const char *v2_ask(struct store *s, const char *line)
{
    const char *path = strchr(line, ' ') + 1, *query = strchrnul(path, '?');
    const struct v2_form_text text = {slice_of(line, (size_t)(path - line) - 1),
                                      slice_of(path, (size_t)(query - path)),
                                      slice_str(query + (*query != 0))};
    cleanup_buf struct buf out = {.max = 1u << 26};
    struct v2_outcome o = {0};
    struct v2_form form;

    o.error = v2_form_read(&text, NOW_NS, &s->arena, &form, &o.cause);
    if (!o.error && form.request.method != V2_QGET)
        o = v2_do(s, &form.request);
    if (o.error)
        assert_int_equal(v2_answer_error(o.error, o.cause, o.index, &out), 0);
    else if (form.request.method == V2_QGET)
        assert_int_equal(v2_list(s, form.request.path, form.request.recursive, &out), 0);
    else
        assert_int_equal(v2_answer_event(&o.event, NOW_NS, false, &out), 0);
    return arena_dup(&s->arena, out.p, out.n - 1);
}

#endif
