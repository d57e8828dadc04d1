/*
 * dns: a pod's resolv.conf, hosts and hostname, as texts.
 *
 * Two parties make them: `rkt run-prepared` from its flags, before the engine starts, and the
 * engine from what the networks answered. Who makes which file travels between them as
 * --dns-conf-mode=resolv=MODE,hosts=MODE. What neither makes is the image's own file. Pure.
 */
#ifndef RKT_NET_DNS_H
#define RKT_NET_DNS_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"

#define DNS_FILE_MAX     (1 << 20)        /* bytes of a text made here, for buf_init */
#define DNS_MODE_TEXT    64               /* "resolv=default,hosts=default" and room */
#define DNS_OF_HOST_FILE "resolv-of-host" /* in the pod's folder: its images have no resolver */
#define HOSTNAME_TEXT    65               /* what the kernel takes, and a NUL */

struct dns { /* the settings of a resolver; lists are NULL-terminated, or NULL */
    const char *const *servers;
    const char *const *search;
    const char *const *options;
    const char *domain; /* or NULL */
};
/* Whether nothing is said. */
bool dns_empty(const struct dns *d);

enum dns_mode {
    DNS_DEFAULT, /* resolv.conf: what a network answers; else the image's file, or the host's */
    DNS_STAGE0,  /* made from the flags */
    DNS_HOST,    /* the host's file */
    DNS_NONE,    /* resolv.conf only: none, unless the image has one */
};

struct dns_flags { /* as the option table fills them; lists end with NULL, or are NULL */
    const char *const *dns, *const *search, *const *options, *const *hosts_entries;
    const char *domain; /* or NULL */
};
struct host_entry {
    const char *ip, *name;
};
struct dns_want {
    enum dns_mode resolv, hosts;
    struct dns dns; /* for DNS_STAGE0 */
    struct host_entry *entries;
    size_t nentries;
};

/* What the flags ask for. What ret points at lies in the arena or in the flags. ERR_CONFIG with
 * upstream's text; -ENOMEM. */
int dns_want_parse(struct arena *a, const struct dns_flags *f, struct dns_want *ret, struct err *e);

/* The value of --dns-conf-mode, both ways. Parsing: what is not said keeps DNS_DEFAULT; -EINVAL. */
void dns_mode_text(const struct dns_want *w, char out[static DNS_MODE_TEXT]);
int dns_mode_parse(const char *text, enum dns_mode *ret_resolv, enum dns_mode *ret_hosts);

#define DNS_LINE_BREAK "a DNS server, domain or option has a line break"

/* These append to out: 0; -ENOBUFS; -EINVAL when a value would end its line. */
/* network: whose answer it is; NULL: the flags'. */
int dns_resolv_text(struct buf *out, const struct dns *d, const char *network);
/* The host's resolv.conf for a pod with a network of its own, which does not reach a resolver on
 * the host's 127.0.0.1. Appends nothing when no other is left. */
int dns_of_host_text(struct buf *out, struct slice host);
/* localhost, the pod's own name, and the entries of w, which may be NULL. */
int dns_hosts_text(struct buf *out, const char *hostname, const struct dns_want *w);

/* Appends a text of dns_hosts_text in which the pod's own name has this address in place of
 * 127.0.0.1. Returns 0, -ENOBUFS, or -ENOENT for any other text. */
int dns_hosts_with_address(struct buf *out, struct slice hosts, const char *address);

/* The pod's name: wanted, or "rkt-UUID" when that is NULL or "". ERR_CONFIG for what no host can be
 * called. Its file is the name and a newline. */
int dns_hostname(const char *wanted, const char *uuid, char out[static HOSTNAME_TEXT],
                 struct err *e);

#endif
