/* operator rekey: a new set of keys, by a quorum of the old ones, one key a call. */
#include "vault/cli/gotext.h"
#include "vault/cli/key_input.h"
#include "vault/cli/output.h"
#include "vault/cli/pgp_file.h"
#include "vault/cli/table.h"

/* "sys/rekey/init" and its like for -target and -verify; NULL after telling. */
static char *rekey_path(struct cli *c, const char *what)
{
    const char *target = c->f.target && *c->f.target ? c->f.target : "barrier";

    if (strcasecmp(target, "barrier") == 0)
        return cli_fmt(c, "sys/rekey/%s", what);
    if (strcasecmp(target, "recovery") == 0 || strcasecmp(target, "hsm") == 0)
        return strcmp(what, "backup") == 0 ? cli_fmt(c, "sys/rekey/recovery-key-backup")
                                           : cli_fmt(c, "sys/rekey-recovery-key/%s", what);
    cli_fail(c, 1, "Unknown target: %s", target);
    return NULL;
}

static const char *key_noun(const struct cli *c)
{
    const char *t = c->f.target;

    return t && *t && strcasecmp(t, "barrier") != 0 ? "Recovery" : "Unseal";
}

static void started_rows(struct table *t, struct cli *c, const struct json *s)
{
    int64_t progress = json_get_i64(s, "progress", 0), required = json_get_i64(s, "required", 0);

    table_pair(t, "Rekey Progress", "%" PRId64 "/%" PRId64 "%s", progress, required,
               progress == required ? " (verification in progress)" : "");
    key_pair_num(t, "New Shares", s, "n");
    key_pair_num(t, "New Threshold", s, "t");
    key_pair_bool(t, "Verification Required", s, "verification_required");
    key_pair_str(t, c, "Verification Nonce", s, "verification_nonce");
}

static int print_rekey(struct cli *c, const struct json *s, bool verify)
{
    static const char *const header[] = {"Key", "Value", NULL};
    const struct json *prints = json_get(s, "pgp_fingerprints");
    struct table t;

    if (c->format != CLI_TABLE)
        return output_data(c, s);
    table_init(&t, c, header, 2);
    if (verify) {
        key_pair_bool(&t, "Started", s, "started");
        key_pair_num(&t, "New Shares", s, "n");
        key_pair_num(&t, "New Threshold", s, "t");
        table_pair(&t, "Verification Nonce", "%s", cli_str(c, json_get_str(s, "nonce")));
        table_pair(&t, "Verification Progress", "%" PRId64 "/%" PRId64,
                   json_get_i64(s, "progress", 0), json_get_i64(s, "t", 0));
    } else {
        table_pair(&t, "Nonce", "%s", cli_str(c, json_get_str(s, "nonce")));
        key_pair_bool(&t, "Started", s, "started");
        if (json_get_bool(s, "started", false))
            started_rows(&t, c, s);
        if (prints && prints->first) {
            table_pair(&t, "PGP Fingerprints", "%s", go_text(c, prints));
            key_pair_bool(&t, "Backup", s, "backup");
        }
    }
    table_print(&t);
    return 0;
}

static int rekey_status(struct cli *c, bool verify)
{
    char *path = rekey_path(c, verify ? "verify" : "init");
    struct json *s;

    if (!path)
        return 1;
    int r = api_json(c, "GET", path, NULL, &s);
    return r < 0 ? api_fail(c, r, "Error reading rekey status") : print_rekey(c, s, verify);
}

/* With an auto seal, a rekey of the barrier takes recovery keys and gives out no shares. */
static bool replaces_only_root_key(struct cli *c)
{
    struct api_answer a;

    return strcmp(key_noun(c), "Unseal") == 0 &&
           api_call(c, &(struct api_call){"GET", "sys/seal-status", .aside = true}, &a) >= 0 &&
           json_get_bool(a.json, "recovery_seal", false);
}

static void warn_of_loss(struct cli *c)
{
    const char *noun = strcmp(key_noun(c), "Unseal") == 0 ? "unseal" : "recovery";

    if (c->format != CLI_TABLE || (c->f.pgp_keys && c->f.backup) || replaces_only_root_key(c))
        return;
    if (!c->f.pgp_keys)
        cli_warn(c, "%s\n",
                 go_wrap(c,
                         cli_fmt(c,
                                 "WARNING! If you lose the keys after they are returned, "
                                 "there is no recovery. Consider canceling this operation "
                                 "and re-initializing with the -pgp-keys flag to protect "
                                 "the returned %s keys along with -backup to allow recovery "
                                 "of the encrypted keys in case of emergency. You can "
                                 "delete the stored keys later using the -delete flag.",
                                 noun),
                         0));
    else
        cli_warn(c, "%s\n",
                 go_wrap(c,
                         cli_fmt(c,
                                 "WARNING! You are using PGP keys for encrypted the "
                                 "resulting %s keys, but you did not enable the option to "
                                 "backup the keys to Vault's core. If you lose the "
                                 "encrypted keys after they are returned, you will not be "
                                 "able to recover them. Consider canceling this operation "
                                 "and re-running with -backup to allow recovery of the "
                                 "encrypted unseal keys in case of emergency. You can "
                                 "delete the stored keys later using the -delete flag.",
                                 noun),
                         0));
}

static int rekey_init(struct cli *c)
{
    struct arena *a = &c->a;
    struct json *body = json_obj(a), *keys = pgp_file_list(c, c->f.pgp_keys), *s;
    char *path = rekey_path(c, "init");

    if (!keys || !path)
        return 1;
    json_set_cstr(body, "secret_shares", json_i64(a, c->f.key_shares));
    json_set_cstr(body, "secret_threshold", json_i64(a, c->f.key_threshold));
    json_set_cstr(body, "pgp_keys", keys->first ? keys : json_null(a));
    json_set_cstr(body, "backup", json_bool(a, c->f.backup));
    json_set_cstr(body, "require_verification", json_bool(a, c->f.verify));
    int r = api_json(c, "PUT", path, body, &s);
    if (r < 0)
        return api_fail(c, r, "Error initializing rekey");
    warn_of_loss(c);
    return s && s->first ? print_rekey(c, s, false) : rekey_status(c, false);
}

static int rekey_delete(struct cli *c, const char *what, const char *error, const char *done)
{
    char *path = rekey_path(c, what);
    struct json *body = c->f.nonce ? json_obj(&c->a) : NULL, *unused;

    if (!path)
        return 1;
    if (body) /* It says which attempt is meant. Vault cancels a recent one only with it. */
        json_set_cstr(body, "nonce", json_cstr(&c->a, c->f.nonce));
    int r = api_json(c, "DELETE", path, body, &unused);
    if (r < 0)
        return api_fail(c, r, "%s", error);
    cli_say(c, "%s", done);
    return 0;
}

static int rekey_retrieve(struct cli *c)
{
    char *path = rekey_path(c, "backup");
    struct json *answer;

    if (!path)
        return 1;
    int r = api_json(c, "GET", path, NULL, &answer);
    if (r < 0)
        return api_fail(c, r, "Error retrieving rekey stored keys");
    struct api_secret *s = secret_of(c, answer);
    return s ? output_secret(c, s) : 0;
}

static void print_new_keys(struct cli *c, const struct json *done)
{
    struct json *hex = json_get(done, "keys"), *b64 = json_get(done, "keys_base64");
    struct json *keys = b64 && hex && b64->n == hex->n ? b64 : hex;
    struct json *print = json_get(done, "pgp_fingerprints");
    int n = 0;

    print = print ? print->first : NULL;
    cli_say(c, "%s", "");
    json_each (it, keys) {
        n++;
        if (print)
            cli_say(c, "Key %d fingerprint: %s; value: %s", n, cli_str(c, print->text),
                    cli_str(c, it->text));
        else
            cli_say(c, "Key %d: %s", n, cli_str(c, it->text));
        print = print ? print->next : NULL;
    }
    cli_say(c, "\nOperation nonce: %s", cli_str(c, json_get_str(done, "nonce")));
}

/* The server warns if it cannot tell whether the new keys are in force. The command then fails, so
 * that no script discards the old ones. */
static int finish_unconfirmed(struct cli *c, const struct json *done)
{
    if (c->format == CLI_TABLE)
        print_new_keys(c, done);
    else
        (void)output_data(c, done);
    output_warnings(c, &(struct api_secret){.warnings = json_get(done, "warnings")});
    return 2;
}

static int rekey_finish(struct cli *c, const struct json *before, const struct json *done)
{
    int64_t n = json_get_i64(before, "n", 0), t = json_get_i64(before, "t", 0);
    const char *noun = strcmp(key_noun(c), "Unseal") == 0 ? "unseal" : "recovery";
    char *advice = cli_fmt(c,
                           " When Vault is re-sealed, restarted, or stopped, you must supply at "
                           "least %" PRId64 " of these keys to unseal it before it can start "
                           "servicing requests.",
                           t);

    if (c->format != CLI_TABLE)
        return output_data(c, done);
    if (strcmp(noun, "recovery") == 0) /* The seal unseals, and not these keys. */
        *advice = 0;
    print_new_keys(c, done);
    const struct json *keys = json_get(done, "keys");
    if (!keys || !keys->first) {
        cli_say(c, "\n%s",
                go_wrap(c,
                        "Vault has a new root key, which the seal protects. The recovery keys have "
                        "not changed; to replace them, add -target=recovery.",
                        0));
        return 0;
    }
    if (!json_get_bool(before, "verification_required", false)) {
        cli_say(c, "\n%s",
                go_wrap(c,
                        cli_fmt(c,
                                "Vault %s keys rekeyed with %" PRId64 " key shares and a key "
                                "threshold of %" PRId64 ". Please securely distribute the "
                                "key shares printed above.%s",
                                noun, n, t, advice),
                        0));
        return 0;
    }
    cli_say(c, "\n%s\n",
            go_wrap(c,
                    cli_fmt(c,
                            "Vault has created a new %s key, split into %" PRId64 " key "
                            "shares and a key threshold of %" PRId64 ". These will not be "
                            "active until after verification is complete. Please securely "
                            "distribute the key shares printed above.%s",
                            noun, n, t, advice),
                    0));
    cli_warn(c, "%s\n",
             go_wrap(c,
                     "Again, these key shares are _not_ valid until verification is performed. "
                     "Do not lose or discard your current key shares until after verification "
                     "is complete or you will be unable to unseal Vault. If you cancel the "
                     "rekey process or seal Vault before verification is complete the new "
                     "shares will be discarded and the current shares will remain valid.",
                     0));
    cli_warn(c, "The current verification status, including initial nonce, is shown below.\n");
    return rekey_status(c, true);
}

static int rekey_provide(struct cli *c, const char *arg)
{
    char *status_path = rekey_path(c, c->f.verify ? "verify" : "init");
    char *update_path = rekey_path(c, c->f.verify ? "verify" : "update");
    struct json *before, *after;
    struct key_input in;

    if (!status_path || !update_path)
        return 1;
    int r = api_json(c, "GET", status_path, NULL, &before);
    if (r < 0)
        return api_fail(c, r, "Error getting rekey status");
    if (!json_get_bool(before, "started", false))
        return cli_fail(c, 1, "%s",
                        go_wrap(c,
                                "No rekey is in progress. Start a rekey process by running "
                                "\"vault operator rekey -init\".",
                                0));
    char *nonce = cli_str(c, json_get_str(before, "nonce"));
    const char *noun = !*arg && replaces_only_root_key(c) ? "Recovery" : key_noun(c);
    r = key_input_read(c, arg, "Rekey operation nonce", nonce, noun, &in);
    if (r)
        return r;
    r = api_json(c, "PUT", update_path, key_input_body(c, &in), &after);
    if (r < 0)
        return api_fail(c, r, "Error posting unseal key");
    if (!json_get_bool(after, "complete", false))
        return rekey_status(c, c->f.verify);
    const struct json *warnings = json_get(after, "warnings");
    if (warnings && warnings->first)
        return finish_unconfirmed(c, after);
    if (!c->f.verify)
        return rekey_finish(c, before, after);
    cli_say(c, "%s",
            go_wrap(c,
                    "Rekey verification successful. The rekey operation is complete "
                    "and the new keys are now active.",
                    0));
    return 0;
}

static int cmd_rekey(struct cli *c, int argc, char **argv)
{
    if (c->f.backup_delete || c->f.delete_backup)
        return rekey_delete(c, "backup", "Error deleting rekey stored keys",
                            "Success! Delete stored keys (if they existed)");
    if (c->f.backup_retrieve || c->f.retrieve)
        return rekey_retrieve(c);
    if (c->f.cancel)
        return rekey_delete(c, c->f.verify ? "verify" : "init", "Error canceling rekey",
                            "Success! Canceled rekeying (if it was started)");
    if (c->f.init)
        return rekey_init(c);
    return c->f.status ? rekey_status(c, c->f.verify) : rekey_provide(c, argc ? argv[0] : "");
}

static const struct opt rows[] = {
    CLI_HTTP_ROWS,
    CLI_FORMAT_ROWS,
    KEY_ROWS,
    OPT_I64("key-shares", F(key_shares), .letter = 'n', .def = "5", .help = "New keys to make"),
    OPT_I64("key-threshold", F(key_threshold), .letter = 't', .def = "3",
            .help = "How many of them unseal"),
    OPT_STR("target", F(target), .def = "barrier", .help = "barrier or recovery"),
    OPT_BOOL("verify", F(verify),
             .help = "With -init: the new keys must be shown to be kept; "
                     "else: about that verification"),
    OPT_LIST("pgp-keys", F(pgp_keys), .arg = "FILES", .help = "Public PGP keys, one a new key"),
    OPT_BOOL("backup", F(backup), .help = "Keep the encrypted keys on the server"),
    OPT_BOOL("backup-delete", F(backup_delete), .help = "Delete those"),
    OPT_BOOL("backup-retrieve", F(backup_retrieve), .help = "Show those"),
    OPT_BOOL("delete", F(delete_backup), .hidden = true, .help = "2016's -backup-delete"),
    OPT_BOOL("retrieve", F(retrieve), .hidden = true, .help = "2016's -backup-retrieve"),
    OPT_END};

const struct cli_command rekey_commands[] = {
    {"operator rekey", "[options] [KEY]", "Generates new unseal keys",
     "      $ vault operator rekey -init -key-shares=15 -key-threshold=9\n"
     "      $ vault operator rekey    # each holder; asks for the key\n",
     0, 1, 0, rows, cmd_rekey},
    {"operator rotate-keys", "[options] [KEY]", "OpenBao's name for rekey", NULL, 0, 1, 0, rows,
     cmd_rekey},
    {"rekey", "[options] [KEY]", "Generates new unseal keys", NULL, 0, 1, CLI_OLD, rows, cmd_rekey},
    {0},
};
