#include "fleet/client/cert_cache.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>
#include <sys/mman.h>

#include "fleet/pki/cert.h"

static void a_certificate_is_shared_and_outlives_its_entry(void **state)
{
    const char *texts[CERT_CACHE_MAX + 1];
    cleanup_fleet struct fleet f;

    fleet_init(&f);
    f.self.name = "a";
    assert_int_equal(cert_new_machine(&f, &texts[0], NULL), 0);
    cleanup_x509 X509 *first = cert_cache_parse(slice_str(texts[0]));
    for (size_t i = 1; i < ARRAY_LEN(texts); i++) {
        assert_int_equal(cert_new_machine(&f, &texts[i], NULL), 0);
        cleanup_x509 X509 *other = cert_cache_parse(slice_str(texts[i]));
        cleanup_x509 X509 *again = cert_cache_parse(slice_str(texts[0]));
        assert_string_equal(cert_fingerprint(&f, other), f.self.key);
        assert_int_equal(again == first, i < CERT_CACHE_MAX);
        assert_int_equal(X509_cmp(again, first), 0);
    }
}

static void a_missing_file_differs_from_an_empty_one(void **state)
{
    X509 *cert;

    assert_int_equal(cert_cache_read("/nonexistent/cert.pem", &cert), -ENOENT);
    assert_int_equal(cert_cache_read("/dev/null", &cert), -EBADMSG);
    assert_null(cert);
}

static void an_identity_that_is_cut_anywhere_is_damaged(void **state)
{
    cleanup_close int fd = memfd_create("identity", MFD_CLOEXEC);
    cleanup_fleet struct fleet f;
    const char *text = NULL;

    fleet_init(&f);
    f.self.name = "a";
    assert_int_equal(cert_new_machine(&f, &text, NULL), 0);
    const char *path = text_fmt(&f.a, "/proc/self/fd/%d", fd);
    const off_t size = (off_t)strlen(text);
    assert_int_equal(write(fd, text, (size_t)size), size);
    for (off_t n = size; n >= 0; n--) {
        cleanup_x509 X509 *cert = NULL;
        assert_int_equal(ftruncate(fd, n), 0);
        /* The last newline may be missing. */
        assert_int_equal(cert_cache_read_identity(path, &cert), n >= size - 1 ? 0 : -EBADMSG);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_certificate_is_shared_and_outlives_its_entry),
        cmocka_unit_test(a_missing_file_differs_from_an_empty_one),
        cmocka_unit_test(an_identity_that_is_cut_anywhere_is_damaged),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
