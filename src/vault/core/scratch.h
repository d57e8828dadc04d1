/* scratch: temporary files without a name, for what is larger than memory should hold. */
#ifndef VAULT_CORE_SCRATCH_H
#define VAULT_CORE_SCRATCH_H

#include "base/err.h"

/* Makes such a file in dir, or in memory if that is NULL. Returns a descriptor or an errno. */
int scratch_file(const char *dir, struct err *e);

#endif
