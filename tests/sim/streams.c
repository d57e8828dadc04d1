/* Calls that last, of the services as clients meet them. */
#include "life.h"

#include "etcd/api/fake_etcd.h"

void stream_open(struct stream *s, struct node *n, const struct grpc_method *table,
                 const char *path)
{
    stream_close(s);
    *s = (struct stream){fake_call(n->server, table, path), n, n->start};
}

bool stream_lives(const struct stream *s)
{
    return s->call && s->node->up && s->node->start == s->start && !fake_finished(s->call);
}

void stream_send(struct stream *s, const ProtobufCMessage *m)
{
    disk_use(s->node->disk);
    fake_message(s->call, m);
    server_turn(s->node->server);
    disk_use(NULL);
}

void stream_close(struct stream *s)
{
    if (stream_lives(s)) {
        disk_use(s->node->disk);
        fake_cancel(s->call);
        disk_use(NULL);
    }
    if (s->call)
        fake_call_free(take_ptr(&s->call));
}

void streams_leave(const struct node *n)
{
    struct life *l = n->life;

    for (size_t i = 0; i < ARRAY_LEN(l->watchers); i++)
        if (l->watchers[i].stream.node == n)
            stream_close(&l->watchers[i].stream);
    for (size_t i = 0; i < ARRAY_LEN(l->leases); i++)
        if (l->leases[i].stream.node == n)
            stream_close(&l->leases[i].stream);
}
