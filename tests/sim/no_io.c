/* The simulation speaks to the services with the calls of src/etcd/api/fake_grpc.c, so that there
 * is no server of connections. */
#include "io/server.h"

size_t io_server_unary_open(const struct io_server *io)
{
    return 0;
}
