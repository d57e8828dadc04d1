/*
 * dial_testing: takes the place of dial.c in a fuzz target. What is written is dropped, and reads
 * give the bytes of dial_testing_responses. There is a descriptor, because libldap wants one.
 */
#ifndef VAULT_CORE_DIAL_TESTING_H
#define VAULT_CORE_DIAL_TESTING_H

#include <fcntl.h>

#include "vault/core/dial.h"

static struct slice dial_testing_responses;

int dial_open(struct dial *d, const char *host, const char *port)
{
    d->fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
    return d->fd < 0 ? ERR_UNAVAILABLE : 0;
}

int dial_open_unix(struct dial *d, const char *path)
{
    return dial_open(d, path, "");
}

int dial_start_tls(struct dial *d, const char *host, const struct dial_tls *conf)
{
    return 0;
}

int dial_read(struct dial *d, void *to, size_t n, size_t *ret_n)
{
    *ret_n = MIN(n, dial_testing_responses.n);
    if (!*ret_n)
        return ERR_UNAVAILABLE;
    memcpy(to, dial_testing_responses.p, *ret_n);
    dial_testing_responses = slice_skip(dial_testing_responses, *ret_n);
    return 0;
}

int dial_write(struct dial *d, struct slice bytes)
{
    return 0;
}

void dial_close(struct dial *d)
{
    if (d->fd >= 0)
        close(take_fd(&d->fd));
}

int dial_tls_check(const struct dial_tls *conf, struct err *e)
{
    return 0;
}

#endif
