#include "csi/disk.h"

#include <glob.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>

#include "base/file.h"
#include "base/log.h"
#include "csi/csi.h"

#define MIB (INT64_C(1) << 20)
/* kubelet evicts all pods long before this, on any disk of more than 5 GiB. */
#define KILL_BELOW (512 * MIB)
/* etcd needs room for a few segments of its log. */
#define RELEASE_BELOW (256 * MIB)
/* The reserve leaves this much free and a fifth of the disk, so that it causes neither a kill nor
 * kubelet's evictions, which begin at 15%. */
#define GROW_ABOVE (2 * KILL_BELOW)
/* kubelet evicts pods when a twentieth of the inodes is left. They are killed at half of that. */
#define KILL_INODES_PART 40
#define INODES_PER_MS    100
/* This covers the blocks that ext4 keeps for root on a disk of 70 GB. */
#define RESERVE_MAX (4096 * MIB)
/* A pod writes no faster into the page cache. */
#define BYTES_PER_MS (2 * MIB)
#define PAUSE_MIN_MS 100
#define PAUSE_MAX_MS 2000

#define RESERVE_FILE "reserve"
/* docs/formats/rkt-pod.md describes these directories. */
#define RUNNING_PODS "/var/lib/rkt/pods/run/*"
#define MANIFEST_MAX ((size_t)4 << 20)

struct disk_plan disk_decide(const struct disk_facts *facts)
{
    const int64_t wanted = MIN(facts->root_only + KILL_BELOW, RESERVE_MAX);
    const int64_t spare = facts->available - MAX(GROW_ABOVE, facts->size / 5);
    const uint64_t inodes_min = facts->inodes / KILL_INODES_PART;
    struct disk_plan plan = {facts->available < KILL_BELOW || facts->free_inodes < inodes_min,
                             facts->reserve,
                             MIN((facts->available - KILL_BELOW) / BYTES_PER_MS, PAUSE_MAX_MS)};

    if (facts->inodes)
        plan.pause_ms = MIN(plan.pause_ms, (int64_t)(facts->free_inodes / INODES_PER_MS));
    plan.pause_ms = plan.kill_pods ? PAUSE_MIN_MS : MAX(plan.pause_ms, PAUSE_MIN_MS);
    if (facts->available < RELEASE_BELOW)
        plan.reserve = MAX(facts->reserve - (RELEASE_BELOW - facts->available), 0);
    else if (spare > 0 && facts->reserve < wanted)
        plan.reserve = MIN(facts->reserve + spare, wanted);
    return plan;
}

/* kubelet's path of a volume, or of a subPath in it, contains the volume's name. */
static const char *find_volume(struct slice manifest, const glob_t *volumes)
{
    for (size_t i = 0; manifest.n && i < volumes->gl_pathc; i++) {
        const char *name = strrchr(volumes->gl_pathv[i], '/');
        if (memmem(manifest.p, manifest.n, name, strlen(name)))
            return name + 1;
    }
    return NULL;
}

/* It does what `rkt stop --force` does. The lock, tested after the process has been opened, shows
 * that the PID is still the pod's. Returns 1 if the pod ran, 0 if not, or a negated errno. */
static int kill_pod(int dir)
{
    cleanup_buf struct buf text = {.max = sizeof "4294967295\n"};
    const int r = file_read(dir, "ppid", &text) ?: buf_append(&text, "", 1);

    if (r < 0)
        return r;
    const long pid = strtol((const char *)text.p, NULL, 10);
    cleanup_close int process = (int)syscall(SYS_pidfd_open, (pid_t)pid, 0);
    const int opened = process < 0 ? -errno : 0;
    if (flock(dir, LOCK_SH | LOCK_NB) == 0)
        return 0;
    if (errno != EWOULDBLOCK)
        return -errno;
    return opened ?: syscall(SYS_pidfd_send_signal, process, SIGKILL, NULL, 0) < 0 ? -errno : 1;
}

/* Returns the number of pods that it has killed, or the last failure after it has tried all. */
static int kill_pods(const glob_t *volumes, struct err *e)
{
    glob_t pods = {0};
    int killed = 0, failure = 0;

    (void)glob(RUNNING_PODS, GLOB_NOSORT, NULL, &pods);
    for (size_t i = 0; i < pods.gl_pathc; i++) {
        cleanup_buf struct buf manifest = {.max = MANIFEST_MAX};
        cleanup_close int dir = open(pods.gl_pathv[i], O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        int r = dir < 0 ? -errno : file_read(dir, "pod", &manifest);
        const char *volume = r < 0 ? NULL : find_volume(buf_slice(&manifest), volumes);
        r = volume ? kill_pod(dir) : r;
        if (r > 0)
            log_warn("disk", "killed a pod, because etcd's disk is nearly full",
                     LOG_STR("volume", volume));
        else if (r < 0 && r != -ENOENT && r != -ESRCH)
            failure = err_set(e, r, "stop the pod %s", pods.gl_pathv[i]);
        killed += r > 0;
    }
    globfree(&pods);
    return failure ?: killed;
}

/* Without fallocate there is no reserve, since written zeros may be compressed away. */
static int resize_reserve(const char *path, int64_t from, int64_t to, struct err *e)
{
    if (from == to)
        return 0;
    cleanup_close int fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd >= 0 && (to < from ? ftruncate(fd, to) : fallocate(fd, 0, from, to - from)) == 0)
        return 0;
    return errno == EOPNOTSUPP ? 0 : err_set(e, -errno, "resize %s", path);
}

static int protect(struct task *t, const char *data_dir, const glob_t *volumes, struct err *e)
{
    cleanup_free char *path = xasprintf("%s/" RESERVE_FILE, data_dir);
    struct stat ours, theirs, reserve = {0};
    struct statvfs fs;

    if (stat(t->key, &theirs) < 0)
        return err_set(e, -errno, "examine %s", t->key);
    if (stat(data_dir, &ours) < 0 || statvfs(data_dir, &fs) < 0 ||
        (stat(path, &reserve) < 0 && errno != ENOENT))
        return err_set(e, -errno, "examine %s", data_dir);
    if (!volumes->gl_pathc || ours.st_dev != theirs.st_dev) {
        t->next_ms = PAUSE_MAX_MS;
        return resize_reserve(path, reserve.st_size, 0, e);
    }
    const struct disk_plan plan = disk_decide(&(struct disk_facts){
        (int64_t)(fs.f_bavail * fs.f_frsize), (int64_t)((fs.f_bfree - fs.f_bavail) * fs.f_frsize),
        reserve.st_size, (int64_t)(fs.f_blocks * fs.f_frsize), fs.f_files, fs.f_favail});
    const int killed = plan.kill_pods ? kill_pods(volumes, e) : 0;
    t->next_ms = plan.pause_ms;
    /* A pod that is still dying would take what is released. */
    return killed > 0 ? 0 : resize_reserve(path, reserve.st_size, plan.reserve, e) ?: killed;
}

int disk_protect(struct task *t, struct arena *a, struct err *e)
{
    const char *data_dir = t->queue->csi->conf.data_dir;
    cleanup_free char *pattern = xasprintf("%s/pvc-*", data_dir);
    glob_t volumes = {0};
    const int found = glob(pattern, GLOB_ERR | GLOB_NOSORT, NULL, &volumes);
    const int r = found == 0 || found == GLOB_NOMATCH ? protect(t, data_dir, &volumes, e)
                                                      : err_set(e, -EIO, "list %s", data_dir);

    globfree(&volumes);
    return r;
}
