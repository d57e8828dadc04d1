#include "fleet/trust/ledger.h"

#include "auditlog/entry.h"
#include "crypto/digest.h"
#include "fleet/core/fleet_limits.h"

#define HEX_DIGITS "0123456789abcdef"
/* The number of digits in each part of an ID or of a policy's file name. */
#define PART_DIGITS 12

const char *const log_kind_names[] = {"rkt", "vault"};
static const char *const start_names[] = {"rkt_start", "vault_start"};
static const char *const end_names[] = {"rkt_end", "vault_end"};

void log_extent_write(struct arena *a, const struct log_extent *extent, struct json *obj)
{
    for (enum copy_kind k = 0; k < LOG_KINDS; k++) {
        json_set_cstr(obj, start_names[k], json_i64(a, (int64_t)extent->start[k]));
        json_set_cstr(obj, end_names[k], json_i64(a, (int64_t)extent->end[k]));
    }
}

struct log_extent log_extent_read(const struct json *obj)
{
    struct log_extent extent;

    for (enum copy_kind k = 0; k < LOG_KINDS; k++) {
        extent.start[k] = (uint64_t)json_get_i64(obj, start_names[k], 0);
        extent.end[k] = (uint64_t)json_get_i64(obj, end_names[k], 0);
    }
    return extent;
}

bool log_extent_is_longer(const struct log_extent *a, const struct log_extent *b)
{
    return a->end[LOG_OF_RKT] > b->end[LOG_OF_RKT] || a->end[LOG_OF_VAULT] > b->end[LOG_OF_VAULT];
}

bool log_extent_raise(struct log_extent *to, const struct log_extent *from)
{
    const struct log_extent before = *to;

    for (enum copy_kind k = 0; k < LOG_KINDS; k++) {
        to->start[k] = MAX(to->start[k], from->start[k]);
        to->end[k] = MAX(to->end[k], from->end[k]);
    }
    return memcmp(&before, to, sizeof before) != 0;
}

/* Whether the text begins with a dot and PART_DIGITS hexadecimal digits. */
static bool is_part(const char *text)
{
    return text[0] == '.' && strspn(text + 1, HEX_DIGITS) == PART_DIGITS;
}

static bool is_last_part(const char *text, const char *end)
{
    return is_part(text) && strcmp(text + 1 + PART_DIGITS, end) == 0;
}

bool ledger_is_id(const char *text)
{
    const size_t n = strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-");

    return n > 0 && n <= MACHINE_NAME_MAX && is_last_part(text + n, "");
}

bool ledger_is_policy_name(const char *text)
{
    const size_t n = strspn(text, "0123456789");

    if (n < PART_DIGITS || n > strlen("9223372036854775807") || !is_part(text + n))
        return false;
    const char *after_key = text + n + 1 + PART_DIGITS;
    return strcmp(after_key, ".json") == 0 || is_last_part(after_key, ".json");
}

void ledger_init(struct ledger *l, struct arena *a)
{
    /* The seed need not be secret, because each ID ends with a hash. */
    static const uint64_t seed[2] = {0};

    *l = (struct ledger){a, .text.max = LEDGER_MAX, .hashes.max = LEDGER_MAX, .fleet = "",
                         .policies = json_obj(a)};
    map_init(&l->by_id, seed);
}

void ledger_deinit(struct ledger *l)
{
    buf_deinit(&l->text);
    buf_deinit(&l->hashes);
    map_deinit(&l->by_id);
}

struct ledger_log *ledger_find(const struct ledger *l, const char *id)
{
    return map_get(&l->by_id, slice_str(id));
}

const char *ledger_id(const struct ledger *l, struct arena *a, const char *name, const char *key,
                      const char *ek)
{
    const char *seed = text_fmt(a, "%s %s", key, ek ?: "");

    for (;;) {
        seed = text_sha256(a, seed);
        const char *id = text_fmt(a, "%s.%.*s", name, PART_DIGITS, seed);
        const struct ledger_log *log = ledger_find(l, id);
        if (!log || !log->ended_seq)
            return id;
    }
}

const char *ledger_hash(const struct ledger *l, int64_t seq)
{
    if (seq < 1 || seq > l->n)
        return "";
    return text_hex(l->a, slice_of(l->hashes.p + (size_t)(seq - 1) * SHA256_BYTES, SHA256_BYTES));
}

struct slice ledger_next_line(const struct ledger *l, struct json *entry, int64_t time_s)
{
    json_set_cstr(entry, "time_s", json_i64(l->a, time_s));
    json_set_cstr(entry, "seq", json_i64(l->a, l->n + 1));
    json_set_cstr(entry, "prev", json_cstr(l->a, ledger_hash(l, l->n)));
    return slice_str(text_fmt(l->a, "%s\n", text_copy(l->a, json_text(l->a, entry))));
}

static bool take_join(struct ledger *l, const struct json *entry)
{
    const char *id = text_member(l->a, entry, "machine");

    if (!ledger_is_id(id) || ledger_find(l, id))
        return false;
    struct ledger_log *log = arena_alloc(l->a, sizeof *log);
    assert(log);
    *log = (struct ledger_log){id,
                               .is_server = slice_eq_str(json_get_str(entry, "role"), "server"),
                               .joined_s = json_get_i64(entry, "time_s", 0),
                               .joined_seq = l->n + 1,
                               .key = "",
                               .refusal = ""};
    map_put(&l->by_id, slice_str(id), log);
    *(l->last ? &l->last->next : &l->first) = log;
    l->last = log;
    return true;
}

static bool take_policy(struct ledger *l, const struct json *entry)
{
    const char *name = text_member(l->a, entry, "file");

    if (!ledger_is_policy_name(name))
        return false;
    json_set_cstr(l->policies, name, json_clone(l->a, entry));
    return true;
}

/* Takes an entry about a log that has joined. A log's key, refusal and end are set only once. */
static bool take_news(struct ledger *l, struct slice kind, const struct json *entry)
{
    struct ledger_log *log = ledger_find(l, text_member(l->a, entry, "machine"));
    const struct log_extent extent = log_extent_read(entry);

    if (!log)
        return false;
    if (slice_eq_str(kind, "key") && !*log->key)
        log->key = text_member(l->a, entry, "key");
    if (slice_eq_str(kind, "refusal") && !*log->refusal)
        log->refusal = text_member(l->a, entry, "reason");
    if (slice_eq_str(kind, "unlogged"))
        log->unlogged_ns = MAX(log->unlogged_ns, (uint64_t)json_get_i64(entry, "unlogged_ns", 0));
    if (slice_eq_str(kind, "checkpoint"))
        (void)log_extent_raise(&log->extent, &extent);
    if (slice_eq_str(kind, "removal") && !log->ended_seq) {
        log->ended_s = json_get_i64(entry, "time_s", 0);
        log->ended_seq = l->n + 1;
        log->extent = extent;
    }
    return true;
}

/* Returns false for an entry that is not valid here. A kind of a later release is passed over. */
static bool take_entry(struct ledger *l, const struct json *entry)
{
    const struct slice kind = json_get_str(entry, "kind");

    if (l->n == 0) {
        l->fleet = slice_eq_str(kind, "fleet") ? text_member(l->a, entry, "id") : "";
        return *l->fleet;
    }
    if (slice_eq_str(kind, "policy"))
        return take_policy(l, entry);
    if (slice_eq_str(kind, "join"))
        return take_join(l, entry);
    return !json_get(entry, "machine") || take_news(l, kind, entry);
}

static int take_line(struct ledger *l, struct arena *scratch, struct slice line, struct err *e)
{
    uint8_t hash[SHA256_BYTES];
    struct json *entry = NULL;

    if (buf_reserve(&l->text, line.n) < 0 || buf_reserve(&l->hashes, sizeof hash) < 0)
        return err_say(e, ERR_LIMIT, "the ledger has reached its limit of %zu bytes", LEDGER_MAX);
    arena_reset(scratch);
    const bool is_line = line.n <= LEDGER_LINE_MAX && line.p[line.n - 1] == '\n';
    const bool continues = is_line && json_parse_object(scratch, line, &entry, NULL) == 0 &&
                           json_get_i64(entry, "seq", 0) == l->n + 1 &&
                           slice_eq_str(json_get_str(entry, "prev"), ledger_hash(l, l->n));
    if (!continues || !take_entry(l, entry))
        return err_say(e, ERR_NOT_TRUSTED,
                       "entry %" PRId64 " of the ledger is damaged, or does not continue it",
                       l->n + 1);
    sha256(line, hash);
    l->n++;
    return buf_append_slice(&l->text, line) ?: buf_append(&l->hashes, hash, sizeof hash);
}

int ledger_read(struct ledger *l, struct slice text, int64_t last_seq, struct err *e)
{
    __attribute__((cleanup(arena_deinit))) struct arena scratch;
    int r = 0;

    arena_init(&scratch, RUNLOG_ARENA_MAX);
    while (r == 0 && text.n && l->n < last_seq)
        r = take_line(l, &scratch, runlog_take_line(&text), e);
    return r;
}
