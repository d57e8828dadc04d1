/* follow-keys ENDPOINT[,ENDPOINT] PREFIX...: prints what etcd-client/follow.h tells, one line an
 * event, for tests/tools/test_follow.py. */
#include "base/clock.h"
#include "etcd-client/follow.h"

#define RANGES_MAX 16

static void changed(void *ctx, struct slice key)
{
    const struct keys_item *i = keys_get(follow_keys(*(struct follow **)ctx), key);

    if (i)
        printf("put %.*s=%.*s\n", (int)key.n, (const char *)key.p, (int)i->value_len,
               (const char *)keys_value(i).p);
    else
        printf("gone %.*s\n", (int)key.n, (const char *)key.p);
}

int main(int argc, char **argv)
{
    char ends[RANGES_MAX][100];
    struct follow_range ranges[RANGES_MAX];
    const char *endpoints[3] = {argv[1]};
    struct follow *f = NULL;
    struct err e = {0};
    size_t n = 0;

    char *comma = strchr(argv[1], ',');
    if (comma) {
        *comma = 0;
        endpoints[1] = comma + 1;
    }
    for (int i = 2; i < argc && n < RANGES_MAX; i++, n++) {
        snprintf(ends[n], sizeof ends[n], "%s", argv[i]);
        ends[n][strlen(ends[n]) - 1]++;
        ranges[n] = (struct follow_range){slice_str(argv[i]), slice_str(ends[n])};
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    const struct client_conf conf = {.endpoints = endpoints, .dial_timeout_ns = NS_PER_S};
    if (follow_new(&conf, ranges, n, changed, &f, &f, &e) < 0) {
        fprintf(stderr, "%s\n", e.msg);
        return 1;
    }
    for (bool read = false;; read = true) {
        int r = follow_wait(f, UINT64_MAX, -1, &e);
        if (r < 0)
            printf("error %s\n", e.msg);
        else
            printf("%s %zu\n", read ? "changed" : "read", follow_keys(f)->n);
        read = follow_is_read(f);
    }
}
