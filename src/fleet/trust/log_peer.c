#include "fleet/trust/log_peer.h"

#include "base/clock.h"
#include "base/file.h"
#include "fleet/client/api.h"
#include "fleet/trust/log_copy.h"
#include "fleet/trust/log_review.h"

static bool is_segment_name(const char *name)
{
    for (enum copy_kind k = 0; k < LOG_KINDS; k++) {
        const size_t n = strlen(log_kind_names[k]);
        if (strncmp(name, log_kind_names[k], n) == 0 && name[n] == '-')
            return strcmp(name + n + 1 + strspn(name + n + 1, "0123456789"), ".jsonl") == 0;
    }
    return false;
}

/* The record is read first. Segments only grow, so they have all that it names. */
static int describe(struct fleet *f, const char *id, struct json *response, struct err *e)
{
    struct json *record = NULL, *files = roster_part(&f->a, response, "files");
    int r = log_read_record(f, COPIES_DIR, id, &record, e);

    json_set_cstr(response, "record", record);
    for (enum copy_kind k = 0; r == 0 && k < LOG_KINDS; k++) {
        struct log_copy c;
        r = log_copy_list(&f->a, log_copy_dir(&f->a, COPIES_DIR, id), k, &c, e);
        for (size_t i = 0; r == 0 && i < c.n; i++)
            json_set_cstr(files, strrchr(c.segments[i].path, '/') + 1,
                          json_i64(&f->a, (int64_t)c.segments[i].bytes));
    }
    return r;
}

static int read_part(struct fleet *f, const char *path, int64_t from, struct json *response,
                     struct err *e)
{
    cleanup_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    cleanup_free uint8_t *bytes = xmalloc(LOG_PART_BYTES);
    const ssize_t n = fd < 0 ? -1 : pread(fd, bytes, LOG_PART_BYTES, from);

    if (n < 0)
        return err_set(e, -errno, "read %s", path);
    json_set_cstr(response, "data",
                  json_cstr(&f->a, text_base64(&f->a, slice_of(bytes, (size_t)n))));
    return 0;
}

static int serve_policy(struct fleet *f, const char *name, struct json **ret, struct err *e)
{
    const char *text = "";
    const int r = fleet_read_file(f, text_fmt(&f->a, COPIES_DIR "/policies/%s", name), &text, e);

    *ret = text_object(&f->a, "text", text, NULL);
    return r == -ENOENT || r == ERR_MALFORMED ? 0 : r;
}

int log_peer_serve(struct fleet *f, const struct json *body, struct json **ret, struct err *e)
{
    const char *id = text_member(&f->a, body, "machine"), *file = text_member(&f->a, body, "file");
    const char *policy = text_member(&f->a, body, "policy");

    if (ledger_is_policy_name(policy))
        return serve_policy(f, policy, ret, e);
    if (!ledger_is_id(id) || (*file && !is_segment_name(file)))
        return err_say(e, ERR_USAGE, "expected the ID of a log, and perhaps one of its files");
    *ret = json_obj(&f->a);
    if (!*file)
        return describe(f, id, *ret, e);
    return read_part(f, text_fmt(&f->a, "%s/%s", log_copy_dir(&f->a, COPIES_DIR, id), file),
                     json_get_i64(body, "from", 0), *ret, e);
}

int log_peer_get_policy(struct fleet *f, const struct machine *server, const char *name,
                        const char **ret, struct err *e)
{
    struct json *response = NULL;
    const int r =
        api_call_large(f, server, LOG_PEER_ROUTE, text_object(&f->a, "policy", name, NULL),
                       API_NAMED_TIMEOUT_MS, &response, e);

    *ret = text_member(&f->a, response, "text");
    return r;
}

struct fetch {
    struct fleet *f;
    struct log_peers *peers;
    const struct ledger_log *log;
    const struct machine *from; /* The server with the longest copy, or NULL. */
    struct json *offer;         /* That server's record and files. */
    struct json *tried; /* An object with the names of the servers whose copies have failed. */
};

static bool is_time_up(const struct fetch *x)
{
    return clock_mono_ns(&clock_system) > x->peers->end_ns;
}

static void choose_peer(struct fetch *x, const struct roster *roster, const char *self,
                        struct log_extent longest)
{
    const struct json *body = text_object(&x->f->a, "machine", x->log->id, NULL);

    x->from = NULL;
    roster_each_server (m, roster) {
        struct json *offer = NULL;
        if (strcmp(m->key, self) == 0 || json_get(x->peers->silent, m->name) ||
            json_get(x->tried, m->name))
            continue;
        const int r = api_call_large(x->f, m, LOG_PEER_ROUTE, body, API_NAMED_TIMEOUT_MS, &offer,
                                     &(struct err){0});
        /* A server of release 0.4 has no copies to offer. */
        if (r < 0 && r != ERR_UNIMPLEMENTED)
            json_set_cstr(x->peers->silent, m->name, json_null(x->peers->a));
        const struct log_extent extent = log_record_extent(json_get(offer, "record"));
        if (r < 0 || !log_extent_is_longer(&extent, &longest))
            continue;
        longest = extent;
        x->from = m;
        x->offer = offer;
    }
}

/* Each part has a task of its own, so that a large copy does not stay in memory. */
static int fetch_part(const struct fetch *x, const char *name, struct buf *out, struct err *e)
{
    cleanup_fleet struct fleet f;
    struct json *response = NULL;

    fleet_init(&f);
    if (is_time_up(x))
        return err_say(e, ERR_DEADLINE, "its copy is still being fetched from %s", x->from->name);
    struct json *body = text_object(&f.a, "machine", x->log->id, "file", name, NULL);
    json_set_cstr(body, "from", json_i64(&f.a, (int64_t)out->n));
    const int r = api_call_large(&f, x->from, LOG_PEER_ROUTE, body, API_TIMEOUT_MS, &response, e);
    const struct slice data = text_member_base64(&f.a, response, "data");
    if (r == 0 && (!data.n || buf_append_slice(out, data) < 0))
        return err_say(e, ERR_MALFORMED, "%s has sent too little or too much of %s", x->from->name,
                       name);
    return r;
}

/* A file that an earlier call has fetched is kept if its size is right. */
static int fetch_file(const struct fetch *x, const char *dir, const struct json *file,
                      struct err *e)
{
    const char *name = text_copy(&x->f->a, file->key);
    const char *path = text_fmt(&x->f->a, "%s/%s", dir, name);
    cleanup_buf struct buf text = {.max = LOG_SEGMENT_MAX};
    uint64_t size = 0;
    struct stat st;
    int r = 0;

    if (!is_segment_name(name) || json_to_u64(file, &size) < 0)
        return err_say(e, ERR_MALFORMED, "%s has offered a file that is no segment", x->from->name);
    if (stat(path, &st) == 0 && (uint64_t)st.st_size == size)
        return 0;
    while (r == 0 && text.n < size)
        r = fetch_part(x, name, &text, e);
    r = r ?: log_check_disk(dir, e);
    if (r == 0 && (r = file_write(AT_FDCWD, path, buf_slice(&text), 0600)) < 0)
        err_set(e, r, "write %s", path);
    return r;
}

/* Only what the TPM has signed is taken from the peer's record, and where the copy begins. What the
 * peer has found out besides is in the ledger. */
static int take_record(const struct fetch *x, struct err *e)
{
    static const char *const taken[] = {"request", "checkpoint", "starts"};
    struct arena *a = &x->f->a;
    struct json *record = json_obj(a);

    for (size_t i = 0; i < ARRAY_LEN(taken); i++)
        json_set_cstr(record, taken[i],
                      json_clone(a, json_get(json_get(x->offer, "record"), taken[i])));
    return log_write_record(x->f, INCOMING_DIR, x->log->id, record, e);
}

/* The two directories are exchanged at once, so a crash leaves one whole copy in place. */
static int put_in_place(const struct fetch *x, const char *dir, struct err *e)
{
    const char *own = log_copy_dir(&x->f->a, COPIES_DIR, x->log->id);
    cleanup_shared_lock int lock = log_lock_copy(&x->f->a, x->log->id, API_TIMEOUT_MS, e);
    int r = lock < 0 ? lock : fleet_make_dir(own, 0700, e);

    if (r < 0)
        return r;
    r = renameat2(AT_FDCWD, dir, AT_FDCWD, own, RENAME_EXCHANGE) < 0
            ? -errno
            : file_sync_parent(AT_FDCWD, own);
    return r < 0 ? err_set(e, r, "replace %s", own) : 0;
}

/* An earlier call may have left files of another server, whose segments end elsewhere. */
static int remove_unoffered(const struct fetch *x, const char *dir, struct err *e)
{
    struct json *names = NULL;
    int r = log_list_dir(&x->f->a, dir, &names, e);

    json_each (name, names)
        if (r == 0 && !json_get_slice(json_get(x->offer, "files"), name->text))
            r = fleet_remove_file(text_fmt(&x->f->a, "%s/%.*s", dir, SLICE_ARG(name->text)), e);
    return r;
}

static int fetch_copy(const struct fetch *x, const char *dir, struct err *e)
{
    int r = fleet_make_dir(dir, 0700, e) ?: remove_unoffered(x, dir, e);

    json_each (file, json_get(x->offer, "files"))
        r = r ?: fetch_file(x, dir, file, e);
    r = r ?: take_record(x, e);
    if (r == 0 && (r = log_review_copy(x->f, INCOMING_DIR, x->log->id, e)) < 0)
        return err_wrap(e, ERR_MALFORMED, "the copy of %s", x->from->name);
    return r ?: put_in_place(x, dir, e);
}

int log_peer_fetch(struct log_peers *peers, const struct roster *roster, const char *self,
                   const struct ledger_log *log, const struct log_extent *own, struct err *e)
{
    cleanup_fleet struct fleet f;
    int r = 0;

    fleet_init(&f);
    struct fetch x = {&f, peers, log, .tried = json_obj(&f.a)};
    const char *dir = log_copy_dir(&f.a, INCOMING_DIR, log->id);
    for (choose_peer(&x, roster, self, *own); x.from; choose_peer(&x, roster, self, *own)) {
        r = fetch_copy(&x, dir, e);
        if (r == ERR_DEADLINE && is_time_up(&x)) {
            peers->is_unfinished = true;
            return r;
        }
        /* What cannot be removed here makes log_peer_finish fail. */
        (void)file_remove_all(AT_FDCWD, dir);
        if (r == 0)
            return 1;
        json_set_cstr(x.tried, x.from->name, json_null(&f.a));
    }
    return r;
}

int log_peer_finish(const struct log_peers *peers, struct err *e)
{
    return peers->is_unfinished ? 0 : file_remove_tree(AT_FDCWD, INCOMING_DIR, e);
}

bool log_peer_is_fetching(struct fleet *f)
{
    struct json *ids = NULL;

    return log_list_dir(&f->a, INCOMING_DIR "/machines", &ids, &(struct err){0}) == 0 && ids->n;
}
