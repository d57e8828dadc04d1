#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "ruby/dialect.h"

/* A pattern without any of the characters that the dialects read differently stays as it is. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice source = slice_of(data, size);
    struct dialect_traits traits;
    cleanup_buf struct buf out;
    bool plain = true;
    PCRE2_SIZE offset;
    int code;

    buf_init(&out, 4096);
    if (dialect_translate(source, size & 1, &out, &traits, NULL) < 0 || !out.n)
        return 0;
    for (size_t i = 0; i < size; i++)
        plain &= !strchr("\\[({*+?", data[i]);
    if (plain && !slice_eq(source, buf_slice(&out)))
        abort();
    pcre2_code_free(pcre2_compile(out.p, out.n, PCRE2_MULTILINE, &code, &offset, NULL));
    return 0;
}
