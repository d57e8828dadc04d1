#include "wire/dns/message.h"

#define MEMORY_MAX ((size_t)64 << 20)

static void check(bool holds)
{
    if (!holds)
        abort();
}

static void check_name(struct slice name)
{
    char text[DNS_NAME_TEXT];
    struct dns_name again;

    check(dns_name_parse(slice_str(dns_name_text(name, text)), &again) == 0 &&
          slice_eq(name, dns_name_slice(&again)));
}

/* What is written can be read, and has the first records of each section unchanged. */
static void check_written(struct arena *a, const struct dns_message *m, size_t max)
{
    cleanup_free uint8_t *out = xmalloc(max);
    struct dns_message again;

    check(dns_read(a, slice_of(out, dns_write(m, out, max)), &again) == 0);
    check(again.rcode == m->rcode && slice_eq(again.name, m->name));
    for (size_t s = 0; s < DNS_SECTIONS; s++) {
        check(again.sections[s].n == m->sections[s].n || again.flags & DNS_TC ||
              (s == DNS_ADDITIONAL && again.sections[s].n == 0));
        for (size_t i = 0; i < again.sections[s].n; i++) {
            const struct dns_record *x = &m->sections[s].at[i], *y = &again.sections[s].at[i];
            check(slice_eq(x->name, y->name) && slice_eq(x->data, y->data) && x->ttl == y->ttl);
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dns_message m;
    struct dns_name name;
    struct arena a;

    if (dns_name_parse(slice_of(data, size), &name) == 0)
        check_name(dns_name_slice(&name));
    arena_init(&a, MEMORY_MAX);
    if (size <= DNS_MESSAGE_MAX && dns_read(&a, slice_of(data, size), &m) == 0 &&
        m.edns.options.n < 200) {
        if (m.name.n)
            check_name(m.name);
        check_written(&a, &m, DNS_UDP_MIN);
        m.edns.pad_to = 128;
        check_written(&a, &m, DNS_MESSAGE_MAX);
    }
    arena_deinit(&a);
    return 0;
}
