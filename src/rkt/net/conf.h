/*
 * conf: which networks --net asks for, and their configuration files.
 *
 * A file is one plugin's object (*.conf) or a list of plugins that work on one interface, one after
 * another (*.conflist). Pure but for net_conf_load.
 */
#ifndef RKT_NET_CONF_H
#define RKT_NET_CONF_H

#include "rkt/net/info.h"
#include "rkt/net/net.h"
#include "rkt/net/result.h"

#define NET_CONF_MAX    (256 << 10) /* bytes of a file: real ones have less than one KiB */
#define NET_FILES_MAX   1000        /* configuration files in a folder */
#define NET_PLUGINS_MAX 16          /* of one list */

struct net_choice {
    const char *name, *args; /* args: "" or "IP=10.1.2.3;K=V" */
};
struct net_choices {
    enum net_kind kind;
    bool all; /* every network there is, with the choices' arguments */
    struct net_choice v[NETS_MAX];
    size_t n;
};

/* nets: as struct net_want has it; words may also hold several, with commas. None at all or "":
 * "default". ERR_CONFIG with upstream's texts; -ENOMEM. */
int net_choices_parse(struct arena *a, const char *const *nets, struct net_choices *ret,
                      struct err *e);

struct net_conf {
    const char *name, *args;
    const char *file; /* name of the file, without its folder */
    struct slice text;
    enum cni_version version; /* the highest that the file and we know */
    bool other_version;       /* than "cniVersion" says: plugins have to be told */
    const struct json *plugins[NET_PLUGINS_MAX];
    size_t nplugins;
    bool list;    /* a *.conflist */
    bool ip_masq; /* one of the plugins hides the pod behind the host's address */
};

/* text is borrowed. ERR_MALFORMED, ERR_CONFIG, ERR_LIMIT without the file's name; -EOPNOTSUPP: a
 * version we do not know; -ENOMEM. */
int net_conf_parse(struct arena *a, const char *file, struct slice text, struct net_conf *ret,
                   struct err *e);
/* The same for a file, which is read into the arena. */
int net_conf_read(struct arena *a, int dirfd, const char *path, struct net_conf *ret,
                  struct err *e);
/* The chosen networks of FOLDER/net.d, in the order of the files' names, then the built-in ones
 * that no file replaces. ret has room for NETS_MAX. */
int net_conf_load(struct arena *a, const char *folder, const struct net_choices *choices,
                  struct net_conf *ret, size_t *ret_n, struct err *e);
/* The network whose address forwarded ports go to: the first with ip_masq, or the last. n > 0. */
size_t net_conf_main(const struct net_conf *v, size_t n);

/* What the network's plugin i reads: the file's own bytes where nothing has to be added. prev: what
 * the plugin before it answered; runtime: the object "runtimeConfig"; both may be NULL. p NULL when
 * the arena is used up. */
struct slice net_conf_stdin(struct arena *a, const struct net_conf *c, size_t i,
                            const struct json *prev, const struct json *runtime);
/* Whether the plugin declares that it takes this capability from runtimeConfig. */
bool net_conf_capable(const struct json *plugin, const char *capability);

#endif
