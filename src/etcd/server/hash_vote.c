#include "etcd/server/hash_vote.h"

#include <inttypes.h>
#include <stdio.h>

#include "wire/json/json.h"

#define DECODED_MAX (64u * 1024) /* bytes: an answer is a few numbers */

struct slice hash_request_write(int64_t rev, bool as_sum, char out[HASH_REQUEST_CHARS])
{
    snprintf(out, HASH_REQUEST_CHARS, "{\"revision\":%" PRId64 ",\"stead_v2\":true%s}", rev,
             as_sum ? ",\"stead_sum\":true" : "");
    return slice_str(out);
}

void hash_answer_read(int status, struct slice body, struct hash_answer *io)
{
    struct json *v;
    struct arena a;

    arena_init(&a, DECODED_MAX);
    io->known = status == 200 && json_parse(&a, body, &v, NULL) == 0 && json_get(v, "header");
    if (io->known) {
        io->revision = json_get_i64(json_get(v, "header"), "revision", 0);
        io->hash = (uint32_t)json_get_i64(v, "hash", 0);
        io->is_sum = json_get_bool(v, "stead_sum", false);
        io->compact_rev = json_get_i64(v, "compact_revision", 0);
    }
    const struct json *v2 = io->known ? json_get(v, "stead_v2") : NULL;
    io->v2 = !v2 ? (struct v2_hash){0}
                 : (struct v2_hash){.applied = (uint64_t)json_get_i64(v2, "applied", 0),
                                    .index = (uint64_t)json_get_i64(v2, "index", 0),
                                    .hash = (uint32_t)json_get_i64(v2, "hash", 0)};
    arena_deinit(&a);
}

static bool comparable(const struct hash_answer *all, size_t i)
{
    return all[i].known && all[i].compact_rev == all[0].compact_rev &&
           all[i].is_sum == all[0].is_sum;
}

static size_t like(const struct hash_answer *all, size_t n, size_t i)
{
    size_t same = 0;

    for (size_t k = 0; k < n; k++)
        same += comparable(all, k) && all[k].hash == all[i].hash;
    return same;
}

static size_t v2_differences(const struct hash_answer *all, size_t n, size_t i)
{
    size_t others = 0;

    for (size_t k = 0; k < n; k++)
        others += v2_hash_compare(&all[i].v2, &all[k].v2) == V2_HASHES_DIFFERENT;
    return others;
}

static bool v2_is_of_majority(const struct hash_answer *all, size_t n, size_t i)
{
    size_t same = 0;

    for (size_t k = 0; k < n; k++)
        same += v2_hash_compare(&all[i].v2, &all[k].v2) == V2_HASHES_SAME;
    return same > n / 2;
}

/* Whether its tree differs from one that a majority has. */
static bool v2_is_outvoted(const struct hash_answer *all, size_t n, size_t i)
{
    for (size_t k = 0; k < n; k++)
        if (v2_hash_compare(&all[i].v2, &all[k].v2) == V2_HASHES_DIFFERENT &&
            v2_is_of_majority(all, n, k))
            return true;
    return false;
}

size_t hash_vote(const struct hash_answer *all, size_t n, int64_t newest, uint64_t *ret_wrong,
                 bool *ret_complete)
{
    size_t compared = 0, wrong = 0, first = like(all, n, 0);
    bool majority = false, v2_differs = false, v2_decided = false;

    for (size_t i = 0; i < n; i++) {
        compared += comparable(all, i);
        majority |= comparable(all, i) && like(all, n, i) > n / 2;
        v2_differs |= v2_differences(all, n, i) > 0;
        v2_decided |= v2_is_outvoted(all, n, i);
    }
    *ret_complete = compared == n;
    if ((first < compared && !majority) || (v2_differs && !v2_decided))
        ret_wrong[wrong++] = 0;
    for (size_t i = 0; i < n && wrong < n; i++)
        if ((majority && comparable(all, i) && like(all, n, i) <= n / 2) ||
            (all[i].known && all[i].revision > newest) || v2_is_outvoted(all, n, i))
            ret_wrong[wrong++] = all[i].id;
    return wrong;
}
