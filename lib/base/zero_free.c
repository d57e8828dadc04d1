/*
 * zero_free: in vault and vault-agent no freed memory keeps its content. Whatever a library
 * allocates for a while (TLS records, JSON, keys being computed) is zeroed when it is freed, so
 * that a look into the process, once sealed, finds nothing.
 *
 * Part of those programs only, not of the library, and not of sanitizer builds, which have an
 * allocator of their own.
 */
#include <malloc.h>
#include <string.h>

#include "base/heap_block.h"

#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)

extern void __libc_free(void *p);
extern void *__libc_malloc(size_t n);
extern void *__libc_realloc(void *p, size_t n);

/* The same pointer, but the compiler forgets how much was asked for. Where it sees both ends, as
 * with -flto, _FORTIFY_SOURCE takes the use of a block's slack for an overflow. */
static void *whole_block(void *p)
{
    __asm__("" : "+r"(p));
    return p;
}

void free(void *p)
{
    int keep = errno; /* free never changes it, and callers rely on that */

    if (p)
        explicit_bzero(whole_block(p), malloc_usable_size(p));
    __libc_free(p);
    errno = keep;
}

/* glibc's own would leave the old content behind when it moves. */
void *realloc(void *p, size_t n)
{
    if (!p)
        return __libc_malloc(n);
    p = whole_block(p);
    size_t had = malloc_usable_size(p);
    if (n && n <= had && n >= had / 2)
        return p;
    if (!n) {
        free(p);
        return NULL;
    }
    if (n > had && heap_is_mapped(p)) /* the kernel moves the pages: nothing is left or copied */
        return __libc_realloc(p, n);
    void *fresh = __libc_malloc(n);
    if (!fresh)
        return NULL;
    memcpy(fresh, p, MIN(had, n));
    free(p);
    return fresh;
}

#endif
