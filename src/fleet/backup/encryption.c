#include "fleet/backup/encryption.h"

#include "base/file.h"
#include "crypto/aead.h"
#include "crypto/digest.h"

#define MAGIC       "stead-backup-enc"
#define VERSION     1
#define CHUNK_BYTES ((size_t)64 * 1024)

struct header {
    char magic[sizeof MAGIC - 1];
    uint8_t version;
    uint8_t salt[32];
    uint8_t key_check[16]; /* It tells a wrong key from a damaged chunk. */
};
static_assert(sizeof(struct header) == 65, "the header is stored as it is");

struct encryption {
    int fd;
    struct aead *aead;
    uint64_t chunks; /* The number of chunks so far, which is the next one's nonce. */
    size_t at, n;    /* `plain` has n bytes, of which a reader has taken `at`. */
    uint8_t plain[CHUNK_BYTES], sealed[CHUNK_BYTES + AEAD_TAG_BYTES];
};

bool encryption_has_suffix(const char *name)
{
    return strcmp(strrchr(name, '.') ?: "", ENCRYPTED_SUFFIX) == 0;
}

void encryption_free_p(struct encryption **p)
{
    if (*p)
        aead_free((*p)->aead);
    free(*p);
}

/* Derives the file's own key from the header's salt, and sets the header's key_check. */
static int begin(int fd, const struct encryption_key *key, struct header *h,
                 struct encryption **ret, struct err *e)
{
    uint8_t derived[ENCRYPTION_KEY_BYTES + sizeof h->key_check];

    hkdf_sha256(slice_of(key->bytes, sizeof key->bytes), slice_of(h->salt, sizeof h->salt),
                SLICE_LIT(MAGIC), derived, sizeof derived);
    memcpy(h->key_check, derived + ENCRYPTION_KEY_BYTES, sizeof h->key_check);
    *ret = xcalloc(1, sizeof **ret);
    (*ret)->fd = fd;
    (*ret)->aead = aead_new(AEAD_AES_256_GCM, slice_of(derived, ENCRYPTION_KEY_BYTES));
    explicit_bzero(derived, sizeof derived);
    return (*ret)->aead ? 0 : err_set(e, -ENOTSUP, "use AES-256-GCM");
}

static void next_nonce(struct encryption *x, uint8_t nonce[AEAD_NONCE_BYTES])
{
    const uint64_t number = htobe64(x->chunks++);

    memset(nonce, 0, AEAD_NONCE_BYTES);
    memcpy(nonce + AEAD_NONCE_BYTES - sizeof number, &number, sizeof number);
}

int encryption_create(int fd, const struct encryption_key *key, struct encryption **ret,
                      struct err *e)
{
    struct header h = {.version = VERSION};

    memcpy(h.magic, MAGIC, sizeof h.magic);
    crypto_random(h.salt, sizeof h.salt);
    int r = begin(fd, key, &h, ret, e);
    if (r < 0)
        return r;
    r = file_write_fd(fd, slice_of(&h, sizeof h));
    return r < 0 ? err_set(e, r, "write") : 0;
}

int encryption_finish(struct encryption *x, struct err *e)
{
    uint8_t nonce[AEAD_NONCE_BYTES];

    next_nonce(x, nonce);
    int r = aead_seal(x->aead, nonce, SLICE_EMPTY, slice_of(x->plain, x->n), x->sealed);
    r = r ?: file_write_fd(x->fd, slice_of(x->sealed, x->n + AEAD_TAG_BYTES));
    x->n = 0;
    return r < 0 ? err_set(e, r, "write") : 0;
}

int encryption_write(struct encryption *x, struct slice bytes, struct err *e)
{
    while (bytes.n) {
        const int r = x->n == CHUNK_BYTES ? encryption_finish(x, e) : 0;
        if (r < 0)
            return r;
        const size_t n = MIN(bytes.n, CHUNK_BYTES - x->n);
        memcpy(x->plain + x->n, bytes.p, n);
        x->n += n;
        bytes = slice_skip(bytes, n);
    }
    return 0;
}

/* Returns the number of bytes, which is below n only at the end of the file, or a negated errno. */
static int read_up_to(int fd, void *to, size_t n, struct err *e)
{
    size_t done = 0;

    for (ssize_t got = 1; done < n && got != 0; done += (size_t)MAX(got, 0))
        if ((got = read(fd, (uint8_t *)to + done, n - done)) < 0 && errno != EINTR)
            return err_set(e, -errno, "read");
    return (int)done;
}

int encryption_open(int fd, const struct encryption_key *key, struct encryption **ret,
                    struct err *e)
{
    struct header stored = {0};
    int r = lseek(fd, 0, SEEK_SET) < 0 ? err_set(e, -errno, "seek")
                                       : read_up_to(fd, &stored, sizeof stored, e);

    *ret = NULL;
    if (r < 0)
        return r;
    const bool is_encrypted = memcmp(stored.magic, MAGIC, sizeof stored.magic) == 0;
    if (!is_encrypted && key)
        return err_say(e, ERR_FORMAT,
                       "this is no encrypted backup, so anybody may have made it; if you trust it, "
                       "give no key, or a --key-file with the word none");
    if (!is_encrypted)
        return lseek(fd, 0, SEEK_SET) < 0 ? err_set(e, -errno, "seek") : 0;
    if (stored.version != VERSION)
        return err_say(e, ERR_FORMAT, "this backup is damaged, or needs a newer release of stead");
    if (!key)
        return err_say(e, ERR_FORMAT,
                       "this backup is encrypted: give --key-file with the fleet's backup-key");
    struct header derived = stored;
    r = begin(fd, key, &derived, ret, e);
    if (r == 0 && memcmp(&derived, &stored, sizeof stored) != 0)
        return err_say(e, ERR_FORMAT,
                       "this backup has another key, or a damaged header: give the backup-key that "
                       "was set when it was made");
    return r;
}

static int read_chunk(struct encryption *x, struct err *e)
{
    uint8_t nonce[AEAD_NONCE_BYTES];
    const int n = read_up_to(x->fd, x->sealed, sizeof x->sealed, e);

    if (n < 0)
        return n;
    if (n <= AEAD_TAG_BYTES)
        return err_say(e, ERR_DATA_DAMAGED, "the file is cut short");
    next_nonce(x, nonce);
    if (aead_open(x->aead, nonce, SLICE_EMPTY, slice_of(x->sealed, (size_t)n), x->plain) < 0)
        return err_say(e, ERR_DATA_DAMAGED, "the file is damaged, changed or cut short");
    x->at = 0;
    x->n = (size_t)n - AEAD_TAG_BYTES;
    return 0;
}

int encryption_read(struct encryption *x, void *to, size_t n, struct err *e)
{
    for (size_t done = 0; done < n;) {
        const int r = x->at == x->n ? read_chunk(x, e) : 0;
        if (r < 0)
            return r;
        const size_t piece = MIN(n - done, x->n - x->at);
        memcpy((uint8_t *)to + done, x->plain + x->at, piece);
        x->at += piece;
        done += piece;
    }
    return 0;
}
