#include "fleet/cmd/command.h"
#include "fleet/trust/next_boot.h"
#include "fleet/trust/policy_file.h"
#include "fleet/update/admission.h"
#include "fleet/update/release_source.h"

struct options {
    char *from, **keys, *db;
};

static const struct opt table[] = {
    OPT_STR("from", struct options, from, .arg = "DIR",
            .help = "a release that the policy has, such as the one that the machines run"),
    OPT_LIST("key", struct options, keys, .arg = "FILE,...",
             .help = "public keys or certificates that verify the releases; only --from, if the "
                     "policy lists release keys"),
    OPT_STR("db", struct options, db, .arg = "FILE",
            .help = "for a release with another key: the update that puts its certificate into the "
                    "firmware's db"),
    OPT_END,
};

static int read_release(struct fleet *f, const struct tpm_policy *p, char *const *key_files,
                        const char *dir, struct release *ret, struct err *e)
{
    struct release_keys keys = {0};

    /* A URL is refused, because a web server could respond with any release, and the policy's
     * signature would vouch for it. */
    if (release_source_is_url(dir))
        return err_say(e, ERR_USAGE,
                       "expected the directory that 'stead update build' has made, not a URL");
    int r = release_keys_choose(f, p, key_files, NULL, &keys, e);
    r = r ?: release_source_manifest(f, dir, &keys, ret, e);
    return r == ERR_NOT_TRUSTED ? err_wrap(e, r, "%s", dir) : r;
}

/* If the policy lists release keys, the next release needs one of them. The key of the last release
 * may have been withdrawn, so --key still counts for that one. */
static int read_releases(struct fleet *f, const struct options *o, const struct tpm_policy *p,
                         const char *dir, struct release *ret_last, struct release *ret_next,
                         struct err *e)
{
    static const struct tpm_policy no_policy;
    const int r = read_release(f, o->keys ? &no_policy : p, o->keys, o->from, ret_last, e);

    if (r == ERR_NOT_TRUSTED && !o->keys)
        return err_say(e, r, "%s; if its key has been withdrawn, give that as --key", e->msg);
    return r ?: read_release(f, p, p->n_release_keys ? NULL : o->keys, dir, ret_next, e);
}

/* Older manifests name no certificate. Then only the key that has signed the manifest can tell. */
static bool has_other_certificate(const struct release *last, const struct release *next)
{
    if (!next->certificate.n)
        return false;
    if (last->certificate.n)
        return !slice_eq(last->certificate, next->certificate);
    return *last->signer && *next->signer && strcmp(last->signer, next->signer) != 0;
}

/* Gives the digest by which the firmware measures the next release's entry of db, or NULL if that
 * is the last release's. The entry names an owner beside the certificate, so only db can tell. */
static int find_authority(struct fleet *f, char *db, const struct release *last,
                          const struct release *next, const uint8_t **ret, struct err *e)
{
    uint8_t *digest = arena_alloc(&f->a, SHA256_BYTES);
    struct secure_boot_updates updates;

    assert(digest);
    *ret = db ? digest : NULL;
    if (!db && has_other_certificate(last, next))
        return err_say(e, ERR_USAGE,
                       "the release has another certificate than --from, which changes PCR 7: give "
                       "--db with the update that enrolls it, or with a copy of a machine's db");
    if (!db)
        return 0;
    if (!next->certificate.n)
        return err_say(
            e, ERR_CONFIG,
            "the release does not name its certificate: build it with this version of stead");
    const int r =
        next_boot_read_updates(f, (char *const[EFI_UPDATABLE]){[EFI_DB] = db}, false, &updates, e);
    if (r == 0 &&
        !secure_boot_authority_digest(&f->a, updates.lists[EFI_DB], next->certificate, digest))
        return err_say(e, ERR_CONFIG, "%s lacks the certificate of the release '%s'", db,
                       next->name);
    return r;
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    struct release last = {.signer = ""}, next = {.signer = ""};
    const uint8_t *authority = NULL;
    struct tpm_policy policy;

    if (!o->from)
        return err_say(e, ERR_USAGE, "expected --from with the directory of the present release");
    int r = policy_file_read(f, args[0], NULL, &policy, e);
    r = r ?: read_releases(f, o, &policy, args[1], &last, &next, e);
    r = r ?: find_authority(f, o->db, &last, &next, &authority, e);
    if (r != 0)
        return r;
    if (!o->keys && !policy.n_release_keys)
        fprintf(stderr, "Warning: without --key, nothing shows that the releases are as you have "
                        "built them.\n");
    const int added = admission_add(&f->a, &policy, &last, &next, authority, fleet_now_s(), e);
    r = added > 0 || (added == 0 && authority) ? policy_file_write(f, args[0], &policy, NULL, e)
                                               : added;
    if (r < 0)
        return r;
    if (added)
        printf("%s now lists the release '%s' for %d %s of machine. Sign it, and apply it.\n",
               args[0], next.name, added, added == 1 ? "model" : "models");
    else
        printf("%s lists the release '%s' already.\n", args[0], next.name);
    return 0;
}

const struct command command_trust_admit = {
    "trust admit",
    "POLICY RELEASE",
    "Adds a release that no machine has booted yet to the file POLICY. RELEASE is the directory "
    "that 'stead update build' has made. For each entry of the release --from, it computes the "
    "values that the same model of machine will have. It needs no TPM, fleet or network.\n",
    COMMAND_OPTIONS(table, struct options),
    .n_arguments = 2,
    .run = run,
    .anywhere = true,
};
