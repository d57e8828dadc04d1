/* The agent's attestations. They have a thread of their own, so that no round waits for the TPM. */
#include "fleet/agent_internal.h"

#include "fleet/ca.h"
#include "fleet/reconcile.h"

/* A machine that is refused leaves its TPM to others most of the time. */
#define PAUSE_MIN_MS UINT64_C(500)
#define PAUSE_MAX_MS UINT64_C(30000)

struct attest_job {
    struct work work;
    struct agent *agent;
    bool anyway; /* The agent or the policy is new, so it attests even if nothing is due. */
    struct err problem;
};

static void run(struct work *work, size_t thread)
{
    struct attest_job *job = container_of(work, struct attest_job, work);
    cleanup_fleet struct fleet f;
    struct json *none = NULL;
    struct err e = {0};

    fleet_init(&f);
    int r = fleet_load(&f, &e);
    if (r == 0 && f.stage != STAGE_NONE && f.stage != STAGE_LEAVING) {
        r = reconcile_certificates(&f, &e);
        if (r == 0 && job->anyway)
            r = ca_sign_anywhere(&f, json_obj(&f.a), &none, &e);
    }
    /* As ERR_SEALED, it would make this agent refuse requests throughout the pause. */
    if (r < 0)
        err_say(&job->problem, fleet_is_transient(r) ? ERR_UNAVAILABLE : r, "%s", e.msg);
}

static void done(struct work *work)
{
    cleanup_free struct attest_job *job = container_of(work, struct attest_job, work);
    struct attester *at = &job->agent->attester;

    /* The end of a round makes the problem known. */
    if (at->problem.code != job->problem.code)
        agent_hurry(job->agent);
    at->running = false;
    at->problem = job->problem;
    at->ended_ms = uv_now(&job->agent->loop);
    at->pause_ms = at->problem.code ? MIN(2 * at->pause_ms + PAUSE_MIN_MS, PAUSE_MAX_MS) : 0;
    if (!at->problem.code)
        at->passed_serial = at->tried_serial;
}

void agent_attest(struct agent *agent)
{
    const struct settings_trust *trust = &agent->view.roster.settings.trust;
    struct attester *at = &agent->attester;

    if (!trust->required)
        at->problem = (struct err){0};
    if (trust->serial != at->tried_serial)
        at->pause_ms = 0;
    if (!trust->required || at->running || uv_now(&agent->loop) < at->ended_ms + at->pause_ms)
        return;
    if (!at->queue && work_queue_new(&agent->loop, 1, &at->queue, &at->problem) < 0)
        return;
    struct attest_job *job = xmalloc(sizeof *job);
    *job = (struct attest_job){{run, done}, agent, trust->serial != at->passed_serial};
    at->tried_serial = trust->serial;
    at->running = true;
    work_queue_add(at->queue, &job->work);
}
