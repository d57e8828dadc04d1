#include "vulcand/api/responses.h"

#include <sys/un.h>

#include "base/json_write.h"
#include "base/log.h"
#include "vulcand/middleware/middleware.h"
#include "vulcand/proxy/sockets.h"

void respond_json(struct http_exchange *x, int status, struct slice json)
{
    http_reply(x, status, "application/json; charset=utf-8", json);
}

static void write_message(struct json_writer *w, const char *message)
{
    json_write_object(w);
    json_write_key(w, SLICE_LIT("message"));
    json_write_str(w, slice_str(message));
    json_write_object_end(w);
}

void respond_message(struct http_exchange *x, int status, const char *message)
{
    cleanup_buf struct buf out;
    struct json_writer w;

    buf_init(&out, RESPONSE_MAX);
    json_write_init(&w, &out, JSON_HTML);
    write_message(&w, message);
    respond_json(x, status, buf_slice(&out));
}

int api_status_of(int result)
{
    if (result == ERR_USAGE || result == ERR_NOT_FOUND)
        return err_http(result);
    /* These are the failures to reach etcd, or of an etcd without a quorum. */
    if (result == ERR_DEADLINE || (result != ERR_IN_USE && err_http(result) == 503))
        return 503;
    return result < 0 ? 500 : 200;
}

static void write_object(void *w, const struct model_object *o)
{
    model_write(w, o, SLICE_EMPTY);
}

static int list(struct objects *c, const struct model_key *key, struct json_writer *w,
                struct err *e)
{
    json_write_object(w);
    json_write_key(w, slice_str(model_kinds[key->kind].plural));
    json_write_array(w);
    int r = objects_list(c, key, write_object, w, e);

    json_write_array_end(w);
    json_write_object_end(w);
    return r;
}

/* Refuses what cannot work although the model accepts it. The model leaves addresses to the proxy,
 * and keeps a stored rewrite with a malformed template so that its requests fail. */
static int check_usable(const struct model_object *o, struct err *e)
{
    const size_t path_max = sizeof((struct sockaddr_un){0}.sun_path) - 1;
    char host[SOCKET_HOST_MAX];
    uint16_t port;

    if (o->kind == MODEL_MIDDLEWARE && o->middleware.type == MODEL_REWRITE)
        return rewrite_check_replacement(&o->middleware.rewrite, e);
    if (o->kind == MODEL_LISTENER && !o->listener.is_unix)
        return socket_split_address(o->listener.address, host, &port, e);
    if (o->kind == MODEL_LISTENER && strlen(o->listener.address) > path_max)
        return err_say(e, ERR_MALFORMED, "the path of a socket may have %zu bytes", path_max);
    return 0;
}

static int upsert(struct objects *c, const struct model_key *key, struct slice body,
                  struct model_object **ret, struct err *e)
{
    int64_t ttl_s;
    int r = api_parse_upsert(key->kind, body, ret, &ttl_s, e);

    r = r ?: check_usable(*ret, e);
    r = r ?: objects_put(c, *ret, key->parent, ttl_s, e);
    if (r == 0)
        log_info("api", "upserted", LOG_STR(model_kinds[key->kind].name, (*ret)->id));
    return r;
}

static int delete(struct objects *c, const struct model_key *key, struct json_writer *w,
                  struct err *e)
{
    const struct model_kind_info *k = &model_kinds[key->kind];
    cleanup_free char *id = xasprintf("%.*s", (int)key->id.n, (const char *)key->id.p);
    cleanup_free char *message = key->kind == MODEL_HOST ? xasprintf("Host '%s' deleted", id)
                                                         : xasprintf("%s deleted", k->title);
    int r = objects_delete(c, key, e);

    if (r == 0)
        log_info("api", "deleted", LOG_STR(k->name, id));
    write_message(w, message);
    return r;
}

int serve_object(struct objects *c, enum api_action action, const struct model_key *key,
                 struct slice body, struct buf *out, struct err *e)
{
    cleanup_model struct model_object *o = NULL;
    struct json_writer w;

    json_write_init(&w, out, JSON_HTML);
    int r = action == API_LIST     ? list(c, key, &w, e)
            : action == API_GET    ? objects_get(c, key, &o, e)
            : action == API_UPSERT ? upsert(c, key, body, &o, e)
                                   : delete (c, key, &w, e);

    if (r < 0)
        return r;
    if (o)
        write_object(&w, o);
    return json_write_finish(&w) < 0 ? err_set(e, ERR_LIMIT, "the response is too large") : 0;
}
