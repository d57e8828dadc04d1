#include "vault/auth/ldap/ldap_frame.h"

#include "base/util.h"

#define TAG_SEQUENCE 0x30
#define TAG_INTEGER  0x02
#define LONG_FORM    0x80 /* With this bit, a length's first byte counts those that follow. */

static size_t big_endian(const uint8_t *bytes, size_t n)
{
    size_t value = 0;

    for (size_t i = 0; i < n; i++)
        value = value << 8 | bytes[i];
    return value;
}

/* Once the header is whole, this empties it and sets body_left. */
static int read_header(struct ldap_frame *f)
{
    const uint8_t *header = f->header;

    if (f->header_bytes < 2)
        return 0;
    const size_t length_bytes = header[1] & LONG_FORM ? header[1] - LONG_FORM : 0;
    if (header[0] != TAG_SEQUENCE || header[1] == LONG_FORM || length_bytes > LDAP_NUMBER_BYTES)
        return -EPROTO;
    const size_t id_at = 2 + length_bytes;
    if (f->header_bytes < id_at + 2)
        return 0;
    const size_t length = length_bytes ? big_endian(header + 2, length_bytes) : header[1];
    const size_t id_bytes = header[id_at + 1];
    if (header[id_at] != TAG_INTEGER || id_bytes > LDAP_NUMBER_BYTES || length < 2 + id_bytes)
        return -EPROTO;
    if (f->header_bytes < id_at + 2 + id_bytes)
        return 0;
    f->header_bytes = 0;
    f->body_left = length - 2 - id_bytes;
    return big_endian(header + id_at + 2, id_bytes) ? 0 : -ECONNRESET;
}

int ldap_frame_scan(struct ldap_frame *f, struct slice bytes)
{
    int r = 0;

    for (size_t i = 0; r == 0 && i < bytes.n; i++) {
        if (f->body_left) {
            f->body_left--;
            continue;
        }
        assert(f->header_bytes < sizeof f->header);
        f->header[f->header_bytes++] = bytes.p[i];
        r = read_header(f);
    }
    return r;
}
