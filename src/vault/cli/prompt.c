#include "vault/cli/prompt.h"

#include <fcntl.h>
#include <termios.h>

#include "base/buf.h"

#define LINE_MAX_BYTES 8192 /* a token, key or password */

/* Reads a line; Ctrl-C arrives as a byte, since signals are off while the echo is. */
static int read_line(char line[LINE_MAX_BYTES])
{
    size_t n = 0;
    char ch;

    while (n < LINE_MAX_BYTES - 1 && read(STDIN_FILENO, &ch, 1) == 1 && ch != '\n' && ch != '\r') {
        if (ch == 3)
            return -EINTR;
        if ((ch == 127 || ch == 8) && n)
            n--;
        else if (ch != 127 && ch != 8)
            line[n++] = ch;
    }
    line[n] = 0;
    return 0;
}

static char *trimmed(struct cli *c, char *line)
{
    line += strspn(line, " \t");
    size_t n = strlen(line);
    while (n && strchr(" \t", line[n - 1]))
        n--;
    return cli_str(c, slice_of(line, n));
}

int prompt_password(struct cli *c, const char *question, char **ret, struct err *e)
{
    struct termios was, quiet;
    char line[LINE_MAX_BYTES];

    if (tcgetattr(STDIN_FILENO, &was) < 0) {
        fprintf(c->out, "%s\n", question);
        fflush(c->out);
        return err_set(e, -ENOTTY, "file descriptor 0 is not a terminal");
    }
    quiet = was;
    quiet.c_lflag &= (tcflag_t) ~(ECHO | ICANON | ISIG);
    quiet.c_cc[VMIN] = 1;
    quiet.c_cc[VTIME] = 0;
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &quiet);
    /* Not before: what is typed on seeing it would be shown, and thrown away. */
    fputs(question, c->out);
    fflush(c->out);
    int r = read_line(line);
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &was);
    fputc('\n', c->out);
    if (r < 0)
        return err_set(e, r, "user canceled");
    *ret = cli_str(c, slice_str(line));
    explicit_bzero(line, sizeof line);
    return 0;
}

int prompt_hidden(struct cli *c, const char *question, char **ret, struct err *e)
{
    const int r = prompt_password(c, question, ret, e);

    if (r == 0)
        *ret = trimmed(c, *ret);
    return r;
}

static int read_all(int fd, struct buf *b)
{
    char chunk[16 * 1024];

    for (;;) {
        ssize_t n = read(fd, chunk, sizeof chunk);
        if (n < 0)
            return -errno;
        if (n == 0)
            return 0;
        if (buf_append(b, chunk, (size_t)n) < 0)
            return -EFBIG;
    }
}

int prompt_read(struct cli *c, const char *path, struct slice *ret, struct err *e)
{
    cleanup_buf struct buf b = {0};
    cleanup_close int opened = -1;
    int fd = STDIN_FILENO;

    buf_init(&b, PROMPT_MAX);
    if (strcmp(path, "-") != 0) {
        opened = fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd < 0)
            return err_set(e, -errno, "open '%s'", path);
    }
    int r = read_all(fd, &b);
    if (r < 0)
        return err_set(e, r, "read '%s'", path);
    *ret = slice_of(arena_dup(&c->a, b.p, b.n), b.n);
    return 0;
}

static bool is_blank(struct slice s)
{
    return !slice_trim(s, " \t\r\n").n;
}

int prompt_read_value(struct cli *c, const char *path, struct slice *ret, struct err *e)
{
    bool is_stdin = strcmp(path, "-") == 0;

    if (is_stdin && c->f.non_interactive)
        return err_set(e, ERR_USAGE, "stdin is not read with -non-interactive");
    int r = prompt_read(c, path, ret, e);
    if (r == 0 && is_blank(*ret))
        return err_set(e, ERR_USAGE, "%s%s%s is empty: nothing was sent", is_stdin ? "" : "'",
                       is_stdin ? "stdin" : path, is_stdin ? "" : "'");
    return r;
}
