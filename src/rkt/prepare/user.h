/*
 * user: what the image's own accounts say of an app's user: where he is at home, and for an image
 * from Docker his groups.
 */
#ifndef RKT_PREPARE_USER_H
#define RKT_PREPARE_USER_H

#include "rkt/store/store.h"

#define USER_GROUPS_MAX 256 /* of one user in the image's /etc/group */

/* Whether the image has to be looked into: in an ACI root's home is known. */
bool user_needs_image(const struct image *image, const struct ac_app *app);

/* Completes the app's environment by USER, LOGNAME and HOME. When the image's configuration names a
 * user without a group, the app gets his group, or 0 when he has no account, and those that list
 * him as a member: as with Docker, where the app's group is also among its supplementary ones.
 * root: the image's root folder, of which links do not lead out; -1 unless user_needs_image. */
int user_complete(struct arena *a, const struct image *image, int root, struct ac_app *app,
                  struct err *e);

/* Reads the image's two files into zeroed buffers. One that is missing is empty. */
int user_read_accounts(int root, struct buf *ret_passwd, struct buf *ret_group, struct err *e);
/* user_complete with the texts of the image's files. Pure. */
int user_apply(struct arena *a, const struct image *image, struct slice passwd, struct slice group,
               struct ac_app *app, struct err *e);

#endif
