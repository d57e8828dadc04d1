#include "fleet/core/steps.h"

unsigned steps_conditions(const struct settings *s, enum role role)
{
    return (role == ROLE_SERVER ? IF_SERVER : 0) |
           (settings_have_service(s, "flannel") ? IF_FLANNEL : 0) |
           (settings_have_kubernetes(s) ? IF_KUBERNETES : 0) |
           (s->kubernetes.addons ? IF_ADDONS : 0) | (s->storage == STORAGE_RAFT ? IF_RAFT : 0) |
           (s->trust.required ? IF_ATTESTED : 0);
}

bool rule_applies(const struct rule *rule, unsigned conditions)
{
    return (conditions & rule->needs) == rule->needs && !(conditions & rule->unless);
}

void steps_add(struct steps *steps, const struct rule *rules, unsigned conditions)
{
    for (const struct rule *rule = rules; rule->step; rule++) {
        assert(steps->n < STEPS_MAX);
        if (rule_applies(rule, conditions))
            steps->v[steps->n++] = rule->step;
    }
}
