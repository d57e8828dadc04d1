/* What is read must not depend on where the bytes were cut. */
#include "wire/http/pieces_testing.h"
#include "wire/http/spdy_testing.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    assert_same_in_pieces(spdy_describe, slice_of(data, size));
    return 0;
}
