#include "crypto/locked.h"

#include <linux/capability.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/util.h"

#define UNIT  16 /* what blocks are counted in, and their alignment */
#define UNITS (LOCKED_POOL_BYTES / UNIT)

/* What each unit of the pool holds. Kept outside it, so that a block written past its end does not
 * spoil the bookkeeping. */
enum unit { UNIT_FREE, UNIT_BODY, UNIT_LAST };

static struct {
    pthread_mutex_t lock;
    uint8_t *base; /* NULL until first used, or when there is no memory */
    bool locked, tried;
    size_t hint; /* where the search begins */
    uint8_t units[UNITS];
} pool = {.lock = PTHREAD_MUTEX_INITIALIZER};

static void pool_map(void)
{
    /* A guard is one page, which kernels for ARM may have with 16 or 64 KiB. */
    size_t guard = (size_t)sysconf(_SC_PAGESIZE);

    pool.tried = true;
    uint8_t *p =
        mmap(NULL, LOCKED_POOL_BYTES + 2 * guard, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    if (p == MAP_FAILED)
        return;
    p += guard;
    if (mprotect(p, LOCKED_POOL_BYTES, PROT_READ | PROT_WRITE) < 0)
        return;
    pool.locked = mlock2(p, LOCKED_POOL_BYTES, MLOCK_ONFAULT) == 0;
    /* Neither can fail on a mapping like this with any kernel since 4.14. */
    madvise(p, LOCKED_POOL_BYTES, MADV_DONTDUMP);
    madvise(p, LOCKED_POOL_BYTES, MADV_WIPEONFORK);
    pool.base = p;
}

/* First run of n free units from start on, or UNITS. */
static size_t find_run(size_t start, size_t n)
{
    size_t run = 0;

    for (size_t i = start; i < UNITS; i++) {
        run = pool.units[i] == UNIT_FREE ? run + 1 : 0;
        if (run == n)
            return i + 1 - n;
    }
    return UNITS;
}

static void *pool_take(size_t n)
{
    if (!pool.tried)
        pool_map();
    if (!pool.base)
        return NULL;
    size_t at = find_run(pool.hint, n);

    if (at == UNITS)
        at = find_run(0, n);
    if (at == UNITS)
        return NULL;
    memset(pool.units + at, UNIT_BODY, n - 1);
    pool.units[at + n - 1] = UNIT_LAST;
    pool.hint = at + n;
    return pool.base + at * UNIT;
}

void *locked_alloc(size_t n)
{
    if (n > LOCKED_POOL_BYTES)
        return NULL;
    pthread_mutex_lock(&pool.lock);
    void *p = pool_take(MAX((n + UNIT - 1) / UNIT, 1u));
    pthread_mutex_unlock(&pool.lock);
    return p;
}

void locked_free(void *p)
{
    if (!p)
        return;
    pthread_mutex_lock(&pool.lock);
    size_t at = (size_t)((uint8_t *)p - pool.base) / UNIT, end = at;

    assert((uint8_t *)p >= pool.base && at < UNITS && ((uintptr_t)p & (UNIT - 1)) == 0);
    /* The beginning of a block, and one in use. */
    assert(pool.units[at] != UNIT_FREE && (at == 0 || pool.units[at - 1] != UNIT_BODY));
    while (pool.units[end] != UNIT_LAST)
        end++;
    /* Free memory is zero: locked_alloc relies on it. */
    explicit_bzero(p, (end + 1 - at) * UNIT);
    memset(pool.units + at, UNIT_FREE, end + 1 - at);
    pool.hint = MIN(pool.hint, at);
    pthread_mutex_unlock(&pool.lock);
}

bool locked_works(void)
{
    locked_free(locked_alloc(1)); /* maps the pool */
    pthread_mutex_lock(&pool.lock);
    bool works = pool.locked;
    pthread_mutex_unlock(&pool.lock);
    return works;
}

static bool lock_unlimited(void)
{
    struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct caps[_LINUX_CAPABILITY_U32S_3];
    struct rlimit limit;

    if (syscall(SYS_capget, &head, caps) == 0 && caps[0].effective & (1u << CAP_IPC_LOCK))
        return true;
    return getrlimit(RLIMIT_MEMLOCK, &limit) == 0 && limit.rlim_cur == RLIM_INFINITY;
}

int locked_process(bool may_lock)
{
    struct rlimit none = {0, 0};

    if (prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) < 0 || setrlimit(RLIMIT_CORE, &none) < 0)
        return -errno;
    if (!may_lock)
        return 0;
    if (!lock_unlimited())
        return -EPERM;
    return mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT) < 0 ? -errno : 0;
}
