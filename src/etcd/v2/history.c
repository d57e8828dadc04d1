#include "etcd/v2/history.h"

#define ROW_EVENT 'e' /* then the index */
#define KEY_BYTES 9
/* action 1, has_prev 1, time 8, length of the key 4, then the node and the one before it. The
 * key, the value and the previous value follow. */
#define NODE_BYTES 29 /* is_dir 1, created, modified, expires 8 each, length of the value 4 */
#define HEAD_BYTES (14 + 2 * NODE_BYTES)

static struct slice key_of(uint64_t index, uint8_t out[KEY_BYTES])
{
    out[0] = ROW_EVENT;
    put_be64(out + 1, index);
    return slice_of(out, KEY_BYTES);
}

static void put_node(uint8_t *p, const struct v2_node *n)
{
    p[0] = n->dir;
    put_le64(p + 1, n->created);
    put_le64(p + 9, n->modified);
    put_le64(p + 17, (uint64_t)n->expires_ns);
    put_le32(p + 25, (uint32_t)n->value.n);
}

static int put_event(struct v2_tree *t, const struct v2_event *ev)
{
    uint8_t head[HEAD_BYTES] = {(uint8_t)ev->action, ev->has_prev}, key[KEY_BYTES];
    const struct slice parts[] = {{head, sizeof head}, ev->key, ev->node.value, ev->prev.value};

    put_le64(head + 2, (uint64_t)ev->time_ns);
    put_le32(head + 10, (uint32_t)ev->key.n);
    put_node(head + 14, &ev->node);
    put_node(head + 14 + NODE_BYTES, &ev->prev);
    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        t->s.history_bytes += parts[i].n;
    return rows_put(t->m, key_of(t->s.index, key), parts, ARRAY_LEN(parts));
}

int v2_history_add(struct v2_tree *t, const struct v2_event *event)
{
    struct v2_state *s = &t->s;
    uint8_t key[KEY_BYTES];

    s->index++;
    int rc = event ? put_event(t, event) : 0;
    while (rc == 0 && s->history_first < s->index &&
           (s->index - s->history_first >= V2_HISTORY_INDEXES ||
            s->history_bytes > V2_HISTORY_BYTES)) {
        size_t bytes;
        rc = rows_delete(t->m, key_of(s->history_first++, key), &bytes);
        s->history_bytes -= MIN((uint64_t)bytes, s->history_bytes);
    }
    return rc;
}

static bool take(struct slice *io, size_t n, struct slice *ret)
{
    if (n > io->n)
        return false;
    *ret = slice_of(io->p, n);
    *io = slice_skip(*io, n);
    return true;
}

static bool take_node(const uint8_t *p, struct slice *io_rest, struct v2_node *ret)
{
    *ret = (struct v2_node){.dir = p[0],
                            .created = get_le64(p + 1),
                            .modified = get_le64(p + 9),
                            .expires_ns = (int64_t)get_le64(p + 17)};
    return take(io_rest, get_le32(p + 25), &ret->value);
}

static bool take_event(struct slice raw, struct v2_event *ret)
{
    struct slice head;

    if (!take(&raw, HEAD_BYTES, &head) || head.p[0] >= V2_ACTIONS)
        return false;
    *ret = (struct v2_event){
        .action = head.p[0], .has_prev = head.p[1], .time_ns = (int64_t)get_le64(head.p + 2)};
    return take(&raw, get_le32(head.p + 10), &ret->key) &&
           take_node(head.p + 14, &raw, &ret->node) &&
           take_node(head.p + 14 + NODE_BYTES, &raw, &ret->prev);
}

bool v2_concerns(const struct v2_interest *w, const struct v2_event *event)
{
    if (!v2_path_within(event->key, w->key))
        return event->action >= V2_REMOVE && event->prev.dir && v2_path_within(w->key, event->key);
    struct slice below = slice_skip(event->key, w->key.n);
    return !below.n || (w->recursive && (w->with_hidden || !memmem(below.p, below.n, "/_", 2)));
}

int v2_history_find(const struct table_reader *r, const struct v2_interest *w, uint64_t index,
                    struct v2_event *ret)
{
    cleanup_rows_iter struct rows_iter it = {.r = r};
    uint8_t key[KEY_BYTES];
    int rc = rows_seek(&it, key_of(index, key));

    for (; rc > 0 && it.key.p[0] == ROW_EVENT; rc = rows_next(&it)) {
        if (it.key.n != KEY_BYTES || !take_event(it.payload, ret) ||
            ret->node.modified != get_be64(it.key.p + 1))
            return table_damaged(r->e, DB_V2, it.key, "record makes no sense");
        if (v2_concerns(w, ret))
            return 1;
    }
    return MIN(rc, 0);
}
