/* Any bytes as an archive: nothing outside the folder may change. The first byte chooses the form.
 */
#include <dirent.h>
#include <signal.h>
#include <sys/resource.h>

#include "base/file.h"
#include "rkt/pack/unpack.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define FILE_MAX (16 << 20) /* a bomb of a few bytes must not fill the disk */

static char top[64];
static int dir;

static void remove_top(void)
{
    file_remove_all(AT_FDCWD, top);
}

static void set_up(void)
{
    struct rlimit limit = {FILE_MAX, FILE_MAX};

    if (*top)
        return;
    signal(SIGXFSZ, SIG_IGN);
    setrlimit(RLIMIT_FSIZE, &limit);
    snprintf(top, sizeof(top), "%s/stead-fuzz-unpack-XXXXXX",
             access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
    if (!mkdtemp(top) || (dir = open(top, O_RDONLY | O_DIRECTORY)) < 0)
        abort();
    atexit(remove_top);
    if (file_write(dir, "secret", SLICE_LIT("secret"), 0644) < 0)
        abort();
}

struct piece {
    const uint8_t *p;
    size_t n;
};

static ssize_t read_once(void *ctx, const void **ret_p)
{
    struct piece *piece = ctx;
    ssize_t n = (ssize_t)piece->n;

    *ret_p = piece->p;
    piece->n = 0;
    return n;
}

/* The folder around it has its two entries, and the file its text and one name. */
static void check_outside(void)
{
    char text[8] = "";
    struct stat st;
    unsigned entries = 0;
    DIR *d = opendir(top);
    cleanup_close int fd = openat(dir, "secret", O_RDONLY | O_NOFOLLOW | O_CLOEXEC);

    while (readdir(d))
        entries++;
    closedir(d);
    if (entries != 4 || fstat(fd, &st) < 0 || st.st_nlink != 1 || st.st_size != 6 ||
        st.st_uid != geteuid() || read(fd, text, 6) != 6 || strcmp(text, "secret") != 0)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const enum unpack_form forms[] = {UNPACK_ACI, UNPACK_OVERLAY, UNPACK_PLAIN};

    if (size == 0)
        return 0;
    set_up();
    struct unpack how = {forms[data[0] % ARRAY_LEN(forms)], .keep_owner = geteuid() == 0};
    struct piece piece = {data + 1, size - 1};
    if (mkdirat(dir, "in", 0755) < 0)
        abort();
    cleanup_close int in = openat(dir, "in", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    (void)unpack(in, (struct source){read_once, &piece}, &how, NULL);
    check_outside();
    return file_remove_all(dir, "in") < 0 ? (abort(), 0) : 0;
}
