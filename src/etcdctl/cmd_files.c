/*
 * What 3.5's etcdctl still does to files (snapshot status and restore, defrag --data-dir), and 3.6
 * leaves to etcdutl: handed to the etcdutl beside this program, so that both ways of typing it
 * work.
 */
#include <limits.h>

#include "base/beside.h"
#include "base/process.h"
#include "etcdctl/ctl.h"

struct restore_flags {
    struct ctl_flags g;
    char *data_dir, *wal_dir, *name;
    char *initial_cluster, *initial_cluster_token, *initial_advertise_peer_urls;
    char *bump_revision, *initial_memory_map_size;
    bool mark_compacted, skip_hash_check;
};

/* Text, whatever etcdutl makes of it: what is wrong with a value is for it to say. */
#define R struct restore_flags
static const struct opt restore_rows[] = {
    OPT_STR("data-dir", R, data_dir, .help = "data directory to make"),
    OPT_STR("wal-dir", R, wal_dir, .help = "directory of its log, when kept elsewhere"),
    OPT_STR("name", R, name, .help = "name of the member"),
    OPT_STR("initial-cluster", R, initial_cluster, .help = "the member, as NAME=URL"),
    OPT_STR("initial-cluster-token", R, initial_cluster_token, .help = "token of the new cluster"),
    OPT_STR("initial-advertise-peer-urls", R, initial_advertise_peer_urls,
            .help = "peer URLs of the member"),
    OPT_STR("bump-revision", R, bump_revision, .arg = "N",
            .help = "how much to raise the revision (without flags: by 1000000000); 0: the exact "
                    "store with its history"),
    OPT_BOOL("mark-compacted", R, mark_compacted,
             .help = "the revisions before count as compacted; with --bump-revision"),
    OPT_BOOL("skip-hash-check", R, skip_hash_check,
             .help = "take a snapshot without or with another sum (a copied data file)"),
    OPT_STR("initial-memory-map-size", R, initial_memory_map_size, .hidden = true),
    OPT_END};
#undef R

static int cannot_run(const char *path, int error)
{
    return ctl_error(CTL_BAD_FEATURE, "this works on a file, which etcdutl does: run %s: %s",
                     path ? path : "etcdutl", strerror(error));
}

int ctl_ask_etcdutl(const char *const *words, struct buf *out)
{
    cleanup_free char *path = beside_program("etcdutl");
    const struct process_conf conf = {.path = path,
                                      .argv = words,
                                      .inherit_stdin = true,
                                      .output = PROCESS_CAPTURE_STDOUT,
                                      .inherit_fds = true};
    const struct process_limits limits = {.timeout_ns = PROCESS_NO_TIMEOUT};
    struct process_result result;

    if (!path)
        return cannot_run(path, errno);
    int r = process_run(&conf, &limits, out, &result, NULL);
    if (r < 0)
        return cannot_run(path, -r);
    return result.truncated ? cannot_run(path, ENOBUFS) : process_exit_code(result.status);
}

static char *flag_text(const struct opt *row, const struct ctl_flags *flags)
{
    const char *at = (const char *)flags + row->offset;

    if (row->type == OPT_TYPE_BOOL)
        return xasprintf("--%s=%s", row->name, *(const bool *)at ? "true" : "false");
    assert(row->type == OPT_TYPE_STR);
    return xasprintf("--%s=%s", row->name, *(char *const *)at);
}

int ctl_run_etcdutl(const struct ctl *ctl, const char *const *words, const struct opt *rows,
                    int argc, char **argv)
{
    cleanup_free char *path = beside_program("etcdutl");
    cleanup_free char **line = xcalloc(OPT_ROWS_MAX + (size_t)argc, sizeof *line);
    size_t n = 0;

    line[n++] = xstrdup("etcdutl");
    for (size_t i = 0; words[i]; i++)
        line[n++] = xstrdup(words[i]);
    if (opt_given(ctl->set, "write-out"))
        line[n++] = xasprintf("--write-out=%s", ctl->flags->write_out);
    for (const struct opt *row = rows; row && row->type != OPT_TYPE_END; row++)
        if (opt_given(ctl->set, row->name))
            line[n++] = flag_text(row, ctl->flags);
    line[n++] = xstrdup("--");
    for (int i = 0; i < argc; i++)
        line[n++] = xstrdup(argv[i]);
    if (path)
        execv(path, line);
    int code = cannot_run(path, errno);
    while (n > 0)
        free(line[--n]);
    return code;
}

static int run_status(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    static const char *const words[] = {"snapshot", "status", NULL};

    return ctl_run_etcdutl(ctl, words, NULL, argc, argv);
}

static int run_restore(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    static const char *const words[] = {"snapshot", "restore", NULL};

    return ctl_run_etcdutl(ctl, words, restore_rows, argc, argv);
}

const struct command commands_files[] = {
    {"snapshot status", "<filename>", "Hash, revision, keys and bytes of a snapshot (by etcdutl)",
     NULL, NULL, 0, run_status, true},
    {"snapshot restore", "<filename> [increment...]",
     "Makes a data directory from a snapshot (by etcdutl)",
     "$ etcdctl snapshot restore backup.db --data-dir restored.etcd\n", restore_rows,
     sizeof(struct restore_flags), run_restore, true},
    {.name = NULL}};
