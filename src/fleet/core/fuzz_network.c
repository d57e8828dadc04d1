#include "fleet/core/address.h"
#include "fleet/core/names.h"
#include "fleet/core/pod_network.h"

/* What is accepted has a canonical form, which is accepted too. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    __attribute__((cleanup(arena_deinit))) struct arena a;
    struct names names = {"", ""};
    struct err e = {0};

    arena_init(&a, ARENA_MAX);
    const char *text = text_copy(&a, slice_of(data, MIN(size, (size_t)REQUEST_MAX)));
    struct settings s = {.services = json_arr(&a)};
    names_add(&a, &names, text);
    assert(names_check(names.addresses, &e) == 0 && names_check(names.hosts, &e) == 0);
    assert(!names_have(names_merge(&a, text, "a,b", "a"), "a"));
    if (pod_network_choose(&a, text, "fd00::1", &s, &e) == 0) {
        assert(pod_network_family(s.pod_network) == AF_INET6);
        assert(strstr(pod_network_flannel_config(&a, s.pod_network, pod_network_backend(&s)),
                      "IPv6Network"));
    }
    (void)pod_network_contains(text, "10.0.0.1");
    if (address_family(text) == AF_INET6)
        assert(address_socket(text, 1).ss_family == AF_INET6);
    if (address_is_public(text))
        assert(address_socket(text, 1).ss_family == address_family(text));
    assert(strcmp(address_replace(&a, text, "fd00::1", "fd00::1"), text) == 0);
    const struct json *old = text_object(&a, "::2", "", NULL);
    const char *moved = address_replace_nameservers(&a, text, old, "::3");
    assert(!moved || !address_replace_nameservers(&a, moved, old, "::3"));
    return 0;
}
