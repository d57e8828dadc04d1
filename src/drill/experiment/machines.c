#include "drill/experiment/machines.h"

#include <arpa/inet.h>

#include "drill/experiment/drill_limits.h"
#include "runner/client.h"

const char *machine_address(struct arena *a, const struct roster *roster, const char *name)
{
    struct in6_addr parsed;

    json_each (m, roster->machines)
        if (slice_eq_str(json_get_str(m, "name"), name)) {
            name = document_text(a, json_get(m, "address"));
            break;
        }
    return inet_pton(AF_INET, name, &parsed) == 1 || inet_pton(AF_INET6, name, &parsed) == 1 ? name
                                                                                             : NULL;
}

int machine_resolve(struct arena *a, const struct roster *roster, const char *name,
                    struct machine *ret, struct err *e)
{
    const char *host = machine_address(a, roster, name), *target;

    if (strcmp(name, "local://") == 0 || (roster->self && strcmp(name, roster->self) == 0))
        target = "local://";
    else if (strncmp(name, "ssh://", strlen("ssh://")) == 0)
        target = name;
    else if (strstr(name, "://"))
        return err_say(e, ERR_CONFIG, "a machine is a name, local:// or ssh://HOST, not '%s'",
                       name);
    else if (roster->unreadable)
        return err_say(e, ERR_CONFIG, "look up the machine '%s': %s", name, roster->unreadable);
    else if (!host && roster->machines)
        return err_say(e, ERR_CONFIG,
                       "the fleet has no machine '%s'; write ssh://HOST for one outside it", name);
    else
        target = document_text(
            a, json_fmt(a, host && strchr(host, ':') ? "ssh://[%s]" : "ssh://%s", host ?: name));
    if (runner_check_target(target, e) < 0)
        return ERR_CONFIG;
    *ret = (struct machine){name, target};
    return 0;
}

int machines_resolve(struct arena *a, const struct roster *roster, const struct json *names,
                     struct machines *ret, struct err *e)
{
    const struct json *words = document_words(a, names);

    *ret = (struct machines){0};
    if (words && words->n <= MACHINES_MAX)
        ret->items = arena_alloc(a, words->n * sizeof *ret->items);
    if (!ret->items)
        return document_fail(e, names, "there may be %d machines", MACHINES_MAX);
    json_each (word, words) {
        struct machine m = {0};

        if (machine_resolve(a, roster, document_text(a, word), &m, e) < 0)
            return document_fail(e, names, "%s", e->msg);
        /* A machine that is named twice counts once. */
        if (machines_permit(ret, &m, &(struct err){0}) < 0)
            ret->items[ret->n++] = m;
    }
    return 0;
}

int machines_permit(const struct machines *named, const struct machine *m, struct err *e)
{
    assert(m->target);
    for (size_t i = 0; i < named->n; i++)
        if (strcmp(named->items[i].target, m->target) == 0)
            return 0;
    return err_say(e, ERR_CONFIG, "no fault may be caused on %s, which is not among the 'machines'",
                   m->name);
}
