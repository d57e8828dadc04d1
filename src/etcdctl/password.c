#include "etcdctl/password.h"

#include <signal.h>
#include <termios.h>

#include "base/util.h"
#include "etcdctl/ctl.h"

#define LINE_BYTES 4096 /* a terminal's line */

static struct termios with_echo;

static void restore_and_end(int number)
{
    tcsetattr(STDIN_FILENO, TCSANOW, &with_echo);
    signal(number, SIG_DFL);
    raise(number);
}

/* Byte by byte: what follows the line is the command's (a value, a transaction). *ret_whole, which
 * may be NULL, says whether a newline ended it. */
static char *read_line(bool *ret_whole)
{
    char line[LINE_BYTES], c = 0;
    size_t n = 0;

    while (read(STDIN_FILENO, &c, 1) == 1 && c != '\n')
        if (n < sizeof line - 1)
            line[n++] = c;
    if (ret_whole)
        *ret_whole = c == '\n';
    n -= n && line[n - 1] == '\r';
    line[n] = 0;
    char *copy = xstrdup(line);
    explicit_bzero(line, n);
    return copy;
}

/* The echo is off before the question shows, and on again also after Ctrl-C. */
char *password_ask(const char *question)
{
    static const int endings[] = {SIGINT, SIGQUIT, SIGTERM};
    struct sigaction before[ARRAY_LEN(endings)];
    bool terminal = tcgetattr(STDIN_FILENO, &with_echo) == 0;
    struct termios quiet = with_echo;

    quiet.c_lflag &= ~(tcflag_t)ECHO;
    for (size_t i = 0; terminal && i < ARRAY_LEN(endings); i++)
        sigaction(endings[i], &(struct sigaction){.sa_handler = restore_and_end}, &before[i]);
    if (terminal)
        tcsetattr(STDIN_FILENO, TCSANOW, &quiet);
    fputs(question, stdout);
    fflush(stdout);
    char *answer = read_line(NULL);
    if (terminal)
        tcsetattr(STDIN_FILENO, TCSANOW, &with_echo);
    for (size_t i = 0; terminal && i < ARRAY_LEN(endings); i++)
        sigaction(endings[i], &before[i], NULL);
    fputc('\n', stdout);
    return answer;
}

void password_settle(char **io_user, char **io_password)
{
    if (!*io_user || !**io_user) {
        free(take_ptr(io_user));
        free(take_ptr(io_password));
        return;
    }
    if (*io_password && **io_password)
        return;
    char *colon = strchr(*io_user, ':');
    free(*io_password);
    *io_password = colon ? xstrdup(colon + 1) : password_ask("Password: ");
    if (colon)
        *colon = 0;
}

int password_ask_new(const char *user, char **ret)
{
    cleanup_free char *first = xasprintf("Password of %s: ", user);
    cleanup_free char *second = xasprintf("Type password of %s again for confirmation: ", user);
    cleanup_free char *password = password_ask(first);

    if (!*password)
        return ctl_error(CTL_BAD_ARGS, "empty password");
    cleanup_free char *again = password_ask(second);
    if (strcmp(password, again) != 0)
        return ctl_error(CTL_BAD_ARGS, "given passwords are different");
    *ret = take_ptr(&password);
    return CTL_OK;
}

int password_read(bool may_be_blank, char **ret)
{
    bool whole;
    cleanup_free char *line = read_line(&whole);
    char *word = line + strspn(line, " \t");

    word[strcspn(word, " \t")] = 0;
    if (!*word && !(may_be_blank && whole))
        return ctl_error(CTL_BAD_ARGS, "empty password");
    *ret = xstrdup(word);
    return CTL_OK;
}
