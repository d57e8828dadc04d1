/* Sprig's encodings and checksums, and JSON. */
#include "consul-template/funcs.h"
#include "consul-template/sprig/sprig.h"
#include "crypto/totp_code.h"
#include "template/text.h"

#define ADLER_MODULUS 65521 /* RFC 1950, section 8.2 */
#define BASE32_GROUP  8     /* characters that the padding fills up */

static int call_b64enc(struct template_call *c)
{
    return text_base64_encode(c, c->args[0].s);
}

static int call_b64dec(struct template_call *c)
{
    return text_base64_decode(c, c->args[0].s);
}

static int call_b32enc(struct template_call *c)
{
    const struct slice text = base32_encode(c->arena, c->args[0].s);
    struct builder b = {0};

    builder_put(&b, text);
    builder_repeat(&b, SLICE_LIT("="), (BASE32_GROUP - text.n % BASE32_GROUP) % BASE32_GROUP);
    return builder_return(&b, c);
}

static int call_b32dec(struct template_call *c)
{
    int r = text_replace(c, c->args[0].s, SLICE_LIT("\n"), SLICE_EMPTY, -1);

    if (r == 0)
        r = text_replace(c, c->ret.s, SLICE_LIT("\r"), SLICE_EMPTY, -1);
    if (r == 0 && c->ret.s.n)
        r = base32_decode(c->arena, c->ret.s, &c->ret.s);
    return r == -EINVAL ? template_fail(c, ERR_CONFIG, "illegal base32 data") : r;
}

static int call_sha1(struct template_call *c)
{
    return run_return_digest(c, "SHA1");
}

static int call_sha256(struct template_call *c)
{
    return run_return_digest(c, "SHA256");
}

static int call_sha512(struct template_call *c)
{
    return run_return_digest(c, "SHA512");
}

static int call_adler32(struct template_call *c)
{
    const struct slice s = c->args[0].s;
    uint32_t low = 1, high = 0;

    for (size_t i = 0; i < s.n; i++) {
        low = (low + s.p[i]) % ADLER_MODULUS;
        high = (high + low) % ADLER_MODULUS;
    }
    return sprig_return_str(c, run_print(c, value_int(high << 16 | low)));
}

static int call_to_json(struct template_call *c)
{
    return value_json(c, c->args[0], true, false);
}

static int call_to_pretty_json(struct template_call *c)
{
    return value_json(c, c->args[0], true, true);
}

static int call_to_raw_json(struct template_call *c)
{
    return value_json(c, c->args[0], false, false);
}

/* What is no JSON gives nil. */
static int call_from_json(struct template_call *c)
{
    struct json *j;

    c->ret = value_nil();
    return json_parse(c->arena, c->args[0].s, &j, NULL) == 0 ? value_from_json(c->arena, j, &c->ret)
                                                             : 0;
}

static int call_must_from_json(struct template_call *c)
{
    struct json *j;
    int r = text_parse_json(c, c->args[0].s, &j);

    return r == 0 ? value_from_json(c->arena, j, &c->ret) : r;
}

const struct template_func sprig_encoding_funcs[] = {
    {"sprig_b64enc", "string", call_b64enc},
    {"sprig_b64dec", "string", call_b64dec},
    {"sprig_b32enc", "string", call_b32enc},
    {"sprig_b32dec", "string", call_b32dec},
    {"sprig_sha1sum", "string", call_sha1},
    {"sprig_sha256sum", "string", call_sha256},
    {"sprig_sha512sum", "string", call_sha512},
    {"sprig_adler32sum", "string", call_adler32},
    {"sprig_toJson", VALUE_ANY, call_to_json},
    {"sprig_mustToJson", VALUE_ANY, call_to_json},
    {"sprig_toPrettyJson", VALUE_ANY, call_to_pretty_json},
    {"sprig_mustToPrettyJson", VALUE_ANY, call_to_pretty_json},
    {"sprig_toRawJson", VALUE_ANY, call_to_raw_json},
    {"sprig_mustToRawJson", VALUE_ANY, call_to_raw_json},
    {"sprig_fromJson", "string", call_from_json},
    {"sprig_mustFromJson", "string", call_must_from_json},
    {NULL},
};
