#include "fleet/client/cert_cache.h"

#include <pthread.h>

#include "base/file.h"
#include "crypto/digest.h"

/* The size limit of a certificate file. A certificate with its key has about a kilobyte. */
#define FILE_MAX (1u << 20)

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct entry {
    uint8_t hash[SHA256_BYTES];
    X509 *cert;
} entries[CERT_CACHE_MAX];
static size_t n_added;

static X509 *find_or_add(struct slice pem)
{
    struct entry wanted, *oldest = &entries[n_added % CERT_CACHE_MAX];

    sha256(pem, wanted.hash);
    for (size_t i = 0; i < CERT_CACHE_MAX; i++)
        if (memcmp(entries[i].hash, wanted.hash, sizeof wanted.hash) == 0)
            return entries[i].cert;
    wanted.cert = x509_read_pem(pem);
    if (wanted.cert) {
        X509_free(oldest->cert);
        *oldest = wanted;
        n_added++;
    }
    return wanted.cert;
}

X509 *cert_cache_parse(struct slice pem)
{
    pthread_mutex_lock(&mutex);
    X509 *cert = find_or_add(pem);
    if (cert && X509_up_ref(cert) != 1)
        cert = NULL;
    pthread_mutex_unlock(&mutex);
    return cert;
}

/* The first and the last line of a key end in the same words. */
static bool has_whole_key(struct slice pem)
{
    static const char words[] = "PRIVATE KEY-----";
    const uint8_t *first = pem.n ? memmem(pem.p, pem.n, words, strlen(words)) : NULL;

    return first && memmem(first + 1, pem.n - (size_t)(first + 1 - pem.p), words, strlen(words));
}

static int read_file(const char *path, bool needs_key, X509 **ret)
{
    cleanup_buf struct buf text = {.max = FILE_MAX};
    const int r = file_read(AT_FDCWD, path, &text);
    const bool is_whole = r >= 0 && (!needs_key || has_whole_key(buf_slice(&text)));

    *ret = is_whole ? cert_cache_parse(buf_slice(&text)) : NULL;
    buf_wipe(&text);
    return r < 0 ? r : *ret ? 0 : -EBADMSG;
}

int cert_cache_read(const char *path, X509 **ret)
{
    return read_file(path, false, ret);
}

int cert_cache_read_identity(const char *path, X509 **ret)
{
    return read_file(path, true, ret);
}
