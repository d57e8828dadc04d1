/*
 * Shell completion: bash runs `vault` with the line so far in COMP_LINE and takes what it prints.
 * Commands and flags come from the table; paths from the server, when it answers.
 */
#include <fcntl.h>
#include <sys/stat.h>

#include "base/out_file.h"
#include "vault/cli/api.h"
#include "vault/cli/output.h"
#include "vault/cli/prompt.h"

#define COMPLETE_WORDS_MAX 256

static void offer(struct cli *c, const char *candidate, const char *typed)
{
    if (strncmp(candidate, typed, strlen(typed)) == 0)
        cli_say(c, "%s", candidate);
}

/* The next word of every command whose name begins with the n words. */
static void offer_commands(struct cli *c, int n, char **words, const char *typed)
{
    char *front = cli_fmt(c, "%s", "");
    const char *last = "";

    for (int i = 0; i < n; i++)
        front = cli_fmt(c, "%s%s ", front, words[i]);
    for (const struct cli_command *row = cli_next(NULL); row; row = cli_next(row)) {
        if ((row->flags & CLI_OLD) || strncmp(row->name, front, strlen(front)) != 0)
            continue;
        const char *rest = row->name + strlen(front);
        char *word = cli_str(c, slice_of(rest, strcspn(rest, " ")));
        if (strcmp(word, last) != 0)
            offer(c, word, typed);
        last = word;
    }
}

static void offer_flags(struct cli *c, const struct cli_command *cmd, const char *typed)
{
    const char *dashes = typed[1] == '-' ? "--" : "-";

    for (const struct opt *row = cmd->rows; row && row->type != OPT_TYPE_END; row++)
        if (!row->hidden)
            offer(c, cli_fmt(c, "%s%s", dashes, row->name), typed);
}

static void offer_mounts(struct cli *c, const char *typed)
{
    struct api_secret *s = NULL;

    if (api_read(c, "sys/internal/ui/mounts", NULL, &s) < 0 || !s)
        return;
    json_each (it, json_get(s->data, "secret"))
        offer(c, cli_str(c, it->key), typed);
}

/* What lies beside the last, unfinished part of a path; kv version 2 lists under metadata/. */
static void offer_paths(struct cli *c, bool kv, const char *typed)
{
    const char *slash = strrchr(typed, '/');

    if (!slash) {
        offer_mounts(c, typed);
        return;
    }
    char *dir = cli_str(c, slice_of(typed, (size_t)(slash - typed) + 1)), *ask = dir;
    struct api_secret *s = NULL;
    const char *mount_end = strchr(dir, '/') + 1;
    if (kv)
        ask = cli_fmt(c, "%.*smetadata/%s", (int)(mount_end - dir), dir, mount_end);
    int r = api_list(c, ask, &s);
    if ((r < 0 || !s) && kv)
        r = api_list(c, dir, &s);
    if (r < 0)
        return;
    json_each (it, output_keys(s))
        offer(c, cli_fmt(c, "%s%s", dir, cli_str(c, it->text)), typed);
}

static int split(struct cli *c, const char *line, char **words)
{
    int n = 0;

    while (n < COMPLETE_WORDS_MAX - 1) {
        line += strspn(line, " ");
        size_t len = strcspn(line, " ");
        words[n++] = cli_str(c, slice_of(line, len)); /* the last one may be empty: begun */
        if (!line[len])
            return n;
        line += len;
    }
    return n;
}

int cli_complete(struct cli *c, const char *line)
{
    char *words[COMPLETE_WORDS_MAX];
    int n = split(c, line, words), used;

    if (n < 2)
        return 0;
    const char *typed = words[n - 1];
    const struct cli_command *cmd = cli_find(n - 2, words + 1, &used);
    if (!cmd || used == n - 2)
        offer_commands(c, n - 2, words + 1, typed);
    if (!cmd)
        return 0;
    if (typed[0] == '-')
        offer_flags(c, cmd, typed);
    else if ((cmd->flags & CLI_PATH_ARG) && !strchr(typed, '='))
        offer_paths(c, strncmp(cmd->name, "kv", 2) == 0, typed);
    return 0;
}

#define RC_MARK " # vault completion\n"

/* The file without our line. */
static void drop_marked(struct cli *c, struct slice was, struct buf *out)
{
    char *text = cli_str(c, was);

    for (char *p = text; *p;) {
        size_t n = strcspn(p, "\n");
        n += p[n] == '\n';
        if (!memmem(p, n, RC_MARK, strlen(RC_MARK)))
            buf_append(out, p, n);
        p += n;
    }
}

static int write_file(const char *path, struct slice text)
{
    struct stat was;

    return out_file_write(path, text, stat(path, &was) == 0 ? was.st_mode & 0777 : 0644, NULL);
}

int cli_autocomplete_install(struct cli *c, const char *program, bool install)
{
    const char *home = getenv("HOME");
    char *path = cli_fmt(c, "%s/.bashrc", home ? home : "");
    cleanup_free char *behind = realpath(path, NULL); /* a link stays a link */
    char self[4096];
    ssize_t n = readlink("/proc/self/exe", self, sizeof self - 1);
    struct slice was = SLICE_EMPTY;
    cleanup_buf struct buf b = {0};

    if (!home || !*home)
        return cli_fail(c, 1, "Error executing CLI: HOME is not set: no .bashrc to change");
    if (access(path, F_OK) == 0 && prompt_read(c, path, &was, NULL) < 0)
        return cli_fail(c, 1, "Error executing CLI: %s cannot be read", path);
    path = behind ? behind : path;
    buf_init(&b, PROMPT_MAX * 2);
    drop_marked(c, was, &b);
    if (install) {
        if (b.n && b.p[b.n - 1] != '\n')
            buf_append_byte(&b, '\n');
        buf_printf(&b, "complete -o nospace -C '%.*s' vault" RC_MARK, n > 0 ? (int)n : 0,
                   n > 0 ? self : program);
    }
    int r = write_file(path, buf_slice(&b));
    return r < 0 ? cli_fail(c, 1, "Error executing CLI: write %s: %s", path, strerror(-r)) : 0;
}
