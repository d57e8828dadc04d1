/* Whatever a client and its servers send, servers get well-formed requests and nothing leaks. */
#include "vulcand/proxy/codec/h1_codec.h"
#include "vulcand/proxy/proxy_testing.h"

/* The input is limited to this size, so that a head stays within HEAD_FIELDS_MAX after the proxy
 * has added its fields. */
#define INPUT_MAX 3000

static void configure(uint8_t bits)
{
    rig_put("backends/m/servers/s", "{'URL':'http://192.0.2.2'}");
    if (bits & 1)
        rig_backend("'Protocol':'http2'");
    if (bits & 2)
        rig_frontend("'Mirrors':[{'BackendId':'m'}],'Timeouts':{'Request':'9s','Attempt':'3s'},"
                     "'Retry':{'Attempts':3,'Codes':[500],'Backoff':'1s'}");
    if (bits & 4)
        rig_put("frontends/f/middlewares/c", "{'Type':'compress','Middleware':{'MinBytes':1}}");
    if (bits & 8)
        rig_put("frontends/f/middlewares/a", "{'Type':'forwardauth','Middleware':{'URL':'http://"
                                             "192.0.2.3/','ResponseHeaders':['U']}}");
    if (bits & 16)
        rig_backend("'Protocol':'http2','HealthCheck':{'Mode':'grpc'}");
    if (bits & 32)
        rig_put("frontends/f/middlewares/r", "{'Type':'rewrite','Middleware':{'Regexp':'(.*)','"
                                             "Replacement':'$1','RewriteBody':true}}");
}

/* Does what the proxy does at its limit of connections. */
static void make_room(void)
{
    (void)pressure_make_room(rig.proxy, SHARE_CONNECTIONS);
    rig_pass(0);
}

static void play(uint8_t action, struct slice bytes)
{
    const size_t server = action % 8;

    if (action == 'c')
        rig_send(rig.client, bytes);
    else if (action == 'n')
        rig_connect();
    else if (action == 't')
        rig_pass(bytes.n * bytes.n * 1000);
    else if (action == 'r')
        rig_put("backends/b/servers/s", "{'URL':'http://192.0.2.4'}");
    else if (action == 's')
        make_room();
    else if (server < rig.n_servers && bytes.n)
        rig_send(rig.servers[server], bytes);
    else if (server < rig.n_servers)
        rig_hang_up(rig.servers[server]);
}

static void check_requests(struct slice in)
{
    struct h1_decoder d = {.head_max = SIZE_MAX};
    bool is_http1 = !slice_starts(in, SLICE_LIT("PRI "));
    struct http_refusal no;
    struct part part;

    for (int r; is_http1 && (r = h1_decode(&d, &in, &part, &no)) != PART_NONE;) {
        const struct head *h = &part.head;

        if (r < 0 || http_headers_get(h->fields, h->n_fields, "x-forwarded-client-subject").p)
            abort();
        /* A request that was smuggled inside another would lack the X-Real-Ip that the proxy
         * adds. */
        if (r == PART_HEAD && !slice_eq_str(head_field(h, FIELD_REAL_IP), "198.51.100.1"))
            abort();
        is_http1 = r != PART_HEAD || h->upgrade.n == 0;
        head_free(&part.head);
        if (r == PART_END)
            d = (struct h1_decoder){.head_max = SIZE_MAX};
    }
}

/* The first byte chooses the settings. Then come steps that end with '|': an action and its bytes.
 */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0 || size > INPUT_MAX)
        return 0;
    rig_start(NULL);
    configure(data[0]);
    for (struct slice rest = slice_of(data + 1, size - 1); rest.n;) {
        const struct slice step = request_cut_item(&rest, '|');

        if (step.n)
            play(step.p[0], slice_skip(step, 1));
    }
    for (size_t i = 0; i < rig.n_servers; i++)
        check_requests(rig_receive(rig.servers[i]));
    if (rig_stop(NULL) < 0)
        abort();
    return 0;
}
