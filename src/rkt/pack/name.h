/*
 * name: what an archive calls a file, as a path that stays where it is put. Pure.
 */
#ifndef RKT_PACK_NAME_H
#define RKT_PACK_NAME_H

#include <limits.h>

#include "base/err.h"

/* Without '/' at its ends, '.' and doubled '/'. "" is the folder itself. -EBADMSG with the reason:
 * a '..', longer than PATH_MAX, deeper than UNPACK_DEPTH_MAX, or no name at all. */
int name_clean(const char *name, char out[static PATH_MAX], struct err *e);
/* The same for a layer, in which '..' takes back the part before it, and does nothing at the top.
 */
int name_resolve(const char *name, char out[static PATH_MAX], struct err *e);

/* What a layer says by a name. */
enum whiteout {
    WHITEOUT_NONE,
    WHITEOUT_FILE,   /* ".wh.NAME": what lies below under NAME is gone */
    WHITEOUT_OPAQUE, /* ".wh..wh..opq": all that lies below in this folder is gone */
    WHITEOUT_OTHER,  /* ".wh..wh.*": notes of a file system nobody uses any more */
};
/* name: one part of a path. ret_name: what is gone. -EBADMSG for ".wh.", ".wh..", ".wh...": they
 * would name no file, the folder or the one above. */
int name_whiteout(const char *name, const char **ret_name);

#endif
