#include "rkt/cli/delete.h"

#include <dirent.h>
#include <fcntl.h>

#include "rkt/cli/cli.h"
#include "rkt/cli/engine_call.h"
#include "rkt/net/netns.h"
#include "rkt/pod/remove.h"

int pod_discard(const struct rkt *r, struct pod *p, enum pod_state to)
{
    struct err e = {0};
    int rc = pod_lock(p);

    if (rc < 0)
        return rc;
    rc = pod_move(r, p, to, &e);
    if (rc < 0 && rc != -ENOENT)
        cli_note("rename error: %s", e.msg);
    return rc;
}

int pod_take_for_removal(const struct rkt *r, struct pod *p)
{
    switch (p->state) {
    case POD_ABORTED_PREPARE:
    case POD_PREPARED:
        return pod_discard(r, p, POD_GARBAGE);
    case POD_EXITED:
        return pod_discard(r, p, POD_EXITED_GARBAGE);
    case POD_EXITED_GARBAGE:
    case POD_GARBAGE:
        return pod_lock(p);
    default:
        return -EBUSY;
    }
}

/* What lies outside the folder. A pod without its engine is removed all the same. */
static int engine_gc(const struct rkt *r, const struct pod *p)
{
    cleanup_engine struct engine g = {0};
    cleanup_free char *config = xasprintf("--local-config=%s", r->local_config);
    const char *argv[] = {"rkt-stage1", "gc", config, p->uuid, NULL};
    struct err e = {0};

    int rc = engine_find(r, p, &g, &e);
    if (rc == 0)
        rc = engine_call(&g, p, argv, &e);
    if (rc == -ENOENT) {
        cli_note("skipping stage1 GC: %s", e.msg);
        return 0;
    }
    if (rc < 0)
        cli_note("problem performing stage1 GC on \"%s\": %s", p->uuid, e.msg);
    return rc;
}

int pod_delete(const struct rkt *r, struct pod *p)
{
    struct err e = {0};
    /* Only what ran has left anything elsewhere. */
    int rc = p->state == POD_GARBAGE || p->state == POD_DELETING ? 0 : engine_gc(r, p);

    if (rc < 0)
        return rc;
    rc = pod_remove_folder(p, &e);
    if (rc < 0)
        cli_note("unable to remove pod \"%s\": %s", p->uuid, e.msg);
    return rc;
}

void pod_release(const struct rkt *r, const char *uuid)
{
    cleanup_pod struct pod *p = NULL;

    if (pod_open(r, PLACE_RUN, uuid, &p, NULL) == 0 &&
        (p->state == POD_EXITED || p->state == POD_EXITED_GARBAGE) && pod_lock(p) == 0)
        (void)engine_gc(r, p);
}

/* A pod that has ended by itself has no namespace, so this looks at no more pods than run. */
void pods_free_networks(const struct rkt *r)
{
    const size_t prefix = strlen(NETNS_PREFIX);
    DIR *d = opendir(NETNS_DIR);
    struct dirent *entry;

    while (d && (entry = readdir(d)))
        if (strncmp(entry->d_name, NETNS_PREFIX, prefix) == 0 &&
            strlen(entry->d_name) == prefix + UUID_TEXT - 1)
            pod_release(r, entry->d_name + prefix);
    if (d)
        closedir(d);
}
