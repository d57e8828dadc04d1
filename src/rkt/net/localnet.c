#include "rkt/net/localnet.h"

#include <fcntl.h>
#include <net/if.h>
#include <stdio.h>

#include <linux/rtnetlink.h>

#include "base/file.h"
#include "net/iface.h"
#include "net/nft.h"

#define PREFIX "to-"

static int open_setting(const char *mark, int flags)
{
    char path[96];

    snprintf(path, sizeof(path), "/proc/sys/net/ipv4/conf/%s/route_localnet",
             mark + strlen(PREFIX));
    int fd = open(path, flags | O_CLOEXEC);
    return fd < 0 ? -errno : fd;
}

static int set(const char *mark, bool on)
{
    cleanup_close int fd = open_setting(mark, O_WRONLY);

    return fd < 0 ? fd : file_write_fd(fd, slice_str(on ? "1" : "0"));
}

struct search {
    const char *table, *mark; /* one of them may be NULL: any */
    const char *but;
    bool found;
    char found_mark[LOCALNET_MARK_MAX];
};

static void look(void *ctx, const char *table, const char *chain)
{
    struct search *s = ctx;

    if (strncmp(chain, PREFIX, strlen(PREFIX)) != 0 || (s->table && strcmp(table, s->table) != 0) ||
        (s->mark && strcmp(chain, s->mark) != 0) || (s->but && strcmp(table, s->but) == 0))
        return;
    s->found = true;
    snprintf(s->found_mark, sizeof(s->found_mark), "%s", chain);
}

static bool has_mark(const char *mark, const char *but)
{
    struct search s = {.mark = mark, .but = but};

    (void)nft_each_chain(AF_INET, look, &s);
    return s.found;
}

int localnet_mark(const struct ip *pod, char ret[static LOCALNET_MARK_MAX])
{
    cleanup_close int fd = nl_open(NETLINK_ROUTE);
    char name[IF_NAMESIZE], now = '0';
    struct route route;
    int r = fd < 0 ? fd : iface_towards(fd, pod, &route);

    if (r < 0)
        return r;
    if (!if_indextoname(route.index, name))
        return -errno;
    snprintf(ret, LOCALNET_MARK_MAX, PREFIX "%s", name);
    cleanup_close int setting = open_setting(ret, O_RDONLY);
    if (setting < 0 || read(setting, &now, 1) < 0)
        return setting < 0 ? setting : -errno;
    if (now == '1' && !has_mark(ret, NULL))
        ret[0] = 0;
    return 0;
}

int localnet_open(const char *mark)
{
    return *mark ? set(mark, true) : 0;
}

void localnet_find(const char *table, char ret[static LOCALNET_MARK_MAX])
{
    struct search s = {.table = table};

    if (nft_table_exists(AF_INET, table))
        (void)nft_each_chain(AF_INET, look, &s);
    memcpy(ret, s.found_mark, LOCALNET_MARK_MAX);
}

void localnet_settle(const char *mark, const char *but)
{
    if (!*mark)
        return;
    bool used = has_mark(mark, but);
    (void)set(mark, used); /* the interface may have gone with its pod */
    if (has_mark(mark, but) != used)
        (void)set(mark, !used);
}
