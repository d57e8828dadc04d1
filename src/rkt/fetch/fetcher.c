#include "rkt/fetch/fetcher.h"

#include <stdarg.h>

#include "base/clock.h"
#include "base/utf8.h"

int fetcher_connect(struct fetcher *f, struct err *e)
{
    if (f->http)
        return 0;
    if (f->rkt->insecure & INSECURE_TLS)
        fetcher_note(f, false, "warning: TLS verification has been disabled");
    if (!wants_signature(f))
        fetcher_note(f, false, "warning: image signature verification has been disabled");
    int r = config_load(f->rkt, CONFIG_AUTH, &f->config, e);
    return r < 0 ? r : download_open(f->rkt, &f->http, e);
}

void fetcher_note(const struct fetcher *f, bool debug, const char *fmt, ...)
{
    char text[2 * ERR_MSG_MAX];
    va_list ap;

    if (debug && !f->rkt->debug)
        return;
    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    utf8_tame(text, strlen(text), false);
    fprintf(stderr, "image: %s\n", text);
}

void fetcher_pass_over(struct fetcher *f, const char *name, const char *key)
{
    f->foreign.name = arena_dup(&f->arena, name, strlen(name));
    snprintf(f->foreign.key, IMAGE_KEY_MAX, "%s", key);
}

static uint64_t now_s(void)
{
    return clock_wall_ns(&clock_system) / NS_PER_S;
}

static void recall_documents(const struct json *list, struct documents *ret)
{
    json_each (it, list)
        if (it->kind == JSON_STR && ret->n < IMAGE_DOCUMENTS_MAX)
            ret->v[ret->n++] = it->text;
}

/* What a note is about, so that it counts nowhere else. */
static struct slice note_subject(struct fetcher *f, const char *what)
{
    char digest[DIGEST_TEXT_MAX];

    hash_once(HASH_SHA256, slice_str(what), digest);
    return slice_str(arena_dup(&f->arena, digest, strlen(digest)));
}

static void recall_image(struct fetcher *f, const struct json *v, const char *key,
                         struct memory *ret)
{
    struct slice version = json_get_str(v, "version");

    snprintf(ret->key, sizeof(ret->key), "%s", key);
    ret->version = version.n ? arena_dup(&f->arena, version.p, version.n) : NULL;
    ret->fresh_until_s = (uint64_t)json_get_i64(v, "fresh_until", 0);
}

void fetcher_recall(struct fetcher *f, const char *what, struct memory *ret)
{
    cleanup_buf struct buf text;
    enum note_by by;
    struct json *v;

    *ret = (struct memory){0};
    buf_init(&text, NOTE_MAX);
    if (store_remote_get(f->store, what, &text, &by) < 0)
        return;
    /* A file that cannot be read any more is nothing remembered. */
    const void *copy = arena_dup(&f->arena, text.p, text.n);
    if (!copy || json_parse(&f->arena, slice_of(copy, text.n), &v, NULL) < 0)
        return;
    char key[IMAGE_KEY_MAX];
    struct slice said = json_get_str(v, "key");
    snprintf(key, sizeof(key), "%.*s", (int)said.n, (const char *)said.p);
    if (!store_has_key(f->store, key))
        return;
    if (by == NOTE_SURE ||
        (by == NOTE_OWN && slice_eq(json_get_str(v, "of"), note_subject(f, what))))
        recall_image(f, v, key, ret);
    else
        fetcher_pass_over(f, what, key);
    const struct json *documents = json_get(v, "documents");
    if (documents && documents->kind == JSON_ARR)
        recall_documents(documents, &ret->documents);
}

static struct slice memory_text(struct fetcher *f, const char *what, const struct memory *m,
                                bool with_documents)
{
    struct json *v = json_obj(&f->arena), *documents = json_arr(&f->arena);

    json_set_cstr(v, "of", json_str(&f->arena, note_subject(f, what)));
    json_set_cstr(v, "key", json_cstr(&f->arena, m->key));
    if (m->version)
        json_set_cstr(v, "version", json_cstr(&f->arena, m->version));
    json_set_cstr(v, "fresh_until", json_i64(&f->arena, (int64_t)m->fresh_until_s));
    for (size_t i = 0; i < m->documents.n; i++)
        json_add(documents, json_str(&f->arena, m->documents.v[i]));
    if (with_documents && m->documents.n)
        json_set_cstr(v, "documents", documents);
    return json_text(&f->arena, v);
}

int fetcher_remember(struct fetcher *f, const char *what, const struct memory *m, struct err *e)
{
    struct slice text = memory_text(f, what, m, true);

    if (text.n > NOTE_MAX) /* then they are asked for again */
        text = memory_text(f, what, m, false);
    int r = text.p ? store_remote_put(f->store, what, text) : -ENOMEM;
    return r < 0 ? err_set(e, r, "note where the image came from") : 0;
}

int fetcher_may_use(struct fetcher *f, const char *what, const struct memory *m, bool *ret,
                    struct err *e)
{
    enum pull_policy policy = f->want->policy;

    *ret = m->key[0] && (policy != PULL_UPDATE || now_s() < m->fresh_until_s);
    if (*ret)
        fetcher_note(f, true, "using image from local store for %s", what);
    else if (policy == PULL_NEVER)
        return err_set(e, ERR_NOT_FOUND,
                       "unable to fetch image from local store for \"%s\": it is not there, and "
                       "--pull-policy=never forbids to get it",
                       what);
    return 0;
}
