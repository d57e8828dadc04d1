/*
 * login_dir: where `stead login` keeps a user's credentials for a fleet.
 */
#ifndef BASE_LOGIN_DIR_H
#define BASE_LOGIN_DIR_H

#include <stdbool.h>

/* This file of the directory has client settings, and exists from a login until the logout. */
#define LOGIN_SETTINGS "client.env"

/* Returns the directory, whether or not it exists, for the caller to free. It is NULL without a
 * home, and for root on a fleet's machine, who always acts as that machine. */
char *login_dir(void);
/* Returns the path of LOGIN_SETTINGS, or NULL if there is no such file. Only the first call looks.
 */
const char *login_settings_path(void);

static inline bool login_exists(void)
{
    return login_settings_path();
}

#endif
