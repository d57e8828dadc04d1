#include "rkt/appc/types.h"

#include <errno.h>

#include "base/util.h"

static bool is_letter_or_digit(uint8_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
}

#define IDENTIFIER_SEPARATORS "-._~/"
#define NAME_SEPARATORS       "-"

/* Letters and digits at both ends and, as appc's own code takes it, any of the separators between.
 * But a '/' stands between letters or digits: names become paths of keys and of sites, and no part
 * of one may be "..". */
static bool words_valid(struct slice s, const char *separators)
{
    uint8_t before = '/';

    for (size_t i = 0; i < s.n; i++) {
        uint8_t c = s.p[i];
        if (!is_letter_or_digit(c) && (before == '/' || (c == '/' && !is_letter_or_digit(before)) ||
                                       !c || !strchr(separators, c)))
            return false;
        before = c;
    }
    return is_letter_or_digit(before);
}

bool ac_identifier_valid(struct slice s)
{
    return words_valid(s, IDENTIFIER_SEPARATORS);
}

bool ac_name_valid(struct slice s)
{
    return words_valid(s, NAME_SEPARATORS);
}

/* A separator between two words stays; any other run of characters becomes '-'. */
static int words_from(struct slice text, const char *separators, char out[static AC_NAME_MAX])
{
    size_t n = 0, run = 0;

    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i];
        if (c >= 'A' && c <= 'Z')
            c = (uint8_t)(c - 'A' + 'a');
        if (!is_letter_or_digit(c)) {
            run++;
            continue;
        }
        if (n + 2 >= AC_NAME_MAX)
            return -ENAMETOOLONG;
        if (run && n) {
            uint8_t before = text.p[i - 1];
            out[n++] = run == 1 && before && strchr(separators, before) ? (char)before : '-';
        }
        run = 0;
        out[n++] = (char)c;
    }
    out[n] = 0;
    return n ? 0 : -EINVAL;
}

int ac_name_from(struct slice text, char out[static AC_NAME_MAX])
{
    return words_from(text, NAME_SEPARATORS, out);
}

int ac_identifier_from(struct slice text, char out[static AC_NAME_MAX])
{
    return words_from(text, IDENTIFIER_SEPARATORS, out);
}

/* Labels' word, Go's word, Go's variant. The first row of a Go word is the one without a variant.
 */
static const struct {
    const char *label, *go, *variant;
} arches[] = {
    {"amd64", "amd64", NULL},   {"i386", "386", NULL},    {"aarch64", "arm64", NULL},
    {"aarch64", "arm64", "v8"}, {"armv7l", "arm", NULL},  {"armv7l", "arm", "v7"},
    {"armv6l", "arm", "v6"},    {"ppc64", "ppc64", NULL}, {"ppc64le", "ppc64le", NULL},
    {"s390x", "s390x", NULL},
};

const char *ac_os(void)
{
    return "linux";
}

const char *ac_arch(void)
{
#if defined(__x86_64__)
    return "amd64";
#elif defined(__aarch64__)
    return "aarch64";
#elif defined(__i386__)
    return "i386";
#elif defined(__arm__)
    return "armv7l";
#elif defined(__powerpc64__)
    return "ppc64le";
#elif defined(__s390x__)
    return "s390x";
#else
#error "no word for this architecture: add it to the table above"
#endif
}

const char *ac_arch_from_go(const char *arch, const char *variant)
{
    const char *without = NULL;

    for (size_t i = 0; i < ARRAY_LEN(arches); i++) {
        if (strcmp(arches[i].go, arch) != 0)
            continue;
        if (variant && arches[i].variant && strcmp(arches[i].variant, variant) == 0)
            return arches[i].label;
        if (!arches[i].variant)
            without = arches[i].label;
    }
    /* arm's variants need different processors; those of others ("v2" of amd64) only newer ones. */
    return variant && *variant && strcmp(arch, "arm") == 0 ? NULL : without;
}

const char *ac_arch_to_go(const char *label)
{
    for (size_t i = 0; i < ARRAY_LEN(arches); i++)
        if (strcmp(arches[i].label, label) == 0)
            return arches[i].go;
    return NULL;
}

const char *ac_go_arch(void)
{
    return ac_arch_to_go(ac_arch());
}

bool ac_is_proc_figure(const char *path)
{
    static const char *const files[] = {"/proc/cpuinfo", "/proc/diskstats", "/proc/loadavg",
                                        "/proc/meminfo", "/proc/slabinfo",  "/proc/stat",
                                        "/proc/swaps",   "/proc/uptime"};

    for (size_t i = 0; i < ARRAY_LEN(files); i++)
        if (strcmp(path, files[i]) == 0)
            return true;
    return false;
}

bool ac_mount_target_allowed(const char *path)
{
    if (strncmp(path, "/proc/", strlen("/proc/")) == 0)
        return ac_is_proc_figure(path);
    return strcmp(path, "/") != 0 && strcmp(path, "/proc") != 0;
}
