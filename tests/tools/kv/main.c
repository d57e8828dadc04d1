/*
 * kv-steps v3|v2 ENDPOINT OPERATION KEY [VALUE [TTL [WHEN]]]: runs one operation of
 * etcd-client/kv.h and prints its outcome, for tests/tools/test_kv.py.
 */
#include <inttypes.h>

#include "etcd-client/kv.h"

static void print_entry(const struct key_entry *entry)
{
    printf("%.*s=%.*s ", (int)entry->key_len, (const char *)entry->bytes, (int)entry->value_len,
           (const char *)key_entry_value(entry).p);
}

static int run(struct kv *kv, struct slice operation, const struct kv_write *w, struct err *e)
{
    cleanup_free struct key_entry *entry = NULL;
    struct key_tree tree = {0};
    int64_t number = 0;
    int r;

    if (slice_eq_str(operation, "get")) {
        r = kv_get(kv, w->key, &entry, e);
        if (r == 0)
            print_entry(entry);
    } else if (slice_eq_str(operation, "list")) {
        r = kv_list(kv, w->key, &tree, e);
        key_tree_for_prefix (listed, &tree, SLICE_EMPTY)
            print_entry(listed);
        key_tree_deinit(&tree);
    } else if (slice_eq_str(operation, "put") || slice_eq_str(operation, "ttl")) {
        r = operation.p[0] == 'p' ? kv_put(kv, w, &number, e) : kv_ttl(kv, w->key, &number, e);
        if (r == 0)
            printf("%" PRId64 " ", number);
    } else if (slice_eq_str(operation, "refresh")) {
        entry = key_entry_new(w->key, w->value);
        r = kv_refresh(kv, entry, w->ttl_s, e);
    } else if (slice_eq_str(operation, "delete")) {
        r = kv_delete(kv, w->key, w->when, e);
    } else {
        r = kv_delete_directory(kv, w->key, e);
    }
    return r;
}

int main(int argc, char **argv)
{
    static const char *const outcomes[] = {"ok", "absent", "conflict"};
    struct err e = {0};
    struct kv *kv;

    if (argc < 5)
        return 2;
    const char *endpoints[] = {argv[2], NULL};
    const struct client_conf conf = {.endpoints = endpoints};
    const struct kv_write w = {slice_str(argv[4]), slice_str(argc > 5 ? argv[5] : ""),
                               argc > 6 ? strtoll(argv[6], NULL, 10) : 0,
                               argc > 7 ? strtoll(argv[7], NULL, 10) : KV_ANY};
    if (kv_new(&conf, strcmp(argv[1], "v2") == 0 ? KV_V2 : KV_V3, &kv, &e) < 0)
        return 1;
    const int r = run(kv, slice_str(argv[3]), &w, &e);
    printf("%s\n", r < 0 ? e.msg : outcomes[r]);
    kv_free(kv);
    return 0;
}
