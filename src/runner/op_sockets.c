/*
 * The operation that tells which IPv6 sockets also take IPv4. /proc/net does not show it, so the
 * kernel is asked through sock_diag(7).
 */
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "net/nl.h"
#include "runner/op.h"

static void add_socket(void *ctx, const struct nlmsghdr *message)
{
    struct op_call *c = ctx;
    const struct inet_diag_msg *found = NLMSG_DATA(message);
    const struct slice only_ipv6 = nl_attr(message, sizeof *found, INET_DIAG_SKV6ONLY);

    if (only_ipv6.n && only_ipv6.p[0] == 0)
        json_add(json_get(c->response, "inodes"), json_i64(c->arena, found->idiag_inode));
}

int op_dual_stack(struct op_call *c)
{
    const bool is_udp = slice_eq_str(json_get_str(c->request, "protocol"), "udp");
    const struct inet_diag_req_v2 query = {.sdiag_family = AF_INET6,
                                           .sdiag_protocol = is_udp ? IPPROTO_UDP : IPPROTO_TCP,
                                           .idiag_states = 1U << (is_udp ? TCP_CLOSE : TCP_LISTEN)};
    cleanup_close int fd = nl_open(NETLINK_SOCK_DIAG);
    NL_MSG(request, NLMSG_SPACE(sizeof query));

    op_set(c, "inodes", json_arr(c->arena));
    nl_begin(&request, SOCK_DIAG_BY_FAMILY, NLM_F_DUMP, &query, sizeof query);
    const int r = fd < 0 ? fd : nl_talk(fd, &request, add_socket, c);
    return r < 0 ? err_set(c->err, r, "ask the kernel which IPv6 sockets take IPv4") : 0;
}
