/* stead update token, with which src/release/pkcs11.py signs. */
#include <sys/socket.h>

#include "fleet/cmd/command.h"
#include "fleet/trust/pkcs11_key.h"

struct options {
    int64_t socket;
};

static const struct opt table[] = {
    OPT_I64("socket", struct options, socket, .def = "3", .min = 3, .max = INT_MAX,
            .help = "the descriptor of a socket of the type SOCK_SEQPACKET"),
    OPT_END,
};

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const int fd = (int)((const struct options *)options)->socket;
    cleanup_pkcs11_key struct pkcs11_key *key = NULL;
    uint8_t digest[SHA256_BYTES];
    int r = pkcs11_key_open(&f->a, args[0], &key, e);
    struct slice response = pkcs11_key_modulus(key);

    if (r == 0 && !response.n)
        return err_say(e, ERR_CONFIG, "a release needs an RSA key of 2048 bits");
    while (r == 0) {
        if (send(fd, response.p, response.n, MSG_NOSIGNAL) < 0)
            return err_set(e, -errno, "write to the socket");
        if (recv(fd, digest, sizeof digest, 0) != sizeof digest)
            break;
        r = pkcs11_key_sign(key, digest, &response, e);
    }
    return r;
}

const struct command command_update_token = {
    "update token",
    "URI",
    "Signs with a key in a PKCS#11 token for 'stead update build' and 'sign', which start it. It "
    "sends the key's modulus to the socket, and then a signature for each SHA-256 digest that it "
    "receives.\n",
    COMMAND_OPTIONS(table, struct options),
    .n_arguments = 1,
    .run = run,
    .anywhere = true,
};
