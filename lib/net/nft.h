/*
 * nft: nftables' messages: tables, chains and rules in one transaction.
 *
 * A rule is a row of expressions that work on registers; the helpers here are the few we need, each
 * what a word of nft's language stands for. Pure but for nft_commit.
 */
#ifndef NET_NFT_H
#define NET_NFT_H

#include <linux/netfilter/nf_tables.h>

#include "net/ip.h"
#include "net/nl.h"

struct nft {
    struct nl_msg *m;
    uint8_t family;    /* AF_INET, AF_INET6, or NFPROTO_INET for both: of the table */
    const char *table; /* borrowed */
    size_t rule;       /* the nest of the rule that is being built */
};

/* Begins a transaction that makes the table; it fails with -EEXIST when there is one. (Removing an
 * old one in the same transaction would make each cost a grace period of RCU: 10 ms instead of
 * 0.1.) */
void nft_begin(struct nft *t, struct nl_msg *m, uint8_t family, const char *table);
/* A transaction that removes the table and all in it. AF_UNSPEC: that of every family; then none is
 * good. With a family a missing one is -ENOENT, and takes the kernel 10 ms. */
void nft_begin_removal(struct nft *t, struct nl_msg *m, uint8_t family, const char *table);
/* Begins a transaction that changes a table. With `create` the table is made if it is missing. */
void nft_begin_change(struct nft *t, struct nl_msg *m, uint8_t family, const char *table,
                      bool create);
/* Begins a transaction that makes the table anew, whether or not there is one. */
void nft_begin_replacement(struct nft *t, struct nl_msg *m, uint8_t family, const char *table);
/* Sends it in the present namespace: 0 or a negated errno; then nothing has changed. */
int nft_commit(struct nft *t);
bool nft_table_exists(uint8_t family, const char *table);
/* Calls found with the kernel's message for each chain (NFT_MSG_GETCHAIN) or rule (NFT_MSG_GETRULE)
 * of the family, or of all with AF_UNSPEC. Rules can be limited to a table, which is otherwise
 * NULL. Returns 0 or a negated errno. */
int nft_dump(uint16_t what, uint8_t family, const char *table,
             void (*found)(void *ctx, const struct nlmsghdr *h), void *ctx);
/* nft_commit and nft_dump fork to close their socket. These two use the caller's socket of
 * NETLINK_NETFILTER instead, which must not be used again after a failure. The rules of a table can
 * be limited to a chain, which is otherwise NULL. */
int nft_commit_on(int fd, struct nft *t);
int nft_dump_on(int fd, uint16_t what, uint8_t family, const char *table, const char *chain,
                void (*found)(void *ctx, const struct nlmsghdr *h), void *ctx);
/* Whether a message of NFT_MSG_GETCHAIN shows a chain of the forward hook with the policy drop. */
bool nft_drops_forwarded(const struct nlmsghdr *chain);
/* The comment in a message of NFT_MSG_GETRULE, without its NUL, or an empty slice. */
struct slice nft_comment_of(const struct nlmsghdr *rule);
/* Shows every chain there is. 0 or a negated errno. */
int nft_each_chain(uint8_t family, void (*see)(void *ctx, const char *table, const char *chain),
                   void *ctx);

/* A chain that the kernel calls: type "nat" or "filter", hook NF_INET_... */
void nft_base_chain(struct nft *t, const char *name, const char *type, uint32_t hook,
                    int32_t priority);
/* A chain that rules jump to. */
void nft_chain(struct nft *t, const char *name);

/* A constant set of addresses of one family, which follow each other as they are on the wire. */
void nft_address_set(struct nft *t, const char *name, uint8_t family, struct slice addresses);
void nft_set_remove(struct nft *t, const char *name);

/* Removes the rules of all chains. */
void nft_flush(struct nft *t);
void nft_rule(struct nft *t, const char *chain);
void nft_rule_end(struct nft *t);
/* Follows nft_rule_end. nft and iptables both show the text, which has at most 127 bytes. */
void nft_comment(struct nft *t, const char *text);
/* handle is the rule's NFTA_RULE_HANDLE, as the kernel sent it. */
void nft_rule_remove(struct nft *t, const char *chain, struct slice handle);

/* What a packet has to be for the rule to go on. */
void nft_is_proto(struct nft *t, uint8_t proto);       /* IPPROTO_... */
void nft_is_dport(struct nft *t, uint16_t port);       /* after nft_is_proto */
void nft_is_for_host(struct nft *t);                   /* to any address of this host */
void nft_is_forwarded_port(struct nft *t, bool is);    /* its destination has been changed */
void nft_is_from_outside(struct nft *t);               /* came in by another interface than lo */
void nft_is_in_by(struct nft *t, const char *ifname);  /* came by this interface */
void nft_is_out_by(struct nft *t, const char *ifname); /* will go by this one */
void nft_is_from(struct nft *t, const struct cidr *c); /* its source */
void nft_is_not_from(struct nft *t, const struct cidr *c);
void nft_has_mark(struct nft *t, uint32_t bits); /* All these bits of its mark are set. */
void nft_is_to(struct nft *t, const struct cidr *c, bool is);
void nft_is_family(struct nft *t, uint8_t family);
void nft_is_established(struct nft *t); /* It belongs or is related to a known connection. */
/* The n bytes at this offset of a header, as a big-endian number, are from first to last. */
void nft_is_between(struct nft *t, enum nft_payload_bases header, uint32_t offset,
                    const void *first, const void *last, size_t n);
/* These two look at the source address, or else at the destination. */
void nft_is_in_range(struct nft *t, bool source, const struct ip *first, const struct ip *last);
void nft_is_in_set(struct nft *t, bool source, uint8_t family, const char *set);

/* What becomes of it. */
void nft_jump(struct nft *t, const char *chain);
void nft_drop(struct nft *t);
void nft_accept(struct nft *t);
void nft_return(struct nft *t);
void nft_masquerade(struct nft *t);
void nft_masquerade_random(struct nft *t); /* Source ports are drawn at random. */
void nft_dnat(struct nft *t, const struct ip *to, uint16_t port);

#endif
