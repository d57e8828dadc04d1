/* flanneld: gives each host a subnet for its pods, and connects the subnets of all hosts. */
#include "base/log.h"
#include "flannel/daemon.h"

#define EXIT_USAGE 2

int main(int argc, char **argv)
{
    struct options options = {0};
    struct err e = {0};
    int r = options_parse(&options, argc, argv, &e), status = r < 0 ? EXIT_USAGE : 0;

    if (r == 0) {
        log_setup(options.verbosity ? LOG_DEBUG : LOG_INFO, LOG_KV, STDERR_FILENO);
        r = daemon_run(&options, &e);
        status = r < 0;
    }
    if (r < 0)
        fprintf(stderr, "flanneld: %s\n", e.msg);
    options_deinit(&options);
    return status;
}
