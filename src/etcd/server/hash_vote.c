#include "etcd/server/hash_vote.h"

#include "wire/json/json.h"

#define DECODED_MAX (64u * 1024) /* bytes: an answer is a few numbers */

void hash_answer_read(int status, struct slice body, struct hash_answer *io)
{
    struct json *v;
    struct arena a;

    arena_init(&a, DECODED_MAX);
    io->known = status == 200 && json_parse(&a, body, &v, NULL) == 0 && json_get(v, "header");
    if (io->known) {
        io->revision = json_get_i64(json_get(v, "header"), "revision", 0);
        io->hash = (uint32_t)json_get_i64(v, "hash", 0);
        io->compact_rev = json_get_i64(v, "compact_revision", 0);
    }
    arena_deinit(&a);
}

static bool comparable(const struct hash_answer *all, size_t i)
{
    return all[i].known && all[i].compact_rev == all[0].compact_rev;
}

static size_t like(const struct hash_answer *all, size_t n, size_t i)
{
    size_t same = 0;

    for (size_t k = 0; k < n; k++)
        same += comparable(all, k) && all[k].hash == all[i].hash;
    return same;
}

size_t hash_vote(const struct hash_answer *all, size_t n, int64_t newest, uint64_t *ret_wrong,
                 bool *ret_complete)
{
    size_t compared = 0, wrong = 0, first = like(all, n, 0);
    bool majority = false;

    for (size_t i = 0; i < n; i++) {
        compared += comparable(all, i);
        majority |= comparable(all, i) && like(all, n, i) > n / 2;
    }
    *ret_complete = compared == n;
    if (first < compared && !majority)
        ret_wrong[wrong++] = 0;
    for (size_t i = 0; i < n; i++)
        if ((majority && comparable(all, i) && like(all, n, i) <= n / 2) ||
            (all[i].known && all[i].revision > newest))
            ret_wrong[wrong++] = all[i].id;
    return MIN(wrong, n);
}
