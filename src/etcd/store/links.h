/*
 * links: how the versions of one key hang together, so that an old revision is found in about
 * log(versions) steps while a put looks up one older record at most.
 *
 * Each version links to the one before and to a jump further back; jumps follow Myers' skew-binary
 * lists (An applicative random-access stack, 1983): when the newest version's jump and the jump of
 * that are equally long, the next version jumps over both, else to the newest.
 *
 *     version   0  1  2  3  4  5  6  7
 *     jumps to     0  1  0  3  4  3  0
 *
 * Any earlier version is a correct jump, so a list whose old end was compacted away just goes on.
 */
#ifndef ETCD_LINKS_H
#define ETCD_LINKS_H

#include "etcd/store/index.h"

/* The links of a new version of a key whose newest version is old (NULL: none): into rec's prev and
 * jump, and into entry's jumps. 0 or ERR_DATA_DAMAGED. */
int links_extend(const struct table_reader *r, const struct index_entry *old,
                 struct history_record *rec, struct index_entry *entry);

/* The same without looking anything up, for who meets all versions of a key in order: the links
 * from the newest version, then from where that leads, and so on. Begins zeroed. */
#define LINKS_SPINE_MAX 64 /* distances about double along it */
struct links_spine {
    struct rev newest;
    struct rev_link jump[LINKS_SPINE_MAX];
    unsigned n;
};
static inline void links_spine_clear(struct links_spine *s)
{
    s->newest = REV_NONE;
    s->n = 0;
}
/* rec, which has its revision, becomes the newest version: sets its prev and jump. */
void links_follow(struct links_spine *s, struct history_record *rec);
/* An entry's jumps are the first two. */
static inline struct rev_link links_at(const struct links_spine *s, unsigned i)
{
    return i < s->n ? s->jump[i] : (struct rev_link){0};
}

/* The version that stood at main revision rev (not below the compacted one): the newest at or below
 * it. 0 (maybe a tombstone), ERR_KEY_NOT_FOUND, ERR_DATA_DAMAGED. */
int links_find(const struct table_reader *r, struct slice key, const struct index_entry *newest,
               int64_t rev, struct history_record *ret);
/* The record of a version that must be there, and be the key's. 0 or ERR_DATA_DAMAGED. */
int links_load(const struct table_reader *r, struct slice key, struct rev rev,
               struct history_record *ret);

/* Notes the uncached pages that links_extend would read. */
void links_probe(const struct table_reader *r, const struct index_entry *old);

#endif
