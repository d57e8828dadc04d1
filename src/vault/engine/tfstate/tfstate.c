#include "vault/engine/tfstate/tfstate.h"

#include "vault/core/mount.h"
#include "vault/engine/tfstate/blob.h"
#include "vault/engine/tfstate/history.h"
#include "vault/engine/tfstate/locks.h"
#include "vault/engine/tfstate/plan_record.h"
#include "vault/engine/tfstate/record.h"
#include "vault/engine/tfstate/rules.h"
#include "vault/engine/tfstate/states.h"
#include "vault/engine/tfstate/webhook.h"

static int tidy(struct request *rq)
{
    return blob_tidy(rq) ?: plan_tidy(rq);
}

static int count_mount(struct request *rq, struct tfstate_counts *counts)
{
    struct json *locks = NULL, *plans = NULL;
    int r = tf_record_all(rq, "lock", &locks) ?: tf_record_all(rq, "plan", &plans);

    if (r < 0)
        return r;
    counts->mounts++;
    counts->locks += locks->n;
    json_each (record, plans) {
        struct plan p;
        if (!slice_eq_str(json_get_str(record, "status"), "held"))
            continue;
        r = plan_from_record(rq, record, &p);
        if (r < 0)
            return r;
        counts->held_plans += p.status == PLAN_HELD;
    }
    return 0;
}

int tfstate_count(struct request *rq, struct tfstate_counts *ret)
{
    const struct view own = rq->view;
    const struct mounts *mounts;
    int r = mounts_get(&rq->root, &mounts);

    *ret = (struct tfstate_counts){0};
    for (size_t i = 0; r == 0 && i < mounts_count(mounts); i++) {
        const struct mount *m = mounts_nth(mounts, i);
        if (m->engine != &tfstate_engine)
            continue;
        rq->view = view_sub_slice(&rq->root, m->storage);
        r = count_mount(rq, ret);
    }
    rq->view = own;
    return r;
}

static const struct route *const more[] = {lock_routes,    plan_routes,    rules_routes,
                                           history_routes, webhook_routes, NULL};

const struct engine tfstate_engine = {
    .type = "terraform-state",
    .description = "States, locks and approved plans of OpenTofu and Terraform",
    .routes = state_routes,
    .more = more,
    .tick = tidy};
