#include "etcd/snapshot/chain.h"

#include "etcd/bbolt/kept.h"
#include "etcd/snapshot/upstream_write.h"

#define ROW_BYTES_MAX (1u << 30) /* far above the largest request */

/* --- the versions of one link --- */

struct reading {
    const struct chain_link *link; /* NULL: none yet */
    struct mvcc_versions *versions;
    struct bbolt_cursor rows;
    struct arena row;
};

static int64_t since_of(const struct chain_link *link)
{
    return link->file ? link->file->facts.since : 0;
}

static void reading_end(struct reading *x)
{
    mvcc_versions_free(take_ptr(&x->versions));
    if (x->link)
        arena_deinit(&x->row);
    x->link = NULL;
}

/* Of this link from now on; it goes on if it was before. */
static int reading_turn_to(struct reading *x, const struct chain_link *link, struct err *e)
{
    if (x->link == link)
        return 0;
    reading_end(x);
    x->link = link;
    arena_init(&x->row, ROW_BYTES_MAX);
    if (link->file)
        return upstream_enter(link->file, since_of(link) ? LATER_BUCKET : "key", &x->rows);
    return mvcc_versions_new(link->db, link->view, false, &x->versions, e);
}

static int reading_next(struct reading *x, struct mvcc_version *ret)
{
    struct upstream *u = x->link->file;
    struct bbolt_pair pair;
    struct row_key row;

    if (!u)
        return mvcc_versions_next(x->versions, ret);
    int r = bbolt_next(&x->rows, &pair);
    if (r <= 0)
        return r;
    arena_reset(&x->row);
    upstream_note_read(u, pair.key.n + pair.value.n);
    const char *wrong = row_key_get(&pair, &x->row, &row);
    if (!wrong && row.sub > UINT32_MAX)
        wrong = "bucket key: more changes in one revision than can be";
    if (wrong)
        return bbolt_damaged(&u->file, pair.page, wrong);
    *ret = (struct mvcc_version){.main = row.main,
                                 .sub = (uint32_t)row.sub,
                                 .tombstone = row.tombstone,
                                 .kv = {.key = row.key,
                                        .value = row.value,
                                        .create_rev = row.create,
                                        .version = row.version,
                                        .lease = row.lease}};
    return 1;
}

/* A whole file does not say it: it is that of its last version, or the compacted one. */
static int find_revision(const struct chain_link *link, int64_t *ret, struct err *e)
{
    struct reading x = {0};
    struct mvcc_version v = {0};
    int r = reading_turn_to(&x, link, e);

    *ret = MAX(link->file->facts.scheduled_compact, (int64_t)1);
    while (r >= 0 && (r = reading_next(&x, &v)) > 0)
        *ret = MAX(*ret, v.main);
    reading_end(&x);
    return r;
}

/* Its revision and applied index. */
static int state_of(const struct chain_link *link, struct mvcc_view_state *ret, struct err *e)
{
    if (!link->file)
        return mvcc_view_state(link->db, link->view, ret, e);
    *ret = (struct mvcc_view_state){.rev = link->file->facts.revision,
                                    .applied_index = link->file->facts.consistent_index};
    return since_of(link) ? 0 : find_revision(link, &ret->rev, e);
}

int chain_link_revision(const struct chain_link *link, int64_t *ret, struct err *e)
{
    struct mvcc_view_state s = {0};
    int r = state_of(link, &s, e);

    *ret = s.rev;
    return r;
}

/* --- whether links follow each other --- */

static int check_follows(const struct chain_link *before, const struct chain_link *link,
                         struct err *e)
{
    struct mvcc_view_state s;

    if (!since_of(link))
        return err_set(e, ERR_FORMAT,
                       "'%s' is a whole snapshot: only increments may follow the first file",
                       link->name);
    int r = state_of(before, &s, e);
    if (r < 0)
        return r;
    const struct facts *f = &link->file->facts;
    if (f->since > s.rev)
        return err_set(e, ERR_FORMAT,
                       "there is a gap: '%s' ends at revision %" PRId64
                       ", and '%s' holds what changed since %" PRId64
                       "; an increment between them is missing",
                       before->name, s.rev, link->name, f->since);
    /* Leases and compactions change a store without a new revision. */
    if (f->revision < s.rev || (f->revision == s.rev && f->consistent_index < s.applied_index))
        return err_set(e, ERR_FORMAT,
                       "'%s' (revision %" PRId64 ") is older than '%s' (revision %" PRId64
                       "): give the oldest first",
                       link->name, f->revision, before->name, s.rev);
    return 0;
}

static int check_links(const struct chain_link *links, size_t n, struct err *e)
{
    int r = 0;

    if (since_of(links))
        return err_set(e, ERR_FORMAT,
                       "'%s' is an increment, with what changed since revision %" PRId64
                       ": it is of use only behind the whole snapshot that it follows",
                       links->name, since_of(links));
    for (size_t i = 1; i < n && r == 0; i++)
        r = check_follows(&links[i - 1], &links[i], e);
    return r;
}

/* --- the versions of all --- */

struct chain {
    const struct chain_link *last;
    struct reading reading;
    const struct chain_link *links;
    bool in_kept; /* the last link's own versions are yet to come */
    struct bbolt_cursor kept;
    struct kept_row row;
    size_t taken; /* of the row's versions */
    uint32_t crc; /* of these */
    struct err *e;
};

int chain_new(const struct chain_link *links, size_t n, struct chain **ret, struct err *e)
{
    assert(n > 0);
    int r = check_links(links, n, e);
    if (r < 0)
        return r;
    struct chain *c = xcalloc(1, sizeof *c);
    c->links = links;
    c->last = &links[n - 1];
    c->e = e;
    r = chain_rewind(c);
    if (r == 0)
        *ret = take_ptr(&c);
    chain_free(c);
    return r;
}

void chain_free(struct chain *c)
{
    if (c)
        reading_end(&c->reading);
    free(c);
}

int chain_rewind(struct chain *c)
{
    reading_end(&c->reading);
    c->taken = c->row.n = 0;
    c->in_kept = c->last != c->links;
    return c->in_kept ? upstream_enter(c->last->file, KEPT_BUCKET, &c->kept) : 0;
}

static int next_row(struct chain *c)
{
    struct upstream *u = c->last->file;
    struct bbolt_pair pair;
    struct arena a;
    int r = bbolt_next(&c->kept, &pair);

    c->in_kept = r > 0;
    if (r <= 0)
        return r;
    c->taken = c->crc = 0;
    upstream_note_read(u, pair.value.n);
    arena_init(&a, ROW_BYTES_MAX);
    const char *wrong = kept_get(&pair, &a, &c->row);
    arena_deinit(&a);
    return wrong ? bbolt_damaged(&u->file, pair.page, wrong) : 0;
}

static int foreign(const struct chain *c, int64_t from, int64_t to)
{
    return err_set(c->e, ERR_FORMAT,
                   "'%s' does not continue '%s'%s: they differ within revisions %" PRId64
                   " to %" PRId64
                   "; they are of two clusters, or of one before and after a restore",
                   c->last->name, c->links->name,
                   c->last - c->links > 1 ? " and the increments between them" : "", from, to);
}

/* From the newest link that reaches back to it: links may overlap. */
static int next_kept(struct chain *c, struct mvcc_version *v)
{
    struct kept_rev want = c->row.revs[c->taken++];
    const struct chain_link *link = c->last - 1;

    while (since_of(link) >= want.main)
        link--;
    int r = reading_turn_to(&c->reading, link, c->e);
    while (r >= 0 && (r = reading_next(&c->reading, v)) > 0)
        if (v->main > want.main || (v->main == want.main && v->sub >= want.sub))
            break;
    if (r < 0)
        return r;
    if (r == 0 || v->main != want.main || v->sub != want.sub)
        return foreign(c, c->row.revs[0].main, want.main);
    struct row_key row = upstream_row(v);
    c->crc = kept_crc(c->crc, &row);
    if (c->taken == c->row.n && c->crc != c->row.crc)
        return foreign(c, c->row.revs[0].main, want.main);
    return 1;
}

int chain_next(struct chain *c, struct mvcc_version *ret)
{
    int r = c->in_kept && c->taken == c->row.n ? next_row(c) : 0;

    if (r < 0)
        return r;
    if (c->in_kept)
        return next_kept(c, ret);
    r = reading_turn_to(&c->reading, c->last, c->e);
    return r < 0 ? r : reading_next(&c->reading, ret);
}
