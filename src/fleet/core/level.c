#include "fleet/core/level.h"

#include "base/version.h"

static const struct change {
    int64_t level;
    unsigned facts; /* The change concerns only fleets that have all of these level_fact bits. */
    const char *text;
} changes[] = {
    {LEVEL_CANARIES, 0,
     "The servers store secret/shared/stead-probe in vault. Each machine has to be allowed to read "
     "it, as the policy stead-machines does unless you have changed it."},
    {LEVEL_CANARIES, LEVEL_HAS_SKYDNS,
     "The servers store a TXT record for stead-probe.dns in skydns's domain."},
    {LEVEL_CANARIES, LEVEL_HAS_VULCAND,
     "'stead status' has the load balancers connect to the pods that their backends list, and is "
     "degraded if one cannot be reached."},
    {LEVEL_SUSPENDS_ONE, LEVEL_SUSPENDS,
     "A single machine that fails attestation is suspended also in a fleet of two or three."},
    {LEVEL_AUDIT_LEDGER, LEVEL_IS_TRUSTED,
     "Each machine erases the beginning of a large log of rkt once a server has copied it. Backups "
     "have the copies of the logs, which makes them larger."},
    {LEVEL_BACKUP_KEY, LEVEL_IS_TRUSTED,
     "No backup is copied off site or downloaded until you have set backup-key, as "
     "docs/guides/fleet-backups.md describes."},
    {1, 0, "apt refuses to go back to release 0.4 or earlier."},
};

const char *level_changes(struct arena *a, int64_t level, unsigned facts)
{
    const char *lines = "";

    for (const struct change *c = changes; c < changes + ARRAY_LEN(changes); c++)
        if (c->level > level && (c->facts & facts) == c->facts)
            lines = text_fmt(a, "%s  - %s\n", lines, c->text);
    return lines;
}

/* Only an equal release counts. The order of two versions says nothing, because a later commit may
 * be of another branch. */
const char *level_obstacle(struct arena *a, struct slice version, const char *own_version)
{
    if (slice_eq(stead_release_of(version), stead_release_of(slice_str(own_version))))
        return NULL;
    if (!version.n)
        return "reports no version";
    return text_fmt(a, "runs %s, not %s", text_ascii(a, version, STEAD_VERSION_MAX), own_version);
}
