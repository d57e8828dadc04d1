#include "auditlog/chain.h"

#include <inttypes.h>

#include "base/hex.h"

#define HEX_BYTES (2 * SHA256_BYTES)

static const char chain_open[] = ",\"chain\":{\"seq\":";
static const char prev_open[] = ",\"prev\":\"";
static const char mac_open[] = "\",\"mac\":\"";
static const char hash_open[] = "\",\"hash\":\"";
static const char chain_end[] = "\"}}";

static int append_hex(struct buf *line, const uint8_t hash[SHA256_BYTES])
{
    char text[HEX_BYTES];

    hex_encode(hash, SHA256_BYTES, text);
    return buf_append(line, text, sizeof text);
}

/* Both sums leave out the quote that ends the member before: it belongs to the opening text. */
static int append_mac(struct buf *line, struct slice key)
{
    uint8_t mac[SHA256_BYTES];

    hmac_sha256(key, buf_slice(line), mac);
    int r = buf_append_str(line, mac_open);
    return r < 0 ? r : append_hex(line, mac);
}

int chain_append(struct buf *line, struct slice key, const struct chain_head *head,
                 struct chain_head *ret_next)
{
    assert(line->n && line->p[line->n - 1] == '}');
    assert(key.n == CHAIN_KEY_BYTES);
    size_t whole = line->n--;
    int r = buf_printf(line, "%s%" PRIu64 "%s", chain_open, head->seq + 1, prev_open);
    if (r == 0)
        r = append_hex(line, head->hash);
    if (r == 0)
        r = append_mac(line, key);
    if (r == 0) {
        ret_next->seq = head->seq + 1;
        sha256(buf_slice(line), ret_next->hash);
        r = buf_append_str(line, hash_open);
    }
    if (r == 0)
        r = append_hex(line, ret_next->hash);
    if (r == 0)
        r = buf_append_str(line, chain_end);
    if (r < 0) {
        line->n = whole;
        line->p[whole - 1] = '}';
    }
    return r;
}

/* A line taken apart, from its end. */
struct chained {
    uint64_t seq;
    uint8_t prev[SHA256_BYTES], mac[SHA256_BYTES], hash[SHA256_BYTES];
    struct slice under_mac, under_hash;
};

/* Takes text off the end of s. */
static bool take_end(struct slice *s, const char *text)
{
    size_t n = strlen(text);

    if (s->n < n || memcmp(s->p + s->n - n, text, n) != 0)
        return false;
    s->n -= n;
    return true;
}

/* Only lower case: a digit written another way would be a change that no sum shows. */
static bool take_hash(struct slice *s, uint8_t ret[SHA256_BYTES])
{
    char again[HEX_BYTES];

    if (s->n < HEX_BYTES)
        return false;
    struct slice text = slice_of(s->p + s->n - HEX_BYTES, HEX_BYTES);
    if (hex_decode(text, ret) < 0)
        return false;
    hex_encode(ret, SHA256_BYTES, again);
    s->n -= HEX_BYTES;
    return memcmp(again, text.p, HEX_BYTES) == 0;
}

static bool take_seq(struct slice *s, uint64_t *ret)
{
    uint64_t v = 0;
    uint64_t unit = 1;
    size_t digits = 0;

    while (s->n && s->p[s->n - 1] >= '0' && s->p[s->n - 1] <= '9') {
        /* 19 digits always fit; no log gets that long. */
        if (++digits > 19)
            return false;
        v += unit * (uint64_t)(s->p[--s->n] - '0');
        unit *= 10;
    }
    *ret = v;
    return digits && v;
}

static bool take_apart(struct slice line, struct chained *ret)
{
    struct slice s = line;

    if (!take_end(&s, chain_end) || !take_hash(&s, ret->hash) || !take_end(&s, hash_open))
        return false;
    ret->under_hash = s;
    if (!take_hash(&s, ret->mac) || !take_end(&s, mac_open))
        return false;
    ret->under_mac = s;
    return take_hash(&s, ret->prev) && take_end(&s, prev_open) && take_seq(&s, &ret->seq) &&
           take_end(&s, chain_open);
}

static bool hash_good(const struct chained *c)
{
    uint8_t sum[SHA256_BYTES];

    sha256(c->under_hash, sum);
    return memcmp(sum, c->hash, sizeof sum) == 0;
}

static bool mac_good(const struct chained *c, struct slice key)
{
    uint8_t sum[SHA256_BYTES];

    if (key.n == 0)
        return true;
    hmac_sha256(key, c->under_mac, sum);
    return crypto_equal(slice_of(sum, sizeof sum), slice_of(c->mac, sizeof c->mac));
}

static void head_of(const struct chained *c, struct chain_head *ret)
{
    ret->seq = c->seq;
    memcpy(ret->hash, c->hash, sizeof ret->hash);
}

int chain_line_head(struct slice line, struct chain_head *ret)
{
    struct chained c;

    if (!take_apart(line, &c))
        return -EINVAL;
    head_of(&c, ret);
    return 0;
}

bool chain_line_good(struct slice line, struct slice key)
{
    struct chained c;

    return take_apart(line, &c) && hash_good(&c) && mac_good(&c, key);
}

static void fault(struct chain_report *r, enum chain_fault_kind kind, uint64_t seq)
{
    if (r->nfaults < CHAIN_FAULTS_KEPT)
        r->faults[r->nfaults] = (struct chain_fault){
            .kind = kind,
            .line = r->lines,
            .seq = seq,
            .expected = r->chained ? r->head.seq + 1 : 0,
        };
    r->nfaults++;
}

/* How a line stands to the one before it. */
static void check_place(struct chain_report *r, const struct chained *c)
{
    static const uint8_t zeros[SHA256_BYTES];

    if (r->chained == 0) {
        r->first_seq = c->seq;
        if (c->seq == 1 && memcmp(c->prev, zeros, sizeof zeros) != 0)
            fault(r, CHAIN_REPLACED, c->seq);
    } else if (c->seq > r->head.seq + 1) {
        fault(r, CHAIN_MISSING, c->seq);
    } else if (c->seq <= r->head.seq) {
        fault(r, CHAIN_MOVED, c->seq);
    } else if (memcmp(c->prev, r->head.hash, sizeof c->prev) != 0) {
        fault(r, CHAIN_REPLACED, c->seq);
    }
}

static void check_line(struct chain_report *r, struct slice line, struct slice key)
{
    struct chained c;

    r->lines++;
    if (!take_apart(line, &c)) {
        if (r->chained)
            fault(r, CHAIN_UNCHAINED, 0);
        else
            r->unchained++;
        return;
    }
    if (!hash_good(&c))
        fault(r, CHAIN_CHANGED, c.seq);
    else if (!mac_good(&c, key))
        fault(r, CHAIN_FORGED, c.seq);
    check_place(r, &c);
    head_of(&c, &r->head);
    r->chained++;
}

/* What lies between two newlines, however the blocks fall. */
struct line_reader {
    struct buf line;
    bool too_long;
};

static void feed(struct line_reader *l, struct slice part)
{
    if (!l->too_long && buf_append_slice(&l->line, part) < 0)
        l->too_long = true;
}

static void end_line(struct line_reader *l, struct chain_report *r, struct slice key)
{
    if (l->too_long) {
        r->lines++;
        fault(r, CHAIN_TOO_LONG, 0);
    } else {
        check_line(r, buf_slice(&l->line), key);
    }
    buf_shrink(&l->line, 1024 * 1024);
    l->too_long = false;
}

static void feed_block(struct line_reader *l, struct slice block, struct chain_report *r,
                       struct slice key)
{
    while (block.n && (!r->last_seq || r->head.seq != r->last_seq)) {
        const uint8_t *end = memchr(block.p, '\n', block.n);
        size_t n = end ? (size_t)(end - block.p) : block.n;
        feed(l, slice_of(block.p, n));
        if (end)
            end_line(l, r, key);
        block = slice_skip(block, end ? n + 1 : n);
    }
}

static void end_file(struct line_reader *l, struct chain_report *r)
{
    if (l->line.n == 0 && !l->too_long)
        return;
    r->lines++;
    fault(r, CHAIN_CUT, 0);
}

int audit_chain_verify(FILE *f, struct slice key, struct chain_report *ret, struct err *e)
{
    struct line_reader l = {0};
    uint64_t faults = ret->nfaults;
    uint8_t block[64 * 1024];
    size_t n;

    assert(key.n == 0 || key.n == CHAIN_KEY_BYTES);
    ret->lines = 0;
    buf_init(&l.line, CHAIN_LINE_MAX);
    while ((n = fread(block, 1, sizeof block, f)) > 0)
        feed_block(&l, slice_of(block, n), ret, key);
    int r = ferror(f) ? err_set(e, errno ? -errno : -EIO, "read the audit log") : 0;
    if (r == 0)
        end_file(&l, ret);
    buf_deinit(&l.line);
    return r < 0 ? r : ret->nfaults > faults;
}

char *chain_fault_text(const struct chain_fault *f, char *out, size_t size)
{
    switch (f->kind) {
    case CHAIN_CHANGED:
        snprintf(out, size, "line %" PRIu64 " (entry %" PRIu64 ") was changed", f->line, f->seq);
        break;
    case CHAIN_FORGED:
        snprintf(out, size,
                 "line %" PRIu64 " (entry %" PRIu64 ") was not written by this device: its mac was"
                 " made without the chain key",
                 f->line, f->seq);
        break;
    case CHAIN_MISSING:
        if (f->seq - f->expected == 1)
            snprintf(out, size, "entry %" PRIu64 " is missing before line %" PRIu64, f->expected,
                     f->line);
        else
            snprintf(out, size,
                     "entries %" PRIu64 " to %" PRIu64 " are missing before line %" PRIu64,
                     f->expected, f->seq - 1, f->line);
        break;
    case CHAIN_MOVED:
        snprintf(out, size,
                 "line %" PRIu64 " (entry %" PRIu64 ") is out of place: entry %" PRIu64
                 " was expected",
                 f->line, f->seq, f->expected);
        break;
    case CHAIN_REPLACED:
        snprintf(out, size,
                 "line %" PRIu64 " (entry %" PRIu64
                 ") does not continue what stands before it: that was replaced",
                 f->line, f->seq);
        break;
    case CHAIN_UNCHAINED:
        snprintf(out, size, "line %" PRIu64 " is no entry of the chain: put in, or damaged",
                 f->line);
        break;
    case CHAIN_TOO_LONG:
        snprintf(out, size, "line %" PRIu64 " is longer than any entry", f->line);
        break;
    case CHAIN_CUT:
        snprintf(out, size, "line %" PRIu64 " has no end: the file was cut", f->line);
        break;
    }
    return out;
}
