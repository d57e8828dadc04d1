/* Any response, file of credentials or region is read within its bounds. */
#include "aws/text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice text = slice_of(data, size);
    const char *message = NULL;
    struct arena a;

    arena_init(&a, (size_t)1 << 20);
    const char *code = aws_error_code(&a, text, &message);
    assert(!strchr(code, '\n') && !strchr(message, '\n'));
    assert(!strpbrk(aws_endpoint(&a, "sts", code), "@?#"));
    assert(!strchr(aws_profile_value(&a, text, "default", "key"), '\n'));
    (void)aws_xml_is(text, "Error");
    while (*aws_xml_next(&a, &text, "Code"))
        assert(text.n < size);
    arena_deinit(&a);
    return 0;
}
