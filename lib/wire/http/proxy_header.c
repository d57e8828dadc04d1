#include "wire/http/proxy_header.h"

#include <errno.h>
#include <stdio.h>

#include "base/util.h"
#include "net/ip.h"

#define BEGIN     "PROXY "
#define WORDS     6 /* PROXY FAMILY CLIENT SERVER CLIENT-PORT SERVER-PORT */
#define DIGIT_MAX 5

/* Decimal, without a zero in front. */
static bool read_port(const char *s, uint16_t *ret)
{
    unsigned long n = 0;

    if (!*s || strlen(s) > DIGIT_MAX || (*s == '0' && s[1]))
        return false;
    for (; *s; s++) {
        if (*s < '0' || *s > '9')
            return false;
        n = n * 10 + (unsigned long)(*s - '0');
    }
    *ret = (uint16_t)n;
    return n <= UINT16_MAX;
}

/* line: without its end; it is cut into words, which one blank separates. */
static bool is_address(const char *text, int family)
{
    struct ip address;

    return ip_parse(slice_str(text), &address) == 0 && address.family == family;
}

static bool read_line(char *line, struct proxy_header *ret)
{
    char *word[WORDS] = {0}, *rest = line;
    uint16_t port;
    size_t n = 0;

    while (n < WORDS && (word[n] = strsep(&rest, " ")))
        n++;
    if (n >= 2 && strcmp(word[1], "UNKNOWN") == 0)
        return true; /* whatever follows */
    if (n != WORDS || rest)
        return false;
    int family = strcmp(word[1], "TCP4") == 0   ? AF_INET
                 : strcmp(word[1], "TCP6") == 0 ? AF_INET6
                                                : 0;
    if (!is_address(word[2], family) || !read_port(word[4], &ret->port) ||
        !is_address(word[3], family) || !read_port(word[5], &port))
        return false;
    snprintf(ret->addr, sizeof ret->addr, "%s", word[2]);
    return true;
}

int proxy_header_read(struct slice in, struct proxy_header *ret)
{
    const size_t begin = sizeof BEGIN - 1;
    char line[PROXY_HEADER_MAX + 1];

    *ret = (struct proxy_header){0};
    if (in.n && memcmp(in.p, BEGIN, MIN(in.n, begin)) != 0)
        return 0;
    const uint8_t *end = in.n ? memchr(in.p, '\n', MIN(in.n, (size_t)PROXY_HEADER_MAX)) : NULL;
    if (!end)
        return in.n < PROXY_HEADER_MAX ? 1 : -EPROTO;
    size_t n = (size_t)(end + 1 - in.p);
    if (n < begin + 2 || end[-1] != '\r' || memchr(in.p, 0, n))
        return -EPROTO;
    memcpy(line, in.p, n - 2);
    line[n - 2] = 0;
    if (!read_line(line, ret))
        return -EPROTO;
    ret->n = n;
    return 0;
}
