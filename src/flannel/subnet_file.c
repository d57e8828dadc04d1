#include "flannel/subnet_file.h"

#include <libgen.h>

#include "base/file.h"
#include "net/subnet_env.h"

void subnet_file_read(const char *path, struct cidr ret_network[static FAMILIES],
                      struct cidr ret_subnet[static FAMILIES])
{
    cleanup_buf struct buf text = {.max = SUBNET_ENV_MAX};
    struct subnet_env env = {0};

    /* A file that lacks only its MTU or FLANNEL_IPMASQ still names the subnets. */
    if (file_read(AT_FDCWD, path, &text) == 0)
        (void)subnet_env_parse(buf_slice(&text), &env, NULL);
    for (enum family f = V4; f < FAMILIES; f++) {
        ret_network[f] = env.networks[f][0];
        ret_subnet[f] = env.subnet[f];
    }
}

int subnet_file_sync(const struct host *h, struct err *e)
{
    const char *path = h->options->subnet_file;
    cleanup_buf struct buf wanted = {.max = SUBNET_ENV_MAX}, present = {.max = SUBNET_ENV_MAX};
    struct subnet_env env = {.mtu = h->mtu, .ip_masq = h->options->ip_masq};

    for (enum family f = V4; f < FAMILIES; f++) {
        env.networks[f][0] = h->network.pool[f].network;
        env.nnetworks[f] = network_has(&h->network, f);
        env.subnet[f] = h->self.subnet[f];
    }
    int r = subnet_env_format(&env, &wanted);
    if (r == 0 && file_read(AT_FDCWD, path, &present) == 0 &&
        slice_eq(buf_slice(&present), buf_slice(&wanted)))
        return 0;
    cleanup_free char *copy = xstrdup(path);
    if (r == 0)
        r = file_make_dirs(AT_FDCWD, dirname(copy), 0755);
    if (r == 0)
        r = file_write(AT_FDCWD, path, buf_slice(&wanted), 0644);
    return r < 0 ? err_set(e, r, "write %s", path) : 0;
}
