#include "wire/http/http_budget.h"

void http_budget_init(struct http_budget *b, size_t max)
{
    *b = (struct http_budget){.max = max};
    list_init(&b->arriving);
}

void http_share_init(struct http_share *s, struct http_budget *b,
                     void (*give_way)(struct http_share *s))
{
    *s = (struct http_share){.of = b, .give_way = give_way};
    list_init(&s->link);
}

static bool make_room(struct http_budget *b, const struct http_share *by, size_t n)
{
    while (n > b->max - b->used) {
        struct http_share *oldest = list_first(&b->arriving, struct http_share, link);
        if (list_empty(&b->arriving) || oldest == by)
            return false;
        list_del(&oldest->link);
        oldest->give_way(oldest);
    }
    return true;
}

bool http_share_take(struct http_share *s, size_t n)
{
    if (!s->of || !n)
        return true;
    if (!make_room(s->of, s, n))
        return false;
    if (!s->n)
        list_add_tail(&s->of->arriving, &s->link);
    s->n += n;
    s->of->used += n;
    return true;
}

void http_share_whole(struct http_share *s)
{
    list_del(&s->link);
}

void http_share_end(struct http_share *s)
{
    list_del(&s->link);
    if (s->of)
        s->of->used -= s->n;
    s->n = 0;
}
