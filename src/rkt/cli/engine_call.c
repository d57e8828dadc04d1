#include "rkt/cli/engine_call.h"

#include <limits.h>
#include <sys/wait.h>

#include "base/file.h"
#include "rkt/engine/guard.h"

int engine_find(const struct rkt *r, const struct pod *p, struct engine *ret, struct err *e)
{
    cleanup_buf struct buf text;

    buf_init(&text, PATH_MAX);
    int rc = file_read(p->fd, "engine", &text);
    if (rc < 0 && rc != -ENOENT)
        return err_set(e, rc, "read which engine pod \"%s\" has", p->uuid);
    struct slice name = slice_of(text.p, text.n);
    while (name.n && name.p[name.n - 1] == '\n')
        name.n--;
    bool fly = slice_eq_str(name, "fly"), kvm = slice_eq_str(name, "kvm");
    ret->run = fly ? "fly" : "run";
    ret->ours = name.n == 0 || fly || kvm;
    ret->path = !ret->ours ? xasprintf("%.*s", (int)name.n, (const char *)name.p)
                           : xasprintf("%s/rkt-stage1%s", r->libexec, kvm ? "-kvm" : "");
    return 0;
}

void engine_free(struct engine *g)
{
    free(g->path);
    g->path = NULL;
}

int engine_exec(const struct engine *g, const struct pod *p, const char *const *argv, struct err *e)
{
    if (fchdir(p->fd) < 0)
        return err_set(e, -errno, "go to the pod's folder %s", p->path);
    char *const *words = (char *const *)(uintptr_t)argv; /* POSIX: execve does not write there */
    if (g->ours)
        (void)guard_exec(g->path, words,
                         NULL); /* else the engine does it itself, a second execve */
    execv(g->path, words);
    return err_set(e, -errno, "run the engine %s", g->path);
}

int engine_call(const struct engine *g, const struct pod *p, const char *const *argv, struct err *e)
{
    int status;

    if (access(g->path, X_OK) < 0)
        return err_set(e, -errno, "run the engine %s", g->path);
    fflush(NULL);
    pid_t pid = fork();
    if (pid < 0)
        return err_set(e, -errno, "start the engine");
    if (pid == 0) {
        struct err why = {0};
        engine_exec(g, p, argv, &why);
        fprintf(stderr, "%s\n", why.msg);
        _exit(127);
    }
    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return err_set(e, -errno, "wait for the engine");
    if (status == 0)
        return 0;
    return err_say(e, -EIO, "%s %s ended with status %d", g->path, argv[1],
                   WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
}
