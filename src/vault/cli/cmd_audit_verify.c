/* audit verify: reads a chained audit log and tells what was done to it. Needs no server. */
#include "base/hex.h"
#include "auditlog/chain.h"
#include "vault/cli/cli.h"
#include "vault/cli/prompt.h"

/* The chain key from "@FILE" or "-": hexadecimal, as sys/audit-chain-key prints it. Never from the
 * command line itself, which others on the machine can read. 0, or 1 after telling. */
static int read_key(struct cli *c, uint8_t key[CHAIN_KEY_BYTES], struct slice *ret)
{
    const char *from = c->f.key;
    struct slice text;
    struct err e = {0};

    *ret = SLICE_EMPTY;
    if (!from || !*from)
        return 0;
    if (from[0] != '@' && strcmp(from, "-") != 0)
        return cli_fail(c, 1,
                        "-key: expected @FILE or - for stdin: a key on the command line is "
                        "seen by others");
    if (prompt_read_value(c, from[0] == '@' ? from + 1 : from, &text, &e) < 0)
        return cli_fail(c, 1, "-key: %s", e.msg);
    while (text.n && strchr(" \t\r\n", text.p[text.n - 1]))
        text.n--;
    if (text.n != 2 * CHAIN_KEY_BYTES || hex_decode(text, key) < 0)
        return cli_fail(c, 1, "-key: expected %d hexadecimal digits, found %zu characters",
                        2 * CHAIN_KEY_BYTES, text.n);
    *ret = slice_of(key, CHAIN_KEY_BYTES);
    return 0;
}

/* 0 no fault, 2 faults (told), 1 not readable (told). */
static int check_file(struct cli *c, const char *path, struct slice key,
                      struct chain_report *report)
{
    struct err e = {0};
    char text[256];
    FILE *f = fopen(path, "re");

    if (!f)
        return cli_fail(c, 1, "%s: %s", path, strerror(errno));
    report->nfaults = 0;
    int r = audit_chain_verify(f, key, report, &e);
    fclose(f);
    if (r < 0)
        return cli_fail(c, 1, "%s: %s", path, e.msg);
    for (uint64_t i = 0; i < report->nfaults && i < CHAIN_FAULTS_KEPT; i++)
        cli_fail(c, 2, "%s: %s", path, chain_fault_text(&report->faults[i], text, sizeof text));
    if (report->nfaults > CHAIN_FAULTS_KEPT)
        cli_fail(c, 2, "%s: and %" PRIu64 " more", path, report->nfaults - CHAIN_FAULTS_KEPT);
    return r ? 2 : 0;
}

static void print_summary(struct cli *c, const struct chain_report *report, bool macs)
{
    char hash[2 * SHA256_BYTES + 1] = "";

    hex_encode(report->head.hash, SHA256_BYTES, hash);
    cli_say(c, "Success! %" PRIu64 " entries, %" PRIu64 " to %" PRIu64 ", are %s.", report->chained,
            report->first_seq, report->head.seq,
            macs ? "unchanged"
                 : "consistent; only -key detects a log that was rewritten as a whole");
    if (report->first_seq > 1)
        cli_say(c, "Entries before %" PRIu64 " are not in these files.", report->first_seq);
    if (report->unchained)
        cli_say(c, "%" PRIu64 " lines stand before the chain began: nothing protects them.",
                report->unchained);
    cli_say(c, "Last hash: %.*s (compare with: vault read sys/audit-chain/PATH)",
            (int)(2 * SHA256_BYTES), hash);
}

static int cmd_verify(struct cli *c, int argc, char **argv)
{
    uint8_t key[CHAIN_KEY_BYTES];
    struct chain_report report = {0};
    struct slice macs;
    int worst = read_key(c, key, &macs);

    if (worst)
        return worst;
    for (int i = 0; i < argc && worst != 1; i++) {
        int r = check_file(c, argv[i], macs, &report);
        worst = r ? r : worst;
    }
    explicit_bzero(key, sizeof key);
    if (worst)
        return worst;
    if (!report.chained)
        return cli_fail(c, 2, "no chained entry: the device was not enabled with chain=true");
    print_summary(c, &report, macs.n > 0);
    return 0;
}

static const struct opt rows[] = {
    OPT_STR("key", F(key), .arg = "@FILE",
            .help = "Check the macs too, by the chain key in this file; -: from stdin"),
    OPT_END};

const struct cli_command audit_verify_commands[] = {
    {"audit verify", "[options] FILE...", "Finds changes in an audit log enabled with chain=true",
     "  Several files are one rotated log, the oldest first. Works without a server.\n"
     "  Exit codes: 0 intact, 1 a file cannot be read, 2 lines were changed, removed or moved.\n\n"
     "      $ vault audit verify /var/log/vault-audit.log\n"
     "      $ vault audit verify -key=@chain.key audit.log.1 audit.log\n",
     1, CLI_ARGS_ANY, 0, rows, cmd_verify},
    {0},
};
