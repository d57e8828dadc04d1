#include "rkt/cli/cmd_pod.h"

#include "base/clock.h"
#include "base/duration.h"
#include "rkt/cli/args.h"
#include "rkt/cli/human.h"
#include "rkt/cli/view.h"
#include "rkt/pod/mutable.h"

#define EXIT_NO_UUID_FILE 1 /* upstream's, here alone */
#define POLL_NS           (20 * NS_PER_MS)
#define PID_WAIT_NS       NS_PER_S /* between a pod's move to run/ and its first file */

/* ---- waiting ----------------------------------------------------------------------------------
 */

/* Returns 1, 0 or a negative code. */
typedef int (*pod_test)(const struct pod *p, struct err *e);

/* A pod that is only prepared may still run: its end is waited for as well. */
static int has_ended(const struct pod *p, struct err *e)
{
    return p->state != POD_EMBRYO && p->state != POD_PREPARING && p->state != POD_PREPARED &&
           p->state != POD_RUNNING;
}

/* Every app runs, or the pod is past that. */
static int is_ready(const struct pod *p, struct err *e)
{
    struct arena a;
    struct pod_manifest m = {0};
    struct app_seen seen;

    if (has_ended(p, e))
        return true;
    if (p->state != POD_RUNNING)
        return false;
    if (pod_is_mutable(p) == 1)
        return pod_pid(p) > 0;
    arena_init(&a, VIEW_MEMORY_MAX);
    int ready = pod_read_manifest(p, &a, &m, e) ?: 1;
    for (size_t i = 0; i < m.napps && ready == 1; i++)
        ready = pod_app_seen(p, m.apps[i].name, &seen, e) ?: seen.started_ns != 0;
    arena_deinit(&a);
    return ready;
}

/* "true": for ever; "false" or nothing: not at all. */
static int parse_wait(const char *flag, const char *text, uint64_t *ret_ns, struct err *e)
{
    *ret_ns = 0;
    if (!text || strcmp(text, "false") == 0)
        return 0;
    *ret_ns = UINT64_MAX;
    if (strcmp(text, "true") == 0 || duration_parse(text, ret_ns) == 0)
        return 0;
    return err_set(
        e, ERR_USAGE,
        "invalid argument \"%s\" for --%s: expected true, false or a duration such as 10s", text,
        flag);
}

static int wait_until(const struct rkt *r, struct pod **p, pod_test test, uint64_t for_ns,
                      struct err *e)
{
    const struct timespec pause = {.tv_nsec = POLL_NS};
    uint64_t start = clock_mono_ns(&clock_system);
    int rc = 0;

    while (for_ns && (rc = test(*p, e)) == 0) {
        if (clock_mono_ns(&clock_system) - start >= for_ns)
            return err_say(e, -ETIMEDOUT, "unable to wait for pod: context deadline exceeded");
        nanosleep(&pause, NULL);
        struct pod *again;
        rc = pod_open(r, PLACE_PREPARE, (*p)->uuid, &again, e);
        if (rc == -ENOENT)
            return err_say(e, -ENOENT, "unable to wait for pod: \"%s\" has been removed",
                           (*p)->uuid);
        if (rc < 0)
            break;
        pod_close(*p);
        *p = again;
    }
    return rc < 0 ? err_wrap(e, rc, "unable to wait for pod") : 0;
}

/* ---- printing ---------------------------------------------------------------------------------
 */

static int print_process(const struct pod *p, struct err *e)
{
    const struct timespec pause = {.tv_nsec = POLL_NS};
    uint64_t start = clock_mono_ns(&clock_system);
    pid_t pid;

    while ((pid = pod_pid(p)) < 0) {
        if (p->state != POD_RUNNING &&
            (pid == -ENOENT || pid == -EINVAL)) /* ended before it had one */
            return 0;
        if (clock_mono_ns(&clock_system) - start > PID_WAIT_NS)
            return err_set(e, pid, "unable to get PID for pod \"%s\"", p->uuid);
        nanosleep(&pause, NULL);
    }
    printf("pid=%d\nexited=%s\n", pid,
           p->state == POD_EXITED || p->state == POD_EXITED_GARBAGE ? "true" : "false");
    return 0;
}

static void print_codes(const struct view *v)
{
    for (size_t i = 0; i < v->manifest.napps; i++) {
        const struct app_seen seen = v->apps[i];
        if (seen.exited)
            printf("app-%s=%d\n", v->manifest.apps[i].name, seen.code);
        if (*seen.reason)
            printf("reason-%s=%s\n", v->manifest.apps[i].name, seen.reason);
    }
}

static int print_lines(const struct view *v, struct arena *a, struct err *e)
{
    enum pod_state s = v->pod->state;
    char text[HUMAN_MAX];

    printf("state=%s\n", pod_state_text(s));
    if (*v->name)
        printf("name=%s\n", v->name);
    printf("created=%s\n", human_time(v->created_ns, text));
    if (v->started_ns)
        printf("started=%s\n", human_time(v->started_ns, text));
    if (s == POD_RUNNING || s == POD_EXITED)
        printf("networks=%s\n", view_networks(v, a));
    if (s == POD_PREPARING || s == POD_ABORTED_PREPARE || s == POD_PREPARED)
        return 0;
    int r = print_process(v->pod, e);
    if (r == 0 && s != POD_RUNNING)
        print_codes(v);
    return r;
}

static int print(const struct pod *p, enum format format, struct err *e)
{
    struct arena a;
    struct view v;

    arena_init(&a, VIEW_MEMORY_MAX);
    int r = view_read(p, &a, &v, e) ?: view_read_apps(&v, &a, e);
    if (r == 0 && format != FORMAT_TEXT)
        r = format_print(json_text(&a, view_json(&v, &a)), format, e);
    else if (r == 0)
        r = print_lines(&v, &a, e);
    arena_deinit(&a);
    return r < 0 ? err_wrap(e, r, "unable to print status") : 0;
}

int status_run(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
{
    const struct status_flags *f = flags;
    cleanup_pod struct pod *p = NULL;
    uint64_t wait_ns, ready_ns;
    enum format format;

    int rc = format_parse(f->format, &format, e);
    if (rc == 0)
        rc = parse_wait("wait", f->wait, &wait_ns, e);
    if (rc == 0)
        rc = parse_wait("wait-ready", f->wait_ready, &ready_ns, e);
    if (rc == 0 && f->uuid_file && access(f->uuid_file, R_OK) < 0) {
        cli_note("unable to resolve UUID from file: open %s: %s", f->uuid_file, strerror(errno));
        return EXIT_NO_UUID_FILE;
    }
    if (rc == 0)
        rc = pod_from_args(r, argc, argv, f->uuid_file, &p, e);
    if (rc == 0)
        rc = wait_until(r, &p, is_ready, ready_ns, e);
    if (rc == 0)
        rc = wait_until(r, &p, has_ended, wait_ns, e);
    return rc < 0 ? rc : print(p, format, e);
}
