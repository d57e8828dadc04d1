/*
 * proxy: `etcd grpc-proxy` while it runs. Its clients' calls go over one connection to one member.
 *
 * proxy.c has that connection and the calls that wait for it, proxy_relay.c passes calls on as they
 * are, proxy_watch.c those of Watch through fanout.h, proxy_roster.c answers MemberList,
 * proxy_sync.c learns the members' addresses, and proxy_pages.c serves HTTP.
 */
#ifndef ETCD_PROXY_PROXY_H
#define ETCD_PROXY_PROXY_H

#include "etcd/proxy/fanout.h"
#include "io/grpc_link.h"
#include "wire/grpc/grpc.h"

#define PROXY_NAME       "etcd grpc-proxy: " /* before the texts of errors that are not a member's */
#define PROXY_WATCH_PATH "/etcdserverpb.Watch/Watch"
#define PROXY_LIST_PATH  "/etcdserverpb.Cluster/MemberList"
#define PROXY_CALLS_MAX  20000 /* with the feeds, below what a member takes from a connection */

struct proxy_conf {
    struct grpc_link_conf link; /* on_change and ctx are set here */
    struct slice prefix;        /* of the namespace; empty: none */
    const char *advertised;     /* what MemberList tells; NULL: a member answers it */
    const char *roster;         /* where proxies register, or NULL; needs advertised */
    uint64_t roster_ttl_s;
    size_t request_max;
    uint64_t sync_interval_ns;   /* between two looks at the list of members; 0: never */
    struct grpc_endpoint listen; /* the proxy's own address */
};

/* Something that needs a member. It is tried at once, whenever one is reached and ten times a
 * second, and given up after some seconds without any. */
struct errand {
    struct list node;
    uint64_t since_ms;
    bool (*go)(struct errand *x); /* false: not now. It must not end any errand */
    void (*give_up)(struct errand *x, const char *why);
};

struct proxy {
    struct proxy_conf conf;
    struct grpc_link *link;
    struct grpc_methods *methods;
    struct grpc_method *rows; /* of the relayed ones */
    struct fanout *fanout;
    struct roster *roster;
    struct member_sync *sync; /* NULL: the endpoints never change */
    struct arena scratch;     /* for one message */
    struct list errands;
    uv_timer_t retry, scout_timer;
    struct grpc_client_call *scout; /* a stream that ends when the member loses its leader */
    unsigned leaderless;            /* times in a row that it has */
    bool *complained;               /* by endpoint: the log has said that it fails */
    char why[600];                  /* no member is reached */
    uint64_t calls, bulk_calls, connections;
    uint64_t call_bytes, sent_bytes; /* of requests: all, and those that the member works on */
    char host_name[256];
};

/* conf's pointers are borrowed. Serve p->methods; when their calls are over stop it, and free it
 * once the loop has run dry. */
struct proxy *proxy_new(const struct proxy_conf *conf);
void proxy_stop(struct proxy *p);
void proxy_free(struct proxy *p);

/* x->node is initialised; list_del takes the errand back. */
void proxy_errand(struct proxy *p, struct errand *x);
void proxy_errand_later(struct proxy *p, struct errand *x); /* not at once */

/* The metadata of a call that members act on, as one string that is equal for equal callers. */
void proxy_credentials(const struct grpc_call *c, struct buf *out);
/* Opens a call with them and the client's grpc-timeout (or none). NULL: link has no member. */
struct grpc_client_call *proxy_open(struct grpc_link *link, const char *path,
                                    struct slice credentials, struct slice timeout,
                                    const struct grpc_client_handler *handler, void *user);
/* A request in the namespace, in p->scratch. 0, or a code of err_table.h. */
int proxy_enter(struct proxy *p, const ProtobufCMessageDescriptor *type, struct slice raw,
                ProtobufCMessage **ret);
/* An answer as the client is to see it, in p->scratch. NULL: it is malformed. */
ProtobufCMessage *proxy_leave(struct proxy *p, const ProtobufCMessageDescriptor *type,
                              struct slice raw);
/* Whether a call has ended for want of a member, and not by a member's verdict. */
bool proxy_lost(int status, struct slice text);

void proxy_relay_add(struct proxy *p);
void proxy_watch_add(struct proxy *p);
void proxy_roster_add(struct proxy *p);
void proxy_roster_stop(struct proxy *p);
/* Gives conf.link endpoints of its own that follow the list of members. Before the link is made. */
void proxy_sync_add(struct proxy *p);
void proxy_sync_stop(struct proxy *p);
void proxy_sync_free(struct proxy *p);
http_handler proxy_pages; /* ctx: the proxy */

#endif
