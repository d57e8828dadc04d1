#include "vault/core/place.h"

#include "vault/core/outside.h"
#include "vault/core/vault.h"

static int place(struct request *rq, enum pool_lane lane)
{
    if (rq->moves)
        return REQ_ELSEWHERE;
    if (!rq->job || rq->job->lane >= lane)
        return 0;
    rq->moves = true;
    rq->slow = lane == POOL_SLOW;
    return REQ_ELSEWHERE;
}

int place_long(struct request *rq)
{
    return place(rq, POOL_LONG);
}

int place_slow(struct request *rq)
{
    return place(rq, POOL_SLOW);
}

int place_for_bytes(struct request *rq, size_t n)
{
    return n > PLACE_LONG_BYTES ? place_long(rq) : 0;
}

void place_wait(const struct vault *v, bool begin)
{
    if (v->conf.on_wait)
        v->conf.on_wait(v->conf.wait_ctx, begin);
}

static void resume(void *job)
{
    pool_resume(job);
}

enum pool_next place_move(struct request *rq)
{
    if (rq->commit.pending) {
        write_priority_set(rq->commit.priority);
        store_commit_async(rq->root.txn, resume, rq->job);
        write_priority_set(WRITE_DATA);
        return POOL_ASIDE;
    }
    rq->moves = false;
    if (outside_line_up(rq))
        return POOL_ASIDE;
    return rq->slow ? POOL_RUN_SLOW : POOL_RUN_LONG;
}
