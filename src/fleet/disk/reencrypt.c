/*
 * Changes the recovery key by rewriting the whole volume with the new key
 * (docs/formats/release.md).
 *
 * cryptsetup's own reencryption is not used, because it obeys the LUKS2 header, which anybody may
 * have written, and because it refuses integrity protection. Here each chunk is read through a
 * mapping with the old key, stored in a journal, and written through a mapping with the new key.
 * The new key authenticates and encrypts the journal, which also holds the old key.
 */
#include "base/clock.h"
#include "crypto/aead.h"
#include "fleet/disk/disk.h"

#define CHUNK_BYTES (4 * DISK_MIB)
/* The journal has two places behind the header's key slot. Records go to them in turn, so a power
 * cut spoils only a record whose chunk has not been touched yet. */
#define JOURNAL_OFFSET(step) ((2 + (step) % 2 * 6) * DISK_MIB)
#define PROGRESS_NS          (10 * NS_PER_S)

/* Step 0 is the request. Step n has the plaintext of the nth chunk, and the step after the last
 * chunk has none. The numbers are big-endian. */
struct record {
    uint8_t step[8], volume_bytes[8];
    struct disk_key old_key;
    uint8_t chunk[CHUNK_BYTES];
};

struct sealed_record {
    uint8_t nonce[AEAD_NONCE_BYTES], bytes[sizeof(struct record) + AEAD_TAG_BYTES];
};

struct journal {
    struct aead *cipher;
    struct record *record;
    struct sealed_record *sealed;
};

static struct journal journal_make(const struct disk_key *new_key)
{
    uint8_t key[SHA256_BYTES];

    disk_key_derive(new_key, "journal", key, sizeof key);
    struct aead *cipher = aead_new(AEAD_AES_256_GCM, slice_of(key, sizeof key));
    assert(cipher);
    explicit_bzero(key, sizeof key);
    return (struct journal){cipher, xcalloc(1, sizeof(struct record)),
                            xcalloc(1, sizeof(struct sealed_record))};
}

static void journal_deinit(struct journal *j)
{
    aead_free(j->cipher);
    explicit_bzero(j->record, sizeof *j->record);
    free(j->record);
    free(j->sealed);
}
#define cleanup_journal __attribute__((cleanup(journal_deinit)))

static int journal_write(struct journal *j, uint64_t step, struct err *e)
{
    put_be64(j->record->step, step);
    crypto_random(j->sealed->nonce, sizeof j->sealed->nonce);
    const int r = aead_seal(j->cipher, j->sealed->nonce, SLICE_EMPTY,
                            slice_of(j->record, sizeof *j->record), j->sealed->bytes);
    if (r < 0)
        return err_set(e, r, "encrypt the journal");
    return disk_write(DISK_DATA, JOURNAL_OFFSET(step), slice_of(j->sealed, sizeof *j->sealed), e);
}

/* Returns -EBADMSG if that place has no record of this journal's key. */
static int journal_read(struct journal *j, uint64_t place, struct err *e)
{
    const int r = disk_read(DISK_DATA, JOURNAL_OFFSET(place), j->sealed, sizeof *j->sealed, e);

    if (r < 0)
        return r;
    return aead_open(j->cipher, j->sealed->nonce, SLICE_EMPTY,
                     slice_of(j->sealed->bytes, sizeof j->sealed->bytes), (uint8_t *)j->record);
}

/* Reads the record with the highest step. Returns ERR_NOT_FOUND if there is none. */
static int journal_read_last(struct journal *j, struct err *e)
{
    uint64_t last = 0;
    bool found = false;

    for (uint64_t place = 0; place < 2; place++) {
        const int r = journal_read(j, place, e);
        if (r == -EBADMSG)
            continue;
        if (r < 0)
            return r;
        found = true;
        last = MAX(last, get_be64(j->record->step));
    }
    return found ? journal_read(j, last, e) : ERR_NOT_FOUND;
}

/* The earlier record is erased first, because alone it would have the last chunk rewritten. */
static int journal_erase(struct journal *j, uint64_t last_step, struct err *e)
{
    const struct slice zeros = slice_of(j->sealed, sizeof *j->sealed);

    memset(j->sealed, 0, sizeof *j->sealed);
    return disk_write(DISK_DATA, JOURNAL_OFFSET(last_step + 1), zeros, e)
               ?: disk_write(DISK_DATA, JOURNAL_OFFSET(last_step), zeros, e);
}

int disk_request_reencryption(const struct disk_key *old_key, const struct disk_key *new_key,
                              struct err *e)
{
    cleanup_journal struct journal j = journal_make(new_key);
    cleanup_close int fd = open(DISK_MAPPED, O_RDONLY | O_CLOEXEC);
    const off_t size = fd < 0 ? -1 : lseek(fd, 0, SEEK_END);

    if (size < 0)
        return err_set(e, -errno, "read " DISK_MAPPED);
    /* The size is recorded so that a forged partition table cannot end the work early. */
    put_be64(j.record->volume_bytes, (uint64_t)size);
    j.record->old_key = *old_key;
    return journal_write(&j, 0, e);
}

int disk_find_reencryption(const struct disk_key *new_key, struct disk_key *ret_old, struct err *e)
{
    cleanup_journal struct journal j = journal_make(new_key);
    const int r = journal_read_last(&j, e);

    *ret_old = j.record->old_key;
    return r;
}

/* Rewrites the volume from the journal's record on, whose chunk may have been written in part. */
static int rewrite(struct journal *j, struct err *e)
{
    const uint64_t size = get_be64(j->record->volume_bytes);
    const uint64_t chunks = (size + CHUNK_BYTES - 1) / CHUNK_BYTES;
    const uint64_t recorded = get_be64(j->record->step);
    uint64_t report_ns = 0;

    for (uint64_t step = recorded ?: 1; step <= chunks; step++) {
        const uint64_t offset = (step - 1) * CHUNK_BYTES;
        const size_t n = MIN(CHUNK_BYTES, size - offset);
        int r = 0;

        if (step > recorded)
            r = disk_read(DISK_MAPPED_OLD, offset, j->record->chunk, n, e)
                    ?: journal_write(j, step, e);
        r = r ?: disk_write(DISK_MAPPED, offset, slice_of(j->record->chunk, n), e);
        if (r < 0)
            return r;
        if (clock_mono_ns(&clock_system) >= report_ns) {
            fprintf(stderr, "%" PRIu64 " of %" PRIu64 " MiB have the new key\n",
                    (offset + n) / DISK_MIB, size / DISK_MIB);
            report_ns = clock_mono_ns(&clock_system) + PROGRESS_NS;
        }
    }
    return journal_write(j, chunks + 1, e);
}

int disk_reencrypt(struct fleet *f, const struct disk_key *new_key, struct err *e)
{
    cleanup_journal struct journal j = journal_make(new_key);
    cleanup_free uint8_t *header = xcalloc(1, DISK_MIB), *marker = xcalloc(1, DISK_MIB);
    bool marked = false;
    int r = journal_read_last(&j, e) ?: disk_is_marked(&marked, e);

    if (r < 0)
        return r;
    const bool begun = marked || get_be64(j.record->step) > 0;
    r = disk_make_rescue_header(f, new_key, header, e);
    /* A block that cannot be read would stop the work halfway, so all are read first. */
    if (r == 0 && !begun)
        r = disk_check_volume(f, &j.record->old_key, e);
    if (r < 0)
        return begun ? r : DISK_NOT_BEGUN;

    memcpy(marker, DISK_MARKER, sizeof DISK_MARKER);
    r = disk_write(DISK_DATA, 0, slice_of(marker, DISK_MIB), e);
    r = r ?: disk_map_both(f, &j.record->old_key, new_key, e);
    r = r ?: rewrite(&j, e) ?: disk_unmap_both(e);
    r = r ?: disk_write(DISK_DATA, 0, slice_of(header, DISK_MIB), e);
    return r ?: journal_erase(&j, get_be64(j.record->step), e);
}
