/*
 * apparmor: the AppArmor profile of an app. The system loads profiles, and rkt only names them.
 */
#ifndef RKT_ENGINE_APPARMOR_H
#define RKT_ENGINE_APPARMOR_H

#include "base/err.h"

/* The profile in dist/stead-rkt.apparmor. */
#define APPARMOR_DEFAULT_PROFILE "stead-rkt-default"

/* Returns 0 if the profile is loaded, ERR_CONFIG if it is not or if the kernel runs without
 * AppArmor, and a negated errno if that cannot be found out. It needs root. */
int apparmor_check(const char *profile, struct err *e);
/* The next program that the caller or one of its later children executes gets the profile. The
 * caller must still see the host's /proc and /sys. It does nothing for NULL. */
int apparmor_set_on_exec(const char *profile, struct err *e);

#endif
