#include "vault/engine/tfstate/plan_record.h"

#include "vault/engine/tfstate/blob.h"
#include "vault/engine/tfstate/history.h"
#include "vault/engine/tfstate/record.h"
#include "vault/engine/tfstate/rules.h"
#include "vault/engine/tfstate/rules_check.h"

/* After its expiry a plan can be looked at for a week. The audit log is the lasting record. */
#define KEPT_S (7 * 86400)

static const struct {
    const char *name, *text;
} statuses[] = {
    [PLAN_HELD] = {"held", "waits for approval"},
    [PLAN_PASSED] = {"passed", "has passed the rules, and needs no approval"},
    [PLAN_APPROVED] = {"approved", "has been approved"},
    [PLAN_REJECTED] = {"rejected", "has been rejected"},
    [PLAN_APPLYING] = {"applying", "is being applied"},
    [PLAN_USED] = {"used", "has been used for an apply already"},
    [PLAN_INTERRUPTED] = {"interrupted", "has been used for an apply that was interrupted"},
    [PLAN_EXPIRED] = {"expired", "has expired"},
    [PLAN_STALE] = {"stale", "is stale, because the state has changed since it was made"},
};

const char *plan_status_text(enum plan_status status)
{
    return statuses[status].text;
}

static void set_status(struct request *rq, struct plan *p, enum plan_status status)
{
    p->status = status;
    json_set_cstr(p->record, "status", json_cstr(rq->arena, statuses[status].name));
}

/* Returns 1, 0, or the storage's error. A list asks this for every open plan, and a history is far
 * larger than a plan's record, so it is read into memory that is freed at once. */
static int is_stale(const struct request *rq, const struct json *record)
{
    struct request reader = *rq;
    struct history h = {0};
    struct arena scratch;

    arena_init(&scratch, REQUEST_ARENA_BYTES);
    reader.arena = reader.view.arena = &scratch;
    int r = history_load(&reader, json_get_str(record, "state"), &h);
    /* The numbers begin anew after all versions were deleted, so the content is compared too. */
    if (r == 0)
        r = h.current != json_get_i64(record, "state_version", -1) ||
            !slice_eq(json_get_str(history_find(&h, h.current), "sha256"),
                      json_get_str(record, "state_sha256"));
    arena_deinit(&scratch);
    return r;
}

int plan_from_record(struct request *rq, struct json *record, struct plan *ret)
{
    size_t i = 0;

    while (!slice_eq_str(json_get_str(record, "status"), statuses[i].name))
        if (++i == ARRAY_LEN(statuses))
            return ERR_DATA_DAMAGED;
    *ret = (struct plan){json_get_str(record, "id"), (enum plan_status)i, record};
    if (!plan_is_open(ret))
        return 0;
    if (tf_record_time_passed(rq, record, "expires", 0)) {
        set_status(rq, ret, PLAN_EXPIRED);
        return 0;
    }
    const int r = is_stale(rq, record);
    if (r > 0)
        set_status(rq, ret, PLAN_STALE);
    return MIN(r, 0);
}

int plan_load(struct request *rq, struct slice id, struct plan *ret)
{
    struct json *record;

    return tf_record_get(rq, "plan", id, &record) ?: plan_from_record(rq, record, ret);
}

int plan_save(struct request *rq, struct plan *p, enum plan_status status)
{
    assert(status != PLAN_EXPIRED && status != PLAN_STALE);
    set_status(rq, p, status);
    return tf_record_put(rq, "plan", p->id, p->record);
}

int plan_delete(struct request *rq, const struct plan *p)
{
    return blob_delete(rq, json_get_str(p->record, "blob")) ?: tf_record_delete(rq, "plan", p->id);
}

int plan_read_summary(struct request *rq, const struct plan *p, struct slice *ret)
{
    return blob_read(rq, json_get_str(p->record, "blob"),
                     json_get_i64(p->record, "summary_bytes", 0), ret);
}

int plan_check_rules(struct request *rq, struct slice state, const struct json *summary,
                     struct json **ret_reasons)
{
    struct json *rules;
    const int r = rules_find(rq, state, &rules);

    if (r != 0)
        return r;
    *ret_reasons = rules ? rules_check(rq->arena, rules, summary) : json_arr(rq->arena);
    return arena_failed(rq->arena) ? -ENOMEM : 0;
}

/* The rules may have become stricter since the plan passed them. */
static int check_again(struct request *rq, struct plan *p)
{
    struct json *summary, *reasons;
    struct slice text;
    int r = plan_read_summary(rq, p, &text) ?: json_parse_exact(rq->arena, text, &summary, NULL);

    if (r == 0)
        r = plan_check_rules(rq, json_get_str(p->record, "state"), summary, &reasons);
    if (r != 0 || !reasons->n)
        return r;
    json_set_cstr(p->record, "reasons", reasons);
    return plan_save(rq, p, PLAN_HELD);
}

int plan_begin_apply(struct request *rq, struct slice id, const char **ret_refusal)
{
    struct plan p = {0};
    int r = plan_load(rq, id, &p);

    *ret_refusal = NULL;
    if (r == -ENOENT) {
        *ret_refusal = "This state has no such plan. 'stead plan list' shows the plans.";
        return 0;
    }
    if (r == 0 && p.status == PLAN_PASSED)
        r = check_again(rq, &p);
    if (r < 0)
        return r;
    if (p.status == PLAN_PASSED || p.status == PLAN_APPROVED) {
        json_set_cstr(p.record, "applied_by", caller_record(rq));
        json_set_cstr(p.record, "applied", tf_record_now(rq));
        return plan_save(rq, &p, PLAN_APPLYING);
    }
    const struct slice refusal =
        p.status == PLAN_HELD
            ? arena_fmt(rq->arena, "The plan %s. Ask somebody else to run 'stead approve %.*s'.",
                        plan_status_text(p.status), SLICE_ARG(id))
            : arena_fmt(rq->arena, "The plan %s. 'stead plan' makes a new one.",
                        plan_status_text(p.status));
    *ret_refusal = (const char *)refusal.p;
    return refusal.n ? 0 : -ENOMEM;
}

int plan_end_apply(struct request *rq, struct slice id, enum plan_status status)
{
    struct plan p = {0};
    const int r = plan_load(rq, id, &p);

    /* A lock must not outlive its plan for want of the record. */
    return r == -ENOENT ? 0 : r ?: plan_save(rq, &p, status);
}

int plan_tidy(struct request *rq)
{
    struct json *records;
    int r = tf_record_all(rq, "plan", &records);

    json_each (record, records) {
        struct plan p = {0};
        if (r < 0 || !tf_record_time_passed(rq, record, "expires", KEPT_S))
            continue;
        r = plan_load(rq, record->key, &p);
        if (r == 0 && p.status != PLAN_APPLYING)
            r = plan_delete(rq, &p);
    }
    return r;
}
