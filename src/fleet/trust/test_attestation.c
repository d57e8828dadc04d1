#include "fleet/trust/attestation.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/arena_testing.h"
#include "crypto/x509/issue.h"

enum chip { NONE, OF_SERVER, OF_WORKER, TAKEN, CERTIFIED, BORROWS_CERT, CHIPS };

static void a_policy_decides_by_tpm_role_and_token(void **state)
{
    static const struct {
        enum chip chip;
        enum role role;
        bool invited;
        const char *refusal;
        enum chip before;
    } cases[] = {
        {NONE, ROLE_WORKER, true, "requires the quote"},
        {OF_SERVER, ROLE_SERVER},
        {OF_SERVER, ROLE_WORKER},
        {OF_WORKER, ROLE_WORKER},
        {OF_WORKER, ROLE_SERVER, true, "for a server"},
        {TAKEN, ROLE_WORKER, true, "belongs to the machine other"},
        {CERTIFIED, ROLE_WORKER, true},
        {CERTIFIED, ROLE_WORKER, false, "for a worker"},
        {CERTIFIED, ROLE_SERVER, true, "for a server"},
        {BORROWS_CERT, ROLE_WORKER, true, "for another key"},
        {CERTIFIED, ROLE_WORKER, true, .before = CERTIFIED},
        {OF_WORKER, ROLE_WORKER, true, .before = CERTIFIED},
        {OF_WORKER, ROLE_WORKER, true, "had the TPM", OF_SERVER},
        {CERTIFIED, ROLE_WORKER, true, "had the TPM", BORROWS_CERT},
    };
    const struct x509_cert template = {
        .subject.cn = SLICE_LIT("maker"), .not_before_s = 1, .not_after_s = 2, .ca = true};
    cleanup_pkey EVP_PKEY *key = pkey_generate(PKEY_EC, 256);
    struct tpm_policy_machine listed[] = {{{OF_SERVER}, true}, {{OF_WORKER}}, {{TAKEN}}};
    struct tpm_release release = {"r", .pcrs.mask = 1};
    struct claim claims[CHIPS] = {0};
    struct slice cert;
    const struct tpm_policy policy = {1, true, &cert, listed, &release, 1, ARRAY_LEN(listed), 1};

    assert_int_equal(x509_self_sign(&arena, &template, key, &cert), 0);
    for (enum chip i = OF_SERVER; i < CHIPS; i++) {
        claims[i] =
            (struct claim){.ek_cert = cert, .pcrs.mask = TPM_POLICY_PCRS, .ek_hash = {(uint8_t)i}};
        if (i == CERTIFIED)
            sha256(pkey_der(&arena, key, PKEY_SPKI), claims[i].ek_hash);
        claims[i].ek_text = text_hex(&arena, slice_of(claims[i].ek_hash, SHA256_BYTES));
    }
    struct machine other = {"other", .key = "1", .tpm.ek = claims[TAKEN].ek_text};
    const struct roster roster = {.machines = &other, .n = 1};
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct applicant who = {cases[i].chip ? &claims[cases[i].chip] : NULL,
                                      cases[i].invited};
        struct machine m = {"m", .key = "2", .role = cases[i].role,
                            .tpm.ek = claims[cases[i].before].ek_text};
        struct err e = {0};
        const int r = attestation_decide(&policy, &roster, &who, &m, &e);
        if (cases[i].refusal ? r == 0 || !strstr(e.msg, cases[i].refusal) : r < 0)
            fail_msg("case %zu: %s", i, e.msg);
        assert_ptr_equal(m.tpm.ek, claims[r == 0 ? cases[i].chip : cases[i].before].ek_text);
    }
}

static const char *volume_text(uint8_t first)
{
    return text_fmt(&arena, "%02x%062d", first, 0);
}

static void a_machine_keeps_its_volume(void **state)
{
    /* A volume is given by its first byte, and 0 is none. */
    static const struct {
        uint8_t policy, record, quoted;
        bool encrypted;
        uint8_t pinned;
        const char *refusal;
    } cases[] = {
        {0, 0, 0, false, 0},
        {0, 0, 1, false, 0}, /* The machine boots through shim, or its disk is not encrypted yet. */
        {0, 0, 1, true, 1},
        {0, 1, 1, false, 1},
        {0, 1, 2, true, 1, "record has the volume 01"},
        {0, 1, 0, false, 1, "not encrypted"},
        {1, 0, 1, false, 1},
        {1, 0, 0, false, 0, "not encrypted"},
        {1, 2, 1, true, 1},
        {1, 2, 2, true, 2, "policy has the volume 01"},
    };
    struct tpm_release release = {"r", .pcrs.mask = 1};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct tpm_policy_machine listed = {.has_volume = cases[i].policy,
                                            .volume = {cases[i].policy}};
        const struct tpm_policy p = {
            .machines = &listed, .n_machines = 1, .releases = &release, .n_releases = 1};
        const struct claim claim = {.pcrs.mask = TPM_POLICY_PCRS,
                                    .ek_text = volume_text(0),
                                    .volume = volume_text(cases[i].quoted),
                                    .encrypted = cases[i].encrypted};
        for (uint8_t old_tpm = 0; old_tpm < 2; old_tpm++) {
            struct machine m = {
                "m", .tpm = {volume_text(old_tpm),
                             .volume = cases[i].record ? volume_text(cases[i].record) : NULL}};
            struct err e = {0};
            const int r = attestation_decide(&p, &(struct roster){.machines = &m},
                                             &(struct applicant){&claim}, &m, &e);
            if (cases[i].refusal ? r == 0 || !strstr(e.msg, cases[i].refusal) : r < 0)
                fail_msg("case %zu: %s", i, e.msg);
            assert_string_equal(m.tpm.volume ?: "",
                                cases[i].pinned ? volume_text(cases[i].pinned) : "");
        }
    }
}

static void only_an_announced_volume_replaces_the_pinned_one(void **state)
{
    /* The steps build on each other. A volume is given by its first byte, and 0 is none. */
    static const struct {
        uint8_t policy, announced, quoted;
        bool passes;
    } steps[] = {
        {1, 0, 1, true},  {1, 0, 2, false}, {1, 2, 3, false}, {1, 0, 1, true},  {1, 0, 2, true},
        {1, 0, 1, false}, {1, 0, 2, true},  {1, 3, 3, true},  {1, 0, 1, false}, {1, 0, 2, false},
        {1, 0, 3, true},  {0, 4, 4, true},  {0, 0, 3, false}, {6, 5, 5, false}, {6, 0, 6, true},
        {6, 0, 5, false}, {1, 0, 1, true},
    };
    struct tpm_release release = {"r", .pcrs.mask = 1};
    struct machine m = {"m", "10.0.0.1", volume_text(9)};

    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        struct tpm_policy_machine listed = {.has_volume = steps[i].policy,
                                            .volume = {steps[i].policy}};
        const struct tpm_policy p = {
            .machines = &listed, .n_machines = 1, .releases = &release, .n_releases = 1};
        const struct claim claim = {.pcrs.mask = TPM_POLICY_PCRS,
                                    .ek_text = volume_text(0),
                                    .volume = volume_text(steps[i].quoted),
                                    .encrypted = true};
        struct err e = {0};

        if (steps[i].announced)
            m.next_volume = volume_text(steps[i].announced);
        assert_int_equal(machine_read(&arena, machine_json(&arena, &m), &m, &e), 0);
        const int r = attestation_decide(&p, &(struct roster){.machines = &m},
                                         &(struct applicant){&claim}, &m, &e);
        if ((r == 0) != steps[i].passes)
            fail_msg("step %zu: %s", i, e.msg);
    }
}

static void a_trusted_fleet_needs_a_volume_and_servers_that_unseal(void **state)
{
    static const struct {
        bool allow_unencrypted, encrypted, is_private;
        enum role role;
        int result;
    } cases[] = {
        {false, true, false, ROLE_SERVER, 0},
        {false, false, false, ROLE_WORKER, ERR_PERMISSION_DENIED},
        {true, false, true, ROLE_WORKER, 0},
        {true, false, true, ROLE_SERVER, ERR_PERMISSION_DENIED},
    };
    struct tpm_policy_machine listed = {.server = true};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct tpm_release release = {"r", .pcrs.mask = 1, .is_private = cases[i].is_private};
        const struct tpm_policy p = {
            .machines = &listed, .n_machines = 1, .releases = &release, .n_releases = 1};
        const struct claim claim = {.pcrs.mask = TPM_POLICY_PCRS,
                                    .ek_text = volume_text(0),
                                    .volume = volume_text(1),
                                    .encrypted = cases[i].encrypted};
        struct machine m = {"m", .role = cases[i].role};
        const struct roster roster = {
            {.trusted = true, .allow_unencrypted = cases[i].allow_unencrypted}, &m};
        struct err e = {0};
        assert_int_equal(attestation_decide(&p, &roster, &(struct applicant){&claim}, &m, &e),
                         cases[i].result);
    }
}

static struct slice new_area(enum tpm_key_use use, struct tpm_public *room)
{
    cleanup_pkey EVP_PKEY *key =
        use == TPM_KEY_EK ? pkey_generate(PKEY_RSA, 2048) : pkey_generate(PKEY_EC, 256);

    assert_int_equal(tpm_public_from_key(key, use, room, NULL), 0);
    return tpm_public_slice(room);
}

/* Whether the verifier accepts the ticket. The proof has no quote, so with a good ticket it fails
 * with another error. */
static bool takes_ticket(struct verifier v, struct claim claim, const struct json *challenge)
{
    struct json *proof = claim_json(&arena, &claim);

    json_set_cstr(proof, "ticket", json_str(&arena, json_get_str(challenge, "ticket")));
    const int r =
        attestation_verify(&arena, &v, proof, &(struct purpose){"", SUBJECT_JOIN}, &claim, NULL);
    assert_true(r == ERR_PERMISSION_DENIED || r == ERR_UNAVAILABLE);
    return r == ERR_PERMISSION_DENIED;
}

static void a_challenge_ends_and_holds_only_for_its_keys(void **state)
{
    struct tpm_public room[4];
    const struct claim claim = {new_area(TPM_KEY_EK, &room[0]), new_area(TPM_KEY_AK, &room[1]),
                                .pcrs.mask = TPM_POLICY_PCRS};
    struct claim other_ek = claim, other_ak = claim;
    const struct verifier v = {0};
    struct json *challenge = NULL;

    other_ek.ek = new_area(TPM_KEY_EK, &room[2]);
    other_ak.ak = new_area(TPM_KEY_AK, &room[3]);
    assert_int_equal(
        attestation_challenge(&arena, &v, claim_json(&arena, &claim), &challenge, NULL), 0);
    assert_true(takes_ticket((struct verifier){.now_s = CHALLENGE_TTL_S - 1}, claim, challenge));
    assert_false(takes_ticket((struct verifier){.now_s = CHALLENGE_TTL_S}, claim, challenge));
    assert_false(takes_ticket((struct verifier){.key = {1}}, claim, challenge));
    assert_false(takes_ticket(v, other_ek, challenge));
    assert_false(takes_ticket(v, other_ak, challenge));
    other_ak.ak = new_area(TPM_KEY_EXTERNAL, &room[3]);
    assert_int_equal(
        attestation_challenge(&arena, &v, claim_json(&arena, &other_ak), &challenge, NULL),
        ERR_USAGE);
}

static void the_pcr_of_a_plain_partition_outweighs_the_machines_word(void **state)
{
    struct tpm_public room[2];
    struct claim read, claim = {new_area(TPM_KEY_EK, &room[0]), new_area(TPM_KEY_AK, &room[1]),
                                .pcrs.mask = TPM_POLICY_PCRS, .encrypted = true};
    uint8_t plain[SHA256_BYTES];

    sha256(slice_str("plain"), plain);
    for (int extensions = 0; extensions <= 2; extensions++) {
        assert_int_equal(claim_read(&arena, claim_json(&arena, &claim), &read, NULL), 0);
        assert_int_equal(read.encrypted, extensions == 2);
        tpm_pcr_extend(claim.pcrs.value[TPM_PCR_VOLUME], plain);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_policy_decides_by_tpm_role_and_token),
        cmocka_unit_test(a_machine_keeps_its_volume),
        cmocka_unit_test(only_an_announced_volume_replaces_the_pinned_one),
        cmocka_unit_test(a_trusted_fleet_needs_a_volume_and_servers_that_unseal),
        cmocka_unit_test(the_pcr_of_a_plain_partition_outweighs_the_machines_word),
        cmocka_unit_test(a_challenge_ends_and_holds_only_for_its_keys),
    };

    return cmocka_run_group_tests(tests, setup_arena, teardown_arena);
}
