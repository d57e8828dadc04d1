#include "etcdctl/password.h"

#include "base/util.h"
#include "cli/ask.h"
#include "etcdctl/ctl.h"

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
    *io_password = colon ? xstrdup(colon + 1) : ask_secret("Password: ");
    if (colon)
        *colon = 0;
}

int password_ask_new(const char *user, char **ret)
{
    cleanup_free char *first = xasprintf("Password of %s: ", user);
    cleanup_free char *second = xasprintf("Type password of %s again for confirmation: ", user);
    cleanup_free char *password = ask_secret(first);

    if (!*password)
        return ctl_error(CTL_BAD_ARGS, "empty password");
    cleanup_free char *again = ask_secret(second);
    if (strcmp(password, again) != 0)
        return ctl_error(CTL_BAD_ARGS, "given passwords are different");
    *ret = take_ptr(&password);
    return CTL_OK;
}

int password_read(bool may_be_blank, char **ret)
{
    bool whole;
    cleanup_free char *line = ask_line(&whole);
    char *word = line + strspn(line, " \t");

    char *end = word + strcspn(word, " \t");

    if (end[strspn(end, " \t")])
        fputs("Warning: only the first word of the line is taken as the password\n", stderr);
    *end = 0;
    if (!*word && !(may_be_blank && whole))
        return ctl_error(CTL_BAD_ARGS, "empty password");
    *ret = xstrdup(word);
    return CTL_OK;
}
