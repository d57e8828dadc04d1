#include "skydns/respond/tally.h"

struct tally tally_new(struct query *q, size_t n)
{
    size_t capacity = 4;

    while (capacity < 2 * n)
        capacity *= 2;
    const size_t size = capacity * sizeof(struct counter);
    return (struct tally){memset(scratch_alloc(&q->r->arena, size), 0, size), capacity - 1};
}

uint64_t tally_add(struct tally *t, uint64_t hash, uint64_t amount)
{
    size_t i = hash & t->mask;

    while (t->counters[i].count && t->counters[i].hash != hash)
        i = (i + 1) & t->mask;
    t->counters[i].hash = hash;
    t->counters[i].count += amount;
    return t->counters[i].count - amount;
}

uint64_t hash_more(const struct query *q, uint64_t hash, struct slice bytes)
{
    return siphash13((const uint64_t[]){q->r->secret[0] ^ hash, ~q->r->secret[1]}, bytes);
}

void drop_equal_records(struct query *q, struct dns_records *records)
{
    size_t kept = 0;

    if (records->n < 2)
        return;
    struct tally seen = tally_new(q, records->n);
    for (const struct dns_record *r = records->at; r < records->at + records->n; r++) {
        const uint64_t owner = hash_more(q, r->type, r->name);
        if (!tally_add(&seen, r->type == DNS_CNAME ? owner : hash_more(q, owner, r->data), 1))
            records->at[kept++] = *r;
    }
    records->n = kept;
}

void drop_equal_services(struct query *q, struct services *list)
{
    struct tally seen = tally_new(q, list->n);
    size_t kept = 0;

    for (const struct service *s = list->at; s < list->at + list->n; s++) {
        const uint64_t numbers =
            (uint64_t)s->weight << 32 | (uint64_t)s->priority << 16 | (uint64_t)s->port;
        const uint64_t host =
            hash_more(q, numbers, s->name.n ? s->name : slice_of(&s->ip, sizeof s->ip));
        if (!tally_add(&seen, hash_more(q, host, s->text), 1))
            list->at[kept++] = *s;
    }
    list->n = kept;
}
