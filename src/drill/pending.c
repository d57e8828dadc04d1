#include "drill/pending.h"

#include <dirent.h>
#include <fnmatch.h>
#include <pwd.h>
#include <sys/file.h>

#include "base/beside.h"
#include "base/file.h"
#include "base/map.h"
#include "base/shell.h"
#include "base/utf8.h"
#include "drill/experiment/drill_limits.h"
#include "drill/experiment/redact.h"

#define PENDING_VERSION   1
#define PENDING_BYTES_MAX (8 * EXPERIMENT_BYTES_MAX) /* An experiment and its variables fit. */
/* The files go here, below the current directory, if the user's home cannot be written. */
#define FALLBACK_DIRECTORY ".stead-drill"
#define STANDARD_INPUT     "/dev/stdin"

/* Under `sudo -E`, HOME is another user's, and root must not create directories there. */
static const char *home_directory(void)
{
    const char *home = getenv("HOME");
    struct stat st;

    if (home && *home == '/' && stat(home, &st) == 0 && st.st_uid == geteuid())
        return home;
    const struct passwd *user = getpwuid(geteuid());
    return user ? user->pw_dir : "/nonexistent";
}

/* Gives the absolute paths of the two directories that may hold the files, the usual one first. */
static void find_directories(struct arena *a, const char *ret[static 2])
{
    cleanup_free char *current = realpath(".", NULL);

    ret[0] = document_text(a, json_fmt(a, "%s/.local/state/stead/drill", home_directory()));
    ret[1] = document_text(a, json_fmt(a, "%s/" FALLBACK_DIRECTORY, current ?: "."));
}

/* A pipe can be read only once, and /dev/stdin means something else to the next command. */
static bool can_be_read_again(const char *path)
{
    const struct slice name = slice_str(path);
    struct stat st;

    if (slice_eq_str(name, STANDARD_INPUT) || slice_starts(name, SLICE_LIT("/dev/fd/")))
        return false;
    /* The name of a bundled drill is no file in the current directory. */
    if (stat(path, &st) < 0)
        return true;
    return S_ISREG(st.st_mode);
}

static bool has_secret(struct arena *a, const struct drill *d, const struct json *value)
{
    const struct slice text = slice_str(document_text(a, value));
    const struct json *redacted = redact_text(a, d->patterns, text, text.n + 1);

    return !redacted || !slice_eq(redacted->text, text);
}

/* Adds the name of each environment variable from which a secret below v was read. */
static void add_environment_names(struct arena *a, const struct json *v, struct json *names)
{
    const char *key = document_text(a, json_get(v, "key"));

    if (slice_eq_str(json_get_str(v, "type"), "env") && getenv(key))
        json_add(names, json_cstr(a, key));
    json_each (item, v)
        add_environment_names(a, item, names);
}

/* Secrets are read from their sources again. Of one that came with --var, only the name is kept. */
static void describe_variables(struct arena *a, const struct drill *d, struct json *content)
{
    const struct experiment *x = d->experiment;
    struct json *flags = json_obj(a), *values = json_obj(a), *names = json_arr(a);
    struct json *secret_flags = json_arr(a);

    for (char **flag = d->conf->vars; flag && *flag; flag++)
        (void)variables_add_flag(a, flags, *flag, &(struct err){0});
    json_each (item, json_get(x->source, "configuration")) {
        const struct json *value = json_get_slice(x->variables.values, item->key);

        if (!has_secret(a, d, value))
            json_set(values, item->key, json_clone(a, value));
        else if (json_get_slice(flags, item->key))
            json_add(secret_flags, json_str(a, item->key));
        else
            add_environment_names(a, item, names);
    }
    add_environment_names(a, json_get(x->source, "secrets"), names);
    json_set_cstr(content, "configuration", values);
    json_set_cstr(content, "secret_environment", names);
    json_set_cstr(content, "secret_vars", secret_flags);
}

static struct json *describe_run(struct arena *a, const struct drill *d, const char *name)
{
    cleanup_free char *directory = realpath(".", NULL);
    struct json *content = json_obj(a), *var_files = json_arr(a);

    json_set_cstr(content, "version", json_i64(a, PENDING_VERSION));
    json_set_cstr(content, "title",
                  redact_text(a, d->patterns, slice_str(d->experiment->title), JOURNAL_TEXT_MAX));
    json_set_cstr(content, "directory", json_fmt(a, "%s", directory ?: "/"));
    json_set_cstr(content, "experiment", json_cstr(a, name));
    if (!can_be_read_again(name)) {
        if (has_secret(a, d, d->experiment->source))
            json_set_cstr(content, "experiment", json_cstr(a, STANDARD_INPUT));
        else
            json_set_cstr(content, "source", json_clone(a, d->experiment->source));
    }
    for (char **file = d->conf->var_files; file && *file; file++)
        if (can_be_read_again(*file))
            json_add(var_files, json_cstr(a, *file));
        else
            json_set_cstr(content, "needs_var_file", json_bool(a, true));
    json_set_cstr(content, "var_files", var_files);
    describe_variables(a, d, content);
    if (getenv("PATH"))
        json_set_cstr(content, "path", json_cstr(a, getenv("PATH")));
    if (d->conf->roster)
        json_set_cstr(content, "roster", json_cstr(a, d->conf->roster));
    if (d->conf->tick)
        json_set_cstr(content, "tick", json_cstr(a, d->conf->tick));
    return content;
}

/* Returns a descriptor with a shared lock, since two runs of one drill share their file. */
static int write_and_lock(const char *path, struct slice text)
{
    for (;;) {
        struct stat st;
        const bool exists = stat(path, &st) == 0 && st.st_size > 0;
        const int r = exists ? 0 : file_write(AT_FDCWD, path, text, 0600);

        if (r < 0)
            return r;
        cleanup_close int fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW);
        if (fd < 0 || flock(fd, LOCK_SH) < 0 || fstat(fd, &st) < 0)
            return -errno;
        /* The process that held the lock before may have removed the file. */
        if (st.st_nlink > 0)
            return take_fd(&fd);
    }
}

int pending_create(struct arena *a, const struct drill *d, const char *name, struct pending *ret,
                   struct err *e)
{
    const struct json *content = describe_run(a, d, name);
    const struct slice text = json_text(a, content);
    const char *directories[2];
    int r = 0;

    find_directories(a, directories);
    if (arena_failed(a) || text.n > PENDING_BYTES_MAX)
        return err_say(e, ERR_LIMIT, "the variables are too large");
    for (size_t i = 0; i < ARRAY_LEN(directories); i++) {
        const char *path = document_text(a, json_fmt(a, "%s/%016" PRIx64 ".json", directories[i],
                                                     siphash13((const uint64_t[2]){0}, text)));

        r = file_make_dirs(AT_FDCWD, directories[i], 0700) ?: write_and_lock(path, text);
        if (r >= 0) {
            *ret = (struct pending){path, r, content};
            return 0;
        }
    }
    return err_set(e, r, "write to %s or %s", directories[0], directories[1]);
}

int pending_open(struct arena *a, const char *path, struct pending *ret, struct err *e)
{
    cleanup_free char *absolute = realpath(path, NULL);
    struct json *content = NULL;
    struct slice text = {0};
    struct stat st;

    *ret = (struct pending){.fd = open(path, O_RDWR | O_CLOEXEC | O_NONBLOCK)};
    if (ret->fd < 0 && errno == ENOENT)
        return err_say(e, -ENOENT, "there is no file %s; its rollbacks may have been played", path);
    if (ret->fd < 0 || fstat(ret->fd, &st) < 0)
        return err_set(e, -errno, "open %s", path);
    /* The file decides which programs are run. */
    if (!absolute || !S_ISREG(st.st_mode) || st.st_uid != geteuid())
        return err_say(e, -EPERM, "%s is not a file of this user", path);
    if (flock(ret->fd, LOCK_EX | LOCK_NB) < 0)
        return err_say(e, ERR_IN_USE, "the drill of %s is still running", path);
    const int r = conf_read_file(a, path, PENDING_BYTES_MAX, &text, e);
    if (r < 0)
        return r;
    if (json_parse_object(a, text, &content, e) < 0 ||
        json_get_i64(content, "version", 0) != PENDING_VERSION)
        return err_say(e, ERR_FORMAT,
                       "%s is no file of pending rollbacks; 'stead drill status' lists those",
                       path);
    ret->path = document_text(a, json_cstr(a, absolute));
    ret->content = content;
    return 0;
}

void pending_remove(const struct pending *p)
{
    if (!p->path || flock(p->fd, LOCK_EX | LOCK_NB) < 0)
        return;
    if (unlink(p->path) < 0 && errno != ENOENT)
        fprintf(stderr, "stead drill: warning: remove %s: %s\n", p->path, strerror(errno));
}

void pending_close(struct pending *p)
{
    if (p->fd >= 0)
        close(take_fd(&p->fd));
}

/* A program that no package has installed is named by its path, since PATH may not lead to it. */
static int append_program(struct buf *out)
{
    cleanup_free char *self = beside_program("stead-drill");

    if (!self || slice_starts(slice_str(self), SLICE_LIT("/usr/lib")))
        return buf_append_str(out, "stead drill");
    return shell_quote(out, slice_str(self));
}

static void print_tamed(const char *before, struct slice text, const char *after)
{
    cleanup_free char *copy = xasprintf("%.*s", SLICE_ARG(text));

    utf8_tame(copy, strlen(copy), false);
    fprintf(stderr, "%s%s%s\n", before, copy, after);
}

void pending_print_command(const struct pending *p)
{
    const bool through_sudo = geteuid() == 0 && getenv("SUDO_USER");
    cleanup_buf struct buf command = {.max = SIZE_MAX};

    json_each (name, json_get(p->content, "secret_environment"))
        print_tamed("The rollbacks need the secret in the environment variable ", name->text, ".");
    json_each (name, json_get(p->content, "secret_vars"))
        print_tamed("Secrets are not stored, so add --var ", name->text, "=VALUE to the command.");
    if (slice_eq_str(json_get_str(p->content, "experiment"), STANDARD_INPUT) &&
        !json_get(p->content, "source"))
        fprintf(stderr, "The experiment came from a pipe and has secrets, so give it to the "
                        "command's standard input.\n");
    if (json_get_bool(p->content, "needs_var_file", false))
        fprintf(stderr, "A --var-file of the run was a pipe, so add it to the command again.\n");
    int r = buf_append_str(&command, through_sudo ? "sudo " : "");
    r = r ?: append_program(&command);
    r = r ?: buf_append_str(&command, " rollback ");
    r = r ?: shell_quote(&command, slice_str(p->path));
    assert(r == 0);
    fprintf(stderr, "This command plays the rollbacks:\n  %.*s\n", SLICE_ARG(buf_slice(&command)));
}

static void remind_of(const char *path)
{
    struct pending p;
    struct err e = {0};
    struct arena a;

    arena_init(&a, EXPERIMENT_ARENA_MAX);
    const int r = pending_open(&a, path, &p, &e);
    pending_close(&p);
    if (r == 0) {
        print_tamed("stead drill: warning: an earlier run of '", json_get_str(p.content, "title"),
                    "' has not finished its rollbacks. If they are not needed, delete the file "
                    "named below.");
        pending_print_command(&p);
    } else if (r != ERR_IN_USE && r != -ENOENT) {
        print_tamed("stead drill: warning: ", slice_str(e.msg), "");
    }
    arena_deinit(&a);
}

void pending_remind(struct arena *a)
{
    const char *directories[2];

    find_directories(a, directories);
    for (size_t i = 0; i < ARRAY_LEN(directories); i++) {
        DIR *dir = opendir(directories[i]);

        if (!dir)
            continue;
        for (const struct dirent *entry; (entry = readdir(dir));) {
            cleanup_free char *path = xasprintf("%s/%s", directories[i], entry->d_name);

            if (fnmatch("*.json", entry->d_name, FNM_PERIOD) == 0)
                remind_of(path);
        }
        closedir(dir);
    }
}
