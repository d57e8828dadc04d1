/*
 * guard: the engine's program cannot be changed from inside a pod.
 *
 * Processes of ours run there, and who can open /proc/PID/exe of one could write to the program
 * that the host runs as root next time (CVE-2019-5736). So it is executed from a read-only copy of
 * its mount that no namespace holds, and cannot be read or traced by other processes.
 *
 * rkt executes it from such a mount directly. A second execve would be slow under a hypervisor,
 * where glibc's queries of the processor's features are expensive.
 */
#ifndef RKT_ENGINE_GUARD_H
#define RKT_ENGINE_GUARD_H

#include "base/err.h"

/* Returns a descriptor of the program at path in such a copy, which the caller closes, or a
 * negative code. */
int guard_open(const char *path, struct err *e);
/* Executes the program at path (absolute) from such a copy. Returns only on failure. stage0 may use
 * it, which saves the engine doing it over again. */
int guard_exec(const char *path, char *const *argv, struct err *e);
/* Absolute path of the folder that holds this program, however it was executed; after guard_self.
 */
const char *guard_program_dir(void);
/* Makes sure that this program runs so, if need be by executing it again. */
int guard_self(char **argv, struct err *e);
/* Blots out this program's arguments and environment, which may hold secrets and are the host's,
 * from what others see of the process; title stands there instead. Nothing may point there any
 * more. */
void guard_retitle(const char *title);

#endif
