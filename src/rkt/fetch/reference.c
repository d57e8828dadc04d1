#include "rkt/fetch/reference.h"

#include <ctype.h>

#include "rkt/appc/types.h"

static bool starts(const char *s, const char *prefix)
{
    return strncmp(s, prefix, strlen(prefix)) == 0;
}

static bool ends(const char *s, size_t n, const char *suffix)
{
    size_t k = strlen(suffix);

    return n >= k && memcmp(s + n - k, suffix, k) == 0;
}

static bool is_hex(const char *s, size_t n)
{
    return strspn(s, "0123456789abcdef") >= n;
}

/* ---- docker:// ---- */

/* One part of a repository's name: [a-z0-9]+((\.|_|__|-+)[a-z0-9]+)* */
static bool part_valid(const char *s, size_t n)
{
    size_t run = 0;

    for (size_t i = 0; i < n; i++) {
        bool letter = (s[i] >= 'a' && s[i] <= 'z') || (s[i] >= '0' && s[i] <= '9');
        if (!letter && (!strchr("._-", s[i]) || i == 0 || i == n - 1))
            return false;
        run = letter ? 0 : run + 1;
        if (run > 1 && (s[i] != s[i - 1] || s[i] == '.' || (s[i] == '_' && run > 2)))
            return false;
    }
    return n > 0;
}

static bool repository_valid(const char *s)
{
    if (strlen(s) > REPOSITORY_MAX)
        return false;
    for (size_t n = strcspn(s, "/");; s += n + 1, n = strcspn(s, "/")) {
        if (!part_valid(s, n))
            return false;
        if (!s[n])
            return true;
    }
}

static bool tag_valid(const char *s)
{
    static const char first[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";
    size_t n = strlen(s);

    if (!n || n > TAG_MAX || !strchr(first, s[0]))
        return false;
    for (const char *c = s; *c; c++)
        if (!strchr(first, *c) && *c != '.' && *c != '-')
            return false;
    return true;
}

/* Labels of letters, digits and inner hyphens, with dots between them and perhaps at the end. */
static bool domain_valid(const char *s, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const bool is_first = i == 0 || s[i - 1] == '.', is_last = i + 1 == n || s[i + 1] == '.';
        if (s[i] == '.' ? is_first : s[i] == '-' ? is_first || is_last : !isalnum((uint8_t)s[i]))
            return false;
    }
    return n > 0;
}

/* A domain, an IPv4 address or an IPv6 address in brackets, and perhaps a port. */
static bool host_valid(const char *s)
{
    const bool is_ipv6 = *s == '[';
    const size_t n = is_ipv6 ? 1 + strspn(s + 1, "0123456789abcdefABCDEF:.") : strcspn(s, ":");

    if (is_ipv6 ? s[n] != ']' || !memchr(s, ':', n) : !domain_valid(s, n))
        return false;
    s += n + is_ipv6;
    if (*s != ':')
        return !*s;
    const unsigned long port = strtoul(s + 1, NULL, 10);
    return !s[1 + strspn(s + 1, "0123456789")] && port >= 1 && port <= UINT16_MAX;
}

/* Cuts "@sha256:..." off the text and notes it. */
static int cut_digest(char *text, struct ref *ret, struct err *e)
{
    char *at = strchr(text, '@');

    if (!at)
        return 0;
    *at = 0;
    ret->digest = at + 1;
    return digest_valid(slice_str(ret->digest))
               ? 0
               : err_set(e, ERR_MALFORMED,
                         "expected @sha256: and 64 hex digits after the image's name, or @sha512: "
                         "and 128");
}

static void cut_tag(char *text, struct ref *ret)
{
    char *slash = strrchr(text, '/');
    char *colon = strchr(slash ? slash : text, ':');

    if (!colon)
        return;
    *colon = 0;
    ret->tag = colon + 1;
}

/* The first part is a host when it looks like one; else the image is of Docker's own registry. */
static char *cut_host(char *text, struct ref *ret)
{
    char *slash = strchr(text, '/');

    ret->registry = DOCKER_HUB;
    if (!slash)
        return text;
    *slash = 0;
    if (!strpbrk(text, ".:") && strcmp(text, "localhost") != 0) {
        *slash = '/';
        return text;
    }
    if (strcmp(text, "docker.io") != 0 && strcmp(text, "index.docker.io") != 0)
        ret->registry = text;
    return slash + 1;
}

static int parse_docker(struct arena *a, const char *text, struct ref *ret, struct err *e)
{
    char *copy = arena_dup(a, text + strlen("docker://"), strlen(text) - strlen("docker://"));

    if (!copy)
        return -ENOMEM;
    ret->kind = REF_DOCKER;
    ret->text = text;
    int r = cut_digest(copy, ret, e);
    if (r < 0)
        return r;
    char *path = cut_host(copy, ret);
    cut_tag(path, ret);
    ret->repository = path;
    if (strcmp(ret->registry, DOCKER_HUB) == 0 && !strchr(path, '/')) {
        size_t n = strlen(path) + sizeof("library/");
        char *full = arena_alloc(a, n);
        if (!full)
            return -ENOMEM;
        snprintf(full, n, "library/%s", path);
        ret->repository = full;
    }
    if (!host_valid(ret->registry) || !repository_valid(ret->repository))
        return err_set(e, ERR_MALFORMED,
                       "expected docker://[HOST[:PORT]/]NAME[:TAG][@sha256:HEX], the name in lower "
                       "case");
    if (ret->tag && !tag_valid(ret->tag))
        return err_set(e, ERR_MALFORMED, "the tag may hold letters, digits, '_', '.' and '-'");
    if (!ret->tag && !ret->digest)
        ret->tag = "latest";
    return 0;
}

/* ---- oci: ---- */

static int parse_oci(struct arena *a, const char *text, struct ref *ret, struct err *e)
{
    char *copy = arena_dup(a, text + strlen("oci:"), strlen(text) - strlen("oci:"));

    if (!copy)
        return -ENOMEM;
    ret->kind = REF_OCI;
    int r = cut_digest(copy, ret, e);
    if (r < 0)
        return r;
    cut_tag(copy, ret);
    ret->text = copy;
    return copy[0] && (!ret->tag || ret->tag[0])
               ? 0
               : err_set(e, ERR_MALFORMED, "expected oci:PATH[:TAG][@sha256:HEX]");
}

/* ---- names ---- */

static int add_label(struct arena *a, char *label, struct ref *ret, struct err *e)
{
    char *equal = strchr(label, '=');

    if (!equal || !equal[1])
        return err_set(e, ERR_MALFORMED, "expected LABEL=VALUE after the comma");
    *equal = 0;
    if (!ac_identifier_valid(slice_str(label)) || strcmp(label, "name") == 0 ||
        ac_pairs_get(&ret->labels, label))
        return err_set(e, ERR_MALFORMED, "the label '%s' is none, or is said twice", label);
    return ac_pairs_set(a, &ret->labels, label, equal + 1);
}

static int add_default(struct arena *a, const char *name, const char *value, struct ref *ret)
{
    return ac_pairs_get(&ret->labels, name) ? 0 : ac_pairs_set(a, &ret->labels, name, value);
}

static int parse_name(struct arena *a, const char *text, struct ref *ret, struct err *e)
{
    char *name = arena_dup(a, text, strlen(text));
    char *rest = name ? strpbrk(name, ":,") : NULL;
    int r = 0;

    if (!name)
        return -ENOMEM;
    ret->kind = REF_NAME;
    ret->text = name;
    if (rest && *rest == ':') {
        *rest++ = 0;
        char *comma = strchr(rest, ',');
        char *version = rest;
        rest = comma;
        if (comma)
            *comma = 0;
        r = *version ? ac_pairs_set(a, &ret->labels, "version", version)
                     : err_set(e, ERR_MALFORMED, "expected a version after the colon");
    }
    while (r == 0 && rest) {
        char *label = rest + 1;
        *rest = 0;
        rest = strchr(label, ',');
        if (rest)
            *rest = 0;
        r = add_label(a, label, ret, e);
    }
    if (r == 0 && !ac_identifier_valid(slice_str(name)))
        r = err_set(e, ERR_MALFORMED,
                    "no image name: expected lower-case letters and digits, like "
                    "example.com/app:1.0");
    if (r == 0)
        r = add_default(a, "os", ac_os(), ret);
    return r < 0 ? r : add_default(a, "arch", ac_arch(), ret);
}

/* ---- all ---- */

static int parse_url(const char *text, struct ref *ret, struct err *e)
{
    const char *path = strstr(text, "://") + 3;
    size_t host = strcspn(path, "/?#");

    if (!ends(text, strcspn(text, "?#"), ".aci"))
        return err_set(e, ERR_MALFORMED, "expected a URL that ends with .aci");
    if (memchr(path, '@', host))
        return err_set(e, ERR_MALFORMED,
                       "no credentials in the URL, please: they go into a file in auth.d");
    if (!host)
        return err_set(e, ERR_MALFORMED, "expected a host in the URL");
    ret->kind = REF_URL;
    ret->text = text;
    return 0;
}

static int parse_key(const char *text, struct ref *ret, struct err *e)
{
    const char *digits = text + strlen("sha512-");
    size_t n = strlen(digits);

    if (n < 2 || n > 128 || !is_hex(digits, n))
        return err_set(e, ERR_MALFORMED, "expected sha512- and at least 2 hex digits");
    ret->kind = REF_KEY;
    ret->text = text;
    return 0;
}

static bool means_file(const char *text, bool is_file)
{
    if (text[0] == '/' || is_file)
        return true;
    if (strchr(text, ':'))
        return false;
    return strstr(text, "./") || ends(text, strlen(text), ".aci");
}

static int parse(struct arena *a, const char *text, bool is_file, struct ref *ret, struct err *e)
{
    if (starts(text, "sha512-"))
        return parse_key(text, ret, e);
    if (starts(text, "docker://"))
        return parse_docker(a, text, ret, e);
    if (starts(text, "oci:"))
        return parse_oci(a, text, ret, e);
    if (starts(text, "http://") || starts(text, "https://"))
        return parse_url(text, ret, e);
    if (starts(text, "file://"))
        text += strlen("file://");
    else if (strstr(text, "://"))
        return err_set(e, ERR_MALFORMED, "expected file://, http://, https:// or docker://");
    else if (!means_file(text, is_file))
        return parse_name(a, text, ret, e);
    ret->kind = REF_FILE;
    ret->text = text;
    return text[0] ? 0 : err_set(e, ERR_MALFORMED, "expected a path");
}

int ref_parse(struct arena *a, const char *text, bool is_file, struct ref *ret, struct err *e)
{
    size_t n = strlen(text);

    *ret = (struct ref){0};
    if (!n || n > REF_TEXT_MAX)
        return err_set(e, ERR_MALFORMED, "expected an image of 1 to %d bytes", REF_TEXT_MAX);
    for (const char *c = text; *c; c++)
        if ((unsigned char)*c < ' ' || *c == 127)
            return err_set(e, ERR_MALFORMED, "a control character in the image's name");
    char *copy = arena_dup(a, text, n);
    int r = copy ? parse(a, copy, is_file, ret, e) : -ENOMEM;
    return r == -ENOMEM ? err_set(e, r, "read the image's name") : r;
}
