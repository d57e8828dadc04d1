/*
 * api-service: the flags of the read-only API.
 */
#include "base/buf.h"
#include "rkt/api/server.h"
#include "rkt/cli/cli.h"
#include "rkt/cli/globals.h"

static const struct opt api_opts[] = {
    OPT_STR("listen", struct api_conf, listen, .arg = "HOST:PORT",
            .help = "the address to serve on; without it " API_DEFAULT_ADDRESS
                    ", or the sockets that systemd passes"),
    OPT_END,
};

static int run_api(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
{
    static const char *const checks[] = {"image",  "tls",          "ondisk", "http",
                                         "pubkey", "capabilities", "paths",  "seccomp"};
    cleanup_buf struct buf names = {.max = SIZE_MAX};
    struct api_conf conf = *(const struct api_conf *)flags;

    if (argc > 0)
        return err_say(e, ERR_USAGE, "unexpected argument \"%s\"", argv[0]);
    for (size_t i = 0; i < ARRAY_LEN(checks); i++)
        if (r->insecure & (unsigned)insecure_bits(checks[i]))
            buf_printf(&names, "%s%s", names.n ? "," : "", checks[i]);
    conf.insecure_options = names.n ? buf_cstr(&names) : "none";
    return api_serve(r, &conf, e);
}

const struct command commands_api[] = {
    {.name = "api-service",
     .help = "Serve the read-only gRPC API.",
     .text = "It has no authentication: whoever can connect reads the environments and logs of "
             "the pods that its user may read.",
     .opts = api_opts,
     .size = sizeof(struct api_conf),
     .run = run_api},
    {NULL},
};
