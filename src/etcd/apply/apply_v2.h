/*
 * apply_v2: entries in the form of the v2 API, and the index of its tree.
 *
 * Upstream keeps members and the cluster's version in that tree, so each change of them counts as
 * one of its indexes. We keep them elsewhere and count all the same: a compare-and-swap by index
 * has to come out alike on every member, of whichever make.
 *
 * A store that has not counted from the beginning takes the index from the first write that one of
 * ours asks for (v2_request.since). If the asker knew all members to be ours, all take it, so it
 * need not have counted itself. Only then, too, is a directory updated in a cluster at version 3.5,
 * for upstream's 3.5 fails to do that.
 *
 * Removing a member advances the index by 2, and any other change of members or version by 1.
 */
#ifndef ETCD_APPLY_V2_H
#define ETCD_APPLY_V2_H

#include "etcd/apply/apply.h"
#include "etcd/v2/change.h"

/* Where upstream's lone member stands at its first write. Ours has decided no version by then. */
#define V2_FIRST_INDEX 3

/* io: with stats, if they are wanted; gets the results, in x->arena. x->cluster must be there. 0;
 * 1: we do not know the index (v2_state.counted), and nothing is changed; or a failure of the
 * store. */
int apply_v2(struct apply_ctx *x, const struct v2_request *r, struct v2_change *io);
/* A change of members that was judged good, in x->cluster and in the store. 0 or a failure of it.
 */
int apply_member_change(struct apply_ctx *x, const struct member_change *change);
/* For a store that all members of a new cluster begin with. */
int apply_v2_agree(struct mvcc *m);

#endif
