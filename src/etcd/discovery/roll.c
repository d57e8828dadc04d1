#include "etcd/discovery/roll.h"

#include "etcd/cluster/cluster.h"

#define SHOWN(s) (int)MIN((s).n, (size_t)200), (s).n ? (const char *)(s).p : ""

int roll_set_size(struct roll *r, struct slice text, struct err *e)
{
    struct slice digits = slice_trim(text, " \t\r\n");
    size_t size = 0, i = 0;

    for (; i < digits.n && size <= RAFT_MEMBERS_MAX && digits.p[i] >= '0' && digits.p[i] <= '9';
         i++)
        size = size * 10 + (size_t)(digits.p[i] - '0');
    if (i < digits.n || size < 1 || size > RAFT_MEMBERS_MAX)
        return err_set(e, ERR_CONFIG,
                       "size key is bad: _config/size holds '%.*s'; set it to the number of "
                       "members, from 1 to %d",
                       SHOWN(text), RAFT_MEMBERS_MAX);
    r->size = size;
    return 0;
}

void roll_add(struct roll *r, struct slice key, struct slice value, int64_t index)
{
    const uint8_t *slash = key.n ? memrchr(key.p, '/', key.n) : NULL;
    struct slice id = slash ? slice_skip(key, (size_t)(slash + 1 - key.p)) : key;
    size_t at = r->n;

    while (at > 0 && r->first[at - 1].index > index)
        at--;
    if (at == r->size || slice_eq_str(id, "_config"))
        return;
    r->n = MIN(r->n + 1, r->size);
    memmove(&r->first[at + 1], &r->first[at], (r->n - 1 - at) * sizeof *r->first);
    r->first[at] = (struct roll_entry){id, slice_trim(value, " \t\r\n"), index};
}

static struct slice name_of(const struct roll_entry *x)
{
    const uint8_t *equals = x->value.n ? memchr(x->value.p, '=', x->value.n) : NULL;

    return slice_of(x->value.p, equals ? (size_t)(equals - x->value.p) : 0);
}

/* Whether a list names that many members, and no URL twice. */
static bool names_members(struct slice list, size_t count)
{
    cleanup_free char *text = xasprintf("%.*s", (int)list.n, list.n ? (const char *)list.p : "");
    struct cluster c;

    if (strlen(text) != list.n || cluster_from_list(text, "", &c, NULL) < 0)
        return false;
    bool fits = c.n == count;
    cluster_deinit(&c);
    return fits;
}

/* 1: x is this member's own registration; 0: another's; or what is wrong with it. */
static int compare(const struct roll_entry *x, const struct roll_entry *self, struct err *e)
{
    if (!names_members(x->value, 1))
        return err_set(e, ERR_CONFIG,
                       "the key %.*s holds '%.*s', which is no member's NAME=URL: delete it",
                       SHOWN(x->id), SHOWN(x->value));
    bool same_id = slice_eq(x->id, self->id), same_name = slice_eq(name_of(x), name_of(self));

    if (same_id && !same_name)
        return err_set(e, ERR_CONFIG,
                       "found duplicate id: '%.*s' has registered with the same peer URLs; give "
                       "each member its own --initial-advertise-peer-urls",
                       SHOWN(x->value));
    if (same_name && !same_id)
        return err_set(e, ERR_CONFIG,
                       "found duplicate name: '%.*s' has registered already; give each member its "
                       "own --name, or delete the key %.*s if it is left from a failed attempt",
                       SHOWN(x->value), SHOWN(x->id));
    return same_id;
}

int roll_judge(const struct roll *r, const struct roll_entry *self, struct buf *ret_list,
               struct err *e)
{
    bool present = false;

    buf_clear(ret_list);
    for (const struct roll_entry *x = r->first; x < r->first + r->n; x++) {
        int own = compare(x, self, e);
        if (own < 0)
            return own;
        present |= own;
        if ((x > r->first && buf_append_byte(ret_list, ',') < 0) ||
            buf_append_slice(ret_list, x->value) < 0)
            return err_set(e, ERR_CONFIG, "the registrations are too long: begin with a new token");
    }
    if (!names_members(buf_slice(ret_list), r->n))
        return err_set(e, ERR_CONFIG,
                       "found duplicate name or URL in '%.*s': give each member its own, and begin "
                       "with a new token",
                       SHOWN(buf_slice(ret_list)));
    if (r->n < r->size)
        return present ? ROLL_WAITING : ROLL_ABSENT;
    if (present)
        return ROLL_COMPLETE;
    return err_set(e, ERR_CONFIG,
                   "cluster is full: %zu of %zu members have registered (%.*s). To join them, run "
                   "'etcdctl member add' and start with the flags it prints instead of those for "
                   "discovery; a new cluster needs a new token",
                   r->n, r->size, SHOWN(buf_slice(ret_list)));
}
