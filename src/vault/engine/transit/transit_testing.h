/*
 * transit_testing: keys to try the mathematics on. Included behind cmocka.h.
 */
#ifndef VAULT_ENGINE_TRANSIT_TRANSIT_TESTING_H
#define VAULT_ENGINE_TRANSIT_TRANSIT_TESTING_H

#include "vault/engine/transit/transit_key.h"

#define NOW_NS 1690000000000000000ull

/* Bytes 0, 1, 2 ... 31, and the seed of RFC 8032's first ed25519 vector in PKCS#8. */
#define KEY_256       "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
#define KEY_128       "AAECAwQFBgcICQoLDA0ODw=="
#define KEY_RFC8032_1 "MC4CAQAwBQYDK2VwBCIEIJ1hsZ3v/VpguoRK9JLsLMREScVpezJpGXA7rAMcrn9g"

/* A decoded key of one version out of given material; options: more members, or "". */
UNUSED static struct transit_key *key_of(const char *type, const char *material,
                                         const char *options)
{
    cleanup_free char *text =
        xasprintf("{\"name\":\"k\",\"type\":\"%s\",\"latest_version\":1,"
                  "\"min_decryption_version\":1%s,\"versions\":[{\"version\":1,\"created\":1,"
                  "\"key\":\"%s\",\"hmac\":\"" KEY_256 "\"}]}",
                  type, options, material);
    void *key = NULL;

    assert_int_equal(transit_key_decode(NULL, slice_str(text), &key), 0);
    return key;
}

/* A tree with fresh versions. */
UNUSED static struct json *tree_of(struct arena *a, const struct transit_spec *spec, int versions)
{
    struct json *tree = transit_tree_new(a, spec);

    for (int i = 0; i < versions; i++) {
        struct transit_material m;
        assert_int_equal(transit_material_make(a, spec->type, spec->key_size, &m), 0);
        transit_tree_add(a, tree, spec->type, &m, NOW_NS + (uint64_t)i);
    }
    return tree;
}

UNUSED static struct transit_key *decode(struct arena *a, const struct json *tree)
{
    void *key = NULL;

    assert_int_equal(transit_key_decode(NULL, json_text(a, tree), &key), 0);
    return key;
}

/* A key of fresh versions. */
UNUSED static struct transit_key *fresh(struct arena *a, const char *type, bool derived,
                                        bool convergent, int versions)
{
    struct transit_spec spec = {.type = transit_type_find(slice_str(type)),
                                .name = slice_str("k"),
                                .derived = derived,
                                .convergent = convergent};

    assert_non_null(spec.type);
    return decode(a, tree_of(a, &spec, versions));
}

#endif
