#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "base/file.h"
#include "base/gotext.h"
#include "base/process.h"
#include "fleet/disk/disk.h"

/* The paths among the programs' arguments are joined literals. */
/* NOLINTBEGIN(bugprone-suspicious-missing-comma) */

#define NAME           "stead-data"
#define WHOLE_DISK     DISK_FILE("disk")
#define ROOT_B         DISK_FILE("root-b")
#define VOLUME_KEY     DISK_FILE("volume-key")
#define STAND_IN       DISK_FILE("stand-in")
#define MOUNT_POINT    DISK_FILE("new")
#define SECTOR         512
#define HEADER_SECTORS (DISK_HEADER_BYTES / SECTOR)

/* The first sector of slot b has one of these lines, and a tar.gz archive follows it. */
#define FIRST_FILES           "stead-first-files-1\n"
#define FIRST_FILES_INTEGRITY FIRST_FILES "integrity\n"

/* The passphrase is the recovery key without its newline. It is random, and needs no stretching. */
#define PASSPHRASE "--batch-mode", "--key-file", OS_RECOVERY_KEY_FILE, "--keyfile-size=39"
#define FORMAT                                                                                     \
    PASSPHRASE, "--type=luks2", "--cipher=aes-xts-plain64", "--key-size=512",                      \
        "--sector-size=4096", "--offset=32768", "--luks2-keyslots-size=14M", "--pbkdf=pbkdf2",     \
        "--pbkdf-force-iterations=1000", "--volume-key-file", VOLUME_KEY
#define PROGRESS   "--progress-frequency=10"
#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* The ciphers without and with integrity protection. Their keys differ, so a volume that has the
 * protection cannot be opened without it. */
static const struct mode {
    const char *cipher;
    size_t key_bytes;
} xts = {"aes-xts-plain64", 64}, xts_hmac = {"capi:authenc(hmac(sha256),xts(aes))-plain64", 96};

int disk_read(const char *path, uint64_t offset, void *out, size_t n, struct err *e)
{
    cleanup_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    const ssize_t got = fd < 0 ? -1 : pread(fd, out, n, (off_t)offset);

    return got == (ssize_t)n ? 0 : err_set(e, got < 0 ? -errno : -EIO, "read %s", path);
}

int disk_write(const char *path, uint64_t offset, struct slice bytes, struct err *e)
{
    cleanup_close int fd = open(path, O_WRONLY | O_DSYNC | O_CLOEXEC);
    const int r =
        fd < 0 || lseek(fd, (off_t)offset, SEEK_SET) < 0 ? -errno : file_write_fd(fd, bytes);

    return r < 0 ? err_set(e, r, "write %s", path) : 0;
}

/* Runs a program in the initrd, where udev does not run yet. The program's errors go to the
 * console. */
static int run_with(struct process_conf conf, struct buf *out, struct err *e)
{
    struct process_result result;

    conf.env_extra = WORDS("DM_DISABLE_UDEV=1");
    conf.output = out ? PROCESS_CAPTURE_STDOUT : PROCESS_OUTPUT_INHERIT;
    const int r = process_run(&conf, &(struct process_limits){PROCESS_NO_TIMEOUT}, out, &result, e);
    if (r == 0 && (result.status || result.truncated))
        return err_say(e, ERR_CONFIG, "'%s %s' has failed with status %d", conf.argv[0],
                       conf.argv[1], process_exit_code(result.status));
    return r;
}

static int run(const char *const *argv, const char *input, struct err *e)
{
    return run_with((struct process_conf){argv, .input = slice_str(input)}, NULL, e);
}

/* Reads the partition's "start" or "size" in sectors, or its number, "partition". */
static int attribute(struct fleet *f, const char *device, const char *name, uint64_t *ret,
                     struct err *e)
{
    const char *text = "";
    struct stat st;

    *ret = 0;
    if (stat(device, &st) < 0)
        return err_set(e, -errno, "open %s", device);
    const char *path =
        text_fmt(&f->a, "/sys/dev/block/%u:%u/%s", major(st.st_rdev), minor(st.st_rdev), name);
    return fleet_read_file(f, path, &text, e)
               ?: go_parse_uint(text_copy(&f->a, slice_trim(slice_str(text), "\n")), 10, ret, e);
}

/* Recognizes ext4 by its superblock's block size, magic number and revision, which are 80 bits
 * together. */
static int has_ext4(const char *path, bool *ret, struct err *e)
{
    uint8_t super[80] = {0};
    const int r = disk_read(path, 1024, super, sizeof super, e);

    *ret = get_le32(super + 24) == 2 && super[56] == 0x53 && super[57] == 0xef &&
           get_le32(super + 76) == 1;
    return r;
}

int disk_probe(enum disk_content *ret, struct err *e)
{
    char first[sizeof FIRST_FILES] = "";
    bool plain = false;
    const int r =
        has_ext4(DISK_DATA, &plain, e) ?: disk_read(ROOT_B, 0, first, sizeof first - 1, e);

    *ret = plain ? DISK_PLAIN : strcmp(first, FIRST_FILES) == 0 ? DISK_NEW : DISK_ENCRYPTED;
    return r;
}

int disk_publish_key(struct fleet *f, const struct disk_key *key, struct err *e)
{
    char text[DISK_KEY_CHARS + 1];

    return fleet_write_file(f, OS_RECOVERY_KEY_FILE,
                            text_fmt(&f->a, "%s\n", disk_key_format(key, text)), 0400, NULL, e);
}

int disk_read_key(const char *path, struct disk_key *ret, struct err *e)
{
    char text[DISK_KEY_CHARS];
    int r = disk_read(path, 0, text, sizeof text, e);

    if (r == 0 && !disk_key_parse(slice_of(text, sizeof text), ret))
        r = err_say(e, ERR_CONFIG, "%s is damaged", path);
    explicit_bzero(text, sizeof text);
    return r;
}

static struct slice volume_key(struct fleet *f, const struct disk_key *key, const struct mode *mode)
{
    uint8_t *bytes = arena_alloc(&f->a, mode->key_bytes);

    assert(bytes);
    disk_key_derive(key, mode->cipher, bytes, mode->key_bytes);
    return slice_of(bytes, mode->key_bytes);
}

static int run_format(const char *const *argv, struct slice key, struct err *e)
{
    int r = file_write(AT_FDCWD, VOLUME_KEY, key, 0400);

    r = r < 0 ? err_set(e, r, "write " VOLUME_KEY) : run(argv, "", e);
    (void)unlink(VOLUME_KEY);
    return r;
}

/* --- opening --- */

/* What lies below dm-crypt. */
struct backing {
    const struct mode *mode;
    uint64_t sectors;
};

/* dm-integrity only stores the tags that dm-crypt verifies, so its superblock needs no trust. */
static int read_backing(struct fleet *f, struct backing *ret, struct err *e)
{
    uint8_t super[24] = {0};
    uint64_t sectors;
    const int r = attribute(f, DISK_DATA, "size", &sectors, e)
                      ?: disk_read(DISK_DATA, DISK_HEADER_BYTES, super, sizeof super, e);

    if (memcmp(super, "integrt", 8) == 0)
        *ret = (struct backing){&xts_hmac, get_le64(super + 16)};
    else
        *ret = (struct backing){&xts, (sectors - HEADER_SECTORS) / 8 * 8};
    return r;
}

static int map_with(struct fleet *f, const struct backing *b, const char *name,
                    const struct disk_key *key, struct err *e)
{
    const char *below =
        b->mode == &xts_hmac
            ? DISK_TAGS " 0 2 integrity:32:aead"
            : text_fmt(&f->a, DISK_DATA " %" PRIu64 " 2 allow_discards", HEADER_SECTORS);

    return run(WORDS("dmsetup", "create", name),
               text_fmt(&f->a, "0 %" PRIu64 " crypt %s %s 0 %s sector_size:4096\n", b->sectors,
                        b->mode->cipher, text_hex(&f->a, volume_key(f, key, b->mode)), below),
               e);
}

static int map(struct fleet *f, const struct disk_key *key, struct backing *ret, struct err *e)
{
    int r = read_backing(f, ret, e);

    if (r == 0 && ret->mode == &xts_hmac)
        r = run(WORDS("dmsetup", "create", (NAME "-tags")),
                text_fmt(&f->a,
                         "0 %" PRIu64 " integrity " DISK_DATA " %" PRIu64
                         " 32 J 1 block_size:4096\n",
                         ret->sectors, HEADER_SECTORS),
                e);
    return r ?: map_with(f, ret, NAME, key, e);
}

static int unmap(struct err *e)
{
    const bool has_tags = access(DISK_TAGS, F_OK) == 0;

    return run(WORDS("dmsetup", "remove", NAME, has_tags ? NAME "-tags" : NULL), "", e);
}

int disk_is_marked(bool *ret, struct err *e)
{
    char first[sizeof DISK_MARKER] = "";
    const int r = disk_read(DISK_DATA, 0, first, sizeof first - 1, e);

    *ret = strcmp(first, DISK_MARKER) == 0;
    return r;
}

int disk_open(struct fleet *f, const struct disk_key *key, struct err *e)
{
    bool marked = false, good = false;
    int r = disk_is_marked(&marked, e);

    if (marked)
        return err_say(
            e, ERR_NOT_TRUSTED,
            "a change of the recovery key has begun, and only the new key can finish it");
    r = r ?: map(f, key, &(struct backing){0}, e);
    /* With integrity protection, a wrong key makes the read fail. */
    if (r < 0 || (has_ext4(DISK_MAPPED, &good, e) == 0 && good))
        return r;
    return unmap(e)
               ?: err_say(e, ERR_NOT_TRUSTED,
                          "the key reveals no file system: it belongs to another partition, or "
                          "this one was changed or damaged");
}

/* --- a new machine --- */

static int unpack_first_files(struct err *e)
{
    cleanup_close int fd = open(ROOT_B, O_RDONLY | O_CLOEXEC);

    if (fd < 0 || lseek(fd, SECTOR, SEEK_SET) < 0)
        return err_set(e, -errno, "read " ROOT_B);
    return run_with(
        (struct process_conf){WORDS("tar", "-xzpm", "--numeric-owner", "-C", MOUNT_POINT),
                              .stdio = (const int[]){fd, -1, -1}},
        NULL, e);
}

int disk_create(struct fleet *f, const struct disk_key *key, struct err *e)
{
    char first[sizeof FIRST_FILES_INTEGRITY] = "";
    int r = disk_read(ROOT_B, 0, first, sizeof first - 1, e);
    const struct mode *mode = strcmp(first, FIRST_FILES_INTEGRITY) == 0 ? &xts_hmac : &xts;

    r = r
            ?: run_format(WORDS("cryptsetup", "luksFormat", FORMAT, PROGRESS, DISK_DATA,
                                mode == &xts_hmac ? "--integrity=hmac-sha256" : NULL),
                          volume_key(f, key, mode), e);
    r = r ?: map(f, key, &(struct backing){0}, e);
    r = r
            ?: run(WORDS("mke2fs", "-qF", "-text4", "-b4096", "-Enodiscard", "-L", NAME,
                         DISK_MAPPED),
                   "", e);
    r = r ?: run(WORDS("mount", "--mkdir", "-text4", DISK_MAPPED, MOUNT_POINT), "", e);
    r = r ?: unpack_first_files(e) ?: run(WORDS("sync", "-f", MOUNT_POINT), "", e);
    return r ?: run(WORDS("umount", MOUNT_POINT), "", e);
}

/* Overwrites the archive of first files in slot b, up to the whole MiB of zeros with which 'stead
 * update disk' ends it. */
int disk_erase_first_files(struct err *e)
{
    cleanup_free uint8_t *zeros = xcalloc(1, DISK_MIB), *found = xcalloc(1, DISK_MIB);
    int r = disk_write(ROOT_B, 0, slice_of(zeros, SECTOR), e);

    for (uint64_t at = 0; r == 0; at += DISK_MIB) {
        r = disk_read(ROOT_B, at, found, DISK_MIB, e);
        if (r < 0 || memcmp(found, zeros, DISK_MIB) == 0)
            break;
        r = disk_write(ROOT_B, at, slice_of(zeros, DISK_MIB), e);
    }
    return r;
}

/* --- the conversion --- */

struct partition {
    uint64_t number, start, size; /* start and size are in bytes. */
};

static int locate(struct fleet *f, const char *device, struct partition *ret, struct err *e)
{
    *ret = (struct partition){0};
    const int r = attribute(f, device, "partition", &ret->number, e)
                      ?: attribute(f, device, "start", &ret->start, e)
                      ?: attribute(f, device, "size", &ret->size, e);

    ret->start *= SECTOR;
    ret->size *= SECTOR;
    return r;
}

/* Gives both partitions as the conversion leaves them. A first try may have shrunk the slot. */
static int plan(struct fleet *f, struct partition *slot, struct partition *data, struct err *e)
{
    const int r = locate(f, ROOT_B, slot, e) ?: locate(f, DISK_DATA, data, e);

    if (r != 0)
        return r;
    if (data->start <= slot->start + DISK_HEADER_BYTES ||
        data->start > slot->start + slot->size + DISK_HEADER_BYTES)
        return err_say(e, ERR_CONFIG, "the data partition does not directly follow slot b");
    data->start -= DISK_HEADER_BYTES;
    /* The size is rounded down to whole blocks, since the file system does not use an incomplete
     * last block. */
    data->size = data->size / 4096 * 4096 + DISK_HEADER_BYTES;
    slot->size = data->start - slot->start;
    return 0;
}

int disk_check_room(struct fleet *f, uint64_t root_size, struct err *e)
{
    struct partition slot = {0}, data = {0};
    const int r = plan(f, &slot, &data, e);

    if (r == 0 && root_size > slot.size)
        return err_say(e, ERR_CONFIG, "the release must leave 16 MiB of its slot free");
    return r;
}

static int resize_file(const char *path, uint64_t size, struct err *e)
{
    cleanup_close int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    return fd < 0 || ftruncate(fd, (off_t)size) < 0 ? err_set(e, -errno, "write %s", path) : 0;
}

/* A header does not record the size of its device, so an empty file stands in for the partition,
 * which cryptsetup might refuse in its present size. */
int disk_make_header(struct fleet *f, const struct disk_key *key, const char *path, struct err *e)
{
    int r = resize_file(STAND_IN, 4 * DISK_HEADER_BYTES, e);

    /* The encryption uses a journal. cryptsetup's default resilience, checksums, would not survive
     * a block that was written in part. */
    r = r
            ?: run_format(WORDS("cryptsetup", "reencrypt", "--encrypt", "--init-only", FORMAT,
                                "--resilience=journal", "--header", path, STAND_IN),
                          volume_key(f, key, &xts), e);
    (void)unlink(STAND_IN);
    return r ?: resize_file(path, DISK_HEADER_BYTES, e);
}

static int read_all(const char *input_operand, struct err *e)
{
    const int r =
        run(WORDS("dd", input_operand, "of=/dev/null", "bs=4M", "status=progress"), "", e);

    return r < 0 ? err_wrap(e, r, "the disk has a sector that cannot be read") : 0;
}

int disk_check_sectors(struct err *e)
{
    return read_all("if=" DISK_DATA, e);
}

/* sfdisk would round a size that has a unit, so both numbers are in the disk's own blocks. */
static int move(struct fleet *f, const struct partition *p, struct err *e)
{
    uint64_t block;
    const int r = attribute(f, WHOLE_DISK, "queue/logical_block_size", &block, e);

    if (r != 0)
        return r;
    assert(block > 0);
    return run(WORDS("sfdisk", "--quiet", "--no-reread", "--no-tell-kernel", "--wipe=never",
                     "--wipe-partitions=never", text_fmt(&f->a, "-N%" PRIu64, p->number),
                     WHOLE_DISK),
               text_fmt(&f->a, "%" PRIu64 ",%" PRIu64 "\n", p->start / block, p->size / block), e)
               ?: run(WORDS("partx", "--update", text_fmt(&f->a, "--nr=%" PRIu64, p->number),
                            WHOLE_DISK),
                      "", e);
}

int disk_attach_header(struct fleet *f, const char *path, struct err *e)
{
    cleanup_free uint8_t *header = xcalloc(1, DISK_HEADER_BYTES);
    struct partition slot = {0}, data = {0};
    int r = plan(f, &slot, &data, e) ?: disk_read(path, 0, header, DISK_HEADER_BYTES, e);

    r = r ?: move(f, &slot, e);
    r = r ?: disk_write(WHOLE_DISK, data.start, slice_of(header, DISK_HEADER_BYTES), e);
    return r ?: move(f, &data, e);
}

int disk_convert(struct fleet *f, struct err *e)
{
    cleanup_buf struct buf metadata = {.max = DISK_MIB};
    int r = run(WORDS("cryptsetup", "repair", PASSPHRASE, DISK_DATA), "", e);

    r = r
            ?: run_with((struct process_conf){WORDS("cryptsetup", "luksDump",
                                                    "--dump-json-metadata", DISK_DATA)},
                        &metadata, e);
    if (r < 0 || !strstr(text_copy(&f->a, buf_slice(&metadata)), "online-reencrypt"))
        return r;
    return run(WORDS("cryptsetup", "reencrypt", "--resume-only", "--force-offline-reencrypt",
                     "--resilience=journal", PASSPHRASE, PROGRESS, DISK_DATA),
               "", e);
}

/* --- a change of the key --- */

int disk_check_volume(struct fleet *f, const struct disk_key *key, struct err *e)
{
    int r = disk_open(f, key, e);

    if (r < 0)
        return r;
    r = read_all("if=" DISK_MAPPED, e);
    return unmap(e) ?: r;
}

/* An empty file stands in for the partition, because cryptsetup erases what it formats. */
int disk_make_rescue_header(struct fleet *f, const struct disk_key *key, uint8_t ret[DISK_MIB],
                            struct err *e)
{
    struct backing b;
    int r = read_backing(f, &b, e) ?: resize_file(STAND_IN, 4 * DISK_HEADER_BYTES, e);

    r = r
            ?: run_format(WORDS("cryptsetup", "luksFormat", FORMAT, STAND_IN,
                                b.mode == &xts_hmac ? "--integrity=hmac-sha256" : NULL,
                                "--integrity-no-wipe"),
                          volume_key(f, key, b.mode), e);
    r = r ?: disk_read(STAND_IN, 0, ret, DISK_MIB, e);
    (void)unlink(STAND_IN);
    return r;
}

int disk_map_both(struct fleet *f, const struct disk_key *old_key, const struct disk_key *new_key,
                  struct err *e)
{
    struct backing b;

    return map(f, new_key, &b, e) ?: map_with(f, &b, NAME "-old", old_key, e);
}

int disk_unmap_both(struct err *e)
{
    return run(WORDS("dmsetup", "remove", (NAME "-old")), "", e) ?: unmap(e);
}

/* NOLINTEND(bugprone-suspicious-missing-comma) */
