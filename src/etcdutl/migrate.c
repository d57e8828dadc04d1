/*
 * migrate: upstream's rewrites a data directory for another version of upstream's etcd. Ours has
 * one format whatever the cluster's version, and no etcd of upstream's reads it: so there is
 * nothing to do for our own version, and for any other the way is export.
 */
#include <stdio.h>

#include "etcd/server/data_dir.h"
#include "etcdutl/commands.h"
#include "wire/etcd_version.h"

static bool is_version(const char *text)
{
    int end = 0;

    sscanf(text, "%*[0-9].%*[0-9]%n", &end);
    return end && !text[end];
}

int util_migrate(const struct util_conf *c, int nargs, char **args, struct err *e)
{
    enum data_dir_state state;

    if (!c->target_version || !is_version(c->target_version))
        return err_say(e, ERR_USAGE, "--target-version expects X.Y, such as " ETCD_API_VERSION);
    int r = data_dir_look(c->data_dir, c->wal_dir, &state, e);
    if (r < 0)
        return r;
    if (state == DATA_DIR_NEW)
        return err_say(e, ERR_USAGE, "'%s' holds no member", c->data_dir);
    if (strcmp(c->target_version, ETCD_API_VERSION) != 0)
        return err_say(e, ERR_FORMAT,
                       "'%s' is in stead's own format, which etcd %s does not read%s; nothing was "
                       "changed. For upstream's etcd, take 'etcdctl snapshot save FILE' of the "
                       "running member and convert it with 'etcdutl export FILE NEW'",
                       c->data_dir, c->target_version, c->force ? ", even with --force" : "");
    printf("'%s' needs no migration for this etcd " ETCD_API_VERSION
           "; upstream's reads only what 'etcdutl export' makes\n",
           c->data_dir);
    return 0;
}
