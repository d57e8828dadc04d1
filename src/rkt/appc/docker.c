#include "rkt/appc/docker_internal.h"

#include <stdio.h>

#include "rkt/appc/expect.h"
#include "rkt/appc/types.h"
#include "rkt/conf.h"

int docker_full(const struct docker_convert *c)
{
    return err_set(c->rd.e, ERR_LIMIT, "the image's configuration is too large");
}

const struct json *docker_entrypoint(const struct docker_convert *c)
{
    const struct json *words = go_member(c->config, "Entrypoint");

    if (words && words->kind == JSON_ARR && words->n == 1)
        json_each (only, words)
            if (only->kind == JSON_STR && only->text.n == 0)
                return NULL;
    return words;
}

int docker_text(const struct docker_convert *c, const struct json *obj, const char *key,
                const char **ret)
{
    const struct json *v = go_member(obj, key);
    const struct place at = {.key = key};

    *ret = "";
    return v ? shape_read_str(&c->rd, &at, v, ret) : 0;
}

static int add(const struct docker_convert *c, struct ac_pairs *to, const char *name,
               const char *value)
{
    if (!value || !*value)
        return 0;
    return ac_pairs_set(c->rd.a, to, name, value) < 0 ? docker_full(c) : 0;
}

static int convert_name(const struct docker_convert *c, const struct docker_source *from)
{
    char name[AC_NAME_MAX], text[1024];

    snprintf(text, sizeof text, "%s%s%s", from->registry ? from->registry : "",
             from->registry && from->repository ? "/" : "",
             from->repository ? from->repository : "");
    if (ac_identifier_from(slice_str(text), name) < 0)
        return err_set(c->rd.e, ERR_MALFORMED, "no image name can be made of '%s'", text);
    c->to->name = arena_dup(c->rd.a, name, strlen(name));
    return c->to->name ? 0 : docker_full(c);
}

const char *docker_arch(const char *arch)
{
    static const char *const aliases[][2] = {{"x86_64", "amd64"},
                                             {"x86-64", "amd64"},
                                             {"aarch64", "arm64"},
                                             {"i386", "386"},
                                             {"armhf", "arm"}};

    for (size_t i = 0; i < ARRAY_LEN(aliases); i++)
        if (strcmp(arch, aliases[i][0]) == 0)
            return aliases[i][1];
    return arch;
}

static int convert_labels(const struct docker_convert *c, const struct json *top,
                          const struct docker_source *from)
{
    const char *os, *arch, *variant, *label = NULL;
    int r = docker_text(c, top, "os", &os);

    if (r == 0)
        r = docker_text(c, top, "architecture", &arch);
    if (r == 0)
        r = docker_text(c, top, "variant", &variant);
    if (r == 0) /* An architecture for which appc has no word gets no label. */
        label = ac_arch_from_go(docker_arch(arch), variant);
    struct ac_pairs *labels = &c->to->labels;
    if (r < 0 || (r = add(c, labels, "version", from->tag)) < 0 ||
        (r = add(c, labels, "os", os)) < 0 || (r = add(c, labels, "arch", label)) < 0)
        return r;
    const char *expected = expect_labels(labels);
    return expected ? err_set(c->rd.e, ERR_MALFORMED, "expected %s, found '%s'", expected, os) : 0;
}

static int add_json(const struct docker_convert *c, const char *name, const struct json *words)
{
    struct slice text = words && words->n ? json_text(c->rd.a, words) : SLICE_EMPTY;
    const char *value = text.p ? arena_dup(c->rd.a, text.p, text.n) : NULL;

    if (words && words->n && !value)
        return docker_full(c);
    return add(c, &c->to->annotations, name, value);
}

bool docker_is_root(const char *user)
{
    return strcmp(user, "0") == 0 || strcmp(user, "root") == 0;
}

#define INT64_CHARS 21 /* A sign, 19 digits and a NUL. */

/* The image's StopTimeout in seconds, or NULL if it has none. */
static const char *stop_timeout(const struct docker_convert *c)
{
    const struct json *v = go_member(c->config, "StopTimeout");
    char out[INT64_CHARS];
    int64_t seconds;

    if (!v || v->kind != JSON_NUM || json_to_i64(v, &seconds) < 0)
        return NULL;
    int n = snprintf(out, INT64_CHARS, "%lld", (long long)seconds);
    return arena_dup(c->rd.a, out, (size_t)n);
}

static int convert_annotations(const struct docker_convert *c, const struct json *top,
                               const struct docker_source *from)
{
    const char *author, *created, *user = "", *stop = "";
    int r = docker_text(c, top, "author", &author);

    if (r == 0)
        r = docker_text(c, top, "created", &created);
    if (r == 0)
        r = docker_text(c, c->config, "User", &user);
    if (r == 0)
        r = docker_text(c, c->config, "StopSignal", &stop);
    if (r < 0)
        return r;
    const char *colon = strchr(user, ':');
    const struct ac_pair rows[] = {
        {"author", author},
        {"created", created},
        {"appc.io/docker/originalname", from->original},
        {"appc.io/docker/registryurl", from->registry},
        {DOCKER_REPOSITORY, from->repository},
        {"appc.io/docker/tag", from->tag},
        {"appc.io/docker/imageid", from->image_id},
        {"appc.io/docker/manifesthash", from->manifest_hash},
        {DOCKER_USER, (colon && colon[1]) || docker_is_root(user) ? NULL : user},
        {DOCKER_STOP, strcmp(stop, "SIGTERM") == 0 ? NULL : stop},
        {DOCKER_STOP_TIMEOUT, stop_timeout(c)},
    };
    for (size_t i = 0; r == 0 && i < ARRAY_LEN(rows); i++)
        r = add(c, &c->to->annotations, rows[i].name, rows[i].value);
    if (r == 0)
        r = add_json(c, DOCKER_ENTRYPOINT, docker_entrypoint(c));
    return r == 0 ? add_json(c, DOCKER_CMD, go_member(c->config, "Cmd")) : r;
}

const char **words_join(struct arena *a, const char *const *one, const char *const *two)
{
    size_t n = 0, i = 0;

    for (size_t k = 0; one && one[k]; k++)
        n++;
    for (size_t k = 0; two && two[k]; k++)
        n++;
    const char **words = arena_alloc(a, (n + 1) * sizeof(*words));
    if (!words)
        return NULL;
    for (; one && *one; one++)
        words[i++] = *one;
    for (; two && *two; two++)
        words[i++] = *two;
    words[i] = NULL;
    return words;
}

int docker_to_manifest(struct arena *a, struct slice config, const struct docker_source *from,
                       struct image_manifest *ret, struct err *e)
{
    struct docker_convert c = {.rd = {a, e}, .to = ret};
    struct json *top;

    *ret = (struct image_manifest){.version = APPC_VERSION};
    if (config.n > MANIFEST_MAX)
        return docker_full(&c);
    int r = json_parse_object(a, config, &top, e);
    if (r < 0)
        return err_wrap(e, r, "the image's configuration");
    c.config = go_member(top, "config");
    if ((r = convert_name(&c, from)) < 0 || (r = convert_labels(&c, top, from)) < 0 ||
        (r = convert_annotations(&c, top, from)) < 0)
        return r;
    return docker_convert_app(&c);
}

/* The annotation's words; NULL when it is not there or not what we write. */
static const char **annotated_words(struct arena *a, const struct image_manifest *m,
                                    const char *name)
{
    const char *text = ac_pairs_get(&m->annotations, name), **words = NULL;
    const struct reader rd = {.a = a};
    const struct place at = {0};
    struct json *v;

    if (!text || json_parse(a, slice_str(text), &v, NULL) < 0 ||
        shape_read_strs(&rd, &at, v, &words) < 0)
        return NULL;
    return words;
}

const char **image_exec(struct arena *a, const struct image_manifest *m, const char *const *args)
{
    const char **own = m->app ? m->app->exec : NULL;

    if (args && *args && ac_pairs_get(&m->annotations, DOCKER_CMD))
        own = annotated_words(a, m, DOCKER_ENTRYPOINT);
    return words_join(a, own, args);
}
