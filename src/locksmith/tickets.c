#include "locksmith/tickets.h"

#include <strings.h>

#include "wire/json/json.h"

struct semaphore semaphore_new(void)
{
    return (struct semaphore){.free = 1, .max = 1};
}

static int by_holder(const void *a, const void *b)
{
    const struct ticket *x = a, *y = b;

    return slice_cmp(x->holder, y->holder);
}

int semaphore_read(struct arena *a, struct slice text, struct semaphore *ret, struct err *e)
{
    struct json *j;
    int r = json_parse(a, text, &j, e);

    if (r < 0)
        return r;
    struct json *holders = json_get(j, "holders"), *tickets = json_get(j, "tickets");
    *ret = (struct semaphore){.free = json_get_i64(j, "semaphore", 0),
                              .max = json_get_i64(j, "max", 0)};
    if (j->kind != JSON_OBJ || !json_get(j, "semaphore") || !json_get(j, "max"))
        return err_say(e, ERR_MALFORMED, "the store holds no semaphore there");
    ret->touched = holders && holders->kind == JSON_ARR;
    ret->tickets = arena_alloc(a, (ret->touched ? holders->n : 0) * sizeof *ret->tickets);
    if (!ret->tickets)
        return err_say(e, ERR_LIMIT, "more machines hold the lock than fit in memory");
    json_each (it, ret->touched ? holders : NULL) {
        const struct json *t = json_get_slice(tickets, it->text);
        ret->tickets[ret->n++] = (struct ticket){it->text,
                                                 json_get_i64(t, "since", 0),
                                                 json_get_i64(t, "lease", 0),
                                                 json_get_str(t, "host"),
                                                 json_get_str(t, "boot"),
                                                 json_get_str(t, "user")};
    }
    if (ret->n)
        qsort(ret->tickets, ret->n, sizeof *ret->tickets, by_holder);
    return 0;
}

static void write_tickets(const struct semaphore *s, struct json_writer *w)
{
    json_write_key(w, SLICE_LIT("tickets"));
    json_write_object(w);
    for (size_t i = 0; i < s->n; i++) {
        if (!s->tickets[i].since)
            continue;
        json_write_key(w, s->tickets[i].holder);
        json_write_object(w);
        json_write_key(w, SLICE_LIT("since"));
        json_write_i64(w, s->tickets[i].since);
        if (s->tickets[i].lease) {
            json_write_key(w, SLICE_LIT("lease"));
            json_write_i64(w, s->tickets[i].lease);
        }
        if (s->tickets[i].boot.n) {
            json_write_key(w, SLICE_LIT("host"));
            json_write_str(w, s->tickets[i].host);
            json_write_key(w, SLICE_LIT("boot"));
            json_write_str(w, s->tickets[i].boot);
        }
        if (s->tickets[i].user.n) {
            json_write_key(w, SLICE_LIT("user"));
            json_write_str(w, s->tickets[i].user);
        }
        json_write_object_end(w);
    }
    json_write_object_end(w);
}

int semaphore_write(const struct semaphore *s, struct buf *out)
{
    struct json_writer w;
    bool known = false;

    json_write_init(&w, out, JSON_HTML);
    json_write_object(&w);
    json_write_key(&w, SLICE_LIT("semaphore"));
    json_write_i64(&w, s->free);
    json_write_key(&w, SLICE_LIT("max"));
    json_write_i64(&w, s->max);
    json_write_key(&w, SLICE_LIT("holders"));
    if (!s->touched)
        json_write_null(&w);
    else
        json_write_array(&w);
    for (size_t i = 0; i < s->n; i++) {
        json_write_str(&w, s->tickets[i].holder);
        known |= s->tickets[i].since != 0;
    }
    if (s->touched)
        json_write_array_end(&w);
    if (known)
        write_tickets(s, &w);
    json_write_object_end(&w);
    return json_write_finish(&w);
}

struct ticket *semaphore_find(const struct semaphore *s, struct slice holder)
{
    for (size_t i = 0; i < s->n; i++)
        if (slice_eq(s->tickets[i].holder, holder))
            return &s->tickets[i];
    return NULL;
}

/* DHCP and cloud-init may add a domain to a host name, or take it away. */
static bool is_same_host(struct slice a, struct slice b)
{
    if (a.n > b.n)
        return is_same_host(b, a);
    return (a.n == b.n || b.p[a.n] == '.') &&
           (a.n == 0 || strncasecmp((const char *)a.p, (const char *)b.p, a.n) == 0);
}

int ticket_check_owner(const struct ticket *t, const struct machine *m, struct err *e)
{
    if (!t->boot.n || !m->boot || slice_eq_str(t->boot, m->boot))
        return 0;
    if (m->just_booted && is_same_host(t->host, slice_str(m->host)))
        return 0;
    cleanup_free char *advice = xasprintf(
        ", or this one was renamed during its reboot. If no other machine has this id, release the "
        "ticket with 'locksmithctl unlock %s'",
        m->id);
    return err_say(e, ERR_IN_USE,
                   "the ticket of %s was taken on the host '%.*s': two machines have the same "
                   "/etc/machine-id%s",
                   m->id, (int)t->host.n, t->host.n ? (const char *)t->host.p : "",
                   m->just_booted ? advice : "");
}

int semaphore_lock(struct arena *a, struct semaphore *s, const struct ticket *t, struct err *e)
{
    if (semaphore_find(s, t->holder))
        return 1;
    if (s->free <= 0)
        return err_say(e, ERR_CONFIG, "semaphore is at %" PRIi64, s->free);
    struct ticket *more = arena_alloc(a, (s->n + 1) * sizeof *more);
    if (!more)
        return err_say(e, ERR_LIMIT, "more machines hold the lock than fit in memory");
    if (s->n)
        memcpy(more, s->tickets, s->n * sizeof *more);
    more[s->n++] = *t;
    qsort(more, s->n, sizeof *more, by_holder);
    s->tickets = more;
    s->free--;
    s->touched = true;
    return 0;
}

int semaphore_unlock(struct semaphore *s, struct slice holder, struct err *e)
{
    const struct ticket *t = semaphore_find(s, holder);

    if (!t)
        return err_say(e, ERR_KEY_NOT_FOUND, "holder does not exist");
    size_t at = (size_t)(t - s->tickets);
    s->n--;
    memmove(s->tickets + at, s->tickets + at + 1, (s->n - at) * sizeof *s->tickets);
    s->free++;
    return 0;
}

int64_t semaphore_set_max(struct semaphore *s, int64_t max)
{
    int64_t old = s->max;

    s->free -= s->max - max;
    s->max = max;
    return old;
}
