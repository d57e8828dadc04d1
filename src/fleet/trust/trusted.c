#include "fleet/trust/trusted.h"

#include "base/file.h"
#include "fleet/client/unit.h"
#include "fleet/core/level.h"
#include "fleet/status/report.h"
#include "fleet/trust/prover.h"
#include "fleet/trust/trust.h"

#define SEALED_KEY_FILE "/var/lib/stead-vault/tpm-seal"
#define DROP_IN_DIR     "/etc/systemd/system/stead-vault.service.d"
#define DROP_IN_NAME    "fleet-tpm.conf"
#define RKT_DIR         "/etc/rkt"
#define RKT_LINK_NAME   "trust-policy"

/* Returns a field of the policy that needs LEVEL_POLICY_FIELDS, or NULL. Releases 0.3 and 0.4
 * refuse a policy with a field that they do not know, and would then refuse every machine. */
static const char *find_new_field(const struct tpm_policy *p)
{
    if (p->n_release_keys)
        return "release_keys";
    if (p->n_pcr7_changes)
        return "pcr7_changes";
    if (p->n_new_firmware)
        return "new_firmware";
    if (p->n_acknowledged)
        return "acknowledged";
    return NULL;
}

int trusted_check_policy(const struct settings *s, const struct tpm_policy *p, struct err *e)
{
    const char *new_field = find_new_field(p);

    if (new_field && s->level < LEVEL_POLICY_FIELDS)
        return err_say(e, ERR_CONFIG,
                       "the policy has \"%s\", which earlier releases of stead cannot read: raise "
                       "the fleet's level with 'stead upgrade' first",
                       new_field);
    if (s->trusted && (!p->required || !p->serial))
        return err_say(
            e, ERR_CONFIG,
            "a trusted fleet needs a policy with \"required\": true, and a serial above 0");
    if (!s->trusted && p->n_images)
        return err_say(e, ERR_CONFIG,
                       "the policy lists images, which only a fleet founded with 'stead init "
                       "--trusted' enforces: remove them");
    return 0;
}

int trusted_check_machine(struct fleet *f, struct err *e)
{
    const struct settings *s = &f->roster.settings;
    struct claim claim;

    if (!s->trusted)
        return 0;
    if (prover_claim(f, NULL, &claim, e) < 0 || attestation_check_disk(s, &claim, e) < 0)
        return ERR_CONFIG;
    return 0;
}

int trusted_check_founder(struct fleet *f, const struct tpm_policy *p, struct err *e)
{
    struct claim claim;

    if (!f->roster.settings.trusted)
        return 0;
    int r = trusted_check_machine(f, e) ?: trust_verify_self(f, SUBJECT_JOIN, &claim, e);
    r = r ?: trust_decide_by(f, p, &claim, true, &f->self, e);
    return r == ERR_PERMISSION_DENIED ? err_wrap(e, r, "this machine does not fit the policy") : r;
}

bool trusted_servers_unseal(struct fleet *f)
{
    size_t n = 0;

    if (!f->roster.settings.trusted)
        return false;
    const struct report *reports = report_gather(f, ROLE_SERVER, &n);
    for (const struct report *r = reports; r < reports + n; r++)
        if (!r->content->present || r->content->unreadable || r->content->vault.seal_fails ||
            r->content->vault.mode == VAULT_IS_SEALED)
            return false;
    return true;
}

const char *trusted_seal_settings(struct fleet *f)
{
    if (!f->roster.settings.trusted)
        return "";
    return text_fmt(&f->a,
                    "seal \"tpm\" {\n"
                    "  device     = \"%s\"\n"
                    "  policy     = \"" TPM_POLICY_FILE "\"\n"
                    "  policy_key = \"" TPM_POLICY_KEY_FILE "\"\n"
                    "  key_file   = \"" SEALED_KEY_FILE "\"\n"
                    "}\n",
                    prover_device());
}

static int make_link(struct fleet *f, const char *dir, const char *name, const char *target,
                     struct err *e)
{
    const char *path = text_fmt(&f->a, "%s/%s", dir, name);
    char old[PATH_MAX];
    const ssize_t n = readlink(path, old, sizeof old);

    if (n > 0 && slice_eq_str(slice_of(old, (size_t)n), target))
        return 0;
    int r = file_make_dirs(AT_FDCWD, dir, 0755);
    r = r ?: symlink(target, path) < 0 ? -errno : file_sync_parent(AT_FDCWD, path);
    return r < 0 ? err_set(e, r, "link %s to %s", path, target) : 0;
}

/* vault's first unsealing binds its root key to the company's key. That needs only the key's file
 * and no policy, which a restored server gets only later. */
int trusted_write_seal_files(struct fleet *f, struct err *e)
{
    if (!f->roster.settings.trusted)
        return 0;
    const int r = trust_write_key(f, e)
                      ?: make_link(f, DROP_IN_DIR, DROP_IN_NAME,
                                   "/usr/share/stead/systemd/vault-tpm.conf", e);
    f->units_changed = true;
    return r ?: unit_reload(f, e);
}

/* Removes vault's TPM seal from a server that leaves. The data stays, but from then on only the
 * unseal keys open it. */
int trusted_remove_seal_files(struct fleet *f, struct err *e)
{
    if (!f->roster.settings.trusted)
        return 0;
    return fleet_remove_file(SEALED_KEY_FILE, e)
               ?: fleet_remove_file(DROP_IN_DIR "/" DROP_IN_NAME, e);
}

int trusted_write_policy_files(struct fleet *f, struct err *e)
{
    const int r = make_link(f, RKT_DIR, RKT_LINK_NAME, TPM_POLICY_DIR, e);

    /* A repair must not wait for the servers, so on a member the agent fetches the policy later. */
    return r < 0 || f->stage == STAGE_MEMBER ? r : trust_mirror(f, e);
}

int trusted_remove_policy_files(struct fleet *f, struct err *e)
{
    return fleet_remove_file(RKT_DIR "/" RKT_LINK_NAME, e);
}
