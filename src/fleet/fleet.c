#include "fleet/fleet.h"

#include <grp.h>
#include <poll.h>
#include <signal.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/hex.h"
#include "base/login_dir.h"
#include "crypto/digest.h"
#include "etcd-client/kv.h"
#include "fleet/config/overlay.h"
#include "http-client/http_client.h"
#include "io/tls.h"
#include "wire/json/json_indent.h"

#define RETRY_MS 200

void fleet_init(struct fleet *f)
{
    *f = (struct fleet){.etcd_dir = "", .vault_dir = "", .kubernetes_dir = ""};
    arena_init(&f->a, ARENA_MAX);
}

void fleet_deinit(struct fleet *f)
{
    kv_free(f->etcd);
    http_pending_free(f->kept_https);
    tls_context_free(f->tls);
    arena_reset_wipe(&f->a);
    arena_deinit(&f->a);
}

int fleet_read_file(struct fleet *f, const char *path, const char **ret, struct err *e)
{
    cleanup_buf struct buf content = {.max = RESPONSE_MAX};
    const int r = file_read(AT_FDCWD, path, &content);
    const size_t n = content.n;

    *ret = text_copy(&f->a, buf_slice(&content));
    buf_wipe(&content);
    if (r == 0 && strlen(*ret) != n)
        return err_say(e, ERR_MALFORMED, "%s has a NUL byte: it is damaged, or not UTF-8", path);
    return r < 0 ? err_set(e, r, "read %s", path) : 0;
}

struct json *fleet_read_record(struct fleet *f, const char *path)
{
    struct json *record = NULL;
    const char *text;

    if (fleet_read_file(f, path, &text, NULL) < 0 ||
        json_parse_object(&f->a, slice_str(text), &record, NULL) < 0)
        return json_obj(&f->a);
    return record;
}

int fleet_write_record(struct fleet *f, const char *path, const struct json *record, struct err *e)
{
    return fleet_write_file(f, path, text_copy(&f->a, json_text(&f->a, record)), 0600, NULL, e);
}

static int find_group(const char *name, gid_t *ret, struct err *e)
{
    struct group entry, *found = NULL;
    char room[16384];
    const int r = getgrnam_r(name, &entry, room, sizeof room, &found);

    if (r != 0)
        return err_set(e, -r, "look up the group %s", name);
    if (!found)
        return err_say(e, ERR_CONFIG, "there is no group %s: run systemd-sysusers", name);
    *ret = found->gr_gid;
    return 0;
}

int fleet_write_owned(struct fleet *f, const char *path, const char *text, mode_t mode, uid_t uid,
                      gid_t gid, struct err *e)
{
    const char *old, *first = uid || gid ? text_fmt(&f->a, "%s.new", path) : path;

    if (fleet_read_file(f, path, &old, NULL) == 0 && strcmp(old, text) == 0)
        return 0;
    int r = file_write(AT_FDCWD, first, slice_str(text), mode);
    /* The file gets its owner before it is renamed into place, so a service never finds it
     * unreadable. */
    if (r == 0 && first != path)
        r = chown(first, uid, gid) < 0 || rename(first, path) < 0
                ? -errno
                : file_sync_parent(AT_FDCWD, path);
    if (r < 0 && first != path)
        (void)unlink(first);
    return r < 0 ? err_set(e, r, "write %s", path) : 0;
}

int fleet_write_file(struct fleet *f, const char *path, const char *text, mode_t mode,
                     const char *group, struct err *e)
{
    gid_t gid = 0;
    int r = group ? find_group(group, &gid, e) : 0;

    r = r ?: fleet_write_owned(f, path, text, mode, 0, gid, e);
    if (r == 0)
        overlay_remember(f, path, text);
    return r;
}

int fleet_remove_file(const char *path, struct err *e)
{
    return unlink(path) < 0 && errno != ENOENT ? err_set(e, -errno, "remove %s", path) : 0;
}

int fleet_read_json(struct fleet *f, const char *path, struct json **ret, struct err *e)
{
    const char *text;
    const int r = fleet_read_file(f, path, &text, e);

    if (r == -EACCES)
        return err_say(e, r, "only root can read %s", path);
    if (r < 0)
        return r;
    /* json_parse_object would take such a file for an empty object. */
    if (!slice_trim(slice_str(text), " \t\r\n").n)
        return err_say(e, ERR_MALFORMED, "%s is empty", path);
    return json_parse_object(&f->a, slice_str(text), ret, e) < 0
               ? err_wrap(e, ERR_MALFORMED, "%s", path)
               : 0;
}

static int write_json(struct fleet *f, const char *path, const struct json *obj, struct err *e)
{
    cleanup_buf struct buf text = {.max = RESPONSE_MAX};

    if (json_indent(json_text(&f->a, obj), "  ", &text) < 0 || buf_append(&text, "\n", 2) < 0)
        return err_set(e, -ENOBUFS, "write %s", path);
    return fleet_write_file(f, path, (const char *)text.p, 0600, NULL, e);
}

int fleet_load(struct fleet *f, struct err *e)
{
    struct json *state, *roster;
    int r = fleet_read_json(f, STATE_FILE, &state, e);

    f->stage = STAGE_NONE;
    if (r < 0)
        return r == -ENOENT ? 0 : r;
    for (size_t i = 0; stage_names[i]; i++)
        if (slice_eq_str(json_get_str(state, "stage"), stage_names[i]))
            f->stage = (enum stage)i;
    if (f->stage == STAGE_NONE)
        return err_say(e, ERR_MALFORMED, STATE_FILE " has no stage that this release knows");
    if (machine_read(&f->a, json_get(state, "machine"), &f->self, e) < 0)
        return err_wrap(e, ERR_MALFORMED, STATE_FILE);
    f->known = state;
    f->etcd_dir = text_member(&f->a, state, "etcd_dir");
    f->vault_dir = text_member(&f->a, state, "vault_dir");
    f->kubernetes_dir = text_member(&f->a, state, "kubernetes_dir");
    r = fleet_read_json(f, ROSTER_FILE, &roster, e);
    if (r == 0 && roster_read(&f->a, roster, &f->roster, e) < 0)
        return err_wrap(e, ERR_MALFORMED, ROSTER_FILE);
    return r;
}

int fleet_load_member(struct fleet *f, enum role role, struct err *e)
{
    const int r = fleet_load(f, e);
    const char *servers = "";

    if (r < 0)
        return r;
    if (f->stage == STAGE_NONE && login_exists())
        return err_say(
            e, ERR_CONFIG,
            "a login is not enough for this command: type it as root on a %s of the fleet",
            role == ROLE_SERVER ? "server" : "machine");
    if (f->stage != STAGE_MEMBER)
        return stage_check_member(f->stage, e);
    if (role == ROLE_WORKER || f->self.role == ROLE_SERVER)
        return 0;
    roster_each_server (m, &f->roster)
        servers = text_join(&f->a, servers, ", ", m->name);
    return err_say(e, ERR_CONFIG, "this machine is a worker: type this on a server (%s)", servers);
}

int fleet_make_dir(const char *path, mode_t mode, struct err *e)
{
    int r = file_make_dirs(AT_FDCWD, path, mode);

    r = r ?: file_sync_parent(AT_FDCWD, path);
    return r < 0 ? err_set(e, r, "make %s", path) : 0;
}

int fleet_set_stage(struct fleet *f, enum stage stage, struct err *e)
{
    struct json *state = f->known ? json_clone(&f->a, f->known) : json_obj(&f->a);

    assert(stage_may_follow(f->stage, stage));
    if (stage == STAGE_NONE) {
        f->stage = stage;
        return fleet_remove_file(LOGINS_FILE, e) ?: fleet_remove_file(STATE_FILE, e) ?: fleet_remove_file(ROSTER_FILE, e);
    }
    json_set_cstr(state, "stage", json_cstr(&f->a, stage_names[stage]));
    json_set_cstr(state, "etcd_dir", json_cstr(&f->a, f->etcd_dir));
    json_set_cstr(state, "vault_dir", json_cstr(&f->a, f->vault_dir));
    json_set_cstr(state, "kubernetes_dir", json_cstr(&f->a, f->kubernetes_dir));
    json_set_cstr(state, "machine", machine_json(&f->a, &f->self));
    /* The roster is written before the first state file, so the state never exists without a
     * roster. */
    int r = f->stage == STAGE_NONE ? fleet_save_roster(f, e) : 0;
    r = r ?: write_json(f, STATE_FILE, state, e);
    if (r == 0)
        f->stage = stage;
    return r;
}

static int write_cas(struct fleet *f, struct err *e)
{
    const char *temporary = "";
    const int r = fleet_read_file(f, TEMPORARY_CA_FILE, &temporary, e);

    if (r < 0 && r != -ENOENT)
        return r;
    return fleet_write_file(f, CA_FILE, text_fmt(&f->a, "%s%s", f->roster.settings.ca, temporary),
                            0644, NULL, e);
}

int fleet_save_roster(struct fleet *f, struct err *e)
{
    int r = 0;

    if (f->stage == STAGE_NONE)
        r = fleet_make_dir(STATE_DIR, 0700, e) ?: fleet_make_dir(PKI_DIR, 0755, e);
    r = r ?: write_cas(f, e);
    if (r == 0 && settings_have_kubernetes(&f->roster.settings))
        r = fleet_write_file(f, KUBE_CA_FILE, f->roster.settings.kubernetes.ca, 0644, NULL, e);
    return r ?: write_json(f, ROSTER_FILE, roster_json(&f->a, &f->roster, &f->self), e);
}

int fleet_get_secret(struct fleet *f, const char *key, const char **ret, struct err *e)
{
    struct json *secrets = NULL;
    const int r = fleet_read_json(f, SECRETS_FILE, &secrets, e);

    *ret = text_member(&f->a, r == 0 ? secrets : NULL, key);
    return r == -ENOENT ? 0 : r;
}

int fleet_lock(const char *name, unsigned wait_ms, struct err *e)
{
    cleanup_free char *path = xasprintf(RUN_DIR "/%s.lock", name);
    int r = file_make_dirs(AT_FDCWD, RUN_DIR, 0700);

    if (r < 0)
        return err_set(e, r, "make " RUN_DIR);
    cleanup_close int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    r = fd < 0 ? -errno : file_lock(fd, wait_ms);
    if (r == -EWOULDBLOCK)
        return err_say(e, ERR_IN_USE,
                       "another command of stead is at work, and holds %s; if Ctrl-Z has stopped "
                       "it, continue it with 'fg'",
                       path);
    return r < 0 ? err_set(e, r, "lock %s", path) : take_fd(&fd);
}

static _Thread_local unsigned shared_locks;

static void mask_stop(int how)
{
    sigset_t stop;

    sigemptyset(&stop);
    sigaddset(&stop, SIGTSTP);
    pthread_sigmask(how, &stop, NULL);
}

int fleet_lock_shared(const char *name, unsigned wait_ms, struct err *e)
{
    shared_locks++;
    mask_stop(SIG_BLOCK);
    return fleet_lock(name, wait_ms, e);
}

void fleet_unlock_shared(const int *lock)
{
    assert(shared_locks > 0);
    if (*lock >= 0)
        close(*lock);
    if (--shared_locks == 0)
        mask_stop(SIG_UNBLOCK);
}

int64_t fleet_uptime_s(void)
{
    return (int64_t)(clock_mono_ns(&clock_system) / NS_PER_S);
}

int64_t fleet_now_s(void)
{
    return (int64_t)(clock_wall_ns(&clock_system) / NS_PER_S);
}

const char *fleet_random_hex(struct fleet *f, size_t n)
{
    uint8_t bytes[32];
    char hex[2 * sizeof bytes];

    assert(n <= sizeof bytes);
    crypto_random(bytes, sizeof bytes);
    hex_encode(bytes, n, hex);
    const char *text = text_copy(&f->a, slice_of(hex, 2 * n));
    explicit_bzero(bytes, sizeof bytes);
    explicit_bzero(hex, sizeof hex);
    return text;
}

bool fleet_is_transient(int code)
{
    return code == ERR_DEADLINE || code == ERR_TOO_MANY_REQUESTS || code == ERR_FOR_LEARNER ||
           (err_grpc(code) == GRPC_UNAVAILABLE && code != ERR_IN_USE);
}

/* Returns how often the process was continued after a stop, since the first call. A blocked SIGCONT
 * still continues it, and unlike a handler it interrupts no system call. */
static unsigned count_resumptions(void)
{
    static _Atomic unsigned n;
    sigset_t resume;

    sigemptyset(&resume);
    sigaddset(&resume, SIGCONT);
    pthread_sigmask(SIG_BLOCK, &resume, NULL);
    if (sigtimedwait(&resume, NULL, &(struct timespec){0}) == SIGCONT)
        n++;
    return n;
}

int fleet_retry(struct fleet *f, unsigned timeout_s,
                int (*attempt)(struct fleet *f, void *ctx, struct err *e), void *ctx, struct err *e)
{
    uint64_t deadline_ns = clock_mono_ns(&clock_system) + timeout_s * NS_PER_S;
    unsigned seen = count_resumptions();

    for (;;) {
        const int r = attempt(f, ctx, e);
        if (r >= 0 || !fleet_is_transient(r))
            return r;
        /* The time limit begins again after Ctrl-Z. Requests time out while the command is stopped,
         * which is no fault of a server. */
        const unsigned resumptions = count_resumptions();
        if (resumptions != seen)
            deadline_ns = clock_mono_ns(&clock_system) + timeout_s * NS_PER_S;
        seen = resumptions;
        if (clock_mono_ns(&clock_system) >= deadline_ns)
            return r;
        poll(NULL, 0, RETRY_MS);
    }
}
