/* health: whether this node can audit, which decides its status code and whether it should lead. */
#ifndef VAULT_AUDIT_HEALTH_H
#define VAULT_AUDIT_HEALTH_H

#include "vault/audit/audit.h"

/* Between two checks. Requests may fail so long before a handover. */
#define AUDIT_HEALTH_MS 1000

/* Returns whether this node cannot audit or, as a standby, could not. It may wait for a device, and
 * only one thread may call it at a time. */
bool audit_health_check(struct audit *a, bool active);
/* Returns whether the last entry has failed, and a check has confirmed the cause. Any thread. */
bool audit_is_down(struct audit *a);

#endif
