#include "fleet/trust/secure_boot.h"

#include <openssl/err.h>

#include "crypto/x509/read.h"
#include "tpm/reader.h"

#define EV_EFI_VARIABLE_DRIVER_CONFIG 0x80000001
#define EV_EFI_VARIABLE_AUTHORITY     0x800000e0

#define GUID_BYTES  16
#define GLOBAL_GUID "\x61\xdf\xe4\x8b\xca\x93\xd2\x11\xaa\x0d\x00\xe0\x98\x03\x2b\x8c"
#define GLOBAL_TEXT "8be4df61-93ca-11d2-aa0d-00e098032b8c"
#define IMAGE_GUID  "\xcb\xb2\x19\xd7\x3a\x3d\x96\x45\xa3\xbc\xda\xd0\x0e\x67\x65\x6f"
#define IMAGE_TEXT  "d719b2cb-3d3a-4596-a3bc-dad00e67656f"
#define X509_GUID   SLICE_LIT("\xa1\x59\xc0\xa5\xe4\x94\xa7\x4a\x87\xb5\xab\x15\x5c\x2b\xf0\x72")

/* A UEFI_VARIABLE_DATA begins with a GUID and two lengths of 64 bits. */
#define EVENT_HEAD_BYTES 32
/* An EFI_SIGNATURE_LIST begins with a GUID and three sizes of 32 bits. */
#define LIST_HEAD_BYTES 28

static const struct {
    const char *name, *guid, *guid_text;
} variables[EFI_VARIABLES] = {
    [EFI_KEK] = {"KEK", GLOBAL_GUID, GLOBAL_TEXT},
    [EFI_DB] = {"db", IMAGE_GUID, IMAGE_TEXT},
    [EFI_DBX] = {"dbx", IMAGE_GUID, IMAGE_TEXT},
    [EFI_PK] = {"PK", GLOBAL_GUID, GLOBAL_TEXT},
    [EFI_SECURE_BOOT] = {"SecureBoot", GLOBAL_GUID, GLOBAL_TEXT},
};

const char *secure_boot_file_name(struct arena *a, enum secure_boot_variable variable)
{
    return text_fmt(a, "%s-%s", variables[variable].name, variables[variable].guid_text);
}

static bool is_same(const uint8_t *a, const uint8_t *b)
{
    return memcmp(a, b, SHA256_BYTES) == 0;
}

/* --- events --- */

static size_t head_size(enum secure_boot_variable variable)
{
    return EVENT_HEAD_BYTES + 2 * strlen(variables[variable].name);
}

/* Writes what precedes a value of that size in the variable's event. The name is in UTF-16. */
static void write_head(enum secure_boot_variable variable, size_t value_size, uint8_t *out)
{
    const char *name = variables[variable].name;

    memset(out, 0, head_size(variable));
    memcpy(out, variables[variable].guid, GUID_BYTES);
    put_le64(out + GUID_BYTES, strlen(name));
    put_le64(out + GUID_BYTES + 8, value_size);
    for (size_t i = 0; name[i]; i++)
        out[EVENT_HEAD_BYTES + 2 * i] = (uint8_t)name[i];
}

static void hash_event(struct arena *a, enum secure_boot_variable variable, struct slice value,
                       uint8_t out[SHA256_BYTES])
{
    const size_t n = head_size(variable);
    uint8_t *data = arena_alloc(a, n + value.n);

    assert(data);
    write_head(variable, value.n, data);
    if (value.n)
        memcpy(data + n, value.p, value.n);
    sha256(slice_of(data, n + value.n), out);
}

/* Fills ret if the event has measured that variable. */
static void match_event(const struct tpm_event *event, size_t index,
                        enum secure_boot_variable variable, struct secure_boot_event *ret)
{
    uint8_t head[EVENT_HEAD_BYTES + 2 * sizeof "SecureBoot"], digest[SHA256_BYTES];
    const size_t n = head_size(variable);

    if (event->data.n < n || event->data.n - n > SECURE_BOOT_VARIABLE_MAX)
        return;
    write_head(variable, event->data.n - n, head);
    if (!slice_starts(event->data, slice_of(head, n)))
        return;
    sha256(event->data, digest);
    if (is_same(digest, event->digests[TPM_BANK_SHA256].p))
        *ret = (struct secure_boot_event){true, index, slice_skip(event->data, n)};
}

static bool has_signature(struct slice lists, struct slice type, struct slice wanted);

static void note_authority(struct secure_boot *boot, const struct tpm_event *event, size_t index)
{
    struct secure_boot_event found = {0};

    match_event(event, index, EFI_DB, &found);
    if (!found.found)
        return;
    /* The drivers of cards are verified before the boot program, so the last event counts. */
    if (has_signature(boot->variables[EFI_DB].value, SLICE_EMPTY, boot->authority.value))
        boot->drivers[boot->n_drivers++] = boot->authority.value;
    boot->authority = found;
}

static void note_variable(struct secure_boot *boot, const struct tpm_event *event, size_t index,
                          enum secure_boot_variable variable)
{
    struct secure_boot_event *known = &boot->variables[variable], found = {0};

    match_event(event, index, variable, &found);
    if (found.found && !known->found)
        *known = found;
    if (!found.found || slice_eq(found.value, known->value))
        return;
    boot->is_rewrite[index] = true;
    known->value = found.value;
    memcpy(boot->digests[known->index], boot->digests[index], SHA256_BYTES);
}

static bool extends_pcr(const struct tpm_event *event)
{
    return event->pcr == PCR_SECURE_BOOT && event->digests[TPM_BANK_SHA256].n == SHA256_BYTES;
}

int secure_boot_read(const struct tpm_eventlog *log, const uint8_t pcr[SHA256_BYTES],
                     struct secure_boot *ret, struct err *e)
{
    *ret = (struct secure_boot){0};
    for (const struct tpm_event *event = log->first; event; event = event->next) {
        if (!extends_pcr(event))
            continue;
        if (ret->n_events == SECURE_BOOT_EVENTS_MAX)
            return err_say(e, ERR_NOT_FOUND, "PCR 7 has more than %d events",
                           SECURE_BOOT_EVENTS_MAX);
        const size_t index = ret->n_events++;
        memcpy(ret->digests[index], event->digests[TPM_BANK_SHA256].p, SHA256_BYTES);
        tpm_pcr_extend(ret->pcr, ret->digests[index]);
        if (event->type == EV_EFI_VARIABLE_AUTHORITY)
            note_authority(ret, event, index);
        if (event->type != EV_EFI_VARIABLE_DRIVER_CONFIG)
            continue;
        for (enum secure_boot_variable v = 0; v < EFI_VARIABLES; v++)
            note_variable(ret, event, index, v);
    }
    if (!ret->n_events || !is_same(ret->pcr, pcr))
        return err_say(e, ERR_NOT_FOUND, "the event log does not give the TPM's PCR 7");
    return 0;
}

struct json *secure_boot_log_json(struct arena *a, const struct tpm_eventlog *log)
{
    struct json *events = json_arr(a);

    for (const struct tpm_event *event = log->first; event; event = event->next) {
        if (!extends_pcr(event))
            continue;
        struct json *obj = text_object(a, "sha256", text_hex(a, event->digests[TPM_BANK_SHA256]),
                                       "data", text_base64(a, event->data), NULL);
        json_set_cstr(obj, "type", json_i64(a, event->type));
        json_add(events, obj);
    }
    return events;
}

struct tpm_eventlog secure_boot_log_read(struct arena *a, const struct json *events)
{
    struct tpm_eventlog log = {0};
    struct tpm_event **end = &log.first;
    size_t n = 0;

    json_each (obj, events) {
        if (n++ > SECURE_BOOT_EVENTS_MAX)
            break;
        const struct tpm_event event = {PCR_SECURE_BOOT, (uint32_t)json_get_i64(obj, "type", 0),
                                        .digests[TPM_BANK_SHA256] =
                                            text_member_bytes(a, obj, "sha256"),
                                        .data = text_member_base64(a, obj, "data")};
        *end = arena_dup(a, &event, sizeof event);
        assert(*end);
        end = &(*end)->next;
    }
    return log;
}

/* --- signature lists (UEFI 2.10, 32.4.1) --- */

struct list {
    struct slice type;
    struct slice head;       /* All that precedes the signatures. */
    struct slice signatures; /* Each is the GUID of its owner, and then a certificate or a hash. */
    size_t signature_size;
};

/* Takes the first list from the bytes. Returns false at their end, and at a damaged list. */
static bool take_list(struct slice *rest, struct list *ret)
{
    struct tpm_reader r = {*rest};

    ret->type = tpm_take(&r, GUID_BYTES);
    const uint64_t size = tpm_take_le(&r, 4);
    const uint64_t header_size = tpm_take_le(&r, 4);
    ret->signature_size = tpm_take_le(&r, 4);
    tpm_take(&r, header_size);
    ret->signatures = tpm_take(&r, size - LIST_HEAD_BYTES - header_size);
    if (r.failed || ret->signature_size <= GUID_BYTES || ret->signatures.n % ret->signature_size)
        return false;
    ret->head = slice_of(rest->p, LIST_HEAD_BYTES + header_size);
    *rest = r.rest;
    return true;
}

static bool take_signature(struct list *list, struct slice *ret)
{
    if (!list->signatures.n)
        return false;
    *ret = slice_of(list->signatures.p, list->signature_size);
    list->signatures = slice_skip(list->signatures, list->signature_size);
    return true;
}

/* With a type of SLICE_EMPTY, lists of all types are searched. */
static bool has_signature(struct slice lists, struct slice type, struct slice wanted)
{
    struct slice signature;

    for (struct list list; take_list(&lists, &list);)
        while (slice_starts(list.type, type) && take_signature(&list, &signature))
            if (slice_eq(signature, wanted))
                return true;
    return false;
}

int secure_boot_read_update(struct slice file, struct slice *ret, struct err *e)
{
    /* An EFI_VARIABLE_AUTHENTICATION_2 has a time, and then a WIN_CERTIFICATE that begins with its
     * own size, its revision and its type. */
    const size_t time_size = 16;
    const uint32_t revision_and_type = 0x0ef10200;
    const struct slice attributes = SLICE_LIT("\x27\0\0\0");
    struct tpm_reader signed_update = {file};
    struct list list;

    tpm_take(&signed_update, time_size);
    const uint64_t certificate_size = tpm_take_le(&signed_update, 4);
    const bool is_signed = tpm_take_le(&signed_update, 4) == revision_and_type;
    struct tpm_reader r = {file};
    if (is_signed)
        tpm_take(&r, time_size + certificate_size);
    else if (slice_starts(file, attributes))
        tpm_take(&r, attributes.n);
    *ret = r.rest;
    while (take_list(&r.rest, &list))
        continue;
    if (r.failed || r.rest.n || !ret->n || ret->n > SECURE_BOOT_VARIABLE_MAX)
        return err_say(e, ERR_MALFORMED,
                       "expected EFI signature lists, as in a file .esl or .auth; "
                       "cert-to-efi-sig-list makes one of a certificate");
    return 0;
}

struct slice secure_boot_append(struct arena *a, struct slice variable, struct slice update)
{
    uint8_t *result = arena_alloc(a, variable.n + update.n + 1), *end = result;
    struct slice signature;

    assert(result);
    if (variable.n)
        end = mempcpy(end, variable.p, variable.n);
    for (struct list list; take_list(&update, &list);) {
        uint8_t *start = end;
        end = mempcpy(end, list.head.p, list.head.n);
        while (take_signature(&list, &signature))
            if (!has_signature(variable, list.type, signature))
                end = mempcpy(end, signature.p, signature.n);
        put_le32(start + GUID_BYTES, (uint32_t)(end - start));
        if (end == start + list.head.n)
            end = start;
    }
    return slice_of(result, (size_t)(end - result));
}

static bool vouches_for(struct slice signature, struct slice certificate)
{
    const struct slice der = slice_skip(signature, GUID_BYTES);

    if (slice_eq(der, certificate))
        return true;
    cleanup_x509 X509 *issuer = x509_read_der(der), *subject = x509_read_der(certificate);
    if (!issuer || !subject)
        return false;
    /* The firmware's OpenSSL accepts a self-signed certificate only if db has that very one, and
     * not an earlier one for the same key. */
    if (X509_self_signed(subject, 1) == 1)
        return false;
    const bool has_name =
        X509_NAME_cmp(X509_get_subject_name(issuer), X509_get_issuer_name(subject)) == 0;
    const bool has_issued = has_name && X509_verify(subject, X509_get0_pubkey(issuer)) == 1;
    ERR_clear_error();
    return has_issued;
}

/* Returns the first signature that is the certificate or its issuer, or an empty slice. */
static struct slice find_authority(struct slice lists, struct slice certificate)
{
    struct slice signature;

    for (struct list list; take_list(&lists, &list);)
        while (slice_eq(list.type, X509_GUID) && take_signature(&list, &signature))
            if (vouches_for(signature, certificate))
                return signature;
    return SLICE_EMPTY;
}

/* --- the next boot --- */

static void set_event(struct arena *a, struct secure_boot *boot, struct secure_boot_event *event,
                      enum secure_boot_variable variable, struct slice value)
{
    assert(event->found && event->index < boot->n_events);
    event->value = value;
    hash_event(a, variable, value, boot->digests[event->index]);
    memset(boot->pcr, 0, sizeof boot->pcr);
    for (size_t i = 0; i < boot->n_events; i++)
        if (!boot->is_rewrite[i])
            tpm_pcr_extend(boot->pcr, boot->digests[i]);
}

int secure_boot_set(struct arena *a, struct secure_boot *boot, enum secure_boot_variable variable,
                    struct slice value, struct err *e)
{
    if (!boot->variables[variable].found)
        return err_say(e, ERR_CONFIG, "the firmware has not measured %s as the standard says",
                       variables[variable].name);
    set_event(a, boot, &boot->variables[variable], variable, value);
    return 0;
}

/* A driver that the firmware refuses has no event, and its card may be the one with the disk. */
static int verify_drivers(const struct secure_boot *boot, struct err *e)
{
    const struct slice db = boot->variables[EFI_DB].value, dbx = boot->variables[EFI_DBX].value;

    for (size_t i = 0; i < boot->n_drivers; i++) {
        const struct slice entry = boot->drivers[i];
        if (!has_signature(db, SLICE_EMPTY, entry))
            return err_say(e, ERR_CONFIG,
                           "the firmware's db lacks the entry that has verified a card's driver");
        if (find_authority(dbx, slice_skip(entry, GUID_BYTES)).n)
            return err_say(e, ERR_CONFIG,
                           "the firmware's dbx revokes the certificate of a card's driver");
    }
    return 0;
}

int secure_boot_verify(struct arena *a, struct secure_boot *boot, struct slice certificate,
                       struct err *e)
{
    const struct slice db = boot->variables[EFI_DB].value, dbx = boot->variables[EFI_DBX].value;
    struct slice authority = boot->authority.value;

    /* Without Secure Boot the firmware verifies nothing. */
    if (!boot->authority.found || !boot->variables[EFI_DB].found || authority.n <= GUID_BYTES)
        return 0;
    const bool stays = !certificate.n && has_signature(db, SLICE_EMPTY, authority);
    if (!certificate.n)
        certificate = slice_skip(authority, GUID_BYTES);
    if (!stays)
        authority = find_authority(db, certificate);
    if (!authority.n)
        return err_say(e, ERR_CONFIG, "the firmware's db lacks the certificate of the release");
    if (find_authority(dbx, certificate).n)
        return err_say(e, ERR_CONFIG, "the firmware's dbx revokes the certificate of the release");
    set_event(a, boot, &boot->authority, EFI_DB, authority);
    return verify_drivers(boot, e);
}

bool secure_boot_authority_digest(struct arena *a, struct slice lists, struct slice certificate,
                                  uint8_t out[SHA256_BYTES])
{
    const struct slice authority = find_authority(lists, certificate);

    hash_event(a, EFI_DB, authority, out);
    return authority.n > 0;
}

int secure_boot_plan(struct arena *a, const struct secure_boot *present,
                     const struct secure_boot_updates *updates,
                     struct secure_boot ret[SECURE_BOOT_STEPS], struct err *e)
{
    int r = 0;

    for (unsigned written = 0; written < SECURE_BOOT_STEPS; written++)
        ret[written] = *present;
    for (enum secure_boot_variable v = 0; v < EFI_UPDATABLE; v++) {
        struct slice value = updates->lists[v];
        if (!value.n)
            continue;
        if (!updates->replace)
            value = secure_boot_append(a, present->variables[v].value, value);
        for (unsigned written = 0; r == 0 && written < SECURE_BOOT_STEPS; written++)
            if (written >> v & 1)
                r = secure_boot_set(a, &ret[written], v, value, e);
    }
    for (unsigned written = 1; r == 0 && written < SECURE_BOOT_STEPS; written++)
        r = secure_boot_verify(a, &ret[written], SLICE_EMPTY, e);
    return r;
}

/* --- a policy's pcr7_changes --- */

static bool has_value(const uint8_t *const *values, const uint8_t *wanted)
{
    for (; *values; values++)
        if (is_same(*values, wanted))
            return true;
    return false;
}

const uint8_t **secure_boot_follow(struct arena *a, const struct tpm_policy *p, const uint8_t *from)
{
    const size_t size = (p->n_pcr7_changes + 2) * sizeof(const uint8_t *);
    const uint8_t **values = arena_alloc(a, size);
    size_t n = 0;

    assert(values);
    memset(values, 0, size);
    values[n++] = from;
    for (size_t i = 0; i < n; i++)
        for (size_t k = 0; k < p->n_pcr7_changes; k++) {
            const struct tpm_policy_change *change = &p->pcr7_changes[k];
            if (is_same(change->from, values[i]) && !has_value(values, change->to))
                values[n++] = change->to;
        }
    return values;
}

bool secure_boot_has_change(const struct tpm_policy *p, const uint8_t *from, const uint8_t *to)
{
    for (size_t i = 0; i < p->n_pcr7_changes; i++)
        if (is_same(p->pcr7_changes[i].from, from) && is_same(p->pcr7_changes[i].to, to))
            return true;
    return false;
}

bool secure_boot_add_change(struct arena *a, struct tpm_policy *p, const uint8_t *from,
                            const uint8_t *to)
{
    if (is_same(from, to) || secure_boot_has_change(p, from, to))
        return false;
    struct tpm_policy_change *all = arena_alloc(a, (p->n_pcr7_changes + 1) * sizeof *all);
    size_t n = 0;

    assert(all);
    for (size_t i = 0; i < p->n_pcr7_changes; i++) {
        const struct tpm_policy_change *old = &p->pcr7_changes[i];
        const bool leads_back =
            is_same(old->from, to) && has_value(secure_boot_follow(a, p, old->to), from);
        if (!leads_back)
            all[n++] = *old;
    }
    memcpy(all[n].from, from, SHA256_BYTES);
    memcpy(all[n].to, to, SHA256_BYTES);
    p->pcr7_changes = all;
    p->n_pcr7_changes = n + 1;
    return true;
}

size_t secure_boot_add_plan(struct arena *a, struct tpm_policy *p,
                            const struct secure_boot plan[SECURE_BOOT_STEPS])
{
    size_t added = 0;

    for (unsigned written = 0; written < SECURE_BOOT_STEPS; written++)
        for (enum secure_boot_variable v = 0; v < EFI_UPDATABLE; v++)
            added += secure_boot_add_change(a, p, plan[written].pcr, plan[written | 1U << v].pcr);
    return added;
}
