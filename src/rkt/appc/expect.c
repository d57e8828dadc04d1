#include "rkt/appc/expect.h"

#include "base/hex.h"
#include "rkt/appc/types.h"

const char *expect_identifier(struct slice s)
{
    return ac_identifier_valid(s)
               ? NULL
               : "lower-case letters and digits, with '-', '.', '_', '~' or one '/' between them";
}

const char *expect_name(struct slice s)
{
    return ac_name_valid(s) ? NULL : "lower-case letters and digits, with '-' between them";
}

static bool take_number(struct slice *s)
{
    size_t n = 0;

    while (n < s->n && s->p[n] >= '0' && s->p[n] <= '9')
        n++;
    *s = slice_skip(*s, n);
    return n > 0;
}

static bool take_dot(struct slice *s)
{
    bool is_dot = s->n && s->p[0] == '.';

    *s = slice_skip(*s, is_dot);
    return is_dot;
}

const char *expect_semver(struct slice s)
{
    bool good = take_number(&s) && take_dot(&s) && take_number(&s) && take_dot(&s) &&
                take_number(&s) && (s.n == 0 || s.p[0] == '-' || s.p[0] == '+');

    return good ? NULL : "a version like \"0.8.11\"";
}

const char *expect_hash(struct slice s)
{
    const struct slice prefix = SLICE_LIT("sha512-");
    bool good = slice_starts(s, prefix) && s.n > prefix.n;

    for (size_t i = prefix.n; good && i < s.n; i++)
        good = hex_digit(s.p[i]) >= 0;
    return good ? NULL : "\"sha512-\" and hexadecimal digits";
}

const char *expect_absolute(struct slice s)
{
    return s.n && s.p[0] == '/' ? NULL : "an absolute path";
}

/* More than appc allows: images of Docker have names such as "Logging:Level" and "2FA". */
const char *expect_any_variable(struct slice s)
{
    bool good = s.n > 0;

    for (size_t i = 0; good && i < s.n; i++)
        good = s.p[i] >= ' ' && s.p[i] != '=';
    return good ? NULL : "the name of an environment variable, without '=' and control characters";
}

const char *expect_variable(struct slice s)
{
    bool good = s.n && s.p[0] != '.' && s.p[0] != '-';

    for (size_t i = 0; good && i < s.n; i++) {
        uint8_t c = s.p[i] | 0x20;
        good = (c >= 'a' && c <= 'z') || (s.p[i] >= '0' && s.p[i] <= '9') || s.p[i] == '_' ||
               s.p[i] == '.' || s.p[i] == '-' || s.p[i] == ':';
    }
    return good ? NULL : "the name of an environment variable: letters, digits, '_', '.', '-', ':'";
}

const char *expect_protocol(struct slice s)
{
    bool good = slice_eq_str(s, "tcp") || slice_eq_str(s, "udp") || slice_eq_str(s, "sctp");

    return good ? NULL : "\"tcp\", \"udp\" or \"sctp\"";
}

const char *expect_something(struct slice s)
{
    return s.n ? NULL : "a text that is not empty";
}

static const struct {
    const char *os, *arches;
} systems[] = {
    {"linux", "amd64 i386 aarch64 aarch64_be armv6l armv7l armv7b ppc64 ppc64le s390x"},
    {"freebsd", "amd64 i386 arm"},
    {"darwin", "x86_64 i386"},
};

static bool has_word(const char *words, const char *word)
{
    size_t n = strlen(word);

    while (*words) {
        size_t length = strcspn(words, " ");
        if (length == n && memcmp(words, word, n) == 0)
            return true;
        words += length + (words[length] == ' ');
    }
    return false;
}

const char *expect_labels(const struct ac_pairs *labels)
{
    const char *os = ac_pairs_get(labels, "os"), *arch = ac_pairs_get(labels, "arch");

    if (ac_pairs_get(labels, "name"))
        return "no label called \"name\": it is a member of its own";
    for (size_t i = 0; os && i < ARRAY_LEN(systems); i++)
        if (strcmp(systems[i].os, os) == 0)
            return !arch || has_word(systems[i].arches, arch)
                       ? NULL
                       : "an arch that the specification has for this os (linux: amd64, i386, "
                         "aarch64, aarch64_be, armv6l, armv7l, armv7b, ppc64, ppc64le, s390x)";
    return os ? "os to be linux, freebsd or darwin" : NULL;
}

const char *expect_propagation(struct slice s)
{
    return slice_eq_str(s, "private") || slice_eq_str(s, "slave") || slice_eq_str(s, "shared")
               ? NULL
               : "private, slave or shared";
}
