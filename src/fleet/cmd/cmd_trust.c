/* stead trust, and its subcommands sign and machines. */
#include "base/rfc3339.h"
#include "cli/text_table.h"
#include "fleet/cluster/registry.h"
#include "fleet/cmd/command.h"
#include "fleet/core/verdict.h"
#include "fleet/trust/policy_file.h"
#include "fleet/trust/signing_key.h"

#define SUBCOMMANDS                                                                                \
    "learn|admit|allow|collect|sign|check|apply|audit|acknowledge|machines|recovery-key"

static int run_unknown(struct fleet *f, const void *options, char **args, struct err *e)
{
    return err_say(e, ERR_USAGE, "expected " SUBCOMMANDS "; 'stead trust --help' has more");
}

const struct command command_trust = {
    "trust",
    "SUBCOMMAND",
    "A policy says which TPMs belong to the company, and what their machines may have booted. A "
    "fleet admits machines by it, and can require a TPM's quote for every certificate.\n\n"
    "subcommands:\n"
    "  learn         add this machine and what it has booted to a policy\n"
    "  admit         add a release that no machine has booted yet\n"
    "  allow         add an image, or a key that signs images or releases\n"
    "  collect       add what the fleet's machines will boot next\n"
    "  sign          sign a policy with the company's key\n"
    "  check         say whether this machine fits a policy, or why not\n"
    "  apply         give the fleet a signed policy\n"
    "  audit         verify the logs, and list what ran\n"
    "  acknowledge   add an audit's problems to a policy, so that it passes again\n"
    "  machines      list the fleet's machines with their attestations\n"
    "  recovery-key  print the key of an encrypted disk\n",
    .n_arguments = 1,
    .run = run_unknown,
    .anywhere = true,
};

struct sign_options {
    char *key;
};

static const struct opt sign_table[] = {
    OPT_STR("key", struct sign_options, key, .arg = "FILE|URI",
            .help = "the company's private key, P-256 or RSA 2048: a file in PEM, or the pkcs11: "
                    "URI of a key in a token"),
    OPT_END,
};

/* Checks only the policy's unsigned releases. A release that was signed before only gets a warning,
 * so that it never keeps a TPM from being removed. */
static int check_new_releases(const struct tpm_policy *p, struct err *e)
{
    for (size_t i = 0; i < p->n_releases; i++)
        if (!p->releases[i].signature.n && tpm_release_check_measured(&p->releases[i], e) < 0)
            return ERR_CONFIG;
    return 0;
}

static int run_sign(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct sign_options *o = options;
    cleanup_signing_key struct signing_key key = {0};
    struct tpm_policy policy = {0};

    if (!o->key)
        return err_say(e, ERR_USAGE, "expected --key with the company's private key");
    int r = policy_file_read(f, args[0], NULL, &policy, e) ?: check_new_releases(&policy, e);
    r = r ?: signing_key_open(f, o->key, &key, e);
    if (r != 0)
        return r;
    policy.serial++;
    r = policy_file_write(f, args[0], &policy, &key.signer, e);
    if (r == 0)
        policy_file_summarize(&policy);
    return r;
}

const struct command command_trust_sign = {
    "trust sign",
    "POLICY",
    "Raises the serial of the file POLICY by one, signs it in place, and prints what it allows. It "
    "needs no TPM, fleet or network. Read the file first: any machine that has had it could have "
    "added to it.\n",
    COMMAND_OPTIONS(sign_table, struct sign_options),
    .n_arguments = 1,
    .run = run_sign,
    .anywhere = true,
};

struct machines_options {
    bool json;
};

static const struct opt machines_table[] = {
    OPT_BOOL("json", struct machines_options, json, .help = "print the machines' records as JSON"),
    OPT_END,
};

static const char *time_cell(struct fleet *f, int64_t time_s)
{
    char text[RFC3339_CHARS];

    return time_s > 0 ? text_copy(&f->a, slice_of(text, rfc3339_write_seconds(time_s, text))) : "-";
}

/* The table has only accepted quotes, so a refused machine looks like any other there. */
static void print_failures(struct fleet *f)
{
    const struct tally tally = verdict_tally(&f->roster);

    roster_each (m, &f->roster) {
        const char *problem = verdict_problem(&f->a, &tally, m);
        if (*problem)
            printf("The %s %s is not attested now: %s\n", role_names[m->role], m->name,
                   text_printable(&f->a, problem));
    }
}

static void print_machines(struct fleet *f)
{
    static const char *const heads[] = {"NAME", "ROLE", "TPM", "SINCE", "LAST QUOTE", "RELEASE"};
    const struct settings_trust *trust = &f->roster.settings.trust;
    cleanup_free const char **cells = xcalloc(f->roster.n + 1, sizeof heads);
    size_t rows = 1;

    memcpy(cells, heads, sizeof heads);
    roster_each (m, &f->roster) {
        const char *const row[ARRAY_LEN(heads)] = {m->name,
                                                   role_names[m->role],
                                                   text_fmt(&f->a, "%.12s", m->tpm.ek ?: "-"),
                                                   time_cell(f, m->tpm.since_s),
                                                   time_cell(f, m->tpm.last_s),
                                                   text_printable(&f->a, m->tpm.release ?: "-")};
        memcpy(cells + rows++ * ARRAY_LEN(row), row, sizeof row);
    }
    text_columns_write(stdout, ARRAY_LEN(heads), cells, rows, "  ");
    if (trust->serial)
        printf("\nThe policy has the serial %" PRId64 ", and attestation is %s.\n", trust->serial,
               trust->required ? "required" : "optional");
    else
        puts("\nThe fleet has no policy.");
    print_failures(f);
}

static int run_machines(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct machines_options *o = options;
    const int r = fleet_load_member(f, ROLE_SERVER, e) ?: registry_refresh(f, NULL, e);
    struct arena *a = &f->a;

    if (r == 0 && o->json)
        puts(
            text_copy(a, json_text(a, json_get(roster_json(a, &f->roster, &f->self), "machines"))));
    else if (r == 0)
        print_machines(f);
    return r;
}

const struct command command_trust_machines = {
    "trust machines",
    .help = "Lists the fleet's machines with their TPMs, the times of their first and last "
            "recorded quotes, and the release of the last. A quote is recorded after a boot, for a "
            "new policy and for new certificates. Machines that fail the periodic quotes are named "
            "below the table. Type this on a server.\n",
    COMMAND_OPTIONS(machines_table, struct machines_options),
    .run = run_machines,
};
