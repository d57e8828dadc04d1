/* The format is "newc", as in the kernel's Documentation/driver-api/early-userspace/buffer-format.
 */
#include "rkt/vm/host.h"

#include "base/file.h"
#include "rkt/engine/load.h"

/* The kernel modules for the guest, each after those that it depends on. */
static const struct {
    const char *dir, *name;
    bool for_network;
} modules[] = {
    {"drivers/virtio", "virtio_ring"},
    {"drivers/virtio", "virtio"},
    {"drivers/virtio", "virtio_mmio"},
    {"drivers/char", "virtio_console"},
    {"fs/fuse", "fuse"},
    {"fs/fuse", "virtiofs"},
    {"net/core", "failover", true},
    {"drivers/net", "net_failover", true},
    {"drivers/net", "virtio_net", true},
    {"drivers/net", "tun", true},
};

struct archive {
    struct buf *out;
    int error; /* The first failure of `out`, which the caller checks once. */
};

static void put_padded(struct archive *a, struct slice bytes)
{
    a->error = a->error ?: buf_append_slice(a->out, bytes);
    a->error = a->error ?: buf_append(a->out, "\0\0\0", -a->out->n % 4);
}

static void put_entry(struct archive *a, const char *path, mode_t mode, struct slice content)
{
    const size_t size = strlen(path) + 1;

    /* The fields are inode, mode, owners, links, time, size, devices, the path's size and a sum. */
    a->error = a->error
                   ?: buf_printf(a->out, "070701%08x%08x%016x%08x%08x%08zx%032x%08zx%08x", 0, mode,
                                 0, 1, 0, content.n, 0, size, 0);
    put_padded(a, slice_of(path, size));
    put_padded(a, content);
}

/* Adds a file and the directories above it. A directory may appear in the archive several times. */
static void put(struct archive *a, const char *path, mode_t mode, struct slice content)
{
    for (const char *slash = path; (slash = strchr(slash + 1, '/'));) {
        cleanup_free char *dir = xasprintf("%.*s", (int)(slash - path), path);
        put_entry(a, dir, S_IFDIR | 0755, SLICE_EMPTY);
    }
    put_entry(a, path, mode, content);
}

/* Copies a file into the archive. Returns 1, 0 if there is no such file, or a negated errno. */
static int copy(struct archive *a, const char *from, const char *to, mode_t mode, struct err *e)
{
    cleanup_buf struct buf content = {.max = a->out->max};
    const int r = file_read(AT_FDCWD, from, &content);

    if (r < 0)
        return r == -ENOENT ? 0 : err_set(e, r, "read %s", from);
    put(a, to, S_IFREG | mode, buf_slice(&content));
    return 1;
}

static int check_built_in(const char *dir, const char *name, struct err *e)
{
    cleanup_free char *path = xasprintf("%s/modules.builtin", dir),
                      *line = xasprintf("/%s.ko\n", name);
    cleanup_buf struct buf list = {.max = MANIFEST_MAX};
    const int r = file_read(AT_FDCWD, path, &list);

    if (r < 0)
        return err_set(e, r, "read %s", path);
    if (list.n == 0 || !memmem(list.p, list.n, line, strlen(line)))
        return err_say(e, ERR_CONFIG, "the kernel of %s lacks the module %s", dir, name);
    return 0;
}

/* The guest's kernel unpacks a compressed module itself. */
static int put_module(struct archive *a, const char *dir, size_t i, struct err *e)
{
    static const char *const suffixes[] = {".ko", ".ko.xz", ".ko.zst"};
    const char *name = modules[i].name;
    int r = 0;

    for (size_t k = 0; r == 0 && k < ARRAY_LEN(suffixes); k++) {
        cleanup_free char *from =
            xasprintf("%s/kernel/%s/%s%s", dir, modules[i].dir, name, suffixes[k]);
        cleanup_free char *to = xasprintf(GUEST_MODULES "/%02zu-%s%s", i, name, suffixes[k]);
        r = copy(a, from, to, 0600, e);
    }
    return r ?: check_built_in(dir, name, e);
}

static int set_default(struct arena *a, struct ac_pairs *env, const char *name, const char *value)
{
    return value && !ac_pairs_get(env, name) ? ac_pairs_set(a, env, name, value) : 0;
}

/* The guest's manifest has all volumes in the share, and the variables that only the host knows. */
static int put_manifest(struct archive *a, struct run *run, struct err *e)
{
    const char *term = run->parent.wants_terminal ? getenv("TERM") : NULL;
    struct arena *arena = &run->arena;
    struct pod_manifest m;
    int r = load_manifest(arena, &m, e);

    if (r < 0)
        return r;
    /* A mutable pod's manifest starts without volumes, since each app brings its own. */
    if (run->settings->is_mutable)
        m = (struct pod_manifest){m.version, .isolators = m.isolators, .nisolators = m.nisolators};
    for (size_t i = 0; i < m.nvolumes; i++) {
        struct ac_volume *v = &m.volumes[i];
        cleanup_free char *source = xasprintf(GUEST_SHARE "/volumes/%s", v->name);
        *v = (struct ac_volume){.name = v->name,
                                .source = arena_dup(arena, source, strlen(source)),
                                .read_only = v->read_only,
                                .read_only_given = v->read_only_given};
    }
    for (size_t i = 0; r == 0 && i < m.napps; i++)
        r = set_default(arena, &m.apps[i].app->env, "AC_METADATA_URL", run->metadata_url)
                ?: set_default(arena, &m.apps[i].app->env, "TERM", term);
    if (!arena_failed(arena))
        put(a, GUEST_POD "/pod", S_IFREG | 0600, pod_manifest_text(arena, &m, false));
    return arena_failed(arena) ? err_set(e, -ENOMEM, "write the guest's manifest") : 0;
}

static int put_pod(struct archive *a, struct run *run, struct err *e)
{
    /* These files are looked for in both places, because the engine moves them into etc when it
     * opens the first app. */
    static const char *const files[] = {"etc/resolv.conf", "etc/hosts", "etc/hostname",
                                        "resolv.conf",     "hosts",     "hostname"};
    const struct plan *plan = &run->inside.plan;
    int r = put_manifest(a, run, e);

    for (size_t i = 0; r >= 0 && i < ARRAY_LEN(files); i++) {
        cleanup_free char *to = xasprintf(GUEST_POD "/%s", files[i]);
        r = copy(a, files[i], to, 0644, e);
    }
    for (size_t i = 0; i < plan->n; i++) {
        cleanup_free char *to = xasprintf(GUEST_POD "/appsinfo/%s/seccomp", plan->apps[i].name);
        if (plan->apps[i].seccomp.n)
            put(a, to, S_IFREG | 0600, plan->apps[i].seccomp);
    }
    if (run->settings->is_mutable)
        put(a, GUEST_POD "/" MUTABLE_FILE, S_IFREG | 0600, SLICE_EMPTY);
    else
        put(a, GUEST_POD "/" GUEST_ROOTS, S_IFLNK | 0777, SLICE_LIT(GUEST_SHARE "/apps"));
    return r;
}

int initramfs_write(struct run *run, const struct vm *vm, struct buf *out, struct err *e)
{
    struct archive a = {out};
    int r = copy(&a, "/proc/self/exe", GUEST_INIT, 0700, e);

    for (size_t i = 0; r >= 0 && i < ARRAY_LEN(modules); i++)
        if (vm->spec.nnics || !modules[i].for_network)
            r = put_module(&a, vm->config.modules, i, e);
    r = r < 0 ? r : put_pod(&a, run, e);
    if (r < 0)
        return r;
    put(&a, GUEST_SPEC, S_IFREG | 0600, slice_of(&vm->spec, sizeof vm->spec));
    put_entry(&a, "TRAILER!!!", 0, SLICE_EMPTY);
    return a.error < 0 ? err_set(e, a.error, "write the initramfs") : 0;
}
