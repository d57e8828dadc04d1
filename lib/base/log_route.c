/*
 * Who wants a line: the log by the level of the line's component, and taps by their own.
 *
 * What nobody wants is told by `floor` alone, without the lock: most lines that are never written
 * cost one comparison.
 */
#include <pthread.h>
#include <stdatomic.h>

#include "base/log_internal.h"

struct own_level {
    const char *component;
    enum log_level level;
};

static struct {
    _Atomic enum log_level floor; /* the lowest level anybody wants */
    pthread_mutex_t lock;         /* of all below */
    enum log_level level, level_at_start;
    struct own_level own[LOG_COMPONENTS_MAX];
    size_t nown;
    struct log_tap *taps;
} route = {.floor = LOG_INFO,
           .lock = PTHREAD_MUTEX_INITIALIZER,
           .level = LOG_INFO,
           .level_at_start = LOG_INFO};

static void cleanup_unlock(pthread_mutex_t **m)
{
    pthread_mutex_unlock(*m);
}
#define LOCKED                                                                                     \
    UNUSED __attribute__((cleanup(cleanup_unlock))) pthread_mutex_t *held_ =                       \
        (pthread_mutex_lock(&route.lock), &route.lock)

static void set_floor(void)
{
    enum log_level floor = route.level;

    for (size_t i = 0; i < route.nown; i++)
        floor = MIN(floor, route.own[i].level);
    for (const struct log_tap *t = route.taps; t; t = t->next)
        floor = MIN(floor, t->level);
    atomic_store_explicit(&route.floor, floor, memory_order_relaxed);
}

static struct own_level *find_own(const char *component)
{
    for (size_t i = 0; i < route.nown; i++)
        if (!strcmp(route.own[i].component, component))
            return &route.own[i];
    return NULL;
}

bool log_enabled(enum log_level level)
{
    return level >= atomic_load_explicit(&route.floor, memory_order_relaxed);
}

/* --- the level of all ---------------------------------------------------------------------- */

static void set_all(enum log_level level)
{
    route.level = level;
    route.nown = 0;
    set_floor();
}

void log_route_setup(enum log_level level)
{
    LOCKED;
    route.level_at_start = level;
    set_all(level);
}

void log_set_level(enum log_level level)
{
    assert(level <= LOG_FATAL);
    LOCKED;
    set_all(level);
}

enum log_level log_get_level(void)
{
    LOCKED;
    return route.level;
}

void log_reset_level(void)
{
    LOCKED;
    set_all(route.level_at_start);
}

/* --- of one component ---------------------------------------------------------------------- */

int log_set_component(const char *component, enum log_level level)
{
    assert(level <= LOG_FATAL);
    LOCKED;
    struct own_level *own = find_own(component);
    if (!own && route.nown == LOG_COMPONENTS_MAX)
        return -ENOSPC;
    if (!own)
        own = &route.own[route.nown++];
    *own = (struct own_level){component, level};
    set_floor();
    return 0;
}

static enum log_level level_of(const char *component)
{
    const struct own_level *own = find_own(component);

    return own ? own->level : route.level;
}

enum log_level log_get_component(const char *component)
{
    LOCKED;
    return level_of(component);
}

void log_reset_component(const char *component)
{
    LOCKED;
    struct own_level *own = find_own(component);
    if (own)
        *own = route.own[--route.nown];
    set_floor();
}

bool log_route_writes(enum log_level level, const char *component)
{
    LOCKED;
    return level >= level_of(component);
}

/* --- taps ---------------------------------------------------------------------------------- */

void log_tap_add(struct log_tap *t)
{
    LOCKED;
    t->next = route.taps;
    route.taps = t;
    set_floor();
}

void log_tap_remove(struct log_tap *t)
{
    LOCKED;
    for (struct log_tap **p = &route.taps; *p; p = &(*p)->next)
        if (*p == t) {
            *p = t->next;
            break;
        }
    set_floor();
}

static bool takes(const struct log_tap *t, enum log_level level, enum log_format format)
{
    return level >= t->level && format == t->format;
}

bool log_route_tapped(enum log_level level, enum log_format format)
{
    LOCKED;
    for (const struct log_tap *t = route.taps; t; t = t->next)
        if (takes(t, level, format))
            return true;
    return false;
}

void log_route_tap(enum log_level level, enum log_format format, struct slice line)
{
    LOCKED;
    for (struct log_tap *t = route.taps; t; t = t->next)
        if (takes(t, level, format))
            t->line(t, line);
}
