#include "sprig/sprig.h"

#include "base/utf8.h"

void builder_put(struct builder *b, struct slice s)
{
    b->buf.max = SPRIG_TEXT_MAX;
    b->is_full = b->is_full || buf_append_slice(&b->buf, s) < 0;
}

void builder_put_str(struct builder *b, const char *s)
{
    builder_put(b, slice_str(s));
}

void builder_put_char(struct builder *b, uint32_t c)
{
    uint8_t bytes[UTF8_MAX];

    builder_put(b, slice_of(bytes, utf8_encode(c, bytes)));
}

void builder_repeat(struct builder *b, struct slice s, uint64_t count)
{
    b->is_full |= s.n && count > SPRIG_TEXT_MAX / s.n;
    for (uint64_t i = 0; i < count && s.n && !b->is_full; i++)
        builder_put(b, s);
}

int builder_return(struct builder *b, struct template_call *c)
{
    if (!b->is_full)
        return template_return(c, &b->buf);
    buf_deinit(&b->buf);
    return template_fail(c, ERR_LIMIT, "the result is longer than %v bytes",
                         template_count(SPRIG_TEXT_MAX));
}

int sprig_return_str(struct template_call *c, struct slice s)
{
    c->ret = value_str(s);
    return 0;
}

int sprig_return_bool(struct template_call *c, bool v)
{
    c->ret = value_bool(v);
    return 0;
}

int sprig_return_struct(struct template_call *c, const struct value_type *type,
                        const struct value *fields, size_t n)
{
    struct value_struct *s = arena_alloc(c->arena, sizeof *s);
    struct value *copy = arena_alloc(c->arena, n * sizeof *copy);

    if (!s || !copy)
        return -ENOBUFS;
    memcpy(copy, fields, n * sizeof *copy);
    *s = (struct value_struct){type, copy};
    c->ret = value_of_struct(s);
    return 0;
}
