#include "net/nft.h"

#include <arpa/inet.h>
#include <limits.h>
#include <net/if.h>
#include <sys/wait.h>

#include <linux/netfilter.h> /* knows what libc's headers said before it, not the other way */
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nf_nat.h>
#include <linux/netfilter/nf_tables_compat.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/rtnetlink.h>

/* A rule's user data is a list of type, length and value, and libnftnl's type 0 is the comment. */
#define COMMENT_TYPE 0
#define COMMENT_MAX  128 /* With the NUL; nft shows no longer one. */
/* The numbers by which nft knows how to print the keys of a set. */
#define KEY_TYPE_IPV4 7
#define KEY_TYPE_IPV6 8
#define ELEMENTS_MAX  1024 /* In one message, because an attribute has less than 64 KiB. */

/* ---- the transaction ---- */

static void begin(struct nft *t, uint16_t type, uint16_t flags)
{
    const struct nfgenmsg header = {.nfgen_family = t->family, .version = NFNETLINK_V0};

    nl_begin(t->m, (uint16_t)(NFNL_SUBSYS_NFTABLES << 8 | type), flags, &header, sizeof(header));
}

static void batch(struct nft *t, uint16_t type)
{
    const struct nfgenmsg header = {.version = NFNETLINK_V0, .res_id = htons(NFNL_SUBSYS_NFTABLES)};

    nl_begin(t->m, type, 0, &header, sizeof(header));
}

static void begin_with(struct nft *t, uint16_t type, uint16_t flags)
{
    batch(t, NFNL_MSG_BATCH_BEGIN);
    begin(t, type, flags);
    nl_put_str(t->m, NFTA_TABLE_NAME, t->table);
}

void nft_begin(struct nft *t, struct nl_msg *m, uint8_t family, const char *table)
{
    *t = (struct nft){.m = m, .family = family, .table = table};
    begin_with(t, NFT_MSG_NEWTABLE, NLM_F_CREATE | NLM_F_EXCL);
}

void nft_begin_removal(struct nft *t, struct nl_msg *m, uint8_t family, const char *table)
{
    *t = (struct nft){.m = m, .family = family, .table = table};
    begin_with(t, NFT_MSG_DELTABLE, 0);
}

void nft_begin_change(struct nft *t, struct nl_msg *m, uint8_t family, const char *table,
                      bool create)
{
    *t = (struct nft){.m = m, .family = family, .table = table};
    if (create)
        begin_with(t, NFT_MSG_NEWTABLE, NLM_F_CREATE);
    else
        batch(t, NFNL_MSG_BATCH_BEGIN);
}

void nft_begin_replacement(struct nft *t, struct nl_msg *m, uint8_t family, const char *table)
{
    nft_begin_change(t, m, family, table, true);
    begin(t, NFT_MSG_DELTABLE, 0);
    nl_put_str(m, NFTA_TABLE_NAME, table);
    begin(t, NFT_MSG_NEWTABLE, NLM_F_CREATE);
    nl_put_str(m, NFTA_TABLE_NAME, table);
}

/* Closing such a socket waits until the kernel has freed what was removed lately, by anybody: 8 ms
 * and more. So the last to close this one is a process that has nothing else to do, and no parent
 * to wait for it. */
static void close_aside(int fd)
{
    pid_t pid = fork();

    if (pid == 0) {
        if (fork() ==
            0) { /* keeps nothing else open: others may wait for a lock, or a pipe's end */
            if (fd > 0)
                close_range(0, (unsigned)fd - 1, 0);
            close_range((unsigned)fd + 1, UINT_MAX, 0);
        }
        _exit(0);
    }
    close(fd);
    while (pid > 0 && waitpid(pid, NULL, 0) < 0 && errno == EINTR)
        ;
}

/* Only the last message asks for an acknowledgement, because one for each of some hundred rules
 * overflows the socket. The kernel reports errors unasked, and before that acknowledgement. */
int nft_commit_on(int fd, struct nft *t)
{
    ((struct nlmsghdr *)(void *)(t->m->b + t->m->header))->nlmsg_flags |= NLM_F_ACK;
    batch(t, NFNL_MSG_BATCH_END);
    return nl_talk(fd, t->m, NULL, NULL);
}

int nft_commit(struct nft *t)
{
    int fd = nl_open(NETLINK_NETFILTER);

    if (fd < 0)
        return fd;
    int r = nft_commit_on(fd, t);
    close_aside(fd);
    return r;
}

bool nft_table_exists(uint8_t family, const char *table)
{
    cleanup_close int fd = nl_open(NETLINK_NETFILTER);
    NL_MSG(m, 512);
    struct nft t = {.m = &m, .family = family, .table = table};

    if (fd < 0)
        return false;
    begin(&t, NFT_MSG_GETTABLE, NLM_F_ACK);
    nl_put_str(&m, NFTA_TABLE_NAME, table);
    return nl_talk(fd, &m, NULL, NULL) == 0;
}

struct seeing {
    void (*see)(void *ctx, const char *table, const char *chain);
    void *ctx;
};

/* The kernel ends its strings. */
static void chain_found(void *ctx, const struct nlmsghdr *h)
{
    const struct seeing *s = ctx;
    struct slice table = nl_attr(h, sizeof(struct nfgenmsg), NFTA_CHAIN_TABLE);
    struct slice name = nl_attr(h, sizeof(struct nfgenmsg), NFTA_CHAIN_NAME);

    if (table.n && name.n)
        s->see(s->ctx, (const char *)table.p, (const char *)name.p);
}

int nft_dump_on(int fd, uint16_t what, uint8_t family, const char *table, const char *chain,
                void (*found)(void *ctx, const struct nlmsghdr *h), void *ctx)
{
    NL_MSG(m, 64 + 2 * NFT_NAME_MAXLEN);
    struct nft t = {.m = &m, .family = family};

    begin(&t, what, NLM_F_DUMP);
    if (table)
        nl_put_str(&m, NFTA_RULE_TABLE, table);
    if (chain)
        nl_put_str(&m, NFTA_RULE_CHAIN, chain);
    return nl_talk(fd, &m, found, ctx);
}

int nft_dump(uint16_t what, uint8_t family, const char *table,
             void (*found)(void *ctx, const struct nlmsghdr *h), void *ctx)
{
    int fd = nl_open(NETLINK_NETFILTER);

    if (fd < 0)
        return fd;
    int r = nft_dump_on(fd, what, family, table, NULL, found, ctx);
    close_aside(fd);
    return r;
}

bool nft_drops_forwarded(const struct nlmsghdr *chain)
{
    struct slice policy = nl_attr(chain, sizeof(struct nfgenmsg), NFTA_CHAIN_POLICY);
    struct slice hook =
        nl_nested(nl_attr(chain, sizeof(struct nfgenmsg), NFTA_CHAIN_HOOK), NFTA_HOOK_HOOKNUM);

    return policy.n == 4 && get_be32(policy.p) == NF_DROP && hook.n == 4 &&
           get_be32(hook.p) == NF_INET_FORWARD;
}

/* iptables-restore stores a comment as a match of xtables, whose data is the text, padded with
 * NULs. */
static struct slice comment_match_of(const struct nlmsghdr *rule)
{
    struct slice list = nl_attr(rule, sizeof(struct nfgenmsg), NFTA_RULE_EXPRESSIONS), item;

    for (uint16_t type; nl_next(&list, &type, &item);) {
        struct slice data = nl_nested(item, NFTA_EXPR_DATA),
                     text = nl_nested(data, NFTA_MATCH_INFO);
        if (text.n && slice_eq(nl_nested(item, NFTA_EXPR_NAME), SLICE_LIT("match\0")) &&
            slice_eq(nl_nested(data, NFTA_MATCH_NAME), SLICE_LIT("comment\0")))
            return slice_of(text.p, strnlen((const char *)text.p, text.n));
    }
    return SLICE_EMPTY;
}

struct slice nft_comment_of(const struct nlmsghdr *rule)
{
    struct slice data = nl_attr(rule, sizeof(struct nfgenmsg), NFTA_RULE_USERDATA);

    if (data.n < 3 || data.p[0] != COMMENT_TYPE || data.p[1] == 0 || data.p[1] > data.n - 2)
        return comment_match_of(rule);
    return slice_of(data.p + 2, data.p[1] - 1U);
}

int nft_each_chain(uint8_t family, void (*see)(void *ctx, const char *table, const char *chain),
                   void *ctx)
{
    return nft_dump(NFT_MSG_GETCHAIN, family, NULL, chain_found, &(struct seeing){see, ctx});
}

/* ---- chains ---- */

static void chain(struct nft *t, const char *name)
{
    begin(t, NFT_MSG_NEWCHAIN, NLM_F_CREATE);
    nl_put_str(t->m, NFTA_CHAIN_TABLE, t->table);
    nl_put_str(t->m, NFTA_CHAIN_NAME, name);
}

void nft_chain(struct nft *t, const char *name)
{
    chain(t, name);
}

void nft_base_chain(struct nft *t, const char *name, const char *type, uint32_t hook,
                    int32_t priority)
{
    chain(t, name);
    size_t nest = nl_nest(t->m, NFTA_CHAIN_HOOK);
    nl_put_b32(t->m, NFTA_HOOK_HOOKNUM, hook);
    nl_put_b32(t->m, NFTA_HOOK_PRIORITY, (uint32_t)priority);
    nl_nest_end(t->m, nest);
    nl_put_str(t->m, NFTA_CHAIN_TYPE, type);
}

/* ---- rules ---- */

void nft_flush(struct nft *t)
{
    begin(t, NFT_MSG_DELRULE, 0);
    nl_put_str(t->m, NFTA_RULE_TABLE, t->table);
}

void nft_rule(struct nft *t, const char *name)
{
    begin(t, NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_APPEND);
    nl_put_str(t->m, NFTA_RULE_TABLE, t->table);
    nl_put_str(t->m, NFTA_RULE_CHAIN, name);
    t->rule = nl_nest(t->m, NFTA_RULE_EXPRESSIONS);
}

void nft_rule_end(struct nft *t)
{
    nl_nest_end(t->m, t->rule);
}

void nft_comment(struct nft *t, const char *text)
{
    size_t n = strlen(text) + 1;
    uint8_t data[2 + COMMENT_MAX] = {COMMENT_TYPE, (uint8_t)n};

    assert(n <= COMMENT_MAX);
    memcpy(data + 2, text, n);
    nl_put(t->m, NFTA_RULE_USERDATA, data, 2 + n);
}

void nft_rule_remove(struct nft *t, const char *name, struct slice handle)
{
    begin(t, NFT_MSG_DELRULE, 0);
    nl_put_str(t->m, NFTA_RULE_TABLE, t->table);
    nl_put_str(t->m, NFTA_RULE_CHAIN, name);
    nl_put(t->m, NFTA_RULE_HANDLE, handle.p, handle.n);
}

struct expr { /* the nests of one expression */
    size_t elem, data;
};

static struct expr expr(struct nft *t, const char *name)
{
    struct expr x;

    x.elem = nl_nest(t->m, NFTA_LIST_ELEM);
    nl_put_str(t->m, NFTA_EXPR_NAME, name);
    x.data = nl_nest(t->m, NFTA_EXPR_DATA);
    return x;
}

static void expr_end(struct nft *t, struct expr x)
{
    nl_nest_end(t->m, x.data);
    nl_nest_end(t->m, x.elem);
}

static void value(struct nft *t, uint16_t type, const void *p, size_t n)
{
    size_t nest = nl_nest(t->m, type);

    nl_put(t->m, NFTA_DATA_VALUE, p, n);
    nl_nest_end(t->m, nest);
}

/* An expression of two numbers that fills the first register: what it reads, and how. */
static void load(struct nft *t, const char *name, uint16_t dreg, uint16_t key, uint32_t what)
{
    struct expr x = expr(t, name);

    nl_put_b32(t->m, dreg, NFT_REG_1);
    nl_put_b32(t->m, key, what);
    expr_end(t, x);
}

static void compare(struct nft *t, enum nft_cmp_ops op, const void *p, size_t n)
{
    struct expr x = expr(t, "cmp");

    nl_put_b32(t->m, NFTA_CMP_SREG, NFT_REG_1);
    nl_put_b32(t->m, NFTA_CMP_OP, op);
    value(t, NFTA_CMP_DATA, p, n);
    expr_end(t, x);
}

static void payload(struct nft *t, enum nft_payload_bases base, uint32_t offset, size_t n)
{
    struct expr x = expr(t, "payload");

    nl_put_b32(t->m, NFTA_PAYLOAD_DREG, NFT_REG_1);
    nl_put_b32(t->m, NFTA_PAYLOAD_BASE, base);
    nl_put_b32(t->m, NFTA_PAYLOAD_OFFSET, offset);
    nl_put_b32(t->m, NFTA_PAYLOAD_LEN, (uint32_t)n);
    expr_end(t, x);
}

static void mask(struct nft *t, const void *bits, size_t n)
{
    static const uint8_t zero[16];
    struct expr x = expr(t, "bitwise");

    nl_put_b32(t->m, NFTA_BITWISE_SREG, NFT_REG_1);
    nl_put_b32(t->m, NFTA_BITWISE_DREG, NFT_REG_1);
    nl_put_b32(t->m, NFTA_BITWISE_LEN, (uint32_t)n);
    value(t, NFTA_BITWISE_MASK, bits, n);
    value(t, NFTA_BITWISE_XOR, zero, n);
    expr_end(t, x);
}

static void immediate(struct nft *t, uint32_t reg, const void *p, size_t n)
{
    struct expr x = expr(t, "immediate");

    nl_put_b32(t->m, NFTA_IMMEDIATE_DREG, reg);
    value(t, NFTA_IMMEDIATE_DATA, p, n);
    expr_end(t, x);
}

/* ---- sets ---- */

void nft_address_set(struct nft *t, const char *name, uint8_t family, struct slice addresses)
{
    const size_t size = ip_len(&(struct ip){family});

    begin(t, NFT_MSG_NEWSET, NLM_F_CREATE);
    nl_put_str(t->m, NFTA_SET_TABLE, t->table);
    nl_put_str(t->m, NFTA_SET_NAME, name);
    nl_put_b32(t->m, NFTA_SET_ID, 0); /* It is required, although rules use the name. */
    nl_put_b32(t->m, NFTA_SET_FLAGS, NFT_SET_CONSTANT);
    nl_put_b32(t->m, NFTA_SET_KEY_TYPE, family == AF_INET ? KEY_TYPE_IPV4 : KEY_TYPE_IPV6);
    nl_put_b32(t->m, NFTA_SET_KEY_LEN, (uint32_t)size);
    const size_t description = nl_nest(t->m, NFTA_SET_DESC);
    nl_put_b32(t->m, NFTA_SET_DESC_SIZE, (uint32_t)(addresses.n / size));
    nl_nest_end(t->m, description);
    while (addresses.n) {
        begin(t, NFT_MSG_NEWSETELEM, NLM_F_CREATE);
        nl_put_str(t->m, NFTA_SET_ELEM_LIST_TABLE, t->table);
        nl_put_str(t->m, NFTA_SET_ELEM_LIST_SET, name);
        const size_t list = nl_nest(t->m, NFTA_SET_ELEM_LIST_ELEMENTS);
        for (size_t i = 0; i < ELEMENTS_MAX && addresses.n; i++) {
            const size_t element = nl_nest(t->m, NFTA_LIST_ELEM);
            value(t, NFTA_SET_ELEM_KEY, addresses.p, size);
            nl_nest_end(t->m, element);
            addresses = slice_skip(addresses, size);
        }
        nl_nest_end(t->m, list);
    }
}

void nft_set_remove(struct nft *t, const char *name)
{
    begin(t, NFT_MSG_DELSET, 0);
    nl_put_str(t->m, NFTA_SET_TABLE, t->table);
    nl_put_str(t->m, NFTA_SET_NAME, name);
}

/* ---- conditions ---- */

void nft_is_proto(struct nft *t, uint8_t proto)
{
    load(t, "meta", NFTA_META_DREG, NFTA_META_KEY, NFT_META_L4PROTO);
    compare(t, NFT_CMP_EQ, &proto, sizeof(proto));
}

void nft_is_dport(struct nft *t, uint16_t port)
{
    uint16_t be = htons(port);

    payload(t, NFT_PAYLOAD_TRANSPORT_HEADER, 2, sizeof(be));
    compare(t, NFT_CMP_EQ, &be, sizeof(be));
}

void nft_is_for_host(struct nft *t)
{
    uint32_t local = RTN_LOCAL;
    struct expr x = expr(t, "fib");

    nl_put_b32(t->m, NFTA_FIB_DREG, NFT_REG_1);
    nl_put_b32(t->m, NFTA_FIB_RESULT, NFT_FIB_RESULT_ADDRTYPE);
    nl_put_b32(t->m, NFTA_FIB_FLAGS, NFTA_FIB_F_DADDR);
    expr_end(t, x);
    compare(t, NFT_CMP_EQ, &local, sizeof(local));
}

void nft_is_forwarded_port(struct nft *t, bool is)
{
    uint32_t bits = IPS_DST_NAT, zero = 0;

    load(t, "ct", NFTA_CT_DREG, NFTA_CT_KEY, NFT_CT_STATUS);
    mask(t, &bits, sizeof(bits));
    compare(t, is ? NFT_CMP_NEQ : NFT_CMP_EQ, &zero, sizeof(zero));
}

static void is_iface(struct nft *t, uint32_t which, enum nft_cmp_ops op, const char *ifname)
{
    char name[IFNAMSIZ] = "";

    snprintf(name, sizeof(name), "%s", ifname);
    load(t, "meta", NFTA_META_DREG, NFTA_META_KEY, which);
    compare(t, op, name, sizeof(name));
}

void nft_is_from_outside(struct nft *t)
{
    is_iface(t, NFT_META_IIFNAME, NFT_CMP_NEQ, "lo");
}

void nft_is_in_by(struct nft *t, const char *ifname)
{
    is_iface(t, NFT_META_IIFNAME, NFT_CMP_EQ, ifname);
}

void nft_is_out_by(struct nft *t, const char *ifname)
{
    is_iface(t, NFT_META_OIFNAME, NFT_CMP_EQ, ifname);
}

/* Where the addresses stand in either family's header. */
static uint32_t address_offset(const struct ip *like, bool source)
{
    return (like->family == AF_INET ? 12 : 8) + (source ? 0 : (uint32_t)ip_len(like));
}

static void is_address(struct nft *t, bool source, const struct cidr *c, enum nft_cmp_ops op)
{
    size_t n = ip_len(&c->ip);
    uint32_t offset = address_offset(&c->ip, source);
    struct ip first = cidr_first(c), bits = cidr_mask(c);

    payload(t, NFT_PAYLOAD_NETWORK_HEADER, offset, n);
    if (c->bits < n * 8)
        mask(t, bits.b, n);
    compare(t, op, first.b, n);
}

void nft_is_from(struct nft *t, const struct cidr *c)
{
    is_address(t, true, c, NFT_CMP_EQ);
}

void nft_is_not_from(struct nft *t, const struct cidr *c)
{
    is_address(t, true, c, NFT_CMP_NEQ);
}

void nft_has_mark(struct nft *t, uint32_t bits)
{
    load(t, "meta", NFTA_META_DREG, NFTA_META_KEY, NFT_META_MARK);
    mask(t, &bits, sizeof(bits));
    compare(t, NFT_CMP_EQ, &bits, sizeof(bits));
}

void nft_is_to(struct nft *t, const struct cidr *c, bool is)
{
    is_address(t, false, c, is ? NFT_CMP_EQ : NFT_CMP_NEQ);
}

void nft_is_family(struct nft *t, uint8_t family)
{
    load(t, "meta", NFTA_META_DREG, NFTA_META_KEY, NFT_META_NFPROTO);
    compare(t, NFT_CMP_EQ, &family, sizeof(family));
}

void nft_is_established(struct nft *t)
{
    uint32_t bits = NF_CT_STATE_BIT(IP_CT_ESTABLISHED) | NF_CT_STATE_BIT(IP_CT_RELATED), zero = 0;

    load(t, "ct", NFTA_CT_DREG, NFTA_CT_KEY, NFT_CT_STATE);
    mask(t, &bits, sizeof(bits));
    compare(t, NFT_CMP_NEQ, &zero, sizeof(zero));
}

void nft_is_between(struct nft *t, enum nft_payload_bases header, uint32_t offset,
                    const void *first, const void *last, size_t n)
{
    const bool single = memcmp(first, last, n) == 0;

    payload(t, header, offset, n);
    compare(t, single ? NFT_CMP_EQ : NFT_CMP_GTE, first, n);
    if (!single)
        compare(t, NFT_CMP_LTE, last, n);
}

void nft_is_in_range(struct nft *t, bool source, const struct ip *first, const struct ip *last)
{
    nft_is_between(t, NFT_PAYLOAD_NETWORK_HEADER, address_offset(first, source), first->b, last->b,
                   ip_len(first));
}

void nft_is_in_set(struct nft *t, bool source, uint8_t family, const char *set)
{
    const struct ip like = {family};

    payload(t, NFT_PAYLOAD_NETWORK_HEADER, address_offset(&like, source), ip_len(&like));
    struct expr x = expr(t, "lookup");
    nl_put_b32(t->m, NFTA_LOOKUP_SREG, NFT_REG_1);
    nl_put_str(t->m, NFTA_LOOKUP_SET, set);
    expr_end(t, x);
}

/* ---- what follows ---- */

static void verdict(struct nft *t, int32_t code, const char *to)
{
    struct expr x = expr(t, "immediate");

    nl_put_b32(t->m, NFTA_IMMEDIATE_DREG, NFT_REG_VERDICT);
    size_t data = nl_nest(t->m, NFTA_IMMEDIATE_DATA);
    size_t nest = nl_nest(t->m, NFTA_DATA_VERDICT);
    nl_put_b32(t->m, NFTA_VERDICT_CODE, (uint32_t)code);
    if (to)
        nl_put_str(t->m, NFTA_VERDICT_CHAIN, to);
    nl_nest_end(t->m, nest);
    nl_nest_end(t->m, data);
    expr_end(t, x);
}

void nft_jump(struct nft *t, const char *name)
{
    verdict(t, NFT_JUMP, name);
}

void nft_drop(struct nft *t)
{
    verdict(t, NF_DROP, NULL);
}

void nft_accept(struct nft *t)
{
    verdict(t, NF_ACCEPT, NULL);
}

void nft_return(struct nft *t)
{
    verdict(t, NFT_RETURN, NULL);
}

void nft_masquerade_random(struct nft *t)
{
    struct expr x = expr(t, "masq");

    nl_put_b32(t->m, NFTA_MASQ_FLAGS, NF_NAT_RANGE_PROTO_RANDOM_FULLY);
    expr_end(t, x);
}

void nft_masquerade(struct nft *t)
{
    expr_end(t, expr(t, "masq"));
}

void nft_dnat(struct nft *t, const struct ip *to, uint16_t port)
{
    uint16_t be = htons(port);

    immediate(t, NFT_REG_1, to->b, ip_len(to));
    immediate(t, NFT_REG_2, &be, sizeof(be));
    struct expr x = expr(t, "nat");
    nl_put_b32(t->m, NFTA_NAT_TYPE, NFT_NAT_DNAT);
    nl_put_b32(t->m, NFTA_NAT_FAMILY, to->family);
    nl_put_b32(t->m, NFTA_NAT_REG_ADDR_MIN, NFT_REG_1);
    nl_put_b32(t->m, NFTA_NAT_REG_PROTO_MIN, NFT_REG_2);
    expr_end(t, x);
}
