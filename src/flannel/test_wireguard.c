/*
 * The backend wireguard, with a stand-in for the kernel that reads its requests as
 * linux/wireguard.h describes them. So these tests also run where the kernel lacks WireGuard.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <linux/genetlink.h>
#include <linux/wireguard.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/arena_testing.h"
#include "base/file.h"
#include "flannel/backend.h"
#include "net/nl.h"

#define FAMILY_ID 31
#define PEERS_MAX 4
#define V4_ONLY   "\"Network\":\"10.5.0.0/16\""
#define DUAL      V4_ONLY ",\"EnableIPv6\":true,\"IPv6Network\":\"fd00:5::/48\""
#define V6_ONLY   "\"EnableIPv4\":false,\"EnableIPv6\":true,\"IPv6Network\":\"fd00:5::/48\""
#define SUBNETS   "10.5.2.0-24&fd00:5:0:2::-64"
/* Alice's keys in RFC 7748, section 6.1. */
#define PRIVATE_KEY "dwdtCnMYpX08FsFyUbJmRd9ML4frwJkqsXf7pR25LCo="
#define PUBLIC_KEY  "hSDwCYkwp1R0i33ctD73Wg2/Og0mOBr066SpjqqbTmo="

/* A peer's key is one letter, 32 times. */
struct kernel_peer {
    bool present;
    char endpoint[CIDR_TEXT + 8], allowed[4 * CIDR_TEXT];
    uint8_t psk[WG_KEY_LEN];
    uint16_t keepalive_s;
};

struct kernel_device {
    uint8_t private_key[WG_KEY_LEN];
    uint16_t port;
    struct kernel_peer peers[PEERS_MAX];
};

static struct {
    struct kernel_device devices[FAMILIES]; /* flannel-wg and flannel-wg-v6 */
    unsigned peer_changes;
    int refusal; /* The result of the next change, if it is not 0. */
} kernel;

static char directory[32], key_file[64];
static struct options options;
static struct host host;
static struct err failure;

/*
 * The kernel.
 */

static uint16_t u16_of(struct slice content)
{
    uint16_t value;

    assert_int_equal(content.n, sizeof(value));
    memcpy(&value, content.p, sizeof(value));
    return value;
}

static void set_endpoint(struct kernel_peer *peer, struct slice content)
{
    struct sockaddr_in6 at = {0}; /* The port has the same place in both families. */
    char text[IP_TEXT];

    memcpy(&at, content.p, MIN(content.n, sizeof(at)));
    assert_int_equal(content.n,
                     at.sin6_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(at));
    const struct ip ip = ip_from_sockaddr((const struct sockaddr *)&at);
    snprintf(peer->endpoint, sizeof(peer->endpoint), "%s#%u", ip_text(&ip, text),
             ntohs(at.sin6_port));
}

static void add_allowed(struct kernel_peer *peer, struct slice item)
{
    const struct slice address = nl_nested(item, WGALLOWEDIP_A_IPADDR);
    struct cidr subnet = {.ip.family = (uint8_t)u16_of(nl_nested(item, WGALLOWEDIP_A_FAMILY)),
                          .bits = *nl_nested(item, WGALLOWEDIP_A_CIDR_MASK).p};
    const size_t n = strlen(peer->allowed);
    char text[CIDR_TEXT];

    assert_int_equal(address.n, subnet.ip.family == AF_INET ? 4 : 16);
    memcpy(subnet.ip.b, address.p, address.n);
    snprintf(peer->allowed + n, sizeof(peer->allowed) - n, " %s", cidr_text(&subnet, text));
}

static void change_peer(struct kernel_device *device, struct slice attrs)
{
    const struct slice key = nl_nested(attrs, WGPEER_A_PUBLIC_KEY);
    const struct slice psk = nl_nested(attrs, WGPEER_A_PRESHARED_KEY);
    const uint32_t flags = nl_u32(nl_nested(attrs, WGPEER_A_FLAGS));
    struct slice list = nl_nested(attrs, WGPEER_A_ALLOWEDIPS), item;

    assert_int_equal(key.n, WG_KEY_LEN);
    assert_uint_in_range(key.p[0], 'A', 'A' + PEERS_MAX - 1);
    struct kernel_peer *peer = &device->peers[key.p[0] - 'A'];
    kernel.peer_changes++;
    if (flags & WGPEER_F_REMOVE_ME) {
        *peer = (struct kernel_peer){0};
        return;
    }
    peer->present = true;
    assert_int_equal(psk.n, WG_KEY_LEN);
    memcpy(peer->psk, psk.p, psk.n);
    peer->keepalive_s = u16_of(nl_nested(attrs, WGPEER_A_PERSISTENT_KEEPALIVE_INTERVAL));
    set_endpoint(peer, nl_nested(attrs, WGPEER_A_ENDPOINT));
    if (flags & WGPEER_F_REPLACE_ALLOWEDIPS)
        peer->allowed[0] = 0;
    for (uint16_t type; nl_next(&list, &type, &item);)
        add_allowed(peer, item);
}

static void change_device(struct kernel_device *device, const struct nlmsghdr *h)
{
    const struct slice key = nl_attr(h, GENL_HDRLEN, WGDEVICE_A_PRIVATE_KEY);
    struct slice list = nl_attr(h, GENL_HDRLEN, WGDEVICE_A_PEERS), item;

    if (key.n) {
        assert_int_equal(key.n, WG_KEY_LEN);
        memcpy(device->private_key, key.p, key.n);
        device->port = u16_of(nl_attr(h, GENL_HDRLEN, WGDEVICE_A_LISTEN_PORT));
    }
    for (uint16_t type; nl_next(&list, &type, &item);)
        change_peer(device, item);
}

/* The kernel keeps no order of keys, and spreads a long list over several messages. */
static void dump_device(const struct kernel_device *device,
                        void (*found)(void *ctx, const struct nlmsghdr *h), void *ctx)
{
    for (int i = PEERS_MAX - 1; i >= 0; i--) {
        uint8_t key[WG_KEY_LEN];
        NL_MSG(m, 128);
        if (!device->peers[i].present)
            continue;
        memset(key, 'A' + i, sizeof(key));
        nl_begin(&m, FAMILY_ID, NLM_F_MULTI, &(struct genlmsghdr){0}, GENL_HDRLEN);
        const size_t list = nl_nest(&m, WGDEVICE_A_PEERS), item = nl_nest(&m, 0);
        nl_put(&m, WGPEER_A_PUBLIC_KEY, key, sizeof(key));
        nl_nest_end(&m, item);
        nl_nest_end(&m, list);
        found(ctx, (const void *)m.b);
    }
}

int __wrap_nl_open(int protocol);
int __wrap_nl_open(int protocol)
{
    return open("/dev/null", O_RDONLY | O_CLOEXEC);
}

int __wrap_nl_talk(int fd, struct nl_msg *m, void (*found)(void *ctx, const struct nlmsghdr *h),
                   void *ctx);
int __wrap_nl_talk(int fd, struct nl_msg *m, void (*found)(void *ctx, const struct nlmsghdr *h),
                   void *ctx)
{
    const struct nlmsghdr *h = (const void *)m->b;
    const struct genlmsghdr *header = (const void *)(h + 1);

    assert_false(m->full);
    assert_int_equal(h->nlmsg_len, m->n);
    if (h->nlmsg_type == GENL_ID_CTRL) {
        NL_MSG(response, 64);
        assert_int_equal(header->cmd, CTRL_CMD_GETFAMILY);
        assert_string_equal((const char *)nl_attr(h, GENL_HDRLEN, CTRL_ATTR_FAMILY_NAME).p,
                            WG_GENL_NAME);
        nl_begin(&response, GENL_ID_CTRL, 0, header, GENL_HDRLEN);
        nl_put_u16(&response, CTRL_ATTR_FAMILY_ID, FAMILY_ID);
        found(ctx, (const void *)response.b);
        return 0;
    }
    const uint32_t index = nl_u32(nl_attr(h, GENL_HDRLEN, WGDEVICE_A_IFINDEX));
    const bool reads = header->cmd == WG_CMD_GET_DEVICE;
    const int r = reads ? 0 : kernel.refusal;
    assert_int_equal(h->nlmsg_type, FAMILY_ID);
    assert_int_equal(h->nlmsg_flags, NLM_F_REQUEST | (reads ? NLM_F_DUMP : NLM_F_ACK));
    assert_uint_in_range(index, 1, FAMILIES);
    if (reads)
        dump_device(&kernel.devices[index - 1], found, ctx);
    else if (r == 0)
        change_device(&kernel.devices[index - 1], h);
    else
        kernel.refusal = 0;
    return r;
}

int __wrap_link_ensure(int fd, const struct link_spec *spec, uint32_t *ret_index);
int __wrap_link_ensure(int fd, const struct link_spec *spec, uint32_t *ret_index)
{
    *ret_index = strcmp(spec->name, "flannel-wg") == 0 ? 1 : 2;
    assert_true(*ret_index == 1 || strcmp(spec->name, "flannel-wg-v6") == 0);
    return 0;
}

/* Returns "KEY ADDRESS#PORT SUBNETS;" for each peer of a device. */
static const char *peers_of(enum family f)
{
    static char text[1024];
    size_t n = 0;

    text[0] = 0;
    for (int i = 0; i < PEERS_MAX; i++) {
        const struct kernel_peer *p = &kernel.devices[f].peers[i];
        if (p->present)
            n += (size_t)snprintf(text + n, sizeof(text) - n, "%c %s%s;", 'A' + i, p->endpoint,
                                  p->allowed);
    }
    return text;
}

/*
 * The host and the leases of the others.
 */

static struct ip address(const char *text)
{
    struct ip ip = {0};

    assert_true(!text || ip_parse(slice_str(text), &ip) == 0);
    return ip;
}

/* Starts the backend anew. The kernel keeps what it has. */
static int start(const char *network, const char *members)
{
    cleanup_free char *config =
        xasprintf("{%s,\"Backend\":{\"Type\":\"wireguard\"%s}}", network, members);

    backend_wireguard.stop(&host);
    host = (struct host){.options = &options};
    assert_int_equal(network_parse(&arena, slice_str(arena_dup(&arena, config, strlen(config))),
                                   &host.network, NULL),
                     0);
    if (network_has(&host.network, V4))
        host.self.public_ip[V4] = address("192.0.2.1");
    if (network_has(&host.network, V6))
        host.self.public_ip[V6] = address("2001:db8::1");
    return backend_wireguard.prepare(&host, &failure);
}

struct other {
    char key; /* 0 ends a list. */
    const char *name, *v4, *v6;
    uint16_t port;
    int64_t created;
};

static int sync_with(const struct other *others, bool check)
{
    struct row rows[PEERS_MAX];
    const struct row *list[PEERS_MAX];
    size_t n = 0;

    for (const struct other *o = others; o->key; o++, n++) {
        struct key_entry *entry = arena_alloc(&arena, sizeof(*entry));
        struct lease_data data = {.kind = DATA_WIREGUARD, .port = o->port};
        memset(data.public_key, o->key, LEASE_KEY_LEN);
        entry->create_revision = o->created;
        rows[n] = (struct row){
            .entry = entry,
            .lease = {.public_ip = {address(o->v4), address(o->v6)}, .data = {data, data}}};
        assert_int_equal(lease_parse_name(slice_str(o->name), rows[n].lease.subnet), 0);
        list[n] = &rows[n];
    }
    kernel.peer_changes = 0;
    return backend_wireguard.sync(&host, &(struct peers){list, n}, check, &failure);
}

#define SYNC(check, ...) sync_with((const struct other[]){__VA_ARGS__, {0}}, check)

static const struct other a = {'A', "10.5.2.0-24", "192.0.2.2"};
static const struct other b = {'B', "10.5.3.0-24", "192.0.2.3"};
#define PEER_A "A 192.0.2.2#51820 10.5.2.0/24;"
#define PEER_B "B 192.0.2.3#51820 10.5.3.0/24;"

static void assert_key(const uint8_t *key, const char *base64)
{
    uint8_t expected[LEASE_KEY_LEN];

    assert_int_equal(lease_parse_key(slice_str(base64), expected), 0);
    assert_memory_equal(key, expected, sizeof(expected));
}

static int setup(void **state)
{
    snprintf(directory, sizeof(directory), "/tmp/test-wireguard-XXXXXX");
    if (!mkdtemp(directory))
        return -1;
    snprintf(key_file, sizeof(key_file), "%s/wgkey", directory);
    options.state_dir = directory;
    memset(&kernel, 0, sizeof(kernel));
    return unsetenv("WIREGUARD_KEY_FILE") ?: setup_arena(state);
}

static int teardown(void **state)
{
    backend_wireguard.stop(&host);
    (void)unlink(key_file);
    return rmdir(directory) ?: teardown_arena(state);
}

/*
 * The tests.
 */

static void the_lease_has_the_public_key_of_the_key_file(void **state)
{
    assert_int_equal(file_write(AT_FDCWD, key_file, SLICE_LIT(PRIVATE_KEY "\n"), 0400), 0);
    assert_int_equal(start(DUAL, ",\"ListenPort\":7000"), 0);
    for (enum family f = V4; f < FAMILIES; f++) {
        assert_key(kernel.devices[f].private_key, PRIVATE_KEY);
        assert_key(host.self.data[f].public_key, PUBLIC_KEY);
        assert_int_equal(kernel.devices[f].port, f == V4 ? 7000 : 51821);
        assert_int_equal(host.self.data[f].port, kernel.devices[f].port);
    }
}

static void a_new_key_is_private_and_outlasts_a_restart(void **state)
{
    struct stat st;

    assert_int_equal(start(V4_ONLY, ""), 0);
    const struct lease_data first = host.self.data[V4];
    assert_int_equal(stat(key_file, &st), 0);
    assert_int_equal(st.st_mode & 0077, 0);
    assert_int_equal(start(V4_ONLY, ""), 0);
    assert_memory_equal(host.self.data[V4].public_key, first.public_key, LEASE_KEY_LEN);
}

static void a_damaged_key_file_is_reported_and_kept(void **state)
{
    struct stat st;

    assert_int_equal(file_write(AT_FDCWD, key_file, SLICE_LIT("dwdt"), 0400), 0);
    assert_true(start(V4_ONLY, "") < 0);
    assert_non_null(strstr(failure.msg, key_file));
    assert_int_equal(stat(key_file, &st), 0);
    assert_int_equal(st.st_size, 4);
}

static void wrong_members_are_refused_also_at_the_next_try(void **state)
{
    static const char *const cases[][2] = {{",\"Mode\":\"both\"", "Mode must be"},
                                           {",\"PSK\":\"c2hvcnQ=\"", "PSK must be"},
                                           {",\"ListenPort\":0", "must not be 0"},
                                           {",\"ListenPortV6\":0", "must not be 0"}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(start(V4_ONLY, cases[i][0]), ERR_CONFIG);
        assert_int_equal(backend_wireguard.prepare(&host, &failure), ERR_CONFIG);
        assert_non_null(strstr(failure.msg, cases[i][1]));
        assert_int_equal(host.device[V4], 0);
    }
}

static void each_peer_gets_the_preshared_key_and_the_keepalive(void **state)
{
    assert_int_equal(
        start(V4_ONLY, ",\"PSK\":\"" PUBLIC_KEY "\",\"PersistentKeepaliveInterval\":25"), 0);
    assert_int_equal(SYNC(true, a, b), 0);
    for (int i = 0; i < 2; i++) {
        assert_key(kernel.devices[V4].peers[i].psk, PUBLIC_KEY);
        assert_int_equal(kernel.devices[V4].peers[i].keepalive_s, 25);
    }
    assert_int_equal(start(V4_ONLY, ""), 0);
    assert_int_equal(SYNC(true, a, b), 0);
    assert_memory_equal(kernel.devices[V4].peers[0].psk, (uint8_t[WG_KEY_LEN]){0}, WG_KEY_LEN);
    assert_int_equal(kernel.devices[V4].peers[0].keepalive_s, 0);
}

static void the_mode_chooses_the_devices_and_the_endpoint(void **state)
{
#define BOTH "#51820 10.5.2.0/24 fd00:5:0:2::/64;"
    static const struct {
        const char *network, *mode;
        struct other peer;
        const char *expected[FAMILIES];
    } cases[] = {
        {DUAL,
         "separate",
         {'A', SUBNETS, "192.0.2.2", "2001:db8::2"},
         {PEER_A, "A 2001:db8::2#51821 fd00:5:0:2::/64;"}},
        {DUAL, "separate", {'A', "10.5.2.0-24", "192.0.2.2"}, {PEER_A, ""}},
        {DUAL, "ipv4", {'A', SUBNETS, "10.0.0.2", "2001:db8::2"}, {"A 10.0.0.2" BOTH, ""}},
        {DUAL, "ipv6", {'A', SUBNETS, "192.0.2.2", "fd00::2"}, {"A fd00::2" BOTH, ""}},
        {DUAL, "ipv6", {'A', "10.5.2.0-24", "192.0.2.2"}, {PEER_A, ""}},
        {DUAL, "auto", {'A', SUBNETS, "172.32.0.2", "2001:db8::2"}, {"A 172.32.0.2" BOTH, ""}},
        {DUAL, "auto", {'A', SUBNETS, "172.31.0.2", "2001:db8::2"}, {"A 2001:db8::2" BOTH, ""}},
        {DUAL, "auto", {'A', SUBNETS, "192.168.0.2", "fd00::2"}, {"A 192.168.0.2" BOTH, ""}},
        {V4_ONLY,
         "auto",
         {'A', SUBNETS, "10.0.0.2", "2001:db8::2", 7000},
         {"A 10.0.0.2#7000 10.5.2.0/24;", ""}},
        {V6_ONLY,
         "auto",
         {'A', "0.0.0.0-0&fd00:5:0:2::-64", NULL, "fd00::2"},
         {"A fd00::2#51820 fd00:5:0:2::/64;", ""}},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_free char *mode = xasprintf(",\"Mode\":\"%s\"", cases[i].mode);
        memset(&kernel, 0, sizeof(kernel));
        assert_int_equal(start(cases[i].network, mode), 0);
        assert_int_equal(SYNC(true, cases[i].peer), 0);
        for (enum family f = V4; f < FAMILIES; f++)
            assert_string_equal(peers_of(f), cases[i].expected[f]);
    }
}

static void the_whole_network_is_routed_to_the_device(void **state)
{
    struct entries wanted = {0};
    char text[CIDR_TEXT];

    assert_int_equal(start(DUAL, ""), 0);
    backend_wireguard.plan_network(&host, V6, &wanted);
    assert_int_equal(wanted.n, 1);
    assert_string_equal(cidr_text(&wanted.v[0].dst, text), "fd00:5::/48");
    assert_int_equal(wanted.v[0].index, 2);
    entries_deinit(&wanted);
}

/* Setting a peer again would undo the address to which WireGuard has followed it behind NAT. */
static void a_peer_is_set_only_when_its_lease_changes(void **state)
{
    assert_int_equal(start(V4_ONLY, ""), 0);
    assert_int_equal(SYNC(true, b, a), 0);
    assert_string_equal(peers_of(V4), PEER_A PEER_B);
    for (int check = 0; check < 2; check++) {
        assert_int_equal(SYNC(check, b, a), 0);
        assert_int_equal(kernel.peer_changes, 0);
    }
    assert_int_equal(SYNC(false, a, {'B', "10.5.4.0-24", "192.0.2.3"}), 0);
    assert_int_equal(kernel.peer_changes, 1);
    assert_string_equal(peers_of(V4), PEER_A "B 192.0.2.3#51820 10.5.4.0/24;");
    assert_int_equal(SYNC(false, {'C', a.name, a.v4}), 0);
    assert_string_equal(peers_of(V4), "C 192.0.2.2#51820 10.5.2.0/24;");
}

static void a_check_adds_missing_peers_and_removes_strangers(void **state)
{
    assert_int_equal(start(V4_ONLY, ""), 0);
    assert_int_equal(SYNC(true, a, b), 0);
    kernel.devices[V4].peers[3] = kernel.devices[V4].peers[0];
    kernel.devices[V4].peers[0] = (struct kernel_peer){0};
    assert_int_equal(SYNC(true, a, b), 0);
    assert_string_equal(peers_of(V4), PEER_A PEER_B);
    assert_int_equal(kernel.peer_changes, 2);
}

static void a_later_lease_cannot_take_over_a_key(void **state)
{
    const struct other copy = {'A', b.name, b.v4, .created = 9};

    assert_int_equal(start(V4_ONLY, ""), 0);
    assert_int_equal(SYNC(true, copy, a), 0);
    assert_string_equal(peers_of(V4), PEER_A);
    assert_int_equal(SYNC(true, a, copy), 0);
    assert_string_equal(peers_of(V4), PEER_A);
}

static void what_the_kernel_refuses_is_reported_and_tried_again(void **state)
{
    kernel.refusal = -EADDRINUSE;
    assert_int_equal(start(V4_ONLY, ""), -EADDRINUSE);
    assert_non_null(strstr(failure.msg, "port 51820 of flannel-wg"));
    assert_int_equal(backend_wireguard.prepare(&host, &failure), 0);
    kernel.refusal = -ENOMEM;
    assert_int_equal(SYNC(false, a, b), -ENOMEM);
    assert_string_equal(peers_of(V4), PEER_B);
    assert_int_equal(SYNC(false, a, b), 0);
    assert_string_equal(peers_of(V4), PEER_A PEER_B);
    kernel.refusal = -ENOMEM;
    assert_int_equal(SYNC(false, b), -ENOMEM);
    assert_int_equal(SYNC(true, b), 0);
    assert_string_equal(peers_of(V4), PEER_B);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_lease_has_the_public_key_of_the_key_file),
        TEST(a_new_key_is_private_and_outlasts_a_restart),
        TEST(a_damaged_key_file_is_reported_and_kept),
        TEST(wrong_members_are_refused_also_at_the_next_try),
        TEST(each_peer_gets_the_preshared_key_and_the_keepalive),
        TEST(the_mode_chooses_the_devices_and_the_endpoint),
        TEST(the_whole_network_is_routed_to_the_device),
        TEST(a_peer_is_set_only_when_its_lease_changes),
        TEST(a_check_adds_missing_peers_and_removes_strangers),
        TEST(a_later_lease_cannot_take_over_a_key),
        TEST(what_the_kernel_refuses_is_reported_and_tried_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
