#include "runner/message.h"

int runner_message_size(const uint8_t *prefix, size_t *ret, struct err *e)
{
    const size_t head = get_be32(prefix), body = get_be32(prefix + 4);

    if (head > RUNNER_HEAD_MAX || body > RUNNER_BODY_MAX)
        return err_say(e, ERR_LIMIT, "a message of %zu bytes is past the limit", head + body);
    *ret = RUNNER_PREFIX_SIZE + head + body;
    return 0;
}

int runner_message_parse(struct arena *a, struct slice bytes, struct json **ret_head,
                         struct slice *ret_body, struct err *e)
{
    struct json *head = NULL;
    size_t size = 0;

    if (bytes.n < RUNNER_PREFIX_SIZE)
        return err_say(e, ERR_MALFORMED, "a message is cut short");
    int r = runner_message_size(bytes.p, &size, e);
    if (r < 0)
        return r;
    if (size != bytes.n)
        return err_say(e, ERR_MALFORMED, "a message has %zu bytes instead of %zu", bytes.n, size);
    const struct slice text = slice_of(bytes.p + RUNNER_PREFIX_SIZE, get_be32(bytes.p));
    r = json_parse(a, text, &head, e);
    if (r < 0)
        return err_wrap(e, r, "the head of a message");
    if (head->kind != JSON_OBJ)
        return err_say(e, ERR_MALFORMED, "the head of a message is not an object");
    *ret_head = head;
    *ret_body = slice_skip(bytes, RUNNER_PREFIX_SIZE + text.n);
    return 0;
}

int runner_message_begin(struct buf *out, const struct json *head, size_t body_size)
{
    static const uint8_t prefix[RUNNER_PREFIX_SIZE];
    struct json_writer w;

    assert(head && head->kind == JSON_OBJ);
    buf_clear(out);
    if (body_size > RUNNER_BODY_MAX || buf_append(out, prefix, sizeof prefix) < 0)
        return ERR_LIMIT;
    json_write_init(&w, out, 0);
    json_write_tree(&w, head);
    if (json_write_finish(&w) < 0 || out->n - sizeof prefix > RUNNER_HEAD_MAX)
        return ERR_LIMIT;
    put_be32(out->p, (uint32_t)(out->n - sizeof prefix));
    put_be32(out->p + 4, (uint32_t)body_size);
    return 0;
}
