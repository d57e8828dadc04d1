#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "base/file.h"
#include "rkt/pod/pod.h"
#include "rkt/pod/name.h"
#include "rkt/pod/seen.h"

struct fixture {
    struct rkt r;
    struct err e;
};

static int setup(void **state)
{
    static char dir[] = "/tmp/test-pod-XXXXXX";
    struct fixture *f = xcalloc(1, sizeof(*f));

    memcpy(dir + sizeof(dir) - 7, "XXXXXX", 6);
    f->r.dir = mkdtemp(dir);
    assert_non_null(f->r.dir);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(file_remove_all(AT_FDCWD, f->r.dir), 0);
    free(f);
    return 0;
}

static struct pod *new_pod(struct fixture *f)
{
    struct pod *p = NULL;

    assert_int_equal(pod_new(&f->r, &p, &f->e), 0);
    return p;
}

static enum pod_state state_of(struct fixture *f, const char *uuid)
{
    cleanup_pod struct pod *p = NULL;

    assert_int_equal(pod_open(&f->r, PLACE_EMBRYO, uuid, &p, &f->e), 0);
    return p->state;
}

/* A pod's life, with the state seen from outside while its lock is held, and after it is let go. */
static void the_state_is_the_place_and_the_lock(void **state)
{
    static const struct {
        enum pod_state to, held, idle;
    } steps[] = {
        {POD_PREPARED, POD_PREPARED, POD_PREPARED},
        {POD_RUNNING, POD_RUNNING, POD_EXITED},
        {POD_EXITED_GARBAGE, POD_EXITED_DELETING, POD_EXITED_GARBAGE},
        {POD_GARBAGE, POD_DELETING, POD_GARBAGE},
    };
    struct fixture *f = *state;
    struct pod *p = new_pod(f);
    char uuid[UUID_TEXT];

    memcpy(uuid, p->uuid, UUID_TEXT);
    assert_int_equal(state_of(f, uuid), POD_PREPARING);
    pod_close(p);
    assert_int_equal(state_of(f, uuid), POD_ABORTED_PREPARE);
    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        assert_int_equal(pod_open(&f->r, PLACE_PREPARE, uuid, &p, &f->e), 0);
        assert_int_equal(pod_lock(p), 0);
        assert_int_equal(pod_move(&f->r, p, steps[i].to, &f->e), 0);
        assert_int_equal(state_of(f, uuid), steps[i].held);
        pod_close(p);
        assert_int_equal(state_of(f, uuid), steps[i].idle);
    }
}

static void there_is_a_place_for_garbage_before_the_disk_is_full(void **state)
{
    struct fixture *f = *state;
    struct stat st;

    pod_close(new_pod(f));
    for (enum pod_place i = 0; i < PLACES; i++) {
        cleanup_free char *path = pod_place_path(&f->r, i);
        assert_int_equal(stat(path, &st), 0);
    }
}

static void a_lock_is_for_one(void **state)
{
    struct fixture *f = *state;
    cleanup_pod struct pod *p = new_pod(f);
    cleanup_pod struct pod *other = NULL;

    assert_int_equal(pod_open(&f->r, PLACE_PREPARE, p->uuid, &other, &f->e), 0);
    assert_int_equal(pod_lock(other), -EBUSY);
    assert_int_equal(pod_lock(p), 0); /* has it */
}

static void who_only_looks_does_not_keep_the_lock_from_others(void **state)
{
    struct fixture *f = *state;
    cleanup_pod struct pod *p = new_pod(f);

    assert_int_equal(flock(p->fd, LOCK_UN), 0);
    p->locked = false;
    pid_t child = fork();
    if (child == 0) { /* looks a thousand times */
        int fd = open(p->path, O_RDONLY);
        for (int i = 0; i < 1000; i++)
            if (flock(fd, LOCK_SH | LOCK_NB) == 0)
                flock(fd, LOCK_UN);
        _exit(0);
    }
    for (int i = 0; i < 200; i++) {
        assert_int_equal(pod_lock(p), 0);
        flock(p->fd, LOCK_UN);
        p->locked = false;
    }
    assert_int_equal(waitpid(child, NULL, 0), child);
}

static void who_loses_the_processor_while_looking_is_waited_for(void **state)
{
    struct fixture *f = *state;
    cleanup_pod struct pod *p = new_pod(f);
    int fd = open(p->path, O_RDONLY);

    assert_int_equal(flock(p->fd, LOCK_UN), 0);
    p->locked = false;
    assert_int_equal(flock(fd, LOCK_SH), 0);
    pid_t child = fork();
    if (child == 0)
        _exit(usleep(100000));
    close(fd); /* the lock is the child's now */
    assert_int_equal(pod_lock(p), 0);
    assert_int_equal(waitpid(child, NULL, 0), child);
}

static void a_pod_is_found_by_the_beginning_of_its_uuid(void **state)
{
    struct fixture *f = *state;
    struct pod *found = NULL;
    cleanup_free char *a = pod_place_path(&f->r, PLACE_RUN);
    cleanup_free char *one = xasprintf("%s/ab34567f-0000-4000-8000-000000000001", a);
    cleanup_free char *two = xasprintf("%s/ab34567f-0000-4000-8000-000000000002", a);
    cleanup_free char *odd = xasprintf("%s/ab-no-uuid", a);

    file_make_dirs(AT_FDCWD, one, 0755);
    file_make_dirs(AT_FDCWD, two, 0755);
    file_make_dirs(AT_FDCWD, odd, 0755);
    assert_int_equal(pod_find(&f->r, "AB34567F-0000-4000-8000-000000000002", &found, &f->e), 0);
    assert_string_equal(found->uuid, "ab34567f-0000-4000-8000-000000000002");
    pod_close(found);
    assert_int_equal(pod_find(&f->r, "ab3", &found, &f->e), -ENOTUNIQ);
    assert_string_equal(f->e.msg, "ambiguous uuid, 2 matches");
    assert_int_equal(pod_find(&f->r, "ab-", &found, &f->e), -ENOENT);
    assert_string_equal(f->e.msg, "no matches found for \"ab-\"");
    assert_int_equal(pod_find(&f->r, "", &found, &f->e), -EINVAL);
    assert_string_equal(f->e.msg, "UUID cannot be empty");
}

static void a_pod_seen_in_two_places_is_listed_once(void **state)
{
    struct fixture *f = *state;
    struct pod_id *ids;
    size_t n;

    cleanup_pod struct pod *p = new_pod(f);
    assert_int_equal(pod_move(&f->r, p, POD_PREPARED, &f->e), 0);
    cleanup_free char *run = pod_place_path(&f->r, PLACE_RUN);
    cleanup_free char *twin = xasprintf("%s/%s", run, p->uuid);
    file_make_dirs(AT_FDCWD, twin, 0755);
    assert_int_equal(pod_list(&f->r, PLACE_EMBRYO, PLACE_GARBAGE, &ids, &n, &f->e), 0);
    assert_int_equal(n, 1);
    assert_string_equal(ids[0].uuid, p->uuid);
    free(ids);
}

static void exit_codes_and_times_are_read_from_its_files(void **state)
{
    struct fixture *f = *state;
    cleanup_pod struct pod *p = new_pod(f);
    struct app_seen app;

    assert_int_equal(pod_pid(p), -ENOENT);
    assert_int_equal(pod_started_ns(p), 0);
    assert_int_equal(pod_app_seen(p, "web", &app, &f->e), 0);
    assert_false(app.exited);
    assert_int_equal(file_make_dirs(p->fd, "stage1/rootfs/rkt/status", 0755), 0);
    assert_int_equal(file_write(p->fd, "pid", SLICE_LIT("123\n"), 0644), 0);
    assert_int_equal(file_write(p->fd, "stage1/rootfs/rkt/status/web", SLICE_LIT("7"), 0644), 0);
    assert_int_equal(pod_pid(p), 123);
    assert_true(pod_started_ns(p) > 0);
    assert_int_equal(pod_app_seen(p, "web", &app, &f->e), 0);
    assert_true(app.exited && app.finished_ns > 0);
    assert_int_equal(app.code, 7);
}

static void a_failure_is_not_taken_for_absence(void **state)
{
    struct fixture *f = *state;
    cleanup_pod struct pod *p = new_pod(f), *other = NULL;
    struct rlimit before;
    struct app_seen app;
    char name[POD_NAME_MAX];

    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, before.rlim_max}), 0);
    const int results[] = {pod_open(&f->r, PLACE_EMBRYO, p->uuid, &other, &f->e),
                           pod_find(&f->r, p->uuid, &other, &f->e),
                           pod_app_seen(p, "web", &app, &f->e), pod_name_read(p, name, &f->e)};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    for (size_t i = 0; i < ARRAY_LEN(results); i++)
        assert_int_equal(results[i], -EMFILE);
    assert_int_equal(pod_open(&f->r, PLACE_RUN, p->uuid, &other, &f->e), -ENOENT);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(the_state_is_the_place_and_the_lock),
        T(there_is_a_place_for_garbage_before_the_disk_is_full),
        T(a_lock_is_for_one),
        T(who_only_looks_does_not_keep_the_lock_from_others),
        T(who_loses_the_processor_while_looking_is_waited_for),
        T(a_pod_is_found_by_the_beginning_of_its_uuid),
        T(a_pod_seen_in_two_places_is_listed_once),
        T(exit_codes_and_times_are_read_from_its_files),
        T(a_failure_is_not_taken_for_absence),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
