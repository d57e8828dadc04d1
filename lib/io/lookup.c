#include "io/lookup.h"

#include <pthread.h>
#include <signal.h>

#include "base/clock.h"
#include "base/list.h"

/* One call of getaddrinfo. The caller and the thread share it, and whichever finishes last frees
 * it, so the caller may give up at any time. */
struct lookup {
    struct list node;
    char *host, *port;
    int type, result;
    bool is_international;
    enum { WAITING, RUNNING, ABANDONED, FINISHED } state;
    struct addrinfo *found;
    uv_async_t wake;
    lookup_done *done; /* The callback, which is set only if an event loop waits for the result. */
    void *ctx;
};

/* The lock guards the lists, and all members of a lookup that change. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t one_finished = PTHREAD_COND_INITIALIZER;
static struct list waiting = LIST_INIT(waiting), running = LIST_INIT(running);

/* The function that resolves names for this process, or NULL if the process does so itself. */
static lookup_resolver *delegate;

void lookup_delegate(lookup_resolver *resolver)
{
    delegate = resolver;
}

static int resolve(const char *host, const char *port, struct addrinfo hints, struct addrinfo **ret)
{
    const int r = getaddrinfo(host, port, &hints, ret);

    if (r == 0)
        return 0;
    *ret = NULL;
    if (r == EAI_NONAME || r == EAI_NODATA || r == EAI_ADDRFAMILY || r == EAI_SERVICE)
        return -EHOSTUNREACH;
    return r == EAI_SYSTEM && errno == EMFILE ? -EMFILE : -EREMOTEIO;
}

static int resolve_numeric(const char *host, const char *port, int type, struct addrinfo **ret)
{
    const struct addrinfo hints = {.ai_socktype = type, .ai_flags = AI_NUMERICHOST};

    return resolve(host, port, hints, ret);
}

/* libuv converts the name to Punycode, which the C library does only in a UTF-8 locale. */
static int resolve_international(const struct lookup *q, struct addrinfo **ret)
{
    const struct addrinfo hints = {.ai_socktype = q->type};
    uv_getaddrinfo_t request = {0};
    uv_loop_t loop = {0};
    int r = uv_loop_init(&loop);

    if (r == 0) {
        r = uv_getaddrinfo(&loop, &request, NULL, q->host, q->port, &hints);
        uv_loop_close(&loop);
    }
    *ret = request.addrinfo;
    if (r == UV_EAI_NONAME || r == UV_EAI_NODATA)
        return -EHOSTUNREACH;
    return r < 0 ? -EREMOTEIO : 0;
}

/* This and the next three functions are called with the lock held. */
static void release(struct lookup *q)
{
    if (q->state == RUNNING) {
        q->state = ABANDONED;
        return;
    }
    list_del(&q->node);
    addrinfo_freep(&q->found);
    free(q->host);
    free(q->port);
    free(q);
}

static void finish(struct lookup *q, int result)
{
    list_del(&q->node);
    q->state = FINISHED;
    q->result = result;
    if (q->done)
        uv_async_send(&q->wake);
    else
        pthread_cond_broadcast(&one_finished);
}

/* Moves a waiting lookup to the running ones if the limits allow it. */
static bool admit(struct lookup *q)
{
    unsigned all = 0, same = 0;

    list_for_each (it, &running) {
        all++;
        same += !strcmp(container_of(it, struct lookup, node)->host, q->host);
    }
    if (all >= LOOKUP_THREADS_MAX || same >= LOOKUP_THREADS_EACH)
        return false;
    list_del(&q->node);
    list_add_tail(&running, &q->node);
    q->state = RUNNING;
    return true;
}

static struct lookup *admit_next(void)
{
    list_for_each (it, &waiting)
        if (admit(container_of(it, struct lookup, node)))
            return container_of(it, struct lookup, node);
    return NULL;
}

static int resolve_in_thread(const struct lookup *q, struct addrinfo **ret)
{
    if (delegate)
        return delegate(q->host, q->port, q->type, ret);
    if (q->is_international)
        return resolve_international(q, ret);
    return resolve(q->host, q->port, (struct addrinfo){.ai_socktype = q->type}, ret);
}

static void *run(void *first)
{
    for (struct lookup *q = first; q;) {
        struct addrinfo *found;
        const int r = resolve_in_thread(q, &found);

        pthread_mutex_lock(&lock);
        q->found = found;
        if (q->state == ABANDONED)
            release(q);
        else
            finish(q, r);
        q = admit_next();
        pthread_mutex_unlock(&lock);
    }
    return NULL;
}

/* Called with the lock held. The thread takes no signals, which are for the event loop. */
static void submit(struct lookup *q)
{
    sigset_t all, before;
    pthread_t thread;

    list_add_tail(&waiting, &q->node);
    if (q->found) {
        finish(q, 0);
    } else if (admit(q)) {
        sigfillset(&all);
        pthread_sigmask(SIG_SETMASK, &all, &before);
        if (pthread_create(&thread, NULL, run, q) == 0)
            pthread_detach(thread);
        else
            finish(q, -EAGAIN);
        pthread_sigmask(SIG_SETMASK, &before, NULL);
    }
}

/* The C library would cut such a number to 16 bits, which gives another port. */
static bool is_port_out_of_range(const char *port)
{
    char *end;
    const long long number = strtoll(port, &end, 10);

    return !*end && (number < 0 || number > UINT16_MAX);
}

int lookup(const char *host, const char *port, int type, uint64_t deadline_ns,
           struct addrinfo **ret)
{
    const struct timespec t = {(time_t)(deadline_ns / NS_PER_S), (long)(deadline_ns % NS_PER_S)};

    *ret = NULL;
    if (is_port_out_of_range(port))
        return -ERANGE;
    int r = resolve_numeric(host, port, type, ret);

    if (r == 0 || !host)
        return r;
    struct lookup *q = xmalloc(sizeof *q);

    *q = (struct lookup){.host = xstrdup(host), .port = xstrdup(port), .type = type};
    pthread_mutex_lock(&lock);
    submit(q);
    for (r = 0; r == 0 && q->state != FINISHED;)
        r = -pthread_cond_clockwait(&one_finished, &lock, CLOCK_MONOTONIC, &t);
    if (q->state == FINISHED)
        r = q->result;
    *ret = take_ptr(&q->found);
    release(q);
    pthread_mutex_unlock(&lock);
    return r;
}

int lookup_untimed(const char *host, uint16_t port, int family, struct addrinfo **ret)
{
    const struct addrinfo hints = {.ai_family = family, .ai_socktype = SOCK_STREAM};
    cleanup_free char *service = xasprintf("%u", port);

    return resolve(host, service, hints, ret);
}

const char *lookup_error(int code)
{
    if (code == -EHOSTUNREACH)
        return gai_strerror(EAI_NONAME);
    if (code == -ERANGE)
        return "invalid port";
    return code == -EREMOTEIO ? gai_strerror(EAI_AGAIN) : strerror(-code);
}

static void on_closed(uv_handle_t *wake)
{
    pthread_mutex_lock(&lock);
    release(wake->data);
    pthread_mutex_unlock(&lock);
}

void lookup_cancel(struct lookup *q)
{
    if (!q)
        return;
    pthread_mutex_lock(&lock);
    q->done = NULL;
    pthread_mutex_unlock(&lock);
    uv_close((uv_handle_t *)&q->wake, on_closed);
}

static void on_finished(uv_async_t *wake)
{
    struct lookup *q = wake->data;
    lookup_done *done = q->done;

    /* q stays valid below, because it is freed only when its handle has closed. */
    lookup_cancel(q);
    done(q->ctx, take_ptr(&q->found), lookup_error(q->result));
}

struct lookup *lookup_start(uv_loop_t *loop, const char *host, uint16_t port, lookup_done *done,
                            void *ctx)
{
    struct lookup *q = xmalloc(sizeof *q);

    *q = (struct lookup){.host = xstrdup(host), .type = SOCK_STREAM, .done = done, .ctx = ctx};
    q->port = xasprintf("%u", port);
    for (const char *c = host; *c; c++)
        q->is_international |= (uint8_t)*c > 0x7f;
    uv_async_init(loop, &q->wake, on_finished);
    q->wake.data = q;
    if (!delegate)
        (void)resolve_numeric(host, q->port, q->type, &q->found);
    pthread_mutex_lock(&lock);
    submit(q);
    pthread_mutex_unlock(&lock);
    return q;
}

const struct addrinfo *addrinfo_prefer_ipv4(const struct addrinfo *list)
{
    for (const struct addrinfo *a = list; a; a = a->ai_next)
        if (a->ai_family == AF_INET)
            return a;
    return list;
}

void addrinfo_freep(struct addrinfo **list)
{
    uv_freeaddrinfo(take_ptr(list));
}
