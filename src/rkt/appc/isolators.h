/*
 * isolators: what an app's isolators mean, as numbers an engine can set. Pure.
 *
 * Of two isolators with one name the later counts, except that removed capabilities and sysctls add
 * up, and two for seccomp are refused.
 */
#ifndef RKT_APPC_ISOLATORS_H
#define RKT_APPC_ISOLATORS_H

#include "rkt/appc/manifest.h"

#define CAPS_DEFAULT                                                                               \
    0x00000000a80425fbULL /* the 14 of the specification: AUDIT_WRITE CHOWN DAC_OVERRIDE FSETID    \
                             FOWNER KILL MKNOD NET_RAW NET_BIND_SERVICE SETUID SETGID SETPCAP      \
                             SETFCAP SYS_CHROOT */

struct app_limits {
    uint64_t memory_bytes; /* 0: none */
    uint64_t cpu_milli;    /* thousandths of a processor; 0: none */
    uint64_t cpu_shares;   /* 0: not said */
    bool oom_score_given;
    int oom_score_adj;
    uint64_t caps; /* a bit per capability, of the bounding set */
    bool no_new_privs;
    bool may_gain_privs; /* "no-new-privileges" is false, and not only missing */
    enum { SECCOMP_DEFAULT, SECCOMP_RETAIN, SECCOMP_REMOVE } seccomp;
    const char **syscalls;     /* names and "@scope/name" groups, NULL-terminated */
    const char *seccomp_errno; /* "EPERM"...; NULL: the process is killed */
    bool seccomp_within; /* the default holds as well: not an isolator, but who gave it decides */
    struct ac_pairs sysctls; /* pod scope */
};

/* 0; ERR_MALFORMED for a value of the wrong form, or two where one may be. Isolators that are known
 * but cannot be enforced, and unknown ones, are -EOPNOTSUPP with their name, unless lenient. */
int isolators_decode(struct arena *a, const struct ac_isolator *v, size_t n, bool lenient,
                     struct app_limits *ret, struct err *e);
/* Whether isolators_decode knows what to do with it. */
bool isolator_known(const char *name);
/* The name of the n-th of these; NULL past the last. */
const char *isolator_name(size_t n);
/* "CAP_NET_ADMIN" (any case, with or without "CAP_") to its number, or -1; and back, NULL past the
 * last. */
int cap_number(struct slice name);
const char *cap_name(int number);

#endif
