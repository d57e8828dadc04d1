#include "rkt/mds/answer.h"

#include "base/base64.h"
#include "crypto/digest.h"
#include "wire/http/http.h"

#define SIGNATURE_BYTES 64 /* HMAC-SHA512 */
#define CONTENT_MAX     (1 << 20)
#define TEXT            "text/plain; charset=us-ascii" /* as the specification has it */

struct call {
    const struct mds_pod *pod;
    struct arena *arena;
    struct slice form;
    struct slice part[2]; /* what stood for the stars of the route */
    const struct pod_app *app;
    struct mds_answer *ret;
};

static void say(struct call *c, int status, const char *type, struct slice text)
{
    c->ret->status = status;
    c->ret->type = type;
    if (buf_append_slice(&c->ret->body, text) < 0)
        c->ret->status = 500;
}

static void say_text(struct call *c, struct slice text)
{
    say(c, 200, TEXT, text);
}

static void refuse(struct call *c, int status, const char *why)
{
    say(c, status, TEXT, slice_str(why));
}

/* ---- annotations ------------------------------------------------------------------------------
 */

static void say_pairs(struct call *c, const struct ac_pairs *pairs)
{
    struct json *list = json_arr(c->arena);

    for (size_t i = 0; i < pairs->n; i++) {
        struct json *pair = json_obj(c->arena);
        json_set_cstr(pair, "name", json_cstr(c->arena, pairs->v[i].name));
        json_set_cstr(pair, "value", json_cstr(c->arena, pairs->v[i].value));
        json_add(list, pair);
    }
    struct slice text = json_text(c->arena, list);
    if (arena_failed(c->arena))
        refuse(c, 500, "too many annotations");
    else
        say(c, 200, "application/json", text);
}

static void say_pair(struct call *c, const struct ac_pairs *pairs, struct slice name)
{
    for (size_t i = 0; i < pairs->n; i++)
        if (slice_eq_str(name, pairs->v[i].name)) {
            say_text(c, slice_str(pairs->v[i].value));
            return;
        }
    refuse(c, 404, "no such annotation");
}

/* The image's, and over them those the pod gives the app. */
static struct ac_pairs app_annotations(struct call *c)
{
    struct slice text = c->pod->image_of(c->pod->ctx, c->arena, c->app->name);
    struct image_manifest image = {0};

    if (text.p)
        (void)image_manifest_parse(c->arena, text, &image, NULL);
    for (size_t i = 0; i < c->app->annotations.n; i++)
        (void)ac_pairs_set(c->arena, &image.annotations, c->app->annotations.v[i].name,
                           c->app->annotations.v[i].value);
    return image.annotations;
}

static void pod_annotations(struct call *c)
{
    say_pairs(c, &c->pod->manifest.annotations);
}

static void pod_annotation(struct call *c)
{
    say_pair(c, &c->pod->manifest.annotations, c->part[0]);
}

static void apps_annotations(struct call *c)
{
    struct ac_pairs all = app_annotations(c);

    say_pairs(c, &all);
}

static void apps_annotation(struct call *c)
{
    struct ac_pairs all = app_annotations(c);

    say_pair(c, &all, c->part[1]);
}

/* ---- manifests and ids ------------------------------------------------------------------------
 */

static void pod_manifest(struct call *c)
{
    say(c, 200, "application/json", c->pod->manifest_text);
}

static void pod_uuid(struct call *c)
{
    say_text(c, slice_str(c->pod->uuid));
}

static void image_manifest(struct call *c)
{
    struct slice text = c->pod->image_of(c->pod->ctx, c->arena, c->app->name);

    if (text.p)
        say(c, 200, "application/json", text);
    else
        refuse(c, 404, "the image's manifest is gone");
}

static void image_id(struct call *c)
{
    say_text(c, slice_str(c->app->image_id));
}

/* ---- signatures: a pod proves to another who it is ---------------------------------------------
 */

static int sum(const struct call *c, struct slice uuid, struct slice content,
               uint8_t out[static SIGNATURE_BYTES])
{
    cleanup_buf struct buf both;

    buf_init(&both, CONTENT_MAX + 64);
    if (buf_append_slice(&both, uuid) < 0 || buf_append_slice(&both, content) < 0)
        return -E2BIG;
    hmac_sum(DIGEST_SHA2_512, c->pod->key, buf_slice(&both), out);
    return 0;
}

static void hmac_sign(struct call *c)
{
    uint8_t signature[SIGNATURE_BYTES];
    char text[(SIGNATURE_BYTES + 2) / 3 * 4];
    cleanup_buf struct buf content;

    buf_init(&content, CONTENT_MAX);
    if (http_query_get(c->form, "content", &content) < 0) {
        refuse(c, 400, "content form value not found");
        return;
    }
    if (sum(c, slice_str(c->pod->uuid), buf_slice(&content), signature) < 0) {
        refuse(c, 413, "content is too large");
        return;
    }
    base64_encode(signature, sizeof(signature), text);
    say_text(c, slice_of(text, sizeof(text)));
}

static void hmac_verify(struct call *c)
{
    uint8_t want[SIGNATURE_BYTES], got[SIGNATURE_BYTES + 8];
    cleanup_buf struct buf content, uuid, text;
    size_t n = 0;

    buf_init(&content, CONTENT_MAX);
    buf_init(&uuid, 64);
    buf_init(&text, (SIGNATURE_BYTES + 2) / 3 * 4);
    if (http_query_get(c->form, "content", &content) < 0 ||
        http_query_get(c->form, "uuid", &uuid) < 0 ||
        http_query_get(c->form, "signature", &text) < 0 ||
        base64_decode(buf_slice(&text), got, &n) < 0) {
        refuse(c, 400, "content, uuid or signature is missing or malformed");
        return;
    }
    /* UUIDs are of one length, so that nobody can begin the content with the end of one. */
    bool good = uuid.n == strlen(c->pod->uuid) &&
                sum(c, buf_slice(&uuid), buf_slice(&content), want) == 0 &&
                crypto_equal(slice_of(want, sizeof(want)), slice_of(got, n));
    say(c, good ? 200 : 403, TEXT, SLICE_EMPTY);
}

/* ---- routes ------------------------------------------------------------------------------------
 */

static const struct route {
    const char *method;
    const char *path; /* a star stands for one part, at the end for all that follows */
    void (*answer)(struct call *c);
} routes[] = {
    {"GET", "pod/annotations", pod_annotations},
    {"GET", "pod/annotations/*", pod_annotation},
    {"GET", "pod/manifest", pod_manifest},
    {"GET", "pod/uuid", pod_uuid},
    {"GET", "apps/*/annotations", apps_annotations},
    {"GET", "apps/*/annotations/*", apps_annotation},
    {"GET", "apps/*/image/manifest", image_manifest},
    {"GET", "apps/*/image/id", image_id},
    {"POST", "pod/hmac/sign", hmac_sign},
    {"POST", "pod/hmac/verify", hmac_verify},
};

static bool matches(const char *pattern, struct slice path, struct slice part[static 2])
{
    size_t parts = 0;

    for (; *pattern; pattern++) {
        if (*pattern != '*') {
            if (!path.n || *path.p != (uint8_t)*pattern)
                return false;
            path = slice_skip(path, 1);
            continue;
        }
        const uint8_t *slash = pattern[1] ? memchr(path.p, '/', path.n) : NULL;
        size_t n = slash ? (size_t)(slash - path.p) : path.n;
        if (n == 0)
            return false;
        part[parts++] = slice_of(path.p, n);
        path = slice_skip(path, n);
    }
    return path.n == 0;
}

static const struct pod_app *find_app(const struct pod_manifest *m, struct slice name)
{
    for (size_t i = 0; i < m->napps; i++)
        if (slice_eq_str(name, m->apps[i].name))
            return &m->apps[i];
    return NULL;
}

void mds_answer(const struct mds_pod *pod, struct arena *a, struct slice method, struct slice path,
                struct slice body, struct mds_answer *ret)
{
    struct call c = {.pod = pod, .arena = a, .form = body, .ret = ret};

    while (path.n && path.p[path.n - 1] == '/') /* older clients end with one */
        path.n--;
    for (size_t i = 0; i < ARRAY_LEN(routes); i++) {
        const struct route *r = &routes[i];
        if (!slice_eq_str(method, r->method) || !matches(r->path, path, c.part))
            continue;
        if (strncmp(r->path, "apps/", 5) == 0 && !(c.app = find_app(&pod->manifest, c.part[0])))
            refuse(&c, 404, "app not found");
        else
            r->answer(&c);
        return;
    }
    refuse(&c, 404, "not found");
}
