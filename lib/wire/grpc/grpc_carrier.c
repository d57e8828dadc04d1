#include "wire/grpc/grpc_internal.h"

const struct grpc_method *grpc_methods_find(const struct grpc_methods *m, struct slice path)
{
    const struct method_entry *entry = map_get(&m->by_path, path);

    return entry ? entry->stats.method : NULL;
}

void grpc_carrier_begin(struct grpc_carrier *c, struct grpc_methods *m,
                        const struct grpc_method *method, const struct http_header *metadata,
                        size_t n, size_t request_max)
{
    c->call = call_new(m, map_get(&m->by_path, slice_str(method->path)), request_max);
    c->call->carrier = c;
    call_open(c->call, metadata, n);
}

void grpc_carrier_data(struct grpc_carrier *c, struct slice framed)
{
    call_data(c->call, framed);
}

void grpc_carrier_half_close(struct grpc_carrier *c)
{
    call_half_close(c->call);
}

void grpc_carrier_writable(struct grpc_carrier *c)
{
    call_writable(c->call);
}

void grpc_carrier_abort(struct grpc_carrier *c, int status, const char *text)
{
    call_abort(c->call, status, text);
}
