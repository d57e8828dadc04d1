#include "etcd/peer/peer_check.h"

#include "base/err.h"
#include "wire/etcd_version.h"
#include "wire/http/http1_grammar.h"

void peer_id_text(uint64_t id, char ret[PEER_ID_CHARS])
{
    snprintf(ret, PEER_ID_CHARS, "%" PRIx64, id);
}

int peer_id_parse(struct slice s, uint64_t *ret)
{
    uint64_t v = 0;

    for (size_t i = 0; i < s.n; i++) {
        int digit = http_hex_digit(s.p[i]);
        if (digit < 0 || v >> 60)
            return -EINVAL;
        v = v << 4 | (uint64_t)digit;
    }
    *ret = v;
    return s.n ? 0 : -EINVAL;
}

/* "3.5.16-rc.1": major and minor as one number, or -1. */
static int release(struct slice s)
{
    int part[2] = {0};

    for (int i = 0; i < 2; i++) {
        size_t n = 0;
        for (; n < s.n && n < 3 && s.p[n] >= '0' && s.p[n] <= '9'; n++)
            part[i] = part[i] * 10 + s.p[n] - '0';
        if (n == 0 || n == s.n || s.p[n] != '.')
            return -1;
        s = slice_skip(s, n + 1);
    }
    return part[0] * 1000 + part[1];
}

/* A field that says nothing is one of 2.0.0, which had none. */
static int release_of(const struct http_header *h, size_t n, const char *name)
{
    struct slice v = http_headers_get(h, n, name);

    return release(v.n ? v : SLICE_LIT("2.0.0"));
}

int peer_check_cluster(const struct http_header *h, size_t n, uint64_t cluster_id,
                       struct http_refusal *no)
{
    int least = release_of(h, n, "x-min-cluster-version");
    char cluster[PEER_ID_CHARS];

    if (release_of(h, n, "x-server-version") < release(SLICE_LIT(PEER_MIN_CLUSTER)) || least < 0 ||
        least > release(SLICE_LIT(ETCD_VERSION)))
        return http1_refuse(no, 412, "incompatible version");
    peer_id_text(cluster_id, cluster);
    if (!slice_eq_str(http_headers_get(h, n, "x-etcd-cluster-id"), cluster))
        return http1_refuse(no, 412, "cluster ID mismatch");
    return 0;
}

bool peer_has_streams(const struct http_header *h, size_t n)
{
    return release_of(h, n, "x-server-version") > release(SLICE_LIT("2.0.0"));
}

static uint64_t id_in(const struct http_header *h, size_t n, const char *name)
{
    uint64_t id;

    return peer_id_parse(http_headers_get(h, n, name), &id) == 0 ? id : 0;
}

struct peer_sender peer_sender_of(const struct http_header *h, size_t n)
{
    return (struct peer_sender){.cluster_id = id_in(h, n, "x-etcd-cluster-id"),
                                .member_id = id_in(h, n, "x-server-from"),
                                .instance = id_in(h, n, "x-server-instance")};
}

bool peer_is_another(const struct peer_sender *from, int status, struct slice body,
                     uint64_t member_id)
{
    if (from->member_id)
        return from->member_id != member_id;
    return status == 412 && slice_eq_str(slice_trim(body, "\n"), PEER_MISMATCH_TEXT);
}

bool peer_says_removed(const struct peer_sender *from, int status, struct slice body,
                       uint64_t cluster_id, uint64_t member_id)
{
    return status == 410 && slice_eq_str(slice_trim(body, "\n"), PEER_REMOVED_TEXT) &&
           from->cluster_id == cluster_id && !peer_is_another(from, status, body, member_id);
}
