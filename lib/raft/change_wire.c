/*
 * A configuration change as entry data: raftpb's ConfChange and ConfChangeV2, which every member,
 * also one of etcd-io/raft, reads from the same entry.
 *
 *   ConfChange        id=1 type=2 node_id=3 context=4
 *   ConfChangeV2      transition=1 changes=2* context=3
 *   ConfChangeSingle  type=1 node_id=2
 */
#include "raft/config.h"
#include "raft/fields.h"

static int set_step_type(struct raft_change *c, size_t i, uint64_t type)
{
    if (type > RAFT_ADD_LEARNER)
        return -EINVAL;
    c->steps[i].type = (enum raft_step_type)type;
    return 0;
}

static int decode_step(struct slice data, struct raft_change *c)
{
    size_t i = c->nsteps;
    struct field f;

    if (i == ARRAY_LEN(c->steps))
        return -EINVAL;
    while (data.n) {
        int r = field_take(&data, &f);
        if (r == 0 && f.type == FIELD_NUMBER && f.number == 1)
            r = set_step_type(c, i, f.value);
        if (r < 0)
            return r;
        if (f.type == FIELD_NUMBER && f.number == 2)
            c->steps[i].id = f.value;
    }
    c->nsteps++;
    return 0;
}

static int take_v1(const struct field *f, struct raft_change *c)
{
    if (f->type == FIELD_BYTES && f->number == 4)
        c->context = f->bytes;
    if (f->type != FIELD_NUMBER)
        return 0;
    if (f->number == 1)
        c->request_id = f->value;
    if (f->number == 3)
        c->steps[0].id = f->value;
    return f->number == 2 ? set_step_type(c, 0, f->value) : 0;
}

static int take_v2(const struct field *f, struct raft_change *c)
{
    if (f->type == FIELD_NUMBER && f->number == 1) {
        if (f->value > RAFT_JOINT_EXPLICIT)
            return -EINVAL;
        c->transition = (enum raft_transition)f->value;
    }
    if (f->type == FIELD_BYTES && f->number == 3)
        c->context = f->bytes;
    return f->type == FIELD_BYTES && f->number == 2 ? decode_step(f->bytes, c) : 0;
}

int raft_change_decode(struct slice data, bool v1, struct raft_change *ret)
{
    struct field f;

    *ret = (struct raft_change){.nsteps = v1};
    while (data.n) {
        int r = field_take(&data, &f);
        if (r == 0)
            r = v1 ? take_v1(&f, ret) : take_v2(&f, ret);
        if (r < 0)
            return r;
    }
    return 0;
}

static int encode_v1(const struct raft_change *c, struct buf *out)
{
    if (c->nsteps != 1 || c->transition != RAFT_AUTO)
        return -EINVAL;
    int r = field_put_number(out, 1, c->request_id);
    if (r == 0)
        r = field_put_number(out, 2, c->steps[0].type);
    if (r == 0)
        r = field_put_number(out, 3, c->steps[0].id);
    return r < 0 || !c->context.n ? r : field_put_bytes(out, 4, c->context);
}

int raft_change_encode(const struct raft_change *c, bool v1, struct buf *out)
{
    int r = 0;

    if (v1)
        return encode_v1(c, out);
    if (c->transition != RAFT_AUTO)
        r = field_put_number(out, 1, c->transition);
    for (size_t i = 0; r == 0 && i < c->nsteps; i++) {
        cleanup_buf struct buf step;
        buf_init(&step, 32); /* two tags, a type, ten bytes of id */
        r = field_put_number(&step, 1, c->steps[i].type);
        if (r == 0)
            r = field_put_number(&step, 2, c->steps[i].id);
        if (r == 0)
            r = field_put_bytes(out, 2, buf_slice(&step));
    }
    return r < 0 || !c->context.n ? r : field_put_bytes(out, 3, c->context);
}
