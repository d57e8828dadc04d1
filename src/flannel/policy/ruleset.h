/*
 * ruleset: a host's packet filter as plain data. The module is pure.
 *
 * A new connection passes the rules of both directions. In each the first rule that matches
 * decides, and without one the connection is allowed.
 */
#ifndef FLANNEL_POLICY_RULESET_H
#define FLANNEL_POLICY_RULESET_H

#include "etcd-client/key_tree.h"
#include "flannel/policy/policy.h"

/* A set, a range, or any address if it is all zeros. */
struct match {
    uint16_t set; /* Its number, from 1. */
    struct ip first, last;
};

/* It has no padding, so that rules can be compared as bytes. */
struct rule {
    struct match pod, peer; /* The pod is the destination of ingress, and the source of egress. */
    uint16_t first_port, last_port; /* Of the destination. They count only with a protocol. */
    uint8_t direction, family, protocol;
    bool to_host;   /* The destination must be an address of this host. */
    bool on_bridge; /* The pod's side must be the bridge of the pods. */
    bool drop;
    char comment[128];
};

/* A zeroed ruleset is empty. */
struct ruleset {
    struct rule *rules;
    size_t n, capacity;
    struct key_tree sets; /* ruleset_set reads an entry. */
    bool truncated;       /* Some rules that allow did not fit. */
};

struct address_set {
    uint16_t number;
    enum family family;
    struct slice addresses; /* They follow each other as they are on the wire. */
};

void ruleset_deinit(struct ruleset *s);
bool ruleset_equal(const struct ruleset *a, const struct ruleset *b);
/* Returns whether more may be allowed, and otherwise sets `truncated`. */
bool ruleset_has_room(struct ruleset *s);
void ruleset_add(struct ruleset *s, struct rule rule, const char *comment);
/* Returns the match for at least one address. Equal lists share a set. */
struct match ruleset_match(struct ruleset *s, enum family f, struct slice addresses);
struct address_set ruleset_set(const struct key_entry *entry);

#endif
