/*
 * limits: an app's flags as isolators. Pure.
 */
#ifndef RKT_PREPARE_LIMITS_H
#define RKT_PREPARE_LIMITS_H

#include "rkt/appc/isolators.h"
#include "rkt/prepare/wish.h"

#define MEMORY_MIN 4096 /* bytes: less cannot hold a page of the program */

/* The isolators of `app` with what the flags say in the place of the image's. Then all of them are
 * checked, and ret is what they mean; lenient as isolators_decode. ERR_CONFIG, ERR_MALFORMED,
 * -EOPNOTSUPP. */
int limits_apply(struct arena *a, const struct app_flags *flags, bool lenient, struct ac_app *app,
                 struct app_limits *ret, struct err *e);
/* After limits_apply, unless it found that no privileges may be gained: writes down whether they
 * may, for the engine, in the place of what the image says. */
int limits_set_gain(struct arena *a, struct ac_app *app, bool may, struct err *e);
/* Sets that isolator, after limits_apply. */
int limits_set_no_new_privs(struct arena *a, struct ac_app *app, bool value, struct err *e);

#endif
