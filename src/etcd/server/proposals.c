#include "etcd/server/proposals.h"

void proposals_init(struct proposals *p, uint64_t member_id, uint64_t wall_ms)
{
    memset(p->slots, 0, sizeof p->slots);
    list_init(&p->waiting);
    list_init(&p->spare);
    p->n = 0;
    p->cost = (struct cost){0};
    p->last_id = member_id << 48 | (wall_ms & ((1ULL << 40) - 1)) << 8;
}

static void free_list(struct list *l)
{
    list_for_each (it, l)
        free(container_of(it, struct proposal, link));
    list_init(l);
}

void proposals_deinit(struct proposals *p)
{
    free_list(&p->waiting);
    free_list(&p->spare);
}

struct proposal *proposals_add(struct proposals *p, uint64_t id, uint64_t now_ns,
                               const struct cost *cost)
{
    struct proposal **slot = &p->slots[id % PROPOSAL_SLOTS], *x;

    if (list_empty(&p->spare)) {
        x = xmalloc(sizeof *x);
    } else {
        x = list_first(&p->spare, struct proposal, link);
        list_del(&x->link);
    }
    *x = (struct proposal){.id = id, .began_ns = now_ns, .next = *slot, .cost = *cost};
    *slot = x;
    list_add_tail(&p->waiting, &x->link);
    p->n++;
    p->cost.data_bytes += cost->data_bytes;
    p->cost.scratch_bytes += cost->scratch_bytes;
    return x;
}

struct proposal *proposals_find(const struct proposals *p, uint64_t id)
{
    struct proposal *x = p->slots[id % PROPOSAL_SLOTS];

    while (x && x->id != id)
        x = x->next;
    return x;
}

void proposals_end(struct proposals *p, struct proposal *x, int code,
                   const ProtobufCMessage *response)
{
    struct proposal **at = &p->slots[x->id % PROPOSAL_SLOTS];
    void (*done)(void *, int, const ProtobufCMessage *) = x->done;
    void *ctx = x->ctx;

    while (*at != x)
        at = &(*at)->next;
    *at = x->next;
    list_del(&x->link);
    list_add_head(&p->spare, &x->link);
    p->n--;
    p->cost.data_bytes -= x->cost.data_bytes;
    p->cost.scratch_bytes -= x->cost.scratch_bytes;
    if (done)
        done(ctx, code, response);
}
