/* Whatever a client sends as a state, the lineage that is found lies inside it and is short. */
#include "vault/engine/tfstate/state_text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct state_head head;

    if (state_head_read(slice_of(data, size), &head) == 0)
        assert(head.serial >= 0 && head.lineage.n <= STATE_LINEAGE_MAX && head.lineage.p > data &&
               head.lineage.p + head.lineage.n < data + size);
    if (state_name_is_valid(slice_of(data, size)))
        assert(!memmem(data, size, "/.", 2) && !memmem(data, size, "//", 2));
    return 0;
}
