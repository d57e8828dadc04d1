/*
 * log_terms: the term of every entry of the log, also of those that only the disk still has, so
 * that finding the place where two logs agree needs no disk. Terms only go up, so the log is a few
 * runs of entries of one term each.
 *
 * Invariants: runs[0] is the entry the log begins behind (0 of term 0 in a new one); first and term
 * both ascend.
 */
#ifndef RAFT_LOG_TERMS_H
#define RAFT_LOG_TERMS_H

#include "base/util.h"

struct term_run {
    uint64_t first, term;
};
struct log_terms {
    struct term_run *runs;
    size_t n, cap;
    uint64_t last;
};

/* The log begins behind index; term 0: not known. */
void log_terms_init(struct log_terms *t, uint64_t index, uint64_t term);
void log_terms_deinit(struct log_terms *t);

/* The entry behind the last one. */
void log_terms_append(struct log_terms *t, uint64_t term);
/* Forgets what stands behind index. */
void log_terms_cut(struct log_terms *t, uint64_t index);
/* The log begins behind index from now on, at most at its end. */
void log_terms_begin(struct log_terms *t, uint64_t index);

static inline uint64_t log_terms_first(const struct log_terms *t)
{
    return t->runs[0].first;
}
/* The term of the entry at index; 0 when that is not known. */
uint64_t log_terms_at(const struct log_terms *t, uint64_t index);
/* The last entry up to index whose term is not above term, or the last one before the log's begin:
 * where another log, which has that term at index, may agree with this one (etcd-io/raft:
 * findConflictByTerm). */
uint64_t log_terms_agree(const struct log_terms *t, uint64_t index, uint64_t term);

#endif
