/*
 * filter: an app's isolators as a program that the kernel runs at each of its system calls.
 *
 * Without an isolator: what apps do is allowed; what would reach beyond the pod fails with EPERM;
 * what nobody has heard of with ENOSYS, so that libraries go on with the older call.
 */
#ifndef RKT_PREPARE_FILTER_H
#define RKT_PREPARE_FILTER_H

#include "base/buf.h"
#include "rkt/appc/isolators.h"

#define FILTER_NAMES_MAX 4096 /* names an isolator may list: Linux has some 450 calls */
/* Bytes: the kernel's limit is 4096 instructions, of which the engine adds a few. */
#define FILTER_BYTES_MAX (4080 * 8)

/* Appends the program (struct sock_filter[]) to out; nothing when the isolator asks for no filter.
 * 0; ERR_CONFIG for a name that is no system call or errno; ERR_LIMIT. */
int filter_compile(const struct app_limits *l, struct buf *out, struct err *e);

/* The same for a profile in OCI's JSON. caps are the app's, on which rules may depend. Its
 * `architectures` are not read: the rules hold for this processor and its 32-bit programs. */
int filter_of_profile(struct arena *a, struct slice text, uint64_t caps, struct buf *out,
                      struct err *e);

/* Whether the isolator asks for no filter at all. */
bool filter_is_off(const struct app_limits *l);

/* What the program depends on, as a text: the isolator, the machine and libseccomp's version. */
int filter_profile_text(const struct app_limits *l, struct buf *out);

/* Makes the file at path (relative to podfd) with the program, taken from DATA/cache/seccomp when
 * one was made for the same profile before. No file when there is no filter. */
int filter_write(const char *data, int podfd, const char *path, const struct app_limits *l,
                 struct err *e);

#endif
