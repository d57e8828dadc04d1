/* listener: the listening sockets, which follow the configuration, and accepting. */
#include <poll.h>
#include <sys/stat.h>

#include "base/log.h"
#include "vulcand/certs/tls_settings.h"
#include "vulcand/proxy/internal.h"
#include "vulcand/proxy/sockets.h"

#define ACCEPTS_PER_RUN 16               /* Open connections get their turn in between. */
#define LISTEN_RETRY_NS NS_PER_S         /* The address may be free by then. */
#define ACCEPT_RETRY_NS (20 * NS_PER_MS) /* while there is no room for another connection */

struct offered_socket {
    struct list link;
    char *address;
    bool is_unix;
    int fd;
};

void proxy_offer_socket(struct proxy *p, const struct proxy_socket *socket)
{
    struct offered_socket *o = xmalloc(sizeof *o);

    *o = (struct offered_socket){.address = xstrdup(socket->address),
                                 .is_unix = strcmp(socket->network, "unix") == 0,
                                 .fd = socket->fd};
    list_add_tail(&p->offered_sockets, &o->link);
}

bool proxy_has_offer(struct proxy *p, const char *address)
{
    list_for_each (it, &p->offered_sockets) {
        const struct offered_socket *o = container_of(it, struct offered_socket, link);

        if (!o->is_unix && strcmp(o->address, address) == 0)
            return true;
    }
    return false;
}

static int take_offer(struct offered_socket *o)
{
    int fd = o->fd;

    list_del(&o->link);
    free(o->address);
    free(o);
    return fd;
}

void listener_close_offered(struct proxy *p)
{
    list_for_each (it, &p->offered_sockets)
        close(take_offer(container_of(it, struct offered_socket, link)));
}

/* Returns the offered socket with the listener's address, or -ENOENT. */
static int adopt_offered(struct listener *l)
{
    list_for_each (it, &l->proxy->offered_sockets) {
        struct offered_socket *o = container_of(it, struct offered_socket, link);
        struct stat st;

        if (o->is_unix != l->is_unix || strcmp(o->address, l->address) != 0)
            continue;
        if (l->is_unix && lstat(l->address, &st) == 0) {
            l->file = (struct unix_socket_file){.device = st.st_dev, .inode = st.st_ino};
            snprintf(l->file.path, sizeof l->file.path, "%s", l->address);
        }
        return take_offer(o);
    }
    return -ENOENT;
}

/* Returns whether other's open socket keeps l, whose address is resolved, from listening. */
static bool is_in_the_way(const struct listener *other, const struct listener *l)
{
    union socket_address bound = {0};
    struct ip ip;

    if (other->is_unix || l->is_unix)
        return other->is_unix == l->is_unix && strcmp(other->address, l->address) == 0;
    getsockname(other->fd, &bound.any, &(socklen_t){sizeof bound});
    return socket_address_split(&bound, &ip) == l->port &&
           (socket_is_wildcard(&ip) || socket_is_wildcard(&l->resolver.addresses[0]) ||
            ip_eq(&ip, &l->resolver.addresses[0]));
}

static bool has_same_id(const struct listener *other, const struct listener *l)
{
    return strcmp(other->id, l->id) == 0;
}

static void retire_superseded(const struct listener *l,
                              bool (*matches)(const struct listener *, const struct listener *))
{
    list_for_each (it, &l->proxy->listeners) {
        struct listener *other = container_of(it, struct listener, link);

        if (other->is_superseded && matches(other, l))
            listener_retire(other, PROXY_HANDOVER_GRACE_NS, false);
    }
}

/* Returns a descriptor, -EINPROGRESS while a name is looked up, or an error with e. */
static int open_socket(struct listener *l, struct err *e)
{
    int r = adopt_offered(l);

    if (r >= 0)
        return r;
    if (l->is_unix) {
        retire_superseded(l, is_in_the_way);
        r = unix_socket_listen(l->address, SOCKET_BACKLOG, &l->file, e);
        if (r >= 0)
            socket_adopt(r);
        return r;
    }
    r = resolver_get(&l->resolver, &l->waiter);
    if (r == 0)
        return -EINPROGRESS;
    if (r > 0) {
        retire_superseded(l, is_in_the_way);
        r = socket_listen(&l->resolver.addresses[0], l->port);
    }
    return r < 0 ? err_set(e, r, "listen on %s", l->address) : r;
}

static void start_listening(struct listener *l)
{
    struct err e;
    cleanup_close int fd = open_socket(l, &e);
    int r = fd < 0 ? fd : task_watch(&l->task, fd);

    task_set_timeout(&l->task, r < 0 ? LISTEN_RETRY_NS : 0);
    if (r == 0) {
        l->fd = take_fd(&fd);
        retire_superseded(l, has_same_id);
        log_info("proxy", "listening", LOG_STR("listener", l->id), LOG_STR("address", l->address));
    } else if (r != -EINPROGRESS && r != l->logged_error) {
        l->logged_error = r;
        log_error("proxy", "a listener cannot listen, and keeps trying", LOG_STR("listener", l->id),
                  LOG_STR("error", fd < 0 ? e.msg : err_text(r)));
    }
}

/* Returns 0, -EAGAIN if nobody waits, or why the connection cannot be taken now. */
static int accept_one(struct listener *l)
{
    union socket_address from = {0};
    int fd = accept4(l->fd, &from.any, &(socklen_t){sizeof from}, SOCK_NONBLOCK | SOCK_CLOEXEC);

    if (fd < 0)
        return errno == ECONNABORTED || errno == EINTR ? 0 : -errno;
    client_accept(l, fd, &from);
    return 0;
}

static bool has_waiting_client(const struct listener *l)
{
    return poll(&(struct pollfd){.fd = l->fd, .events = POLLIN}, 1, 0) > 0;
}

/* Clients beyond the limit wait in the kernel's queue, unless an idle connection can make room. */
static void accept_some(struct listener *l)
{
    struct proxy *p = l->proxy;

    for (int i = 0; i < ACCEPTS_PER_RUN; i++) {
        bool is_at_limit = p->n_clients >= p->options.max_connections;
        int r = is_at_limit ? -EMFILE : accept_one(l);

        if (r == 0)
            continue;
        if (r == -EAGAIN || !has_waiting_client(l)) {
            l->has_warned = false;
            return;
        }
        if (is_at_limit ? client_evict(p) : proxy_free_descriptor(p))
            break;
        if (!l->has_warned && proxy_may_warn(p)) {
            l->has_warned = true;
            log_warn("proxy", "new connections have to wait", LOG_STR("listener", l->id),
                     LOG_STR("error", is_at_limit ? "-maxConnections is reached" : err_text(r)));
        }
        task_set_timeout(&l->task, ACCEPT_RETRY_NS);
        return;
    }
    task_wake(&l->task);
}

static void listener_run(struct task *task)
{
    struct listener *l = container_of(task, struct listener, task);

    task_set_deadline(task, TASK_NEVER);
    if (l->fd < 0)
        start_listening(l);
    else
        accept_some(l);
}

void listener_start_all(struct proxy *p)
{
    list_for_each (it, &p->listeners) {
        struct listener *l = container_of(it, struct listener, link);

        /* None has listened yet, so starting one cannot retire the next. */
        assert(!l->is_superseded);
        start_listening(l);
    }
}

static void listener_free(struct listener *l)
{
    list_del(&l->link);
    resolver_deinit(&l->resolver);
    route_free(l->scope);
    SSL_CTX_free(l->tls);
    free(l->id);
    free(l->address);
    free(l);
}

void listener_collect(struct listener *l)
{
    if (l->grace_ns && list_empty(&l->clients))
        listener_free(l);
}

void listener_retire(struct listener *l, uint64_t grace_ns, bool keeps_file)
{
    if (l->fd >= 0) {
        if (!keeps_file)
            unix_socket_remove(&l->file);
        /* Closing the socket would reset the connections that wait in its queue. */
        while (!keeps_file && l->proxy->n_clients < l->proxy->options.max_connections &&
               accept_one(l) == 0)
            continue;
        task_unwatch(&l->task, l->fd);
        close(take_fd(&l->fd));
    }
    task_stop(&l->task);
    list_del(&l->waiter.link);
    list_del(&l->link);
    list_add_tail(&l->proxy->retired_listeners, &l->link);
    l->grace_ns = grace_ns;
    client_wake_all(l);
    listener_collect(l);
}

static int listener_new(struct proxy *p, const char *id, const struct model_listener *config,
                        struct listener **ret, struct err *e)
{
    struct listener *l = xmalloc(sizeof *l);
    char host[SOCKET_HOST_MAX] = "";
    int r = 0;

    *l = (struct listener){.proxy = p,
                           .id = xstrdup(id),
                           .address = xstrdup(config->address),
                           .is_unix = config->is_unix,
                           .proxy_protocol = config->proxy_protocol,
                           .fd = -1,
                           .waiter.task = &l->task};
    list_init(&l->link);
    list_init(&l->clients);
    list_init(&l->waiter.link);
    task_init(&l->task, &p->scheduler, listener_run);
    if (!l->is_unix)
        r = socket_split_address(l->address, host, &l->port, e);
    resolver_init(&l->resolver, strcmp(host, "localhost") == 0 ? "127.0.0.1" : host);
    if (r == 0 && *config->scope)
        r = route_new(config->scope, &l->scope, e);
    if (r == 0 && config->https)
        r = tls_server_new(config->tls, p->certs, &l->tls, e);
    if (r < 0)
        listener_free(l);
    else
        *ret = l;
    return r;
}

/* l takes the place of old, or is NULL if the listener is deleted. */
static void replace(struct listener *old, const struct listener *l)
{
    if (l && old->fd >= 0) {
        if (old->is_unix != l->is_unix || strcmp(old->address, l->address) != 0) {
            old->is_superseded = true;
            return;
        }
        task_unwatch(&old->task, old->fd);
        proxy_offer_socket(l->proxy, &(struct proxy_socket){l->is_unix ? "unix" : "tcp", l->address,
                                                            take_fd(&old->fd)});
    }
    listener_retire(old, PROXY_HANDOVER_GRACE_NS, false);
}

void proxy_set_listener(struct proxy *p, const char *id, const struct model_listener *config)
{
    struct listener *l = NULL;
    struct err e;

    if (p->state == PROXY_DRAINING)
        return;
    if (config && listener_new(p, id, config, &l, &e) < 0) {
        log_error("proxy", "a listener cannot be used", LOG_STR("listener", id),
                  LOG_STR("error", e.msg));
        return;
    }
    list_for_each (it, &p->listeners) {
        struct listener *old = container_of(it, struct listener, link);

        if (strcmp(old->id, id) == 0)
            replace(old, l);
    }
    if (!l)
        return;
    list_add_tail(&p->listeners, &l->link);
    if (p->state == PROXY_SERVING)
        start_listening(l);
}
