/*
 * The operations on deferred commands, which run at their deadline whatever becomes of the client.
 */
#include <dirent.h>
#include <sys/file.h>

#include "base/clock.h"
#include "base/file.h"
#include "runner/command.h"
#include "runner/defer_script.h"
#include "runner/op.h"
#include "runner/root.h"

#define FORMAT_VERSION 1
/* The longest delay is a week, since nobody would remember a deferred command for longer. */
#define DELAY_MAX_MS (INT64_C(7) * 86400 * 1000)
/* The limit on a stored script. Real commands have a few kilobytes. */
#define TEXT_MAX ((size_t)1 << 20)

/* Where deferred commands are stored: under /run if a reboot makes them needless, and under /var if
 * they are persistent. */
static const struct store {
    const char *dir, *units;
} stores[] = {{"/run/stead-runner/deferred", "/run/systemd/system"},
              {"/var/lib/stead-runner/deferred", "/etc/systemd/system"}};

/* Returns "" if the arena is full. No file has that name, and the response then is a failure. */
static const char *path_of(struct op_call *c, const char *dir, const char *name, const char *end)
{
    const struct json *path = json_fmt(c->arena, "%s/%s%s", dir, name, end);

    return path ? (const char *)arena_dup(c->arena, path->text.p, path->text.n) ?: "" : "";
}

static int read_id(struct op_call *c, const char **ret)
{
    int r = op_member(c, "id", ret);

    if (r == 0 && !defer_id_is_valid(*ret))
        return err_say(c->err, -EINVAL, "an id has up to 64 of a-z, 0-9 and _");
    return r;
}

static int read_argv(struct op_call *c, const char *name, const char ***ret)
{
    const struct json *list = json_get(c->request, name);
    size_t n = 0;

    if (!list || list->kind != JSON_ARR || !list->n)
        return err_say(c->err, -EINVAL, "\"%s\" must be an array of strings", name);
    *ret = arena_alloc(c->arena, (list->n + 1) * sizeof **ret);
    if (!*ret)
        return err_set(c->err, -ENOMEM, "read \"%s\"", name);
    json_each (word, list) {
        int r = op_string(c, word, name, &(*ret)[n++]);

        if (r < 0)
            return r;
    }
    (*ret)[n] = NULL;
    return 0;
}

/* The deadline is counted by the uptime, so that setting the clock does not move it. */
static int set_deadline(struct op_call *c, int64_t delay_ms, struct defer_plan *plan)
{
    struct slice uptime = {0}, boot = {0};
    int r = root_read_optional(c->arena, "/proc/uptime", &uptime, c->err)
                ?: root_read_optional(c->arena, "/proc/sys/kernel/random/boot_id", &boot, c->err);

    if (r < 0)
        return r;
    if (!uptime.n || !boot.n)
        return err_say(c->err, -ENOSYS, "a deferred command needs /proc");
    plan->deadline_cs =
        (uint64_t)(strtod((const char *)uptime.p, NULL) * 100) + (uint64_t)delay_ms / 10;
    plan->boot_id = arena_dup(c->arena, boot.p, strspn((const char *)boot.p, "0123456789abcdef-"));
    return arena_failed(c->arena) ? err_set(c->err, -ENOMEM, "defer a command") : 0;
}

static int write_files(struct op_call *c, const struct defer_plan *plan, int64_t delay_ms)
{
    const int64_t now_ms = (int64_t)(clock_wall_ns(&clock_system) / NS_PER_MS);
    struct json *request = json_obj(c->arena);
    cleanup_buf struct buf text;
    int r;

    buf_init(&text, TEXT_MAX);
    json_set_cstr(request, "version", json_i64(c->arena, FORMAT_VERSION));
    json_set_cstr(request, "label", json_str(c->arena, json_get_str(c->request, "label")));
    json_set_cstr(request, "deadline_ms", json_i64(c->arena, now_ms + delay_ms));
    json_set_cstr(request, "deadline_cs", json_i64(c->arena, (int64_t)plan->deadline_cs));
    json_set_cstr(request, "boot_id", json_cstr(c->arena, plan->boot_id));
    r = defer_write_script(plan, &text);
    r = r ?: file_write(AT_FDCWD, path_of(c, plan->dir, "fire", ""), buf_slice(&text), 0600);
    r = r
            ?: file_write(AT_FDCWD, path_of(c, plan->dir, "request.json", ""),
                          json_text(c->arena, request), 0600);
    r = r ?: file_sync_parent(AT_FDCWD, plan->dir);
    buf_clear(&text);
    if (r == 0 && *plan->unit)
        r = defer_write_unit(plan, &text)
                ?: file_write(AT_FDCWD, plan->unit, buf_slice(&text), 0644);
    if (r == 0 && *plan->link)
        r = symlink(plan->unit, plan->link) < 0 ? -errno : file_sync_parent(AT_FDCWD, plan->link);
    return r < 0 ? err_set(c->err, r, "store %s", plan->dir) : 0;
}

static int ask(struct op_call *c, const char *what, const char *const *argv)
{
    struct command_result result;
    int r = command_ask(c->arena, argv, &result, c->err);

    return r == 0 && result.status != 0 ? command_fail(what, &result, c->err) : r;
}

/* The process between us and the script ends at once, so init becomes the script's parent. */
static int start_detached(struct op_call *c, const char *script)
{
    cleanup_close int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    pid_t pid = null < 0 ? -1 : fork();

    if (pid < 0)
        return err_set(c->err, -errno, "start %s", script);
    if (pid == 0) {
        const struct process_conf conf = {.argv = (const char *[]){"/bin/sh", script, "wait", NULL},
                                          .env = (const char *[]){NULL},
                                          .stdio = (const int[]){null, null, null}};

        _exit(setsid() < 0 || process_start(&conf, &pid, NULL) < 0);
    }
    return process_wait(pid) == 0 ? 0 : err_say(c->err, -EIO, "%s could not be started", script);
}

/* Stores the command in its new directory, takes its lock, and starts what waits for the deadline.
 */
static int arm(struct op_call *c, const struct defer_plan *plan, int64_t delay_ms, int *ret_lock)
{
    const char *script = path_of(c, plan->dir, "fire", "");
    int r = write_files(c, plan, delay_ms);

    r = r
            ?: ask(c, "the test of sleep, flock, timeout and tail",
                   (const char *[]){"/bin/sh", script, "check", NULL});
    if (r < 0)
        return r;
    *ret_lock = open(plan->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (*ret_lock < 0 || flock(*ret_lock, LOCK_EX | LOCK_NB) < 0)
        return err_set(c->err, -errno, "lock %s", plan->dir);
    /* Another client may have run the deferred command before we had the lock. */
    if (access(script, F_OK) < 0)
        return err_set(c->err, -ECANCELED, "store %s", script);
    if (!*plan->unit)
        return start_detached(c, script);
    return ask(c, "systemctl start",
               (const char *[]){"systemctl", "start", strrchr(plan->unit, '/') + 1, NULL});
}

static int run_and_report(struct op_call *c, struct process_conf conf, uint64_t timeout_s)
{
    struct command_result result;
    int r = command_run(c->arena, conf, timeout_s * 1000, &result, c->err);

    if (r < 0)
        return r;
    op_set_number(c, "status", result.status);
    op_set_bool(c, "timed_out", result.timed_out);
    op_set_number(c, "stdout_size", (int64_t)result.out.n);
    r = buf_append_slice(c->body, result.out) ?: buf_append_slice(c->body, result.errors);
    return r < 0 ? err_set(c->err, -EFBIG, "the output of %s", conf.argv[0]) : 0;
}

static int make_directory(struct op_call *c, const char *id, struct defer_plan *plan)
{
    const bool persistent = json_get_bool(c->request, "persistent", false),
               systemd = access(stores[0].units, F_OK) == 0;
    const struct store *store = &stores[persistent];
    const char *wants = path_of(c, store->units, "multi-user.target.wants", ""),
               *unit = path_of(c, "", "stead-deferred-", id);
    int r;

    if (persistent && !systemd)
        return err_say(c->err, -ENOSYS, "without systemd, nothing would run after a reboot");
    plan->dir = path_of(c, store->dir, id, "");
    plan->unit = systemd && *unit ? path_of(c, store->units, unit + 1, ".service") : "";
    /* A unit in /run is enabled too, because a soft reboot stops it and keeps the kernel's state.
     */
    plan->link = systemd && *unit ? path_of(c, wants, unit + 1, ".service") : "";
    r = arena_failed(c->arena) ? -ENOMEM : file_make_dirs(AT_FDCWD, store->dir, 0700);
    if (r == 0 && systemd)
        r = file_make_dirs(AT_FDCWD, wants, 0755) ?: file_sync_parent(AT_FDCWD, store->dir);
    if (r == 0 && access(path_of(c, stores[!persistent].dir, id, ""), F_OK) == 0)
        r = -EEXIST;
    if (r == 0 && mkdir(plan->dir, 0700) < 0)
        r = -errno;
    return r < 0 ? err_set(c->err, r, "make %s", plan->dir) : 0;
}

int op_defer(struct op_call *c)
{
    const int64_t delay_ms = json_get_i64(c->request, "delay_ms", -1);
    const char *id = NULL, **argv = NULL, **first = NULL;
    struct defer_plan plan = {.dir = "", .unit = "", .link = ""};
    cleanup_close int lock = -1;
    int r = read_id(c, &id) ?: read_argv(c, "argv", &argv);

    if (r == 0 && json_get(c->request, "first"))
        r = read_argv(c, "first", &first);
    if (r == 0 && (delay_ms < 0 || delay_ms > DELAY_MAX_MS))
        r = err_say(c->err, -EINVAL, "\"delay_ms\" must be between 0 and a week");
    plan.argv = argv;
    r = r ?: set_deadline(c, delay_ms, &plan);
    r = r ?: make_directory(c, id, &plan);
    if (r < 0)
        return r;
    r = arm(c, &plan, delay_ms, &lock);
    if (r < 0) {
        (void)unlink(plan.link);
        (void)unlink(plan.unit);
        (void)file_remove_all(AT_FDCWD, plan.dir);
        return r;
    }
    if (!first)
        return 0;
    /* The command "first" inherits the lock, so that the deferred command runs after it even if we
     * are killed. */
    r = run_and_report(c, (struct process_conf){.argv = first, .input = c->input, .fd3 = &lock},
                       DEFER_FIRST_TIMEOUT_S);
    (void)flock(lock, LOCK_UN);
    return r;
}

int op_fire(struct op_call *c)
{
    const char *id = NULL;
    int r = read_id(c, &id);

    for (size_t i = 0; r == 0 && i < ARRAY_LEN(stores); i++) {
        const char *script = path_of(c, stores[i].dir, id, "/fire");
        /* The script may remove itself at its deadline, just before the shell opens it. */
        const char *argv[] = {"/bin/sh", "-c", "/bin/sh \"$0\" || [ ! -e \"$0\" ]", script, NULL};
        struct stat st;
        const bool exists = stat(script, &st) == 0;

        /* The shell would run an empty script with success. */
        if (exists && st.st_size == 0)
            return err_say(c->err, ERR_DATA_DAMAGED,
                           "%s is empty: undo it by hand, and then remove its directory", script);
        if (exists)
            return run_and_report(c, (struct process_conf){.argv = argv},
                                  DEFER_LOCK_WAIT_S + DEFER_COMMAND_TIMEOUT_S + 10);
        if (errno != ENOENT)
            r = err_set(c->err, -errno, "%s", script);
    }
    return r ?: err_say(c->err, -ENOENT, "there is no deferred command %s", id);
}

/* Recomputes a stored deadline from the uptime, because the wall clock may have been set since the
 * command was stored. */
static void correct_deadline(struct op_call *c, struct json *entry)
{
    const int64_t now_ms = (int64_t)(clock_wall_ns(&clock_system) / NS_PER_MS);
    struct defer_plan now = {.boot_id = ""};

    if (set_deadline(c, 0, &now) == 0 &&
        slice_eq_str(json_get_str(entry, "boot_id"), now.boot_id)) {
        const int64_t left_cs = json_get_i64(entry, "deadline_cs", 0) - (int64_t)now.deadline_cs;

        json_set_cstr(entry, "deadline_ms", json_i64(c->arena, now_ms + 10 * left_cs));
    }
}

static int describe(struct op_call *c, const struct store *store, const char *id, struct json *list)
{
    struct slice text = {0}, failure = {0};
    struct json *entry = NULL;
    int r = root_read_optional(c->arena, path_of(c, store->dir, id, "/request.json"), &text, c->err)
                ?: root_read_optional(c->arena, path_of(c, store->dir, id, "/failure"), &failure,
                                      c->err);

    if (r < 0 || !text.p)
        return r;
    if (json_parse_object(c->arena, text, &entry, c->err) < 0)
        return err_wrap(c->err, -EIO, "%s/%s/request.json", store->dir, id);
    correct_deadline(c, entry);
    json_set_cstr(entry, "id", op_copy(c->arena, slice_str(id)));
    json_set_cstr(entry, "persistent", json_bool(c->arena, store != stores));
    if (failure.p)
        json_set_cstr(entry, "failure", json_str(c->arena, failure));
    json_add(list, entry);
    return 0;
}

int op_deferred(struct op_call *c)
{
    struct json *list = json_arr(c->arena);
    int r = 0;

    for (const struct store *store = stores; r == 0 && store < stores + ARRAY_LEN(stores);
         store++) {
        struct dirent **names = NULL;
        int n = scandir(store->dir, &names, NULL, alphasort);

        if (n < 0 && errno != ENOENT)
            r = err_set(c->err, -errno, "%s", store->dir);
        for (int i = 0; i < n; i++) {
            if (r == 0 && defer_id_is_valid(names[i]->d_name))
                r = describe(c, store, names[i]->d_name, list);
            free(names[i]);
        }
        free(names);
    }
    op_set(c, "commands", list);
    op_set_number(c, "now_ms", (int64_t)(clock_wall_ns(&clock_system) / NS_PER_MS));
    return r;
}
