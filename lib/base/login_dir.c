#include "base/login_dir.h"

#include <pthread.h>

#include "base/util.h"

#define MACHINE_KEY "/etc/stead/pki/machine.pem"

static char *settings_path;

char *login_dir(void)
{
    const char *config = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");

    if (access(MACHINE_KEY, R_OK) == 0)
        return NULL;
    if (config && *config == '/')
        return xasprintf("%s/stead/login", config);
    return home && *home == '/' ? xasprintf("%s/.config/stead/login", home) : NULL;
}

static void find_settings(void)
{
    cleanup_free char *dir = login_dir();
    cleanup_free char *path = dir ? xasprintf("%s/" LOGIN_SETTINGS, dir) : NULL;

    if (path && access(path, F_OK) == 0)
        settings_path = take_ptr(&path);
}

const char *login_settings_path(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, find_settings);
    return settings_path;
}
