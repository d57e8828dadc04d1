/* The function sockaddr, whose arguments are the words of one action of lib/sockaddr. */
#include "consul-template/funcs.h"
#include "sockaddr/sockaddr.h"

static int call_sockaddr(struct template_call *c)
{
    cleanup_buf struct buf text = {.max = c->arena->max}, out = {.max = c->arena->max};
    struct err e = {0};
    int r = buf_append_str(&text, "{{ ");

    for (size_t i = 0; r == 0 && i < c->n; i++)
        r = buf_append_slice(&text, c->args[i].s) ?: buf_append_byte(&text, ' ');
    if (r < 0 || buf_append_str(&text, "}}") < 0)
        return -ENOBUFS;
    r = sockaddr_render(buf_slice(&text), &out, &e);
    if (r < 0) /* The message quotes the arguments, which may come from a secret. */
        return template_fail(
            c, r, "%v", template_args_are_public(c) ? template_words(e.msg) : value_cstr(e.msg));
    return template_return(c, &out);
}

const struct template_func sockaddr_funcs[] = {{"sockaddr", "...string", call_sockaddr}, {NULL}};
