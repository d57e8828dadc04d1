/* The Ruby methods that reach the roster, etcd, vault and downloads. No connection outlives its
 * call, so none is open when a child is forked. */
#include <sys/mman.h>
#include <sys/sendfile.h>

#include "apply/apply.h"
#include "base/file.h"
#include "base/out_file.h"
#include "crypto/locked.h"
#include "etcd-client/kv_settings.h"
#include "http-client/http.h"
#include "runner/roster.h"
#include "vault-client/vault_env.h"

#define DOWNLOAD_IDLE_S 30 /* A server that is silent for this long is tried again. */
/* A download of up to this size stays in memory, so a key never reaches a disk. */
#define DOWNLOAD_IN_MEMORY_MAX ((uint64_t)64 << 20)

/* Stead.roster */
static mrb_value stead_roster(mrb_state *mrb, mrb_value self)
{
    struct json *machines = NULL;
    struct err e = {0};

    apply_check(mrb, runner_read_roster(host_scratch(mrb), &machines, &e), &e);
    return host_json_to_ruby(mrb, machines);
}

static int list(mrb_state *mrb, struct slice directory, mrb_value values, struct err *e)
{
    __attribute__((cleanup(key_tree_deinit))) struct key_tree keys = {0};
    cleanup_kv struct kv *kv = NULL;
    const int r = kv_new_from_settings(&kv, e) ?: kv_list(kv, directory, &keys, e);

    key_tree_for_prefix (entry, &keys, directory)
        mrb_hash_set(mrb, values, host_string(mrb, slice_skip(key_entry_key(entry), directory.n)),
                     host_string(mrb, key_entry_value(entry)));
    return r;
}

/* Stead.etcd_list(directory) returns a Hash from the rest of each key to its value. */
static mrb_value stead_etcd_list(mrb_state *mrb, mrb_value self)
{
    mrb_value directory, values = mrb_hash_new(mrb);
    struct err e = {0};

    mrb_get_args(mrb, "S", &directory);
    apply_check(mrb, list(mrb, host_slice(directory), values, &e), &e);
    return values;
}

static int put(mrb_value items, struct err *e)
{
    cleanup_kv struct kv *kv = NULL;
    int r = kv_new_from_settings(&kv, e);

    for (mrb_int i = 0; r == 0 && i < RARRAY_LEN(items); i += 2) {
        const mrb_value key = mrb_ary_entry(items, i), value = mrb_ary_entry(items, i + 1);
        assert(mrb_string_p(key) && mrb_string_p(value));
        r = kv_put(kv, &(struct kv_write){host_slice(key), host_slice(value)}, NULL, e);
    }
    return r;
}

/* Stead.etcd_put([key, value, key, value, ...]) stores these pairs in etcd. */
static mrb_value stead_etcd_put(mrb_state *mrb, mrb_value self)
{
    struct err e = {0};
    mrb_value items;

    mrb_get_args(mrb, "A", &items);
    apply_check(mrb, put(items, &e), &e);
    return mrb_nil_value();
}

/* Stead.vault_read(path) returns the fields of a secret, whose path is that of `vault kv get`. */
static mrb_value stead_vault_read(mrb_state *mrb, mrb_value self)
{
    struct arena *a = host_scratch(mrb);
    struct client_env file = {0};
    struct vault_mount mount = {0};
    struct json *response = NULL;
    struct vault *vault = NULL;
    struct vault_conf conf;
    struct err e = {0};
    const char *path;

    mrb_get_args(mrb, "z", &path);
    path = vault_path_clean(a, slice_str(path));
    /* A failure is ignored, because an ordinary user may not lock memory. */
    (void)locked_process(true);
    int r = vault_new_from_env("stead-apply", &conf, &file, &vault, &e)
                ?: vault_find_mount(vault, a, path, NULL, &mount, &e);
    r = r
            ?: vault_ask(vault, a, "GET", vault_path_of_secret(a, &mount, slice_str(path)), NULL,
                         &response, &e);
    if (vault)
        vault_close(vault);
    client_env_deinit(&file);
    apply_check(mrb, r, &e);
    const struct json *data =
        json_get(mount.versioned ? json_get(response, "data") : response, "data");
    return data && data->kind == JSON_OBJ ? host_json_to_ruby(mrb, data) : mrb_hash_new(mrb);
}

/* The file that receives a download. It has no name, so nothing is left after a crash. */
struct spool {
    int fd;
    bool on_disk;
};

static int move_to_disk(struct spool *spool, uint64_t size, struct err *e)
{
    const char *directory = out_file_temp_dir();
    cleanup_free char *path = xasprintf("%s/stead-download-XXXXXX", directory);
    cleanup_close int fd = mkostemp(path, O_CLOEXEC);

    if (fd < 0 || unlink(path) < 0)
        return err_set(e, -errno, "keep a download in %s", directory);
    for (off_t done = 0; (uint64_t)done < size;) {
        const ssize_t n = sendfile(fd, spool->fd, &done, size - (uint64_t)done);
        if (n <= 0)
            return err_set(e, n < 0 ? -errno : -EIO, "keep a download in %s", directory);
    }
    close(spool->fd);
    *spool = (struct spool){.fd = take_fd(&fd), .on_disk = true};
    return 0;
}

static int write_spool(struct http_download *d, uint64_t offset, const void *p, size_t n,
                       struct err *e)
{
    struct spool *spool = d->ctx;

    if (!spool->on_disk && offset + n > DOWNLOAD_IN_MEMORY_MAX) {
        const int moved = move_to_disk(spool, offset, e);
        if (moved < 0)
            return moved;
    }
    const int r = lseek(spool->fd, (off_t)offset, SEEK_SET) < 0
                      ? -errno
                      : file_write_fd(spool->fd, slice_of(p, n));
    return r < 0 ? err_set(e, r, "keep a download in $TMPDIR or /var/tmp") : 0;
}

/* Downloads the URL, and returns the descriptor of a file with the body. */
static int download(const char *url, struct err *e)
{
    const struct http_session_conf conf = {.redirects = &http_redirects_download,
                                           .user_agent = "stead-apply",
                                           .connect_ms = DOWNLOAD_IDLE_S * 1000,
                                           .slow_bytes = 1,
                                           .slow_s = DOWNLOAD_IDLE_S};
    cleanup_http_session struct http_session *session = NULL;
    struct spool spool = {.fd = memfd_create("download", MFD_CLOEXEC)};
    struct http_download d = {
        .url = url, .may_change = true, .max = INT64_MAX, .ctx = &spool, .write = write_spool};

    if (spool.fd < 0)
        return err_set(e, -errno, "memfd_create");
    const int r =
        http_session_new(&conf, &session, e) ?: http_download_run(session, &d, 1, NULL, e);
    cleanup_close int fd = spool.fd;
    if (r < 0)
        return r;
    /* The server may have restarted the download with a shorter file, so cut off the old rest. */
    if (ftruncate(fd, (off_t)d.done) < 0)
        return err_set(e, -errno, "keep a download");
    return take_fd(&fd);
}

/* Stead.download(url) returns the descriptor of a file with the body. */
static mrb_value stead_download(mrb_state *mrb, mrb_value self)
{
    struct err e = {0};
    const char *url;

    mrb_get_args(mrb, "z", &url);
    const int fd = download(url, &e);
    apply_check(mrb, fd, &e);
    return mrb_int_value(mrb, fd);
}

void clients_define(mrb_state *mrb, struct RClass *stead)
{
    mrb_define_class_method(mrb, stead, "roster", stead_roster, MRB_ARGS_NONE());
    mrb_define_class_method(mrb, stead, "etcd_list", stead_etcd_list, MRB_ARGS_REQ(1));
    mrb_define_class_method(mrb, stead, "etcd_put", stead_etcd_put, MRB_ARGS_REQ(1));
    mrb_define_class_method(mrb, stead, "vault_read", stead_vault_read, MRB_ARGS_REQ(1));
    mrb_define_class_method(mrb, stead, "download", stead_download, MRB_ARGS_REQ(1));
}
