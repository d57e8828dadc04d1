#include "etcd/ports.h"

#include "io/server.h"

static int reserve_urls(uv_loop_t *loop, char *const *urls, bool reuse_port,
                        struct reserved_ports *io, struct err *e)
{
    for (char *const *url = urls; url && *url; url++) {
        struct etcd_url u;
        if (!**url)
            continue;
        int r = etcd_url_parse(*url, &u, e);
        if (r < 0)
            return err_wrap(e, r, "listen on '%s'", *url);
        int fd = io_port_reserve(loop, u.host, u.port, reuse_port, e);
        if (fd < 0)
            return fd;
        io->fds = xrealloc(io->fds, (io->n + 1) * sizeof *io->fds);
        io->fds[io->n++] = fd;
    }
    return 0;
}

/* A member that is alone starts without its peer port. */
int ports_reserve(uv_loop_t *loop, const struct etcd_conf *c, struct reserved_ports *io,
                  struct err *e)
{
    char *const *const lists[] = {c->listen_client_urls, c->listen_client_http_urls,
                                  c->listen_metrics_urls,
                                  etcd_conf_flag_of_others(c) ? c->listen_peer_urls : NULL};
    int r = 0;

    for (size_t i = 0; i < ARRAY_LEN(lists) && r == 0; i++)
        r = reserve_urls(loop, lists[i], c->reuse_port, io, e);
    return r;
}

void ports_release(struct reserved_ports *p)
{
    for (size_t i = 0; i < p->n; i++)
        close(p->fds[i]);
    free(p->fds);
    *p = (struct reserved_ports){0};
}
