/* Feeds any bytes to the parent as a call and as each kind of reply from the child. No call may be
 * allowed that the configuration does not name. */
#include "vulcand/parent/grants.h"
#include "vulcand/parent/parent_testing.h"
#include "vulcand/parent/replies.h"
#include "vulcand/privsep/message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const uint64_t seed[2];
static const struct ip web = {AF_INET, {10, 0, 0, 1}};

static void grant(struct grants *g, const char *key, const char *value)
{
    grants_set(g, slice_str(key), object_of(key, value), 0);
}

static void check_allowed(const struct call *c)
{
    if (c->kind == CALL_CONNECT && c->port != DESTINATION_PROBE_PORT)
        assert(c->port == 80 && ip_eq(&c->ip, &web));
    if (c->kind == CALL_LISTEN)
        assert(strcmp(c->text, ":80") == 0);
    if (c->kind == CALL_READ_AUTHORITIES)
        assert(!*c->text);
    assert(c->kind != CALL_CONNECT_UDP && c->kind != CALL_CONNECT_UNIX);
    assert(c->kind != CALL_LISTEN_UDP && c->kind != CALL_LISTEN_UNIX);
    assert(c->kind != CALL_OPEN_ACCESS_LOG && c->kind != CALL_SEND_WEBHOOK &&
           c->kind != CALL_SYSLOG);
}

/* Adds other kinds of keys and deletes them again. Their grants last for GRANTS_LINGER_MS. */
static void grant_and_delete(struct grants *g, const struct call *c)
{
    static const struct {
        const char *key, *value;
    } keys[] = {
        {"backends/c/backend", "{'Type':'http','Settings':{'TLS':{'CAFile':'/ca'}}}"},
        {"backends/d/backend", "{'Type':'http'}"},
        {"frontends/f/middlewares/a", "{'Type':'forwardauth','Middleware':{'URL':'http://a/'}}"},
        {"frontends/f/middlewares/b", BREAKER("http://b/")},
        {"frontends/f/middlewares/t", "{'Type':'trace','Middleware':{'Addr':'syslog://t:514'}}"},
        {"frontends/f/middlewares/u", "{'Type':'trace','Middleware':{'Addr':'syslog://'}}"},
        {"listeners/m", "{'Protocol':'http','Address':{'Network':'tcp','Address':'localhost:81'}}"},
        {"listeners/u", "{'Protocol':'http','Address':{'Network':'unix','Address':'/u'}}"},
    };

    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        grant(g, keys[i].key, keys[i].value);
    const bool was_allowed = grants_allow(g, c, 0);

    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        grants_set(g, slice_str(keys[i].key), NULL, 0);
    assert(grants_allow(g, c, GRANTS_LINGER_MS - 1) == was_allowed);
}

static void check_call(struct slice packet)
{
    struct call c;

    if (!call_parse(packet, &c))
        return;
    struct grants *g = grants_new(seed);

    assert(call_size(&c) == packet.n);
    grant(g, "backends/b/servers/s", "{'URL':'http://w'}");
    grant(g, "listeners/l", "{'Protocol':'http','Address':{'Network':'tcp','Address':':80'}}");
    grants_add_address(g, "w", &web);
    grant_and_delete(g, &c);
    if (grants_allow(g, &c, GRANTS_LINGER_MS))
        check_allowed(&c);
    assert(!grants_webhook(g, c.text));
    grants_free(g);
}

static void check_line(const char *line)
{
    assert(strlen(line) <= CHILD_LINE_MAX && !strpbrk(line, "\n\r\033"));
}

static void check_warnings(struct slice body)
{
    struct child_warnings w = {0};

    if (!reply_read_warnings(body, seed, &w))
        return;
    for (size_t i = 0; i < CHILD_WARNING_KINDS; i++)
        check_line(w.texts[i] ?: "");
    map_for_each (it, &w.refused.map) {
        check_line(((const struct refusal *)it->value)->object);
        check_line(((const struct refusal *)it->value)->reason);
    }
    check_line(child_warnings_of_listener(&w, "l") ?: "");
    child_warnings_deinit(&w);
}

/* Any text has to arrive as it was sent. */
static void check_text(struct slice bytes)
{
    cleanup_free char *text = xasprintf("%.*s", (int)bytes.n, bytes.n ? (const char *)bytes.p : "");
    cleanup_buf struct buf message = {.max = MESSAGE_BYTES_MAX};

    message_add_text(&message, text);
    struct message_reader r = {buf_slice(&message)};

    assert(strcmp(message_take_text(&r), text) == 0 && !r.is_malformed && !r.rest.n);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct slice input = slice_of(data, size);
    struct proxy_vitals vitals;

    check_call(input);
    check_warnings(input);
    check_text(input);
    if (reply_read_vitals(input, &vitals))
        assert(size == 4 + sizeof vitals && size <= reply_size_max(CHILD_VITALS));
    if (reply_has_metrics(input))
        assert(size == 0 || data[size - 1] == '\n');
    return 0;
}
