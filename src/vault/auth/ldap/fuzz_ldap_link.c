/* Any bytes as what a directory responds to a bind, a search in pages, and a new password. */
#include <fcntl.h>

#include "vault/auth/ldap/ldap_link.h"
#include "vault/core/vault.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct slice responses;

/* libldap itself leaks a notice of disconnection. LeakSanitizer calls this by its reserved name. */
const char *leak_suppressions(void) __asm__("__lsan_default_suppressions");
__attribute__((visibility("default"), used)) const char *leak_suppressions(void)
{
    return "leak:ber_memcalloc_x\n";
}

/* These take the place of core/dial.c. libldap wants a descriptor, but does not use it. */

int dial_open(struct dial *d, const char *host, const char *port)
{
    d->fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
    return d->fd < 0 ? ERR_UNAVAILABLE : 0;
}

int dial_open_unix(struct dial *d, const char *path)
{
    return ERR_UNAVAILABLE;
}

int dial_start_tls(struct dial *d, const char *host, const struct dial_tls *conf)
{
    return 0;
}

int dial_read(struct dial *d, void *to, size_t n, size_t *ret_n)
{
    *ret_n = MIN(n, responses.n);
    if (!*ret_n)
        return ERR_UNAVAILABLE;
    memcpy(to, responses.p, *ret_n);
    responses = slice_skip(responses, *ret_n);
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

static void converse(struct request *rq)
{
    cleanup_ldap_link struct ldap_link link = {rq, json_obj(rq->arena), {rq->vault, .fd = -1}};
    const struct slice name = SLICE_LIT("cn=a");
    const struct ldap_search search = {name, SLICE_LIT("(a=b)"), LDAP_SCOPE_SUBTREE, "uid", 1};
    struct json *entries = NULL;

    if (ldap_link_open(&link, SLICE_LIT("ldap://a")) == 0 &&
        ldap_link_bind(&link, name, name) == 0 && ldap_link_search(&link, &search, &entries) == 0)
        (void)ldap_link_set_password(&link, name, name, name);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct vault vault;
    struct arena a;

    arena_init(&a, (size_t)64 << 20);
    responses = slice_of(data, size);
    converse(&(struct request){.vault = &vault, .arena = &a});
    arena_deinit(&a);
    return 0;
}
