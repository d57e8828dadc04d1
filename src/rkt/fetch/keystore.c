#include "rkt/fetch/keystore.h"

#include <ctype.h>
#include <dirent.h>

#include "base/file.h"
#include "base/map.h"
#include "rkt/fetch/image_policy.h"
#include "rkt/fetch/reference.h"

#define DEPTH_MAX        64          /* parts of a prefix */
#define PATHS_MEMORY_MAX (16u << 20) /* twice KEYSTORE_KEYS_MAX paths of any length */
#define STAMPED_MAX      4096        /* files and folders, which also ends a loop of links */

struct finder {
    struct arena *a;
    struct trusted_keys *keys;
    size_t digits; /* of the fingerprints that count */
    bool is_root;
    bool masks; /* empty files count */
    struct err *e;
};

static bool is_fingerprint(const char *name, size_t digits)
{
    return strlen(name) == digits && strspn(name, "0123456789abcdef") == digits;
}

static void forget_key(struct trusted_keys *keys, const char *fingerprint)
{
    size_t n = 0;

    for (size_t i = 0; i < keys->n; i++)
        if (strcmp(keys->v[i].fingerprint, fingerprint) != 0)
            keys->v[n++] = keys->v[i];
    keys->n = n;
}

static int note_key(struct finder *f, int dirfd, const char *dir, const char *name)
{
    struct trusted_keys *keys = f->keys;
    struct stat st;

    if (fstatat(dirfd, name, &st, 0) < 0 || !S_ISREG(st.st_mode))
        return 0;
    if (st.st_size == 0) {
        if (f->masks)
            forget_key(keys, name);
        return 0;
    }
    if (keystore_has(keys, name))
        return 0;
    if (keys->n == KEYSTORE_KEYS_MAX)
        return err_set(f->e, ERR_LIMIT, "more than %d trusted keys in '%s'", KEYSTORE_KEYS_MAX,
                       dir);
    char *path = arena_alloc(f->a, strlen(dir) + strlen(name) + 2);
    if (!path)
        return err_set(f->e, -ENOMEM, "list the trusted keys");
    snprintf(path, strlen(dir) + strlen(name) + 2, "%s/%s", dir, name);
    keys->v[keys->n++] = (struct trusted_key){
        .fingerprint = path + strlen(dir) + 1, .path = path, .is_root = f->is_root};
    return 0;
}

/* The keys in one folder; depth: how many levels of folders below it count too. */
static int find_in(struct finder *f, const char *path, int depth)
{
    DIR *dir = opendir(path);
    int r = 0;

    if (!dir)
        return errno == ENOENT || errno == ENOTDIR
                   ? 0
                   : err_set(f->e, -errno, "open the trusted keys '%s'", path);
    for (struct dirent *d; r == 0 && (errno = 0, d = readdir(dir));) {
        if (d->d_name[0] == '.')
            continue;
        if (is_fingerprint(d->d_name, f->digits)) {
            r = note_key(f, dirfd(dir), path, d->d_name);
        } else if (depth > 0) {
            cleanup_free char *below = xasprintf("%s/%s", path, d->d_name);
            r = find_in(f, below, depth - 1);
        }
    }
    if (r == 0 && errno)
        r = err_set(f->e, -errno, "list the trusted keys '%s'", path);
    closedir(dir);
    return r;
}

/* For "a.com/b" the folders a.com and a.com/b. */
static int find_prefixes(struct finder *f, const char *root, const char *name)
{
    for (size_t n = strcspn(name, "/");; n += 1 + strcspn(name + n + 1, "/")) {
        cleanup_free char *path = xasprintf("%s/trustedkeys/prefix.d/%.*s", root, (int)n, name);
        int r = find_in(f, path, 0);
        if (r < 0 || !name[n])
            return r;
    }
}

static int find_keys(const struct rkt *r, struct arena *a, const char *name, size_t digits,
                     struct trusted_keys *ret, struct err *e)
{
    const char *roots[] = {r->system_config, r->local_config};
    struct finder f = {
        .a = a, .keys = ret, .digits = digits, .masks = name, .is_root = true, .e = e};
    int result = 0;

    *ret = (struct trusted_keys){arena_alloc(a, KEYSTORE_KEYS_MAX * sizeof(*ret->v)), 0};
    if (!ret->v)
        return err_set(e, -ENOMEM, "list the trusted keys");
    for (size_t i = 0; i < ARRAY_LEN(roots) && result == 0; i++) {
        cleanup_free char *path = xasprintf("%s/trustedkeys/root.d", roots[i]);
        result = find_in(&f, path, 0);
    }
    f.is_root = false;
    for (size_t i = 0; i < ARRAY_LEN(roots) && result == 0; i++) {
        cleanup_free char *path = xasprintf("%s/trustedkeys/prefix.d", roots[i]);
        result = name ? find_prefixes(&f, roots[i], name) : find_in(&f, path, DEPTH_MAX);
    }
    return result;
}

int keystore_find(const struct rkt *r, struct arena *a, const char *name, struct trusted_keys *ret,
                  struct err *e)
{
    return find_keys(r, a, name, FINGERPRINT_MAX - 1, ret, e);
}

bool keystore_has(const struct trusted_keys *keys, const char *fingerprint)
{
    for (size_t i = 0; i < keys->n; i++)
        if (strcmp(keys->v[i].fingerprint, fingerprint) == 0)
            return true;
    return false;
}

static int load_key(const struct trusted_key *key, struct pgp *p, struct err *e)
{
    cleanup_buf struct buf text;
    struct pgp_key found;
    struct arena a;

    buf_init(&text, PGP_KEY_MAX);
    int r = file_read(AT_FDCWD, key->path, &text);
    if (r < 0)
        return err_set(e, r, "read the trusted key '%s'", key->path);
    arena_init(&a, 4 * PGP_KEY_MAX);
    r = pgp_import(p, &a, buf_slice(&text), &found, e);
    arena_deinit(&a);
    if (r < 0)
        return err_wrap(e, r, "the trusted key '%s'", key->path);
    return strcmp(found.fingerprint, key->fingerprint) == 0
               ? 0
               : err_set(e, ERR_CONFIG, "the trusted key '%s': fingerprint mismatch: \"%s\":\"%s\"",
                         key->path, key->fingerprint, found.fingerprint);
}

int keystore_load(const struct trusted_keys *keys, struct pgp *p, struct err *e)
{
    for (size_t i = 0; i < keys->n; i++) {
        int r = load_key(&keys->v[i], p, e);
        if (r < 0)
            return r;
    }
    return 0;
}

static int load_cosign_key(const struct trusted_key *trusted, struct cosign_keys *keys,
                           struct err *e)
{
    cleanup_buf struct buf text = {.max = PKEY_PEM_MAX};
    cleanup_pkey EVP_PKEY *key = NULL;
    char fingerprint[COSIGN_FINGERPRINT_DIGITS + 1];
    int r = file_read(AT_FDCWD, trusted->path, &text);

    r = r < 0 ? err_set(e, r, "read it") : cosign_read_key(buf_slice(&text), &key, fingerprint, e);
    if (r < 0)
        return r;
    if (strcmp(fingerprint, trusted->fingerprint) != 0)
        return err_say(e, ERR_CONFIG, "its fingerprint is %s", fingerprint);
    keys->v = xrealloc(keys->v, (keys->n + 1) * sizeof(*keys->v));
    keys->v[keys->n].key = take_ptr(&key);
    memcpy(keys->v[keys->n++].fingerprint, fingerprint, sizeof(fingerprint));
    return 0;
}

/* `rkt trust` writes a host in lower case, with "_" before its port. */
static int find_cosign_keys(const struct rkt *r, struct arena *a, const char *registry,
                            const char *repository, struct trusted_keys *ret, struct err *e)
{
    cleanup_free char *name = xasprintf("%s/%s", registry, repository);

    for (char *c = name; *c != '/'; c++)
        *c = *c == ':' ? '_' : (char)tolower((unsigned char)*c);
    return find_keys(r, a, name, COSIGN_FINGERPRINT_DIGITS, ret, e);
}

static int find_repository_keys(const struct rkt *r, struct arena *a, const char *registry,
                                const char *repository, struct trusted_keys *ret, struct err *e)
{
    struct trusted_keys more = {0};
    int result = find_cosign_keys(r, a, registry, repository, ret, e);

    if (result == 0 && strcmp(registry, DOCKER_HUB) == 0)
        result = find_cosign_keys(r, a, "docker.io", repository, &more, e);
    for (size_t i = 0; result == 0 && i < more.n; i++) {
        if (keystore_has(ret, more.v[i].fingerprint))
            continue;
        if (ret->n == KEYSTORE_KEYS_MAX)
            return err_set(e, ERR_LIMIT, "more than %d trusted keys", KEYSTORE_KEYS_MAX);
        ret->v[ret->n++] = more.v[i];
    }
    return result;
}

int keystore_trusts_cosign(const struct rkt *r, const char *registry, const char *repository,
                           const char *fingerprint, struct err *e)
{
    struct trusted_keys found;
    struct arena a;

    arena_init(&a, PATHS_MEMORY_MAX);
    const int result = find_repository_keys(r, &a, registry, repository, &found, e)
                           ?: keystore_has(&found, fingerprint);
    arena_deinit(&a);
    return result;
}

int keystore_load_cosign(const struct rkt *r, struct arena *a, const char *registry,
                         const char *repository, struct cosign_keys *keys, struct err *e)
{
    struct trusted_keys found;
    int result = find_repository_keys(r, a, registry, repository, &found, e);

    for (size_t i = 0; result == 0 && i < found.n; i++) {
        result = load_cosign_key(&found.v[i], keys, e);
        if (result < 0)
            err_wrap(e, result, "the trusted key '%s'", found.v[i].path);
    }
    return result;
}

/* Mixes what lies at the path, and below it, into the stamp. Returns whether it saw everything. */
static bool stamp_tree(const char *path, int depth, size_t *count, uint64_t *stamp)
{
    struct stat st;

    if (++*count > STAMPED_MAX || depth > DEPTH_MAX)
        return false;
    if (stat(path, &st) < 0)
        return errno == ENOENT;
    const uint64_t facts[] = {siphash13((uint64_t[2]){0, 0}, slice_str(path)), st.st_ino,
                              (uint64_t)st.st_size, (uint64_t)st.st_ctim.tv_sec,
                              (uint64_t)st.st_ctim.tv_nsec};
    *stamp = siphash13((uint64_t[2]){*stamp, 0}, slice_of(facts, sizeof(facts)));
    if (!S_ISDIR(st.st_mode))
        return true;
    DIR *dir = opendir(path);
    if (!dir)
        return false;
    bool whole = true;
    for (struct dirent *d; whole && (d = readdir(dir));) {
        cleanup_free char *below = xasprintf("%s/%s", path, d->d_name);
        whole = d->d_name[0] == '.' || stamp_tree(below, depth + 1, count, stamp);
    }
    closedir(dir);
    return whole;
}

uint64_t keystore_stamp(const struct rkt *r)
{
    const char *roots[] = {r->system_config, r->local_config};
    uint64_t stamp = 1;
    size_t count = 0;

    for (size_t i = 0; i < ARRAY_LEN(roots); i++) {
        cleanup_free char *path = xasprintf("%s/trustedkeys", roots[i]);
        if (!stamp_tree(path, 0, &count, &stamp))
            return 0;
    }
    cleanup_free char *policy = xasprintf("%s/" IMAGE_POLICY_DIR, r->local_config);
    return stamp_tree(policy, 0, &count, &stamp) ? stamp : 0;
}

int keystore_add(const struct rkt *r, const char *prefix, const char *fingerprint,
                 struct slice armored, char **ret_path, struct err *e)
{
    cleanup_free char *dir = xasprintf("%s/trustedkeys/%s%s", r->local_config,
                                       prefix ? "prefix.d/" : "root.d", prefix ? prefix : "");
    char *path = xasprintf("%s/%s", dir, fingerprint);
    int result = file_make_dirs(AT_FDCWD, dir, 0775);

    if (result == 0)
        result = file_write(AT_FDCWD, path, armored, 0644);
    if (result < 0) {
        err_set(e, result, "write the key '%s'", path);
        free(path);
        return result;
    }
    *ret_path = path;
    return 0;
}
