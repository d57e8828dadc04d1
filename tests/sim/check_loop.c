/* The event loop of a member that serves never waits for a page of its backend. */
#include "life.h"

#include <link.h>
#include <unwind.h>

#include "etcd/apply/apply_v2.h"

#define FRAMES_MAX 40

/* The exceptions: a read is accepted while one of these functions is on the stack. */
#define BELOW(function) ((void (*)(void))(function))
static void (*const accepted[])(void) = {
    /* These read only pages that each tick touches, and fetches if the kernel has evicted them. */
    BELOW(db_txn), /* LMDB's two roots */
    BELOW(db_view_begin),
    BELOW(db_size_in_use), /* the free list, near the quota or on a full disk */
    BELOW(db_reserve),
    BELOW(db_reserve_with_copy),
    BELOW(server_v2_used_index), /* the v2 table */
    BELOW(server_v2_note_index),
    BELOW(server_v2_may_write),
    BELOW(server_v2_propose),
    /* After merges in the open transaction, a page may have another neighbour than was checked. */
    BELOW(db_del),
    BELOW(apply_member_change), /* Raft cannot go on before a change of members is applied. */
    /* Admission needs the old size for ignore_value. Once a member has missed any page, its
       handlers fetch that first. */
    BELOW(mvcc_record_bytes),
    /* A follower replaces and opens its store in one step, as at a start. */
    BELOW(server_install_step),
};

struct stack {
    uintptr_t frames[FRAMES_MAX];
    size_t n;
    bool accepted;
};

static _Unwind_Reason_Code add_frame(struct _Unwind_Context *frame, void *ctx)
{
    struct stack *s = ctx;

    for (size_t i = 0; i < ARRAY_LEN(accepted); i++)
        s->accepted |= _Unwind_GetRegionStart(frame) == (uintptr_t)accepted[i];
    s->frames[s->n++] = _Unwind_GetIP(frame);
    return s->accepted || s->n == FRAMES_MAX ? _URC_END_OF_STACK : _URC_NO_REASON;
}

static void print_stack(const struct stack *s)
{
    cleanup_buf struct buf command = {.max = 4096};

    buf_printf(&command, "addr2line -fips -e /proc/%d/exe", getpid());
    for (size_t i = 0; i < s->n; i++)
        buf_printf(&command, " %" PRIxPTR, s->frames[i] - 1 - (uintptr_t)_r_debug.r_map->l_addr);
    buf_append_str(&command, " | grep -v '^?' >&2");
    if (system(buf_cstr(&command)) != 0) /* NOLINT(cert-env33-c) */
        (void)fputs("a backtrace needs addr2line and a program with symbols\n", stderr);
}

void check_loop_read(struct node *n, size_t page)
{
    struct stack s = {.n = 0};

    _Unwind_Backtrace(add_frame, &s);
    n->life->counts->loop_reads++;
    if (s.accepted)
        return;
    print_stack(&s);
    life_fail(n->life, "the event loop of %s waits for page %zu of its backend", n->name, page);
}
