#include "etcd-client/follow_v2.h"

#include <poll.h>

#include "base/clock.h"
#include "etcd-client/v2.h"

#define POLL_NS NS_PER_S /* between reads of trees that cannot be watched */

struct tree {
    char *root;      /* "/a/b"; "" for everything */
    int64_t read_at; /* the store's index then */
    bool stale;
};
struct follow_v2 {
    struct v2 *c;
    struct tree *trees; /* none within another */
    size_t n;
    struct slice folder; /* that holds them all: a part of the first one's root */
    int64_t next;        /* the index to watch from */
};

static bool holds(struct slice root, struct slice key)
{
    return slice_starts(key, root) && (key.n == root.n || key.p[root.n] == '/');
}

static void add_tree(struct follow_v2 *f, struct slice given)
{
    const struct slice bare = slice_trim(given, "/");
    cleanup_free char *root =
        bare.n ? xasprintf("/%.*s", (int)bare.n, (const char *)bare.p) : xstrdup("");

    for (size_t i = f->n; i-- > 0;) {
        const struct slice other = slice_str(f->trees[i].root);
        if (holds(other, slice_str(root)))
            return;
        if (holds(slice_str(root), other)) {
            free(f->trees[i].root);
            f->trees[i] = f->trees[--f->n];
        }
    }
    f->trees[f->n++] = (struct tree){.root = take_ptr(&root), .stale = true};
}

static struct slice common_folder(const struct follow_v2 *f)
{
    const struct slice first = slice_str(f->n ? f->trees[0].root : "");
    struct slice folder = first;

    for (size_t i = 1; i < f->n; i++)
        while (!holds(folder, first) || !holds(folder, slice_str(f->trees[i].root)))
            folder.n--;
    return folder;
}

int follow_v2_new(const struct client_conf *conf, const struct slice *roots, size_t n,
                  struct follow_v2 **ret, struct err *e)
{
    struct v2 *c;
    int r = v2_new(conf, &c, e);

    if (r < 0)
        return r;
    struct follow_v2 *f = xcalloc(1, sizeof *f);
    f->c = c;
    f->trees = xcalloc(n + 1, sizeof *f->trees);
    for (size_t i = 0; i < n; i++)
        add_tree(f, roots[i]);
    f->folder = common_folder(f);
    *ret = f;
    return 0;
}

void follow_v2_free(struct follow_v2 *f)
{
    if (!f)
        return;
    for (size_t i = 0; i < f->n; i++)
        free(f->trees[i].root);
    free(f->trees);
    v2_free(f->c);
    free(f);
}

static void start_over(struct follow_v2 *f)
{
    for (size_t i = 0; i < f->n; i++)
        f->trees[i].stale = true;
    f->next = 0;
}

static void copy_tree(struct slice root, const struct keys *from, struct keys *to)
{
    for (size_t i = keys_seek(from, root); i < from->n; i++) {
        const struct keys_item *it = from->items[i];
        if (!slice_starts(keys_key(it), root))
            break;
        if (holds(root, keys_key(it)))
            keys_put(to, keys_key(it), keys_value(it), it->create_revision, it->mod_revision);
    }
}

static int read_tree(struct follow_v2 *f, struct tree *t, struct keys *to, struct err *e)
{
    struct v2_answer answer;
    int r = v2_get(f->c, slice_str(t->root), &answer, e);

    if (r < 0)
        return r;
    v2_answer_keys(answer.node, to);
    t->read_at = answer.index;
    t->stale = false;
    return 0;
}

int follow_v2_read(struct follow_v2 *f, struct view *v, struct err *e)
{
    int64_t oldest = INT64_MAX - 1;
    int r = 0;

    keys_deinit(&v->fresh);
    for (struct tree *t = f->trees; t < f->trees + f->n && r == 0; t++) {
        if (t->stale)
            r = read_tree(f, t, &v->fresh, e);
        else
            copy_tree(slice_str(t->root), &v->keys, &v->fresh);
        oldest = MIN(oldest, t->read_at);
    }
    if (r < 0) {
        start_over(f);
        return r;
    }
    f->next = MAX(f->next, oldest + 1);
    view_finish_read(v, oldest, 0);
    return 0;
}

/* Whether it is news for any tree. A folder that goes takes the trees in it along. */
static bool take_change(struct follow_v2 *f, const struct v2_answer *change)
{
    bool any = false;

    for (struct tree *t = f->trees; t < f->trees + f->n; t++) {
        const struct slice root = slice_str(t->root);
        t->stale =
            change->modified > t->read_at && (holds(root, change->key) || holds(change->key, root));
        any |= t->stale;
    }
    f->next = change->modified + 1;
    return any;
}

/* A user may have the right to each tree, but none to the directory that holds them all. Then the
 * trees are read at intervals, and such a read also tells if a tree itself is denied. */
static int wait_to_read_again(struct follow_v2 *f, uint64_t deadline_ns, int wake_fd)
{
    const uint64_t now = clock_mono_ns(&clock_system);
    const uint64_t left_ns = deadline_ns > now ? deadline_ns - now : 0;
    struct pollfd p = {.fd = wake_fd, .events = POLLIN};

    if (poll(&p, 1, (int)(MIN(left_ns, POLL_NS) / NS_PER_MS + 1)) > 0)
        return -EINTR;
    if (left_ns < POLL_NS)
        return ERR_DEADLINE;
    start_over(f);
    return 0;
}

int follow_v2_watch(struct follow_v2 *f, uint64_t deadline_ns, int wake_fd, struct err *e)
{
    struct v2_answer change;

    do {
        int r = v2_watch(f->c, f->folder, f->next, deadline_ns, wake_fd, &change, e);
        if (r == ERR_PERMISSION_DENIED)
            return wait_to_read_again(f, deadline_ns, wake_fd);
        if (r == ERR_DEADLINE || r == -EINTR)
            return r;
        if (r < 0 || change.outcome != V2_DONE) {
            start_over(f);
            return r;
        }
    } while (!take_change(f, &change));
    return 0;
}
