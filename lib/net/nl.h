/*
 * nl: netlink messages, built by hand and sent one at a time.
 *
 * The engine and our plugins start in a fraction of a millisecond because they load no library;
 * what they need of netlink is this. A message is built in a buffer of fixed size; when it is full
 * the message is marked and nl_talk refuses it, so that a caller checks once.
 */
#ifndef NET_NL_H
#define NET_NL_H

#include <linux/netlink.h>

#include "base/slice.h"
#include "base/util.h"

struct nl_msg {
    uint8_t *b;
    size_t cap;
    size_t n;      /* bytes used */
    size_t header; /* where the message that is being built begins: a batch has several */
    bool full;
};
/* A message in a buffer on the stack. */
#define NL_MSG(m, size)                                                                            \
    _Alignas(NLMSG_ALIGNTO) uint8_t m##_bytes[size];                                               \
    struct nl_msg m = {.b = m##_bytes, .cap = (size)}

/* A socket of this protocol in the present network namespace, or a negated errno. */
int nl_open(int protocol);

/* Begins a message behind what is there, with the protocol's own header. */
void nl_begin(struct nl_msg *m, uint16_t type, uint16_t flags, const void *header, size_t size);
/* Attributes of the message begun last. */
void nl_put(struct nl_msg *m, uint16_t type, const void *p, size_t n);
void nl_put_str(struct nl_msg *m, uint16_t type, const char *s); /* with its NUL */
static inline void nl_put_u8(struct nl_msg *m, uint16_t type, uint8_t v)
{
    nl_put(m, type, &v, sizeof(v));
}
static inline void nl_put_u16(struct nl_msg *m, uint16_t type, uint16_t v)
{
    nl_put(m, type, &v, sizeof(v));
}
static inline void nl_put_u32(struct nl_msg *m, uint16_t type, uint32_t v)
{
    nl_put(m, type, &v, sizeof(v));
}
/* Big endian, as nftables has its numbers. */
static inline void nl_put_b32(struct nl_msg *m, uint16_t type, uint32_t v)
{
    uint8_t be[4];

    put_be32(be, v);
    nl_put(m, type, be, sizeof(be));
}
/* Attributes in an attribute: what nl_nest returns goes to nl_nest_end. */
size_t nl_nest(struct nl_msg *m, uint16_t type);
void nl_nest_end(struct nl_msg *m, size_t nest);

/* Sends what m holds and waits for the answers of its messages that want one (NLM_F_ACK): 0, or the
 * first failure as a negated errno; -EMSGSIZE when m was full. found: called for each message that
 * is no acknowledgement; may be NULL. */
int nl_talk(int fd, struct nl_msg *m, void (*found)(void *ctx, const struct nlmsghdr *h),
            void *ctx);

/* Sends messages that do not depend on each other in one call, for rtnetlink, which goes on after
 * one has failed. They carry no NLM_F_ACK, and are at most NL_BATCH_MAX, so that all their errors
 * fit into the socket. failed gets the position of each message that the kernel refused, from 0,
 * and a negated errno. Returns 0, or a negated errno if the socket failed or m was full. */
#define NL_BATCH_MAX 64
int nl_batch(int fd, struct nl_msg *m, void (*failed)(void *ctx, size_t i, int code), void *ctx);

/* The attribute's content, or an empty slice. skip: bytes of the protocol's header. */
struct slice nl_attr(const struct nlmsghdr *h, size_t skip, uint16_t type);

/* The same among the attributes that are nested in another. */
struct slice nl_nested(struct slice attrs, uint16_t type);
/* The number in an attribute's content, in host order, or 0 if it has another size. */
static inline uint32_t nl_u32(struct slice content)
{
    return content.n == sizeof(uint32_t) ? get_le32(content.p) : 0;
}
/* Takes the first attribute off *attrs, and gives its type and content. False at their end. */
bool nl_next(struct slice *attrs, uint16_t *ret_type, struct slice *ret);

#endif
