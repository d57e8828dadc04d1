/*
 * volume: the texts of --volume, --mount and --port. Pure.
 *
 * They are lists of KEY=VALUE with commas; a comma, or a percent sign before two hexadecimal
 * digits, is written as %2C and %25.
 */
#ifndef RKT_PREPARE_VOLUME_H
#define RKT_PREPARE_VOLUME_H

#include "rkt/appc/manifest.h"

/* All return 0; ERR_CONFIG with what was expected; ERR_LIMIT when the arena is used up. The results
 * lie in the arena. */

/* "NAME,kind=host,source=PATH[,readOnly=BOOL][,recursive=BOOL][,recursiveReadOnly=BOOL]
 * [,propagation=private|slave|shared]",
 * "NAME,kind=empty[,mode=0755][,uid=N][,gid=N]". */
int volume_parse(struct arena *a, const char *text, struct ac_volume *ret, struct err *e);
/* "volume=NAME,target=PATH". */
int mount_parse(struct arena *a, const char *text, struct ac_mount *ret, struct err *e);
/* Both at once: "name=NAME,target=PATH" and the parameters of a volume. */
int mnt_volume_parse(struct arena *a, const char *text, struct ac_volume *ret_volume,
                     struct ac_mount *ret_mount, struct err *e);
/* "NAME:[HOSTIP:]HOSTPORT" or "NAME:PROTOCOL:PODPORT:[HOSTIP]:HOSTPORT"; an IPv6 address stands in
 * brackets. */
int port_parse(struct arena *a, const char *text, struct ac_exposed_port *ret, struct err *e);

#endif
