/* memory_limit: how much memory one response may take before the kernel would kill the member. */
#ifndef ETCD_MEMORY_LIMIT_H
#define ETCD_MEMORY_LIMIT_H

#include "base/util.h"

/* Returns half of the lowest limit of our cgroup and its parents in bytes, and at most max. It
 * reads several files, so it is not for the event loop. */
size_t memory_for_response(size_t max);

#endif
