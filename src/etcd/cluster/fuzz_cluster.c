/* What other members say of the cluster: lists of members, changes of them, what the store keeps.
 */
#include "etcd/cluster/cluster.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice text = slice_of(data, size);
    struct raft_change c = {.nsteps = 1, .context = text};
    struct member_change x;
    struct cluster list;

    if (cluster_members_read(text, &list) == 0)
        cluster_deinit(&list);
    if (cluster_decode(text, &list) == 0) {
        cleanup_buf struct buf out;
        buf_init(&out, 2 * CLUSTER_JSON_MAX);
        cluster_encode(&list, &out);
        cluster_deinit(&list);
    }
    c.steps[0].id = size ? data[0] : 1;
    if (member_change_read(&c, &x) == 0)
        member_change_deinit(&x);
    return 0;
}
