#include "drill/report/outcome.h"

#include "base/util.h"

/* clang-format off */
static const struct outcome outcomes[] = {
    [FOUND_UNDO_FAILED]   = {"undo-failed",   EXIT_UNDO_FAILED, false, "A FAULT IS NOT UNDONE. Its error says why."},
    [FOUND_UNHEALTHY]     = {"unhealthy",     EXIT_NOT_PASSED,  false, "The steady state was not met beforehand, so the method was left out."},
    [FOUND_DEVIATED]      = {"deviated",      EXIT_NOT_PASSED,  false, "The steady state has deviated, which may show a weakness."},
    [FOUND_INTERRUPTED]   = {"interrupted",   EXIT_NOT_PASSED,  false, "The drill was interrupted."},
    [FOUND_NO_EFFECT]     = {"no-effect",     EXIT_NOT_PASSED,  false, "A fault was not seen to be in effect until its undo, so the drill has not passed."},
    [FOUND_ABORTED]       = {"aborted",       EXIT_NOT_PASSED,  false, "The drill was aborted."},
    [FOUND_FAILED]        = {"failed",        EXIT_NOT_PASSED,  false, "The drill has failed."},
    [FOUND_STEP_FAILED]   = {"step-failed",   EXIT_NOT_PASSED,  false, "A step of the checklist could not be done."},
    [FOUND_ACTION_FAILED] = {"action-failed", EXIT_NOT_PASSED,  false, "An action has failed, so the drill has not passed."},
    [FOUND_PROBE_FAILED]  = {"probe-failed",  EXIT_NOT_PASSED,  false, "A probe of the method or the rollbacks has not met its tolerance."},
    [FOUND_NOT_RECOVERED] = {"not-recovered", EXIT_NOT_PASSED,  false, "The steady state was not met after the undo and the rollbacks."},
    [FOUND_UNITS_DOWN]    = {"units-down",    EXIT_NOT_PASSED,  false, "Not all units that ran before a fault were found running after it."},
    [FOUND_DRY_RUN]       = {"dry-run",       EXIT_PASSED,      false, "The dry run has ended. Only a real run gives a verdict."},
    [FINDINGS]            = {"passed",        EXIT_PASSED,      true,  "The drill has passed."},
};
/* clang-format on */

const struct outcome *outcome_decide(const bool found[static FINDINGS])
{
    size_t i = 0;

    while (i < FINDINGS && !found[i])
        i++;
    return &outcomes[i];
}

const struct outcome *outcome_named(struct slice name)
{
    static const struct outcome unfinished = {
        "", EXIT_NOT_PASSED, false,
        "The journal ends before the drill did: it still runs, or its controller was killed."};

    for (size_t i = 0; i < ARRAY_LEN(outcomes); i++)
        if (slice_eq_str(name, outcomes[i].name))
            return &outcomes[i];
    return &unfinished;
}
