/*
 * resources: CRI's limits as the flags of an app.
 */
#include "rkt/cri/container_spec.h"

#include <inttypes.h>

#include "rkt/cri/calls.h"
#include "rkt/engine/cgroup_internal.h"

#define CPU_PERIOD_DEFAULT_US 100000
#define CPU_SHARES_MIN        2
#define CPU_SHARES_MAX        262144

static bool is_v1(enum controller c, bool in_guest)
{
    return !in_guest && hierarchy_of(c).version == 1;
}

static void add_cpu(const Cri__Resources *r, bool in_guest, struct word_list *conf)
{
    const int64_t period = r->cpu_period > 0 ? r->cpu_period : CPU_PERIOD_DEFAULT_US;

    if (r->cpu_quota && is_v1(CG_CPU, in_guest)) {
        word_add(conf, "cpu.cfs_period_us=%" PRId64, period);
        word_add(conf, "cpu.cfs_quota_us=%" PRId64, MAX(r->cpu_quota, -1));
    } else if (r->cpu_quota > 0) {
        word_add(conf, "cpu.max=%" PRId64 " %" PRId64, r->cpu_quota, period);
    } else if (r->cpu_quota < 0) {
        word_add(conf, "cpu.max=max %" PRId64, period);
    }
    if (*r->cpuset_cpus)
        word_add(conf, "cpuset.cpus=%s", r->cpuset_cpus);
    if (*r->cpuset_mems)
        word_add(conf, "cpuset.mems=%s", r->cpuset_mems);
}

/* The request's limit is that of memory and swap together, and without one there is no swap. A
 * kernel may have neither swap nor huge pages, and kubelet names both all the same. */
static void add_memory(const Cri__Resources *r, bool in_guest, struct word_list *conf)
{
    const int64_t memory = r->memory_limit_in_bytes, both = r->memory_swap_limit_in_bytes ?: memory;
    const bool v1 = is_v1(CG_MEMORY, in_guest);

    if (memory > 0 && v1)
        word_add(conf, "-memory.memsw.limit_in_bytes=%" PRId64, MAX(both, -1));
    else if (memory > 0 && both < 0)
        word_add(conf, "-memory.swap.max=max");
    else if (memory > 0)
        word_add(conf, "-memory.swap.max=%" PRId64, MAX(both - memory, 0));
    for (size_t i = 0; i < r->n_hugepage_limits; i++)
        word_add(conf, "-hugetlb.%s.%s=%" PRIu64, r->hugepage_limits[i]->page_size,
                 is_v1(CG_HUGETLB, in_guest) ? "limit_in_bytes" : "max",
                 r->hugepage_limits[i]->limit);
}

void resources_to_flags(const Cri__Resources *r, bool in_guest, struct arena *a,
                        struct app_flags *f)
{
    struct word_list conf = {a};

    if (r->memory_limit_in_bytes > 0)
        f->memory = text_printf(a, "%" PRId64, r->memory_limit_in_bytes);
    if (r->cpu_shares > 0)
        f->cpu_shares =
            text_printf(a, "%" PRId64, MIN(MAX(r->cpu_shares, CPU_SHARES_MIN), CPU_SHARES_MAX));
    add_cpu(r, in_guest, &conf);
    add_memory(r, in_guest, &conf);
    for (size_t i = 0; i < r->n_unified; i++)
        word_add(&conf, "%s%s=%s", strcmp(r->unified[i]->key, "memory.swap.max") == 0 ? "-" : "",
                 r->unified[i]->key, r->unified[i]->value);
    f->cgroup_conf = conf.v;
}

void resources_merge(Cri__Resources *to, const Cri__Resources *update)
{
    to->cpu_period = update->cpu_period ?: to->cpu_period;
    to->cpu_quota = update->cpu_quota ?: to->cpu_quota;
    to->cpu_shares = update->cpu_shares ?: to->cpu_shares;
    if (update->memory_limit_in_bytes || update->memory_swap_limit_in_bytes)
        to->memory_swap_limit_in_bytes = update->memory_swap_limit_in_bytes;
    to->memory_limit_in_bytes = update->memory_limit_in_bytes ?: to->memory_limit_in_bytes;
    to->cpuset_cpus = *update->cpuset_cpus ? update->cpuset_cpus : to->cpuset_cpus;
    to->cpuset_mems = *update->cpuset_mems ? update->cpuset_mems : to->cpuset_mems;
    if (update->n_hugepage_limits) {
        to->hugepage_limits = update->hugepage_limits;
        to->n_hugepage_limits = update->n_hugepage_limits;
    }
    if (update->n_unified) {
        to->unified = update->unified;
        to->n_unified = update->n_unified;
    }
}
