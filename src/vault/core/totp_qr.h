/*
 * totp_qr: a text as a QR code in a PNG.
 */
#ifndef VAULT_CORE_TOTP_QR_H
#define VAULT_CORE_TOTP_QR_H

#include "base/arena.h"
#include "base/err.h"

#define TOTP_QR_MAX 2048 /* pixels a side: 4 MiB while it is painted */

/* size x size pixels, in the arena. 0; ERR_USAGE (too small for the code, or too large, or the text
 * too long for any code); -ENOMEM. */
int totp_qr_png(struct arena *a, const char *text, unsigned size, struct slice *ret, struct err *e);

#endif
