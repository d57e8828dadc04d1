/* A server whose root key is sealed to a TPM. The chip is a mock; lib/tpm tests the real one. */
#include "base/file.h"
#include "tpm/policy.h"
#include "vault/seal/server_testing.h"
#include "vault/seal/tpm_file.h"

#define PCRS_4_7 0x90
#define PCR_7    0x80

static struct chip {
    struct tpm_pcrs pcrs;
    int open_result, read_result, seal_result;
    unsigned connections, seals, unseals;
    struct slice secure_boot; /* The firmware's SecureBoot variable. */
} chip;
static char *temporary;

__typeof__(tpm_open) __wrap_tpm_open;
__typeof__(tpm_close) __wrap_tpm_close;
__typeof__(tpm_read_pcrs) __wrap_tpm_read_pcrs;
__typeof__(tpm_seal) __wrap_tpm_seal;
__typeof__(tpm_unseal) __wrap_tpm_unseal;
__typeof__(file_read) __wrap_file_read, __real_file_read;

static int respond(int result, struct err *e)
{
    return result < 0 ? err_say(e, result, "the chip is busy") : 0;
}

int __wrap_tpm_open(const char *path, unsigned timeout_ms, struct tpm **ret, struct err *e)
{
    chip.connections++;
    *ret = (void *)&chip;
    return respond(chip.open_result, e);
}

void __wrap_tpm_close(struct tpm *tpm)
{
    chip.connections -= tpm != NULL;
}

int __wrap_tpm_read_pcrs(struct tpm *tpm, uint32_t mask, struct tpm_pcrs *ret, struct err *e)
{
    *ret = chip.pcrs;
    return respond(chip.read_result, e);
}

int __wrap_tpm_seal(struct tpm *tpm, const uint8_t policy[SHA256_BYTES],
                    const uint8_t key[TPM_SEAL_KEY_BYTES], struct tpm_sealed *ret, struct err *e)
{
    chip.seals++;
    ret->n = SHA256_BYTES + TPM_SEAL_KEY_BYTES;
    memcpy(mempcpy(ret->p, policy, SHA256_BYTES), key, TPM_SEAL_KEY_BYTES);
    return respond(chip.seal_result, e);
}

int __wrap_tpm_unseal(struct tpm *tpm, const struct tpm_sealed *sealed,
                      const struct tpm_state *state, uint8_t ret_key[TPM_SEAL_KEY_BYTES],
                      struct err *e)
{
    uint8_t policy[SHA256_BYTES];

    chip.unseals++;
    assert(state->pcrs.mask && sealed->n == SHA256_BYTES + TPM_SEAL_KEY_BYTES);
    tpm_pcrs_policy_digest(&state->pcrs, policy);
    if (state->signature.n)
        tpm_authority_policy_digest(state->authority, policy, e);
    if (tpm_pcrs_differing(&state->pcrs, &chip.pcrs) ||
        memcmp(policy, sealed->p, sizeof policy) != 0)
        return err_say(e, ERR_NOT_TRUSTED, "the chip refuses");
    memcpy(ret_key, sealed->p + SHA256_BYTES, TPM_SEAL_KEY_BYTES);
    return 0;
}

int __wrap_file_read(int dirfd, const char *path, struct buf *out)
{
    if (!strstr(path, "efivars/SecureBoot"))
        return __real_file_read(dirfd, path, out);
    return chip.secure_boot.n ? buf_append_slice(out, chip.secure_boot) : -ENOENT;
}

static void use_pcrs(uint32_t mask)
{
    tpm_block = (struct tpm_seal_conf){"mock", "key", .pcrs = mask};
}

/* A new authority signs the present values of these registers. */
static void use_policy(struct fixture *f, uint32_t mask)
{
    cleanup_pkey EVP_PKEY *key = pkey_generate(PKEY_EC, 256);
    struct tpm_release release = {"first", .pcrs = chip.pcrs};
    struct tpm_policy policy = {1, .releases = &release, .n_releases = 1};
    struct tpm_signer signer;
    struct slice text;

    release.pcrs.mask = mask;
    assert_int_equal(tpm_signer_of_key(key, &signer, &f->e), 0);
    assert_int_equal(tpm_policy_sign_with(&f->arena, &policy, &signer, &f->e), 0);
    assert_int_equal(tpm_policy_write(&f->arena, &policy, &text, &f->e), 0);
    assert_int_equal(file_write(AT_FDCWD, "policy", text, 0600), 0);
    assert_int_equal(file_write(AT_FDCWD, "authority", pkey_pem(&f->arena, key, PKEY_SPKI), 0600),
                     0);
    tpm_block = (struct tpm_seal_conf){"mock", "key", "policy", "authority"};
}

static int setup_chip(void **state)
{
    chip = (struct chip){{TPM_PCR_ALL, {[0] = {1}, [4] = {1}, [7] = {1}}}};
    temporary = xstrdup("/dev/shm/test-tpm-seal-XXXXXX");
    assert_non_null(mkdtemp(temporary));
    assert_int_equal(chdir(temporary), 0);
    use_pcrs(PCRS_4_7);
    setup_server(state);
    initialize(*state, NULL);
    start_thread(*state);
    return 0;
}

static int teardown_chip(void **state)
{
    teardown_server(state);
    assert_int_equal(file_remove_all(AT_FDCWD, temporary), 0);
    free(temporary);
    assert_int_equal(chip.connections, 0);
    return chdir("/");
}

static bool start_unseals(struct fixture *f)
{
    restart(f, NULL, NULL);
    logged("");
    start_thread(f);
    return !vault_sealed(f->v);
}

static void assert_start_fails(struct fixture *f, const char *reason)
{
    assert_false(start_unseals(f));
    if (!logged(reason))
        fail_msg("the log lacks: %s", reason);
}

static void assert_only_shares_help(struct fixture *f, const char *reason)
{
    assert_start_fails(f, reason);
    assert_int_equal(give_both(f, "sys/unseal", ""), 200);
    run_after(0);
    assert_true(logged("sealed the root key to the TPM"));
    assert_int_equal(seal_unreachable_ms(f->v->seal), 0);
    assert_true(start_unseals(f));
}

static void only_the_shares_bind_the_key_to_another_state(void **state)
{
    struct fixture *f = *state;

    assert_true(start_unseals(f));
    chip.pcrs.value[4][0]++;
    assert_only_shares_help(f, "has changed in PCR 4. If you know why");
    use_pcrs(PCR_7);
    assert_only_shares_help(f, "sealed with the setting pcrs");
    use_policy(f, PCRS_4_7);
    assert_only_shares_help(f, "sealed with the setting pcrs");
    assert_false(logged("to other systems"));
    use_policy(f, 1);
    assert_only_shares_help(f, "sealed to another policy_key");
    assert_true(logged("lacks PCR 4"));
    use_pcrs(PCRS_4_7);
    assert_only_shares_help(f, "sealed to a signed policy");
    assert_int_equal(truncate("key", TPM_FILE_HEADER_BYTES + 1), 0);
    assert_only_shares_help(f, "is damaged");
    assert_int_equal(truncate("key", TPM_FILE_MAX + 1), 0);
    assert_only_shares_help(f, "is damaged");
    assert_int_equal(unlink("key"), 0);
    assert_only_shares_help(f, "does not exist");
}

static void registers_without_measurements_get_no_key(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(unlink("key"), 0);
    use_pcrs(1 << 9);
    assert_start_fails(f, "measured nothing into PCR 9");
    give_both(f, "sys/unseal", "");
    run_after(0);
    assert_true(logged("have not sealed the key anew"));
    chip.pcrs.value[9][0] = 1;
    run_after(5000);
    assert_int_equal(access("key", F_OK), -1);
}

static void secure_boot_must_be_on_unless_the_loader_is_measured(void **state)
{
    const struct slice off = SLICE_LIT("\6\0\0\0\0");
    const struct slice variables[] = {off, SLICE_LIT("\6\0\0\0\1"), SLICE_LIT("\0"), SLICE_EMPTY};
    struct fixture *f = *state;

    chip.secure_boot = off;
    assert_true(start_unseals(f));
    assert_false(logged("Secure Boot is off"));
    use_pcrs(PCR_7);
    assert_only_shares_help(f, "cannot unseal");
    for (size_t i = 0; i < ARRAY_LEN(variables); i++) {
        chip.secure_boot = variables[i];
        assert_true(start_unseals(f));
        assert_int_equal(logged("Secure Boot is off"), i == 0);
    }
}

static void rekey(struct fixture *f)
{
    put(f, "sys/rekey/init", "{" TWO_SHARES "}");
    assert_int_equal(give_both(f, "sys/rekey/update", with_nonce(f, "nonce")), 200);
    take_keys(f, "keys", f->keys);
}

static void the_file_follows_a_rekey_even_after_failures_or_at_a_stop(void **state)
{
    struct fixture *f = *state;

    assert_true(start_unseals(f));
    rekey(f);
    chip.seal_result = ERR_UNAVAILABLE;
    assert_int_equal(run_after(0), 100);
    assert_true(logged("seal the root key: the chip is busy"));
    run_after(100);
    assert_false(logged("the chip is busy"));
    chip.seal_result = 0;
    tpm_block.key_file = "missing/key";
    run_after(200);
    assert_true(logged("write 'missing/key'"));
    tpm_block.key_file = "key";
    assert_int_equal(run_after(400), 2000);
    rekey(f);
    assert_true(start_unseals(f));
    rekey(f);
    chip.seal_result = ERR_UNAVAILABLE;
    stop_thread(f);
    assert_true(logged("would not unseal"));
    chip.seal_result = 0;
    assert_start_fails(f, "does not open this storage");
    chip.unseals = 0;
    run_after(59999);
    assert_int_equal(chip.unseals, 0);
    run_after(1);
    assert_int_equal(chip.unseals, 1);
}

static void a_check_finds_an_old_file_but_fetches_no_key_while_sealed(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(link("key", "old"), 0);
    rekey(f);
    run_after(0);
    assert_int_equal(rename("old", "key"), 0);
    run_after(600000);
    assert_true(logged("holds another key"));
    assert_int_equal(chip.seals, 2);
    get(f, "sys/seal-backend-status");
    assert_false(flag(f, "healthy"));
    seal(f);
    chip.unseals = 0;
    assert_int_equal(run_after(100), 2000);
    assert_int_equal(chip.unseals, 0);
    chip.read_result = ERR_UNAVAILABLE;
    assert_int_equal(run_after(600000), 100);
}

static void a_policy_is_watched_and_must_name_the_running_release(void **state)
{
    struct fixture *f = *state;

    use_policy(f, PCRS_4_7);
    assert_only_shares_help(f, "cannot unseal");
    chip.unseals = 0;
    assert_int_equal(run_after(2000), 2000);
    assert_int_equal(chip.unseals, 0);
    assert_int_equal(rename("policy", "aside"), 0);
    run_after(2000);
    assert_true(logged("read 'policy'"));
    assert_int_equal(rename("aside", "policy"), 0);
    chip.pcrs.value[7][0]++;
    assert_start_fails(f, "policy 'policy': PCR 7 is 02");
    assert_int_equal(truncate("policy", 1), 0);
    assert_start_fails(f, "policy 'policy'");
    chip.open_result = ERR_UNAVAILABLE;
    assert_start_fails(f, "the chip is busy");
    assert_int_equal(truncate("authority", 1), 0);
    assert_start_fails(f, "policy_key 'authority'");
    assert_int_equal(unlink("authority"), 0);
    assert_start_fails(f, "read 'authority'");
}

static void a_file_needs_an_object_known_registers_and_every_byte(void **state)
{
    struct tpm_file file = {.binding.pcrs.mask = TPM_PCR_ALL, .sealed.n = TPM_SEALED_MAX}, read;
    uint8_t bytes[TPM_FILE_MAX];
    const struct slice whole = tpm_file_encode(&file, bytes);

    assert_int_equal(tpm_file_decode(whole, &read), 0);
    for (size_t i = 0; i < whole.n; i++) {
        bytes[i] ^= 1;
        assert_int_equal(tpm_file_decode(whole, &read), ERR_DATA_DAMAGED);
        bytes[i] ^= 1;
    }
    file.binding.pcrs.mask++;
    assert_int_equal(tpm_file_decode(tpm_file_encode(&file, bytes), &read), ERR_DATA_DAMAGED);
    file = (struct tpm_file){0};
    assert_int_equal(tpm_file_decode(tpm_file_encode(&file, bytes), &read), ERR_DATA_DAMAGED);
}

static void a_check_that_cannot_be_made_counts_as_failed(void **state)
{
    struct fixture *f = *state;

    for (sweep_begin(FAIL_STORE | FAIL_KEYS); sweep_next();) {
        sweep_arm();
        run_after(600000);
        sweep_judge(seal_unreachable_ms(f->v->seal) ? -1 : 0, "");
    }
    chip.open_result = ERR_UNAVAILABLE;
    rekey(f);
    run_after(0);
    assert_true(logged("seal the root key: the chip is busy"));
    assert_start_fails(f, "the chip is busy");
    give_both(f, "sys/unseal", "");
    run_after(0);
    assert_true(logged("have not sealed the key anew"));
}

#define ON_CHIP(test) cmocka_unit_test_setup_teardown(test, setup_chip, teardown_chip)

int main(void)
{
    const struct CMUnitTest tests[] = {
        ON_CHIP(only_the_shares_bind_the_key_to_another_state),
        ON_CHIP(registers_without_measurements_get_no_key),
        ON_CHIP(secure_boot_must_be_on_unless_the_loader_is_measured),
        ON_CHIP(the_file_follows_a_rekey_even_after_failures_or_at_a_stop),
        ON_CHIP(a_check_finds_an_old_file_but_fetches_no_key_while_sealed),
        ON_CHIP(a_policy_is_watched_and_must_name_the_running_release),
        ON_CHIP(a_file_needs_an_object_known_registers_and_every_byte),
        ON_CHIP(a_check_that_cannot_be_made_counts_as_failed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
