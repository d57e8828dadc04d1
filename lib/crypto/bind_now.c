#include "crypto/bind_now.h"

#include <sys/prctl.h>
#include <unistd.h>

#include "base/util.h"

/* "PID NAME" of the process that has executed itself. No child that inherits this takes it for its
 * own, and there is no second time whatever became of LD_BIND_NOW. */
#define MARK       "STEAD_BIND_NOW"
#define NAME_BYTES 16 /* of a process's name, with its end */

static bool done(void)
{
    const char *mark = getenv(MARK);
    char *name;

    if (!mark || strtol(mark, &name, 10) != getpid() || *name != ' ')
        return false;
    (void)prctl(PR_SET_NAME, name + 1); /* it would be "exe" */
    unsetenv(MARK);
    unsetenv("LD_BIND_NOW");
    return true;
}

int bind_now(char **argv)
{
    const char *now = getenv("LD_BIND_NOW");
    char name[NAME_BYTES] = "", mark[NAME_BYTES + 32];

    if (done() || (now && *now))
        return 0;
    (void)prctl(PR_GET_NAME, name);
    snprintf(mark, sizeof mark, "%d %s", (int)getpid(), name);
    if (setenv(MARK, mark, 1) < 0 || setenv("LD_BIND_NOW", "1", 1) < 0)
        return -errno;
    /* The very file that runs, wherever its name leads by now. */
    execv("/proc/self/exe", argv);
    int r = -errno;
    unsetenv(MARK);
    unsetenv("LD_BIND_NOW");
    return r;
}
