#include "wire/etcd_file.h"

#include <sys/stat.h>

#include "base/util.h"

/* Both engines begin with a page whose header takes 16 bytes; then a number of their own: MDB_MAGIC
 * in mdb.c, with which LMDB's lock file begins too, and magic in bbolt's internal/common. */
#define PAGE_HEADER 16u
#define LMDB_MAGIC  0xBEEFC0DEu
#define BBOLT_MAGIC 0xED0CDAEDu
#define SECTOR      512u /* every page is a multiple */
#define SUM_BYTES   32u

static const char log_magic[] = "steadwal";
/* The other log's first record: its length in 8 bytes, then a protobuf of type 4 (crc) that begins
 * with the fields type and crc. */
static const uint8_t other_log_record[] = {0x08, 0x04, 0x10};

static bool is_zero(struct slice s)
{
    size_t i = 0;

    while (i < s.n && s.p[i] == 0)
        i++;
    return i == s.n;
}

enum etcd_file etcd_file_kind(struct slice head)
{
    uint32_t magic = head.n >= PAGE_HEADER + 4 ? get_le32(head.p + PAGE_HEADER) : 0;

    if (is_zero(head))
        return ETCD_FILE_NOTHING;
    if (slice_starts(head, slice_str(log_magic)))
        return ETCD_FILE_LOG;
    if (head.n >= 4 && get_le32(head.p) == LMDB_MAGIC)
        return ETCD_FILE_LMDB_LOCK;
    if (magic == LMDB_MAGIC)
        return ETCD_FILE_LMDB;
    if (magic == BBOLT_MAGIC)
        return ETCD_FILE_BBOLT;
    if (head.n > 8 &&
        slice_starts(slice_skip(head, 8), slice_of(other_log_record, sizeof other_log_record)))
        return ETCD_FILE_OTHER_LOG;
    return ETCD_FILE_OTHER;
}

int etcd_file_look(int fd, enum etcd_file *ret, uint64_t *ret_size)
{
    uint8_t head[ETCD_FILE_HEAD];
    struct stat st;
    ssize_t n = pread(fd, head, sizeof head, 0);

    if (n < 0 || fstat(fd, &st) < 0)
        return -errno;
    *ret = etcd_file_kind(slice_of(head, (size_t)n));
    *ret_size = (uint64_t)st.st_size;
    return 0;
}

bool etcd_file_is_snapshot(enum etcd_file kind, uint64_t size)
{
    return (kind == ETCD_FILE_LMDB || kind == ETCD_FILE_BBOLT) && size % SECTOR == SUM_BYTES;
}
