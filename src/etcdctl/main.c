#include "base/client_env.h"
#include "etcdctl/commands.h"
#include "etcdctl/discover.h"
#include "etcdctl/password.h"
#include "etcdctl/v2/ctl2.h"

/* The program: finds the command, reads its flags and the environment, runs it. */

#define COMMAND_ROWS_MAX 32 /* flags of one command; get has 14 */

const struct opt ctl_global_rows[] = {
    OPT_LIST("endpoints", struct ctl_flags, endpoints, .def = "127.0.0.1:2379", .lenient = true,
             .help = "gRPC endpoints"),
    OPT_DURATION("dial-timeout", struct ctl_flags, dial_timeout_ns, .def = "2s",
                 .help = "dial timeout for client connections"),
    OPT_DURATION("command-timeout", struct ctl_flags, command_timeout_ns, .def = "5s",
                 .help = "timeout for short running command (excluding dial timeout)"),
    OPT_DURATION("keepalive-time", struct ctl_flags, keepalive_time_ns, .def = "2s",
                 .help = "keepalive time for client connections; less than 10s counts as 10s"),
    OPT_DURATION("keepalive-timeout", struct ctl_flags, keepalive_timeout_ns, .def = "6s",
                 .help = "keepalive timeout for client connections"),
    OPT_STR("cacert", struct ctl_flags, cacert, .arg = "FILE",
            .help = "verify certificates of TLS-enabled secure servers using this CA bundle"),
    OPT_STR("cert", struct ctl_flags, cert, .arg = "FILE",
            .help = "identify secure client using this TLS certificate file"),
    OPT_STR("key", struct ctl_flags, key, .arg = "FILE",
            .help = "identify secure client using this TLS key file"),
    OPT_BOOL("insecure-transport", struct ctl_flags, insecure_transport, .def = "true",
             .help = "disable transport security for client connections"),
    OPT_BOOL("insecure-skip-tls-verify", struct ctl_flags, insecure_skip_tls_verify,
             .help = "skip server certificate verification (for testing only)"),
    OPT_STR("user", struct ctl_flags, user, .arg = "NAME[:PASSWORD]",
            .help = "user to log in as; without a password, it is asked for"),
    OPT_STR("password", struct ctl_flags, password,
            .help = "password of --user, which is then the name alone"),
    OPT_STR("auth-jwt-token", struct ctl_flags, token, .arg = "TOKEN",
            .help = "token to send instead of logging in; it overrides --user"),
    OPT_STR("discovery-srv", struct ctl_flags, discovery_srv, .letter = 'd', .arg = "DOMAIN",
            .help = "domain name to query for SRV records describing cluster endpoints"),
    OPT_STR("discovery-srv-name", struct ctl_flags, discovery_srv_name, .arg = "SUFFIX",
            .help = "service name to query when using DNS discovery"),
    OPT_BOOL("insecure-discovery", struct ctl_flags, insecure_discovery, .def = "true",
             .help = "accept insecure SRV records describing cluster endpoints"),
    OPT_STR("write-out", struct ctl_flags, write_out, .letter = 'w', .def = "simple",
            .arg = "FORMAT",
            .help = "set the output format (fields, json, protobuf, simple, table)"),
    OPT_BOOL("hex", struct ctl_flags, hex, .help = "print byte strings as hex encoded strings"),
    OPT_BOOL("debug", struct ctl_flags, debug, .help = "print the settings in use"),
    OPT_U64("max-request-bytes", struct ctl_flags, send_max, .unit = "bytes",
            .help = "largest request sent; 0: the server decides"),
    OPT_U64("max-recv-bytes", struct ctl_flags, recv_max, .unit = "bytes",
            .help = "largest response accepted; 0: 2 GiB"),
    OPT_END};

static int help(int argc, char **argv)
{
    int words;
    const struct command *c = command_find(argc, argv, &words);

    if (c)
        help_command(c, stdout);
    else if (argc > 0 && !command_is_group(argv[0]))
        return command_unknown(NULL, argv[0]);
    else
        help_group(argc > 0 ? argv[0] : NULL, stdout);
    return CTL_OK;
}

/* No command: a group alone shows its help, anything else is a mistake. */
static int no_command(int argc, char **argv, bool asked)
{
    if (argc == 0 || (asked && !command_is_group(argv[0]))) {
        help_group(NULL, stdout);
        return CTL_OK;
    }
    if (!command_is_group(argv[0]))
        return command_unknown(NULL, argv[0]);
    if (argc > 1 && argv[1][0] != '-')
        return command_unknown(argv[0], argv[1]);
    help_group(argv[0], stdout);
    return CTL_OK;
}

/*
 * Flags and environment of one command.
 */

struct invocation {
    const struct command *command;
    struct opt rows[ARRAY_LEN(ctl_global_rows) + COMMAND_ROWS_MAX];
    struct opt_set set;
    struct ctl_flags *flags; /* the command's struct */
    char **args;
    int nargs;
    bool help;
};

/* The command's own rows behind the global ones, in one table over one struct. */
static void make_rows(struct invocation *v)
{
    size_t n = ARRAY_LEN(ctl_global_rows) - 1;

    memcpy(v->rows, ctl_global_rows, n * sizeof *v->rows);
    for (const struct opt *row = v->command->rows; row && row->type != OPT_TYPE_END; row++) {
        assert(n + 1 < ARRAY_LEN(v->rows));
        v->rows[n++] = *row;
    }
    v->rows[n] = (struct opt)OPT_END;
}

/* Only global flags have variables: the rows of the command are left out of the set it is read
 * with. */
static int read_environment(struct invocation *v, struct err *e)
{
    struct opt_set set = v->set;

    set.rows = ctl_global_rows;
    int r = opt_parse_env(&set, environ, true, e);
    memcpy(v->set.source, set.source, ARRAY_LEN(ctl_global_rows) - 1);
    return r;
}

static void warn_unknown_variables(const struct opt_set *set)
{
    static const char *const known[] = {
        "ETCDCTL_API=", "ETCDCTL_WATCH_KEY=", "ETCDCTL_WATCH_RANGE_END="};
    struct opt_set globals = *set;
    const char *variable;
    size_t at = 0;

    globals.rows = ctl_global_rows;
    while ((variable = opt_env_unknown(&globals, environ, &at))) {
        bool fine = false;
        for (size_t i = 0; i < ARRAY_LEN(known); i++)
            fine = fine || strncmp(variable, known[i], strlen(known[i])) == 0 ||
                   strncmp(variable, known[i], strlen(variable)) == 0;
        if (!fine)
            fprintf(stderr, "warning: unrecognized environment variable %s\n", variable);
    }
}

static void trim_endpoints(char **endpoints)
{
    for (char **at = endpoints; at && *at; at++) {
        const struct slice bare = slice_trim(slice_str(*at), " \t\r\n");
        memmove(*at, bare.p, bare.n);
        (*at)[bare.n] = 0;
    }
}

/* Endpoints that DNS names are not the file's, and get nothing of it. */
static int find_servers(struct invocation *v)
{
    struct ctl_flags *f = v->flags;
    char **const before = f->endpoints;
    const struct client_env_given given = {
        .service = CLIENT_ENV_ETCD,
        .addresses = opt_given(&v->set, "endpoints") ? (const char *const *)f->endpoints : NULL,
        .ca = client_env_is_set(f->cacert),
        .cert = client_env_is_set(f->cert) || client_env_is_set(f->key),
        .unverified = f->insecure_skip_tls_verify,
        .login = client_env_is_set(f->user) || client_env_is_set(f->token),
    };
    struct err e;

    if (client_env_is_set(f->discovery_srv))
        return ctl_discover(f);
    if (opt_given(&v->set, "endpoints") && !(f->endpoints && f->endpoints[0]))
        return CTL_OK; /* An empty list is a mistake, and must not stand for the fleet. */
    if (client_env_fill(&given, &f->endpoints, &f->cacert, &f->cert, &f->key, &e) < 0)
        return ctl_error(CTL_ERROR, "%s", e.msg);
    f->endpoints_of_file = f->endpoints != before;
    return CTL_OK;
}

static int run(struct invocation *v, char **exec)
{
    struct ctl ctl = {.flags = v->flags, .set = &v->set, .exec = exec};

    ctl.out = (struct out){
        .format = out_format_find(v->flags->write_out), .f = stdout, .hex = v->flags->hex};
    if (!ctl.out.format)
        return ctl_error(CTL_BAD_FEATURE, "unsupported output format");
    if (v->flags->debug)
        for (char **at = v->flags->endpoints; at && *at; at++)
            fprintf(stderr, "ETCDCTL_ENDPOINTS=%s\n", *at);
    int code = v->command->run(&ctl, v->flags, v->nargs, v->args);
    client_free(ctl.client);
    if (fflush(stdout) != 0 && code == CTL_OK)
        code = ctl_error(CTL_IO, "write the output: %s", strerror(errno));
    return code;
}

/* argv: the program's name and everything but the words of the command's name. */
static int invoke(const struct command *c, int argc, char **argv)
{
    struct invocation v = {.command = c};
    int behind = argc;
    char **exec = NULL;
    struct err e;
    int code;

    for (int i = 1; i < argc && !exec; i++)
        if (strcmp(argv[i], "--") == 0) {
            exec = argv + i + 1;
            behind = i;
        }
    make_rows(&v);
    v.flags = xcalloc(1, MAX(c->flags_size, sizeof *v.flags));
    v.args = xcalloc((size_t)argc + 1, sizeof *v.args);
    opt_init(&v.set, v.rows, v.flags, "ETCDCTL_");
    int r = opt_parse_args(&v.set, argc, argv, false, v.args, &v.nargs, &v.help, &e);
    assert(r < 0 || v.nargs >= argc - behind - 1);
    if (r == 0 && !v.help)
        r = read_environment(&v, &e);
    if (r < 0) {
        code = ctl_error(CTL_ERROR, "%s\nRun 'etcdctl %s --help' for usage.", e.msg, c->name);
    } else if (v.help) {
        help_command(c, stdout);
        code = CTL_OK;
    } else {
        warn_unknown_variables(&v.set);
        trim_endpoints(v.flags->endpoints);
        v.flags->dial_timeout_given = opt_given(&v.set, "dial-timeout");
        if (!c->local && !(v.flags->token && *v.flags->token))
            password_settle(&v.flags->user, &v.flags->password);
        code = c->local ? CTL_OK : find_servers(&v);
        if (code == CTL_OK)
            code = run(&v, exec);
    }
    opt_free(&v.set);
    free(v.flags);
    free(v.args);
    return code;
}

/* Whether a flag takes the next word as its value. The command is not known yet, so as in upstream
 * its own flags count as taking one unless it is attached: --prefix=true, --rev 3. The exception
 * is --cluster, which upstream gives to the whole group: "endpoint --cluster health". */
static bool takes_next_word(const char *flag)
{
    const char *name = flag + 1 + (flag[1] == '-');

    if (strchr(name, '=') || strcmp(name, "help") == 0 || strcmp(name, "h") == 0 ||
        strcmp(name, "cluster") == 0)
        return false;
    for (const struct opt *row = ctl_global_rows; row->type != OPT_TYPE_END; row++)
        if (strcmp(row->name, name) == 0)
            return row->type != OPT_TYPE_BOOL;
    return flag[1] == '-' || !name[1];
}

/* The words that may name a command ("help", a group, a command), and where they stand in argv. */
struct name_words {
    char *words[3];
    int at[3];
    int n;
};

static struct name_words find_name_words(int argc, char **argv)
{
    struct name_words w = {0};
    bool flags_ended = false;

    for (int i = 1; i < argc && w.n < (int)ARRAY_LEN(w.words); i++) {
        if (flags_ended || argv[i][0] != '-' || !argv[i][1]) {
            w.words[w.n] = argv[i];
            w.at[w.n++] = i;
        } else if (strcmp(argv[i], "--") == 0) {
            flags_ended = true;
        } else {
            i += takes_next_word(argv[i]);
        }
    }
    return w;
}

/* A mistake in the flags may be why no command was found, so it is told first. */
static int explain_no_command(int argc, char **argv, struct name_words *w)
{
    struct ctl_flags scratch = {0};
    struct opt_set globals;
    struct err e;
    cleanup_free char **words = xcalloc((size_t)argc + 1, sizeof *words);
    int nwords = 0;
    bool asked = false;
    /* A group has no flags of its own, and an unknown one may have taken the command as a value. */
    const bool only_group = w->n == 1 && command_is_group(w->words[0]);

    opt_init(&globals, ctl_global_rows, &scratch, NULL);
    int r = opt_parse_args(&globals, argc, argv, !only_group, words, &nwords, &asked, &e);
    opt_free(&globals);
    if (r < 0)
        return ctl_error(CTL_ERROR, "%s\nRun 'etcdctl --help' for usage.", e.msg);
    return no_command(w->n, w->words, asked);
}

/* Flags may stand before, between and after the words of the command's name. */
static int main_v3(int argc, char **argv)
{
    struct name_words w = find_name_words(argc, argv);
    bool help_asked = w.n > 0 && strcmp(w.words[0], "help") == 0;
    int used = 0;

    command_complete(w.n - help_asked, w.words + help_asked);
    if (help_asked)
        return help(w.n - 1, w.words + 1);
    const struct command *c = command_find(w.n, w.words, &used);
    if (!c)
        return explain_no_command(argc, argv, &w);
    while (used--) {
        const int at = w.at[used];
        memmove(argv + at, argv + at + 1, (size_t)(argc-- - at) * sizeof *argv); /* with the NULL */
    }
    return invoke(c, argc, argv);
}

int main(int argc, char **argv)
{
    const char *api = getenv("ETCDCTL_API") ?: "";

    if (strcmp(api, "2") == 0 || (!*api && ctl2_is_meant(argc, argv)))
        return ctl2_main(argc, argv, *api);
    if (*api && strcmp(api, "3") != 0)
        return ctl_error(CTL_BAD_FEATURE, "ETCDCTL_API=%s: only 2 and 3 are supported", api);
    return main_v3(argc, argv);
}
