/* Loaded into a program (LD_PRELOAD): its monotonic clocks are ahead by the seconds that the file
 * $CLOCK_FILE holds as a native 64-bit number, so that a test need not wait for a timeout. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t *ahead_s;

__attribute__((constructor)) static void map_file(void)
{
    const char *path = getenv("CLOCK_FILE");
    const int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;

    if (fd < 0)
        return;
    const void *mapped = mmap(NULL, sizeof *ahead_s, PROT_READ, MAP_SHARED, fd, 0);
    ahead_s = mapped == MAP_FAILED ? NULL : mapped;
    close(fd);
}

int clock_gettime(clockid_t id, struct timespec *now)
{
    const int r = (int)syscall(SYS_clock_gettime, id, now);

    if (r == 0 && ahead_s && (id == CLOCK_MONOTONIC || id == CLOCK_MONOTONIC_COARSE))
        now->tv_sec += *ahead_s;
    return r;
}
