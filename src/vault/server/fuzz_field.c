/* Values of fields, as a login takes them from anybody, and X-Forwarded-For. */
#include "vault/core/field.h"
#include "base/rfc3339.h"
#include "vault/server/listener.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void convert(struct arena *a, struct json *sent)
{
    for (int t = F_STR; t <= F_ANY; t++) {
        struct field_value v = {0};
        const char *why = NULL;
        if (field_convert(a, (enum field_type)t, sent, &v, &why) < 0)
            assert(why || arena_failed(a));
    }
}

static void read_texts(struct slice in)
{
    int64_t n;
    uint64_t ns;
    bool b;

    (void)field_seconds(in, &n);
    (void)field_i64(in, &n);
    (void)field_bool(in, &b);
    (void)rfc3339_read(in, &ns);
}

static void pass_on(struct arena *a, struct slice in, int64_t skip)
{
    struct http_request http = {.nheaders = 1};
    struct json *proxies;

    http.headers[0] = (struct http_header){SLICE_LIT("x-forwarded-for"), in};
    if (json_parse(a, SLICE_LIT("[\"10.0.0.0/8\"]"), &proxies, NULL) < 0)
        return;
    struct listener_conf l = {.proxies = proxies,
                              .forwarded_skip = skip,
                              .proxied_or_refuse = true,
                              .forwarded_or_refuse = true};
    struct request rq = {.arena = a, .http = &http};
    struct peer peer = {.addr = "10.0.0.1"};
    if (listener_client(&l, &rq, &peer) == 0)
        assert(strlen(peer.addr) < sizeof peer.addr);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice in = slice_of(data, size);
    struct json *sent;
    struct arena a;

    arena_init(&a, 16 << 20);
    read_texts(in);
    convert(&a, json_str(&a, in));
    if (json_parse(&a, in, &sent, NULL) == 0)
        convert(&a, sent);
    pass_on(&a, in, (int64_t)(size % 4));
    arena_deinit(&a);
    return 0;
}
