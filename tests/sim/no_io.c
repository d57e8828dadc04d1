/* The simulation speaks to the services with the calls of src/etcd/api/fake_grpc.c, so that there
 * is no server of connections. */
#include "etcd/api/api.h"
#include "io/server.h"

size_t io_server_unary_open(const struct io_server *io)
{
    return 0;
}

/* These write into the buffers of a connection. No client here asks for the keys of a lease. */
void api_read_store(struct grpc_call *c, const ProtobufCMessage *request,
                    const ProtobufCMessage *msg, api_reader *reader)
{
    abort();
}

void api_note_unread(struct grpc_call *c, const ProtobufCMessage *msg, int code)
{
}

void api_answer(struct api_reading *x, const ProtobufCMessage *response)
{
    abort();
}
