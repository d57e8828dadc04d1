#include "rkt/cri/counters.h"

#include <ctype.h>
#include <fcntl.h>

#include "base/file.h"
#include "rkt/cri/in_vm.h"

#define INTERFACE_LINE " eth0:"

char *counters_group_of(const struct container *c)
{
    return xasprintf("%s/%s.%s", c->sandbox->cgroups.parent, c->sandbox->id, c->id);
}

bool counters_read(struct buf *text, const char *path)
{
    buf_clear(text);
    return buf_append_byte(text, '\n') == 0 && file_read(AT_FDCWD, path, text) == 0 &&
           buf_cstr(text);
}

const struct vm_usage *counters_of_guest(const struct cri *cri, const struct container *c,
                                         struct vm_usage *ret)
{
    cleanup_pod struct pod *p = NULL;

    if (!in_vm(c->sandbox->request))
        return NULL;
    const bool runs = c->status->state == CRI__CONTAINER_STATE__RUNNING &&
                      sandbox_open(cri, c->sandbox, &p, NULL) == 0;
    usage_load(runs ? p->fd : -1, c->id, ret);
    return ret;
}

bool counters_read_guest(struct buf *text, const struct vm_usage *u, const char *file)
{
    buf_clear(text);
    return buf_append_byte(text, '\n') == 0 && usage_print(u, file, text) && buf_cstr(text);
}

bool counters_find(struct buf *text, const char *key, uint64_t *ret)
{
    cleanup_free char *start = xasprintf("\n%s", key);
    const char *line = strstr(buf_cstr(text), start);

    if (!line || !isdigit((unsigned char)line[strlen(start)]))
        return false;
    *ret = strtoull(line + strlen(start), NULL, 10);
    return true;
}

bool counters_read_network(struct buf *text, const struct sandbox *s,
                           uint64_t ret[static NET_COLUMNS])
{
    cleanup_free char *path = xasprintf("/proc/%d/net/dev", (int)s->pid);
    char *at =
        s->ips[0][0] && counters_read(text, path) ? strstr(buf_cstr(text), INTERFACE_LINE) : NULL;

    if (!at)
        return false;
    at += strlen(INTERFACE_LINE);
    for (size_t i = 0; i < NET_COLUMNS; i++)
        ret[i] = strtoull(at, &at, 10);
    return true;
}
