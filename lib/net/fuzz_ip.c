/* Addresses and networks come from clients, proxies and configuration files. */
#include "base/util.h"
#include "net/ip.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice in = slice_of(data, size);
    char text[CIDR_TEXT], address[IP_TEXT];
    struct cidr c, again;

    if (cidr_parse_lenient(in, &c) < 0) {
        assert(cidr_parse(in, &c) < 0 && !cidr_valid(in) && !cidr_matches(in, "10.1.2.3"));
        return 0;
    }
    /* What was parsed prints in the strict form, and a network contains its own ends. */
    assert(cidr_parse(slice_str(cidr_text(&c, text)), &again) == 0);
    assert(ip_eq(&c.ip, &again.ip) && c.bits == again.bits);
    struct ip first = cidr_first(&c), last = cidr_last(&c);
    assert(cidr_matches(in, ip_text(&first, address)));
    assert(cidr_matches(in, ip_text(&last, address)));
    return 0;
}
