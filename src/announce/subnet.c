#include "announce/subnet.h"

#include "base/file.h"
#include "net/subnet_env.h"

/* Returns 1 if a subnet of that file has the address, 0 if none has, or a negative code. */
static int file_has(const char *path, const struct ip *ip)
{
    cleanup_buf struct buf text = {.max = SUBNET_ENV_MAX};
    struct subnet_env env = {0};
    const int r =
        file_read(AT_FDCWD, path, &text) ?: subnet_env_parse(buf_slice(&text), &env, NULL);

    return r < 0 ? r : cidr_contains(&env.subnet[ip->family == AF_INET6], ip);
}

int subnet_check(const struct ip *ip, struct err *e)
{
    if (file_has(SUBNET_ENV_PATH SUBNET_ENV_UNCONFIRMED, ip) <= 0)
        return 0;
    if (file_has(SUBNET_ENV_PATH, ip) == 0)
        return err_say(e, ERR_CONFIG, "this machine has lost the subnet of the pod's address");
    return err_say(e, -EAGAIN, "etcd has not yet confirmed flanneld's subnet");
}
