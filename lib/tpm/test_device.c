/* A pseudoterminal stands in for the character device of a TPM. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <termios.h>

#include "base/file.h"
#include "tpm/device.h"

#define HEADER(size, code) "\x80\x01\0\0" size "\0\0" code
/* This is an update counter, and a selection of the first eight registers in the SHA-256 bank. */
#define SELECTED(mask) "\0\0\0\0\0\0\0\x01\0\x0b\x03" mask "\0\0"
#define VALUE          "0123456789abcdef0123456789abcdef"
#define ONE_PCR(mask)  HEADER("\0\x3e", "\0\0") SELECTED(mask) "\0\0\0\x01\0\x20" VALUE

/* Returns the descriptor of the TPM's side. */
static int open_mock(unsigned timeout_ms, struct tpm **ret)
{
    int fd = posix_openpt(O_RDWR | O_NOCTTY);
    struct termios raw = {0};

    cfmakeraw(&raw);
    assert_true(fd >= 0 && unlockpt(fd) == 0);
    (void)tcsetattr(fd, TCSANOW, &raw);
    assert_int_equal(tpm_open(ptsname(fd), timeout_ms, ret, NULL), 0);
    return fd;
}

static void responses_become_values_or_sentences(void **state)
{
    const struct {
        struct slice response;
        int code;
        const char *text;
    } cases[] = {
        {SLICE_LIT(ONE_PCR("\x80")), 0, ""},
        {SLICE_LIT(ONE_PCR("\x40")), ERR_INTERNAL, "cannot read PCRs"},
        {SLICE_LIT(HEADER("\0\x1c", "\0\0") SELECTED("\0") "\0\0\0\0"), ERR_CONFIG, "bank is off"},
        {SLICE_LIT(HEADER("\0\x0a", "\x09\x21")), ERR_UNAVAILABLE, "locked out"},
        {SLICE_LIT(HEADER("\0\x0a", "\x09\x02")), ERR_UNAVAILABLE, "no free slot"},
        {SLICE_LIT(HEADER("\0\x0a", "\x09\x9d")), ERR_NOT_TRUSTED, "not in the state"},
        {SLICE_LIT(HEADER("\0\x0a", "\x01\x42")), ERR_INTERNAL, "error 0x142"},
        {SLICE_LIT("\x80\x01\0\0\0\x0a\0\x0b\x01\x43"), ERR_CONFIG, "lacks a command"},
        {SLICE_LIT(HEADER("\0\x09", "\0\0")), ERR_UNAVAILABLE, "Protocol error"},
        {SLICE_LIT(HEADER("\xff\xff", "\0\0")), ERR_UNAVAILABLE, "Protocol error"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_tpm struct tpm *tpm = NULL;
        cleanup_close int mock = open_mock(TPM_TIMEOUT_MS, &tpm);
        struct tpm_pcrs pcrs;
        struct err e = {0};

        assert_int_equal(file_write_fd(mock, cases[i].response), 0);
        assert_int_equal(tpm_read_pcrs(tpm, 1 << 7, &pcrs, &e), cases[i].code);
        assert_non_null(strstr(e.msg, cases[i].text));
        if (cases[i].code == 0)
            assert_memory_equal(pcrs.value[7], VALUE, SHA256_BYTES);
    }
}

static void a_late_response_is_not_taken_for_the_next(void **state)
{
    cleanup_tpm struct tpm *tpm = NULL;
    cleanup_close int mock = open_mock(20, &tpm);
    struct tpm_pcrs pcrs;
    struct err e = {0};

    assert_int_equal(tpm_read_pcrs(tpm, 1 << 7, &pcrs, &e), ERR_DEADLINE);
    assert_non_null(strstr(e.msg, "did not respond within 0.02 s"));
    assert_int_equal(file_write_fd(mock, SLICE_LIT(ONE_PCR("\x80"))), 0);
    assert_int_equal(tpm_read_pcrs(tpm, 1 << 7, &pcrs, &e), ERR_DEADLINE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(responses_become_values_or_sentences),
        cmocka_unit_test(a_late_response_is_not_taken_for_the_next),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
