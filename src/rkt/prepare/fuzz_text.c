/* An image's isolators and a seccomp profile as a system call filter; volumes, mounts, ports and
 * environments as people write them. */
#include "rkt/prepare/env.h"
#include "rkt/prepare/filter.h"
#include "rkt/prepare/numbers.h"
#include "rkt/prepare/volume.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void make_filter(struct arena *a, struct slice in)
{
    cleanup_buf struct buf out;
    struct image_manifest m;
    struct app_limits l;

    buf_init(&out, 1 << 20);
    (void)filter_of_profile(a, in, CAPS_DEFAULT, &out, NULL);
    assert(out.n <= FILTER_BYTES_MAX);
    buf_clear(&out);
    if (image_manifest_parse(a, in, &m, NULL) < 0 || !m.app ||
        isolators_decode(a, m.app->isolators, m.app->nisolators, true, &l, NULL) < 0)
        return;
    (void)filter_compile(&l, &out, NULL);
    assert(out.n <= 2 * FILTER_BYTES_MAX); /* somebody else's list is put before ours */
}

static void read_flags(struct arena *a, struct slice in, const char *text)
{
    const char *const items[] = {text, "a=b", NULL};
    struct env env = {.a = a};
    struct ac_exposed_port port;
    struct ac_pairs pairs = {0};
    struct numbers numbers = {0};
    struct ac_volume volume;
    struct ac_mount mount;

    (void)volume_parse(a, text, &volume, NULL);
    (void)mount_parse(a, text, &mount, NULL);
    (void)mnt_volume_parse(a, text, &volume, &mount, NULL);
    (void)port_parse(a, text, &port, NULL);
    (void)env_parse_file(a, in, "f", &pairs, NULL);
    (void)env_parse_flags(a, items, &pairs, NULL);
    if (env_set_all(&env, &pairs) == 0)
        (void)env_complete(&env, "app", items);
    numbers_note(&numbers, in, 1, 2);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice in = slice_of(data, size);
    struct arena a;

    arena_init(&a, 64 << 20);
    const char *text = arena_dup(&a, in.p, in.n);
    if (text)
        read_flags(&a, in, text);
    make_filter(&a, in);
    arena_deinit(&a);
    return 0;
}
