#include "vault/core/lookup.h"

#include <pthread.h>
#include <signal.h>

#include "base/clock.h"
#include "base/util.h"

/* One call of getaddrinfo. The caller and the thread hold a reference each, and whoever is last
 * frees it, so that the caller may leave at any time. */
struct query {
    char *host, *port;
    int type;
    unsigned refs;
    bool done;
    struct addrinfo *found;
    struct query *next;
};

/* The lock guards the list, and all members of a query that change. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t one_done = PTHREAD_COND_INITIALIZER;
static struct query *running;

static struct addrinfo *resolve(const char *host, const char *port, int type, int flags)
{
    struct addrinfo hints = {.ai_socktype = type, .ai_flags = flags}, *found;

    return getaddrinfo(host, port, &hints, &found) == 0 ? found : NULL;
}

static void query_unref(struct query *q)
{
    if (--q->refs)
        return;
    if (q->found)
        freeaddrinfo(q->found);
    free(q->host);
    free(q->port);
    free(q);
}

static void *run(void *arg)
{
    struct query *q = arg, **at = &running;
    struct addrinfo *found = resolve(q->host, q->port, q->type, 0);

    pthread_mutex_lock(&lock);
    q->found = found;
    q->done = true;
    while (*at != q)
        at = &(*at)->next;
    *at = q->next;
    query_unref(q);
    pthread_cond_broadcast(&one_done);
    pthread_mutex_unlock(&lock);
    return NULL;
}

static bool may_start(const char *host)
{
    unsigned all = 0, same = 0;

    for (const struct query *q = running; q; q = q->next) {
        all++;
        same += !strcmp(q->host, host);
    }
    return all < LOOKUP_THREADS_MAX && same < LOOKUP_THREADS_EACH;
}

/* Called with the lock held. The thread takes no signals, which are for the event loop. */
static int start(struct query *q)
{
    sigset_t all, before;
    pthread_t thread;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int r = -pthread_create(&thread, NULL, run, q);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (r < 0)
        return r;
    pthread_detach(thread);
    q->refs++;
    q->next = running;
    running = q;
    return 0;
}

/* Called with the lock held. Waits until any query is done. */
static int wait_for_one(uint64_t deadline_ns)
{
    struct timespec t = {(time_t)(deadline_ns / NS_PER_S), (long)(deadline_ns % NS_PER_S)};

    return -pthread_cond_clockwait(&one_done, &lock, CLOCK_MONOTONIC, &t);
}

int lookup(const char *host, const char *port, int type, uint64_t deadline_ns,
           struct addrinfo **ret)
{
    /* An address needs no name server, so it does not wait for a thread. */
    *ret = resolve(host, port, type, AI_NUMERICHOST);
    if (*ret || !host)
        return *ret ? 0 : -EHOSTUNREACH;

    struct query *q = xcalloc(1, sizeof *q);
    int r = 0;

    *q = (struct query){.host = xstrdup(host), .port = xstrdup(port), .type = type, .refs = 1};
    pthread_mutex_lock(&lock);
    while (r == 0 && !may_start(host))
        r = wait_for_one(deadline_ns);
    if (r == 0)
        r = start(q);
    while (r == 0 && !q->done)
        r = wait_for_one(deadline_ns);
    if (q->done) {
        *ret = take_ptr(&q->found);
        r = *ret ? 0 : -EHOSTUNREACH;
    }
    query_unref(q);
    pthread_mutex_unlock(&lock);
    return r;
}
