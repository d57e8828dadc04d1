/* The reader of a policy's JSON. It refuses whatever struct tpm_policy would not hold. */
#include "tpm/policy.h"

#include "base/base64.h"
#include "base/hex.h"
#include "base/rfc3339.h"
#include "base/utf8.h"
#include "crypto/x509/read.h"
#include "tpm/reader.h"
#include "wire/json/json.h"

/* The reader keeps its first failure. Values that are read after it are meaningless. */
struct reader {
    struct arena *a;
    struct err *e;
    int result;
};

static void expected(struct reader *r, const struct json *at, const char *what)
{
    if (r->result == 0)
        r->result = err_say(r->e, ERR_MALFORMED, "line %u, column %u: expected %s", at->line,
                            at->col, what);
}

struct field {
    const char *name;
    enum json_kind kind;
    bool optional;
};

/* Checks that obj has these fields, each once and of its kind, and no others. */
static bool has_fields(struct reader *r, const struct json *obj, const struct field *fields)
{
    static const char *const kinds[] = {[JSON_BOOL] = "true or false",
                                        [JSON_NUM] = "a number",
                                        [JSON_STR] = "a string",
                                        [JSON_ARR] = "a list",
                                        [JSON_OBJ] = "an object"};

    if (obj->kind != JSON_OBJ)
        expected(r, obj, kinds[JSON_OBJ]);
    for (const struct json *member = obj->first; member && r->result == 0; member = member->next) {
        const struct field *f = fields;
        while (f->name && !slice_eq_str(member->key, f->name))
            f++;
        if (!f->name || json_get(obj, f->name) != member)
            r->result = err_say(r->e, ERR_MALFORMED, "line %u, column %u: this field is %s",
                                member->line, member->col, f->name ? "repeated" : "unknown");
        else if (member->kind != f->kind)
            expected(r, member, kinds[f->kind]);
    }
    for (const struct field *f = fields; f->name && r->result == 0; f++)
        if (!f->optional && !json_get(obj, f->name))
            r->result =
                err_say(r->e, ERR_MALFORMED, "line %u, column %u: the field '%s' is missing",
                        obj->line, obj->col, f->name);
    return r->result == 0;
}

/* Returns zeroed memory, or NULL after a failure. */
static void *allocate(struct reader *r, size_t size)
{
    void *p = r->result == 0 ? arena_alloc(r->a, size) : NULL;

    if (!p && r->result == 0)
        r->result = err_say(r->e, ERR_LIMIT, "the policy is too large");
    return p ? memset(p, 0, size) : NULL;
}

static const char *read_text(struct reader *r, const struct json *value)
{
    char *text = value ? allocate(r, value->text.n + 1) : NULL;

    for (size_t i = 0; text && i < value->text.n; i++) {
        if (i >= TPM_POLICY_TEXT_MAX || value->text.p[i] < ' ' || value->text.p[i] > '~')
            expected(r, value, "a short line of printable ASCII");
        text[i] = (char)value->text.p[i];
    }
    return text ?: "";
}

static void read_digest(struct reader *r, const struct json *value, uint8_t out[SHA256_BYTES])
{
    if (value->kind != JSON_STR || value->text.n != (size_t)2 * SHA256_BYTES ||
        hex_decode(value->text, out) < 0)
        expected(r, value, "64 hexadecimal digits");
}

static struct slice read_base64(struct reader *r, const struct json *value)
{
    uint8_t *bytes = value ? allocate(r, base64_decoded_max(value->text.n)) : NULL;
    size_t n = 0;

    if (bytes && (value->kind != JSON_STR || base64_decode(value->text, bytes, &n) < 0))
        expected(r, value, "base64");
    return slice_of(bytes, n);
}

static void read_time(struct reader *r, const struct json *value, int64_t *ret_s)
{
    const int64_t last_s = INT64_C(253402300799); /* The end of the year 9999. */

    if (rfc3339_read_seconds(value->text, ret_s) < 0 || *ret_s <= 0 || *ret_s > last_s)
        expected(r, value, "a time such as 2030-01-31T00:00:00Z");
}

static unsigned read_pcr(struct reader *r, const struct json *at, struct slice number)
{
    for (unsigned pcr = 0; pcr < TPM_PCR_COUNT; pcr++) {
        char text[sizeof "23"];
        snprintf(text, sizeof text, "%u", pcr);
        if (TPM_POLICY_PCRS >> pcr & 1 && slice_eq_str(number, text))
            return pcr;
    }
    expected(r, at, "one of the PCRs " TPM_POLICY_PCRS_TEXT);
    return 0;
}

/* Reads a list, which may be absent, into an array whose items have that size. */
static void *read_list(struct reader *r, const struct json *list, size_t size,
                       void (*read_item)(struct reader *r, const struct json *item, void *ret),
                       size_t *ret_n)
{
    uint8_t *items = allocate(r, list ? list->n * size : 0);

    *ret_n = 0;
    json_each (item, list)
        if (items && r->result == 0)
            read_item(r, item, items + size * (*ret_n)++);
    return items;
}

static void read_event(struct reader *r, const struct json *obj, void *ret)
{
    static const struct field fields[] = {
        {"pcr", JSON_NUM}, {"sha256", JSON_STR}, {"description", JSON_STR}, {NULL}};
    struct tpm_measurement *event = ret;

    if (!has_fields(r, obj, fields))
        return;
    event->pcr = read_pcr(r, obj, json_get(obj, "pcr")->text);
    event->description = read_text(r, json_get(obj, "description"));
    read_digest(r, json_get(obj, "sha256"), event->digest);
}

static void read_pcrs(struct reader *r, const struct json *obj, struct tpm_pcrs *ret)
{
    if (obj->n == 0)
        expected(r, obj, "at least one PCR");
    json_each (member, obj) {
        const unsigned pcr = read_pcr(r, member, member->key);
        if (ret->mask >> pcr & 1)
            expected(r, member, "each PCR only once");
        ret->mask |= 1u << pcr;
        read_digest(r, member, ret->value[pcr]);
    }
}

static void read_release(struct reader *r, const struct json *obj, struct tpm_release *release)
{
    static const struct field fields[] = {{"name", JSON_STR},
                                          {"not_after", JSON_STR, true},
                                          {"pcrs", JSON_OBJ},
                                          {"events", JSON_ARR, true},
                                          {"machines", JSON_ARR, true},
                                          {"signature", JSON_STR, true},
                                          {NULL}};
    const struct json *end = json_get(obj, "not_after");

    if (!has_fields(r, obj, fields))
        return;
    release->name = read_text(r, json_get(obj, "name"));
    if (!*release->name)
        expected(r, obj, "a release with a name");
    if (end)
        read_time(r, end, &release->not_after_s);
    read_pcrs(r, json_get(obj, "pcrs"), &release->pcrs);
    release->events = read_list(r, json_get(obj, "events"), sizeof *release->events, read_event,
                                &release->n_events);
    release->signature = read_base64(r, json_get(obj, "signature"));
}

static void read_private_line(struct reader *r, const struct json *line, struct tpm_release *entry)
{
    struct tpm_reader words = {line->kind == JSON_STR ? line->text : SLICE_EMPTY};
    bool good = hex_decode(tpm_take(&words, 2 * sizeof entry->owner), entry->owner) == 0;

    for (unsigned pcr = TPM_PCR_GRUB_COMMANDS; good && pcr <= TPM_PCR_GRUB_FILES; pcr++)
        good = tpm_take_be(&words, 1) == ' ' &&
               hex_decode(tpm_take(&words, (size_t)2 * SHA256_BYTES), entry->pcrs.value[pcr]) == 0;
    if (!good || words.failed || words.rest.n)
        expected(r, line, "the first 12 digits of a TPM, its PCR 8 and its PCR 9");
    entry->is_private = true;
    entry->pcrs.mask |= TPM_GRUB_PCRS;
}

/* Reads the releases. One that lists machines becomes a private entry for each of those
 * machines. */
static void read_releases(struct reader *r, const struct json *list, struct tpm_policy *p)
{
    size_t n = list->n;

    json_each (obj, list) {
        const struct json *lines = json_get(obj, "machines");
        n += lines ? lines->n : 0;
    }
    p->releases = allocate(r, n * sizeof *p->releases);
    json_each (obj, list) {
        const struct json *lines = json_get(obj, "machines");
        struct tpm_release shared = {0};
        read_release(r, obj, &shared);
        if (lines && (!lines->n || shared.pcrs.mask & TPM_GRUB_PCRS || shared.n_events ||
                      shared.signature.n))
            expected(r, lines, "one or more machines, and no PCR 8 or 9, events or signature");
        if (r->result < 0 || !p->releases)
            return;
        if (!lines)
            p->releases[p->n_releases++] = shared;
        json_each (line, lines) {
            p->releases[p->n_releases] = shared;
            read_private_line(r, line, &p->releases[p->n_releases++]);
        }
    }
}

static void read_machine(struct reader *r, const struct json *obj, void *ret)
{
    static const struct field fields[] = {{"ek", JSON_STR},
                                          {"role", JSON_STR},
                                          {"comment", JSON_STR, true},
                                          {"volume", JSON_STR, true},
                                          {NULL}};
    const struct json *role = json_get(obj, "role"), *volume = json_get(obj, "volume");
    struct tpm_policy_machine *machine = ret;

    if (!has_fields(r, obj, fields))
        return;
    read_digest(r, json_get(obj, "ek"), machine->ek);
    machine->comment = read_text(r, json_get(obj, "comment"));
    machine->has_volume = volume != NULL;
    if (volume)
        read_digest(r, volume, machine->volume);
    machine->server = slice_eq_str(role->text, "server");
    if (!machine->server && !slice_eq_str(role->text, "worker"))
        expected(r, role, "server or worker");
}

static void read_certificate(struct reader *r, const struct json *value, void *ret)
{
    struct slice *der = ret;

    *der = read_base64(r, value);
    cleanup_x509 X509 *cert = x509_read_der(*der);
    if (!cert)
        expected(r, value, "a certificate");
}

bool tpm_policy_is_image_digest(const char *text)
{
    const size_t at = strlen("sha256:"), digits = (size_t)2 * SHA256_BYTES;

    return (strncmp(text, "sha256:", at) == 0 || strncmp(text, "sha512-", at) == 0) &&
           strspn(text + at, "0123456789abcdef") == digits && !text[at + digits];
}

static void read_image(struct reader *r, const struct json *obj, void *ret)
{
    static const struct field fields[] = {
        {"name", JSON_STR, true}, {"key", JSON_STR, true}, {"digest", JSON_STR, true}, {NULL}};
    struct tpm_policy_image *image = ret;

    if (!has_fields(r, obj, fields))
        return;
    image->name = read_text(r, json_get(obj, "name"));
    image->key = read_base64(r, json_get(obj, "key"));
    image->digest = read_text(r, json_get(obj, "digest"));
    if (image->key.n ? *image->digest || !*image->name : !tpm_policy_is_image_digest(image->digest))
        expected(r, obj, "either a name and a key, or a whole digest in lower case");
}

static void read_change(struct reader *r, const struct json *obj, void *ret)
{
    static const struct field fields[] = {{"from", JSON_STR}, {"to", JSON_STR}, {NULL}};
    struct tpm_policy_change *change = ret;

    if (!has_fields(r, obj, fields))
        return;
    read_digest(r, json_get(obj, "from"), change->from);
    read_digest(r, json_get(obj, "to"), change->to);
}

static void read_firmware(struct reader *r, const struct json *obj, void *ret)
{
    static const struct field fields[] = {
        {"machine", JSON_STR}, {"not_after", JSON_STR}, {"counter", JSON_NUM}, {NULL}};
    struct tpm_policy_firmware *firmware = ret;

    if (!has_fields(r, obj, fields))
        return;
    firmware->machine = read_text(r, json_get(obj, "machine"));
    read_time(r, json_get(obj, "not_after"), &firmware->not_after_s);
    firmware->counter = json_get_i64(obj, "counter", 0);
    if (firmware->counter < 1)
        expected(r, json_get(obj, "counter"), "a whole number from 1");
}

static void read_acknowledgement(struct reader *r, const struct json *obj, void *ret)
{
    static const struct field fields[] = {{"machine", JSON_STR}, {"problem", JSON_STR}, {NULL}};
    struct tpm_policy_acknowledgement *known = ret;

    if (!has_fields(r, obj, fields))
        return;
    known->machine = read_text(r, json_get(obj, "machine"));
    known->problem = read_text(r, json_get(obj, "problem"));
}

static void read_policy(struct reader *r, const struct json *obj, struct tpm_policy *p)
{
    static const struct field fields[] = {{"format", JSON_STR},
                                          {"serial", JSON_NUM},
                                          {"required", JSON_BOOL},
                                          {"ek_cas", JSON_ARR, true},
                                          {"machines", JSON_ARR, true},
                                          {"releases", JSON_ARR},
                                          {"images", JSON_ARR, true},
                                          {"release_keys", JSON_ARR, true},
                                          {"pcr7_changes", JSON_ARR, true},
                                          {"new_firmware", JSON_ARR, true},
                                          {"acknowledged", JSON_ARR, true},
                                          {"signature", JSON_STR, true},
                                          {NULL}};
    const struct json *machines = json_get(obj, "machines");

    if (!slice_eq_str(json_get_str(obj, "format"), TPM_POLICY_FORMAT))
        expected(r, obj, "a policy of the format " TPM_POLICY_FORMAT);
    if (!has_fields(r, obj, fields))
        return;
    p->serial = json_get_i64(obj, "serial", -1);
    if (p->serial < 0 || p->serial == INT64_MAX)
        expected(r, json_get(obj, "serial"), "a whole number from 0");
    p->required = json_get_bool(obj, "required", true);
    p->ek_cas =
        read_list(r, json_get(obj, "ek_cas"), sizeof *p->ek_cas, read_certificate, &p->n_ek_cas);
    p->machines = read_list(r, machines, sizeof *p->machines, read_machine, &p->n_machines);
    read_releases(r, json_get(obj, "releases"), p);
    p->images = read_list(r, json_get(obj, "images"), sizeof *p->images, read_image, &p->n_images);
    p->release_keys = read_list(r, json_get(obj, "release_keys"), sizeof *p->release_keys,
                                read_certificate, &p->n_release_keys);
    p->pcr7_changes = read_list(r, json_get(obj, "pcr7_changes"), sizeof *p->pcr7_changes,
                                read_change, &p->n_pcr7_changes);
    p->new_firmware = read_list(r, json_get(obj, "new_firmware"), sizeof *p->new_firmware,
                                read_firmware, &p->n_new_firmware);
    p->acknowledged = read_list(r, json_get(obj, "acknowledged"), sizeof *p->acknowledged,
                                read_acknowledgement, &p->n_acknowledged);
    p->signature = read_base64(r, json_get(obj, "signature"));
    const struct tpm_policy_machine *m = p->machines;
    for (const struct json *at = machines ? machines->first : NULL; at && r->result == 0;
         at = at->next, m++)
        if (tpm_policy_find_machine(p, m->ek) != m)
            expected(r, at, "each endorsement key only once");
}

int tpm_policy_read_unverified(struct arena *a, struct slice text, struct tpm_policy *ret,
                               struct err *e)
{
    struct reader r = {a, e};
    struct json *obj = NULL;

    *ret = (struct tpm_policy){0};
    if (text.n > TPM_POLICY_MAX)
        return err_say(e, ERR_LIMIT, "a policy has at most %zu bytes", TPM_POLICY_MAX);
    r.result = json_parse_exact(a, utf8_skip_mark(text), &obj, e);
    if (r.result == 0)
        read_policy(&r, obj, ret);
    return r.result;
}
