#include "base/map_fault.h"

#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <ucontext.h>

#define LINE_MAX_BYTES 4608 /* a path, and what is said around it */

struct range {
    atomic_uintptr_t begin, end;
};

/* Read by the handler in any thread; written while no other thread uses the mapping. */
static struct range mapping, code;
static char message[LINE_MAX_BYTES];
static size_t message_bytes;
static struct sigaction before_bus, before_segv;

static bool holds(struct range *r, uintptr_t at)
{
    return at >= atomic_load(&r->begin) && at < atomic_load(&r->end);
}

/* Whether the instruction that met the fault is the library's, or that of a function without a
 * frame that it has called, such as memmove. */
static bool in_library(const void *context)
{
    const ucontext_t *c = context;

#if defined(__x86_64__)
    const uintptr_t *stack = (const uintptr_t *)c->uc_mcontext.gregs[REG_RSP];
    return holds(&code, (uintptr_t)c->uc_mcontext.gregs[REG_RIP]) || holds(&code, *stack);
#elif defined(__aarch64__)
    return holds(&code, (uintptr_t)c->uc_mcontext.pc) ||
           holds(&code, (uintptr_t)c->uc_mcontext.regs[30]);
#else
    return false;
#endif
}

static void on_fault(int number, siginfo_t *info, void *context)
{
    if (info->si_code > 0 && (holds(&mapping, (uintptr_t)info->si_addr) || in_library(context))) {
        ssize_t n = write(STDERR_FILENO, message, message_bytes);
        (void)n; /* nobody left to tell */
        _exit(MAP_FAULT_EXIT);
    }
    /* Not ours: the instruction runs again under the action that stood before. */
    sigaction(number, number == SIGBUS ? &before_bus : &before_segv, NULL);
    if (info->si_code <= 0)
        raise(number); /* sent, not met: it would not come again */
}

void map_fault_install(void)
{
    struct sigaction a = {.sa_sigaction = on_fault, .sa_flags = SA_SIGINFO};

    sigemptyset(&a.sa_mask);
    sigaction(SIGBUS, &a, &before_bus);
    sigaction(SIGSEGV, &a, &before_segv);
}

/* The first mapping of this process that is one of the file, or runs code of the library. */
static bool find(const struct stat *file, const char *library, uintptr_t *begin, uintptr_t *end)
{
    char line[LINE_MAX_BYTES], rights[8];
    unsigned long from, to, inode;
    bool found = false;
    FILE *f = fopen("/proc/self/maps", "re");

    while (f && !found && fgets(line, sizeof line, f)) {
        if (sscanf(line, "%lx-%lx %7s %*x %*x:%*x %lu", &from, &to, rights, &inode) != 4)
            continue;
        /* Some file systems give other device numbers here than stat does: the inode decides. */
        found = file ? inode == file->st_ino : rights[2] == 'x' && strstr(line, library);
        *begin = from;
        *end = to;
    }
    if (f)
        fclose(f);
    return found;
}

bool map_find(int fd, uintptr_t *ret_begin, uintptr_t *ret_end)
{
    struct stat st;

    return fstat(fd, &st) == 0 && find(&st, NULL, ret_begin, ret_end);
}

static void set(struct range *r, uintptr_t begin, uintptr_t end)
{
    atomic_store(&r->end, 0);
    atomic_store(&r->begin, begin);
    atomic_store(&r->end, end);
}

void map_fault_watch(int fd, const char *library, const char *said)
{
    uintptr_t begin, end;

    map_fault_forget();
    int n = snprintf(message, sizeof message, "%s\n", said);
    message_bytes = MIN((size_t)MAX(n, 0), sizeof message - 1);
    if (map_find(fd, &begin, &end))
        set(&mapping, begin, end);
    if (find(NULL, library, &begin, &end))
        set(&code, begin, end);
}

void map_fault_forget(void)
{
    set(&mapping, 0, 0);
    set(&code, 0, 0);
}
