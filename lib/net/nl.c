#include "net/nl.h"

#include <sys/socket.h>

#define ANSWER_MAX                                                                                 \
    16384 /* the kernel puts no more into a datagram than was read before, or a page */

int nl_open(int protocol)
{
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, protocol);
    int on = 1;

    if (fd < 0)
        return -errno;
    /* The kernel need not send our messages back in its errors. */
    (void)setsockopt(fd, SOL_NETLINK, NETLINK_CAP_ACK, &on, sizeof(on));
    return fd;
}

/* Room for n bytes, aligned and zeroed; NULL when it is full. */
static void *room(struct nl_msg *m, size_t n)
{
    size_t aligned = NLMSG_ALIGN(n);

    if (m->full || aligned > m->cap - m->n) {
        m->full = true;
        return NULL;
    }
    void *p = m->b + m->n;
    memset(p, 0, aligned);
    m->n += aligned;
    return p;
}

static void set_length(struct nl_msg *m)
{
    struct nlmsghdr *h = (struct nlmsghdr *)(void *)(m->b + m->header);

    h->nlmsg_len = (uint32_t)(m->n - m->header);
}

void nl_begin(struct nl_msg *m, uint16_t type, uint16_t flags, const void *header, size_t size)
{
    size_t at = m->n;
    struct nlmsghdr *h = room(m, sizeof(*h) + size);

    if (!h)
        return;
    m->header = at;
    h->nlmsg_type = type;
    h->nlmsg_flags = NLM_F_REQUEST | flags;
    memcpy(h + 1, header, size);
    set_length(m);
}

void nl_put(struct nl_msg *m, uint16_t type, const void *p, size_t n)
{
    struct nlattr *a = room(m, sizeof(*a) + n);

    if (!a)
        return;
    a->nla_type = type;
    a->nla_len = (uint16_t)(sizeof(*a) + n);
    if (n)
        memcpy(a + 1, p, n);
    set_length(m);
}

void nl_put_str(struct nl_msg *m, uint16_t type, const char *s)
{
    nl_put(m, type, s, strlen(s) + 1);
}

size_t nl_nest(struct nl_msg *m, uint16_t type)
{
    size_t at = m->n;

    nl_put(m, type | NLA_F_NESTED, NULL, 0);
    return at;
}

void nl_nest_end(struct nl_msg *m, size_t nest)
{
    if (m->full)
        return;
    ((struct nlattr *)(void *)(m->b + nest))->nla_len = (uint16_t)(m->n - nest);
}

/* Numbers the messages and counts the answers to wait for. */
static size_t prepare(struct nl_msg *m)
{
    size_t acks = 0, left = m->n;
    struct nlmsghdr *h = (struct nlmsghdr *)(void *)m->b;

    for (uint32_t seq = 1; NLMSG_OK(h, left); h = NLMSG_NEXT(h, left), seq++) {
        h->nlmsg_seq = seq;
        /* NLM_F_DUMP is two bits, and one of them is also NLM_F_EXCL. */
        acks += (h->nlmsg_flags & NLM_F_ACK) || (h->nlmsg_flags & NLM_F_DUMP) == NLM_F_DUMP;
    }
    return acks;
}

struct answers {
    size_t waiting;
    int failure;
    void (*found)(void *ctx, const struct nlmsghdr *h);
    void (*failed)(void *ctx, size_t i, int code); /* Set for nl_batch. */
    uint32_t last_seq;
    void *ctx;
};

static void take(struct answers *a, const struct nlmsghdr *h)
{
    if (h->nlmsg_type == NLMSG_ERROR || h->nlmsg_type == NLMSG_DONE) {
        int code = h->nlmsg_len >= NLMSG_LENGTH(sizeof(code)) ? *(const int *)NLMSG_DATA(h) : 0;
        if (a->failed) {
            if (code)
                a->failed(a->ctx, h->nlmsg_seq - 1, code);
            a->waiting = h->nlmsg_seq != a->last_seq;
            return;
        }
        if (code && !a->failure)
            a->failure = code;
        /* A batch that fails is answered once a message that is wrong, then perhaps no more. */
        a->waiting = code ? 0 : a->waiting - 1;
    } else if (a->found) {
        a->found(a->ctx, h);
    }
}

static int receive(int fd, struct answers *a)
{
    _Alignas(NLMSG_ALIGNTO) uint8_t b[ANSWER_MAX];

    while (a->waiting) {
        ssize_t got = recv(fd, b, sizeof(b), 0);
        if (got < 0 && errno == EINTR)
            continue;
        if (got < 0)
            return -errno;
        size_t left = (size_t)got;
        for (struct nlmsghdr *h = (struct nlmsghdr *)(void *)b; a->waiting && NLMSG_OK(h, left);
             h = NLMSG_NEXT(h, left))
            take(a, h);
    }
    return a->failure;
}

static int exchange(int fd, const struct nl_msg *m, struct answers *a)
{
    const struct sockaddr_nl kernel = {.nl_family = AF_NETLINK};

    if (m->full)
        return -EMSGSIZE;
    if (sendto(fd, m->b, m->n, 0, (const struct sockaddr *)&kernel, sizeof(kernel)) < 0)
        return -errno;
    return receive(fd, a);
}

int nl_talk(int fd, struct nl_msg *m, void (*found)(void *ctx, const struct nlmsghdr *h), void *ctx)
{
    return exchange(fd, m, &(struct answers){.waiting = prepare(m), .found = found, .ctx = ctx});
}

int nl_batch(int fd, struct nl_msg *m, void (*failed)(void *ctx, size_t i, int code), void *ctx)
{
    struct nlmsghdr *last = (struct nlmsghdr *)(void *)(m->b + m->header);

    assert(m->n > 0 && failed);
    last->nlmsg_flags |= NLM_F_ACK;
    struct answers a = {.waiting = prepare(m), .failed = failed, .ctx = ctx};
    a.last_seq = last->nlmsg_seq;
    assert(a.last_seq <= NL_BATCH_MAX);
    return exchange(fd, m, &a);
}

bool nl_next(struct slice *attrs, uint16_t *ret_type, struct slice *ret)
{
    struct nlattr a;

    if (attrs->n < sizeof(a))
        return false;
    memcpy(&a, attrs->p, sizeof(a));
    if (a.nla_len < sizeof(a) || a.nla_len > attrs->n)
        return false;
    *ret_type = a.nla_type & NLA_TYPE_MASK;
    *ret = slice_of(attrs->p + sizeof(a), a.nla_len - sizeof(a));
    *attrs = slice_skip(*attrs, MIN((size_t)NLA_ALIGN(a.nla_len), attrs->n));
    return true;
}

struct slice nl_nested(struct slice attrs, uint16_t type)
{
    struct slice content;

    for (uint16_t found; nl_next(&attrs, &found, &content);)
        if (found == type)
            return content;
    return SLICE_EMPTY;
}

struct slice nl_attr(const struct nlmsghdr *h, size_t skip, uint16_t type)
{
    size_t at = NLMSG_LENGTH(NLMSG_ALIGN(skip));

    return at > h->nlmsg_len
               ? SLICE_EMPTY
               : nl_nested(slice_of((const uint8_t *)h + at, h->nlmsg_len - at), type);
}
