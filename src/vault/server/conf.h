/*
 * conf: the server's settings, from files in HCL or JSON. Pure but for reading the files and
 * the environment.
 */
#ifndef VAULT_SERVER_CONF_H
#define VAULT_SERVER_CONF_H

#include "base/arena.h"
#include "base/err.h"
#include "vault/cluster/conf.h"
#include "vault/core/listener_conf.h"
#include "vault/identity/lockout.h"
#include "vault/raft/node.h"
#include "vault/seal/auto_seal.h"
#include "vault/seal/tpm_seal.h"
#include "wire/json/json.h"

#define LOG_FILE_AGE_S     (24 * 3600) /* unless configured */
#define CONF_LISTENERS_MAX 16
/* A forwarded request has passed the checks of a standby's listener, and counts as having come
 * from this one, which has no settings. */
#define CONF_LISTENER_FORWARDED CONF_LISTENERS_MAX
#define CONF_FILE_MAX           (1024 * 1024)
#define CONF_HEADERS_MAX        16 /* that a listener adds to answers */

/* Those settings of storage "etcd" that server_conf_check turns into others. */
struct etcd_settings {
    const char *address, *path, *api, *discovery_srv, *api_addr, *cluster_addr;
};

struct server_conf {
    struct arena arena;       /* owns every string */
    const char *storage_type; /* "file", "raft", "inmem" ... as named */
    const char *storage_path; /* NULL: in memory, or in etcd */
    struct etcd_storage_conf etcd;
    struct etcd_settings etcd_said;
    struct raft_node_conf raft; /* Its address is NULL without a cluster_addr. */
    struct json *retry_join;    /* An array for join_retry, or NULL. */
    struct json *join_mistake;  /* The warning about a retry_join that was left out, or NULL. */
    const char *cluster_addr_mistake; /* Why storage "raft" cannot use its cluster_addr, or NULL. */
    bool join_as_non_voter, no_clustering, no_standby_reads;
    struct link_address links[LINK_ADDRESSES_MAX]; /* None unless the nodes talk to each other. */
    size_t nlinks;
    struct listener_conf listeners[CONF_LISTENERS_MAX + 1];
    size_t nlisteners;
    uint64_t request_ns;                /* For listeners that set none. */
    int64_t entry_max, transaction_max; /* As in store/size_limit.h. */
    int64_t default_ttl_s, max_ttl_s;
    bool ui, disable_mlock, raw_endpoint, introspection, hostname_header, node_id_header;
    bool audit_prefix, audit_creation, deny_slash, exportable_tokens;
    bool wants_hsm; /* There is a block hsm or kms, which Vault reads as a seal. */
    const char *log_level, *log_format, *pid_file, *api_addr, *cluster_addr, *cluster_name;
    const char *reported_version;
    struct {
        const char *path; /* NULL: none */
        int64_t bytes, age_s, files;
    } log_file;
    struct {
        bool enabled;
        const char *namespace, *pod;
    } registration;
    struct lockout_rules lockout[LOCKOUT_METHODS];
    unsigned lockout_said[LOCKOUT_METHODS]; /* a bit for each key said of the method, not of all */
    struct seal_conf seal, disabled_seal;
    struct tpm_seal_conf tpm;
    struct json *sanitized; /* for sys/config/state/sanitized */
    struct json *warnings;  /* array of texts for the log */
    /* The first warning of what no new store is made with, since nothing would be as meant; NULL:
     * none. A store that earlier versions made with it goes on. */
    const char *unserved;
    const char *audit_warning; /* The same for an audit block, which has no bearing on the seal. */
};

void server_conf_init(struct server_conf *c);
void server_conf_deinit(struct server_conf *c);
/* Adds a file, or every .hcl and .json file of a directory in the order of names. Later ones win;
 * listeners gather. Errors name file, line and key. */
int server_conf_read(struct server_conf *c, const char *path, struct err *e);
/* The same from text; name is for errors. */
int server_conf_parse(struct server_conf *c, const char *name, struct slice text, struct err *e);
/* Over what the files say: upstream's variables of a server, from the environment. */
int server_conf_environment(struct server_conf *c, struct err *e);
/* Sets a key of a file's top level that has a value. source: the flag or variable, for errors. */
int server_conf_set(struct server_conf *c, const char *source, const char *key, const char *value,
                    struct err *e);
/* After all files: defaults, and what must be there. */
int server_conf_check(struct server_conf *c, struct err *e);
/* Makes every listener send a header by default; name and value are copied. Returns 0, or
 * ERR_CONFIG if a listener has CONF_HEADERS_MAX already. */
int server_conf_add_header(struct server_conf *c, const char *name, const char *value,
                           struct err *e);
/* For storage "raft" whose addresses for other nodes are unusable; why is copied. Earlier releases
 * ignored them, so a single server with data goes on. A new node or a member does not start. */
void server_conf_stay_alone(struct server_conf *c, const char *why);
bool server_conf_is_etcd(const struct server_conf *c);
/* Whether it has storage "raft" and a cluster_addr. */
bool server_conf_has_raft_node(const struct server_conf *c);

/* Reads and checks the blocks storage_source and storage_destination of a file, and sets only the
 * storage of the two. destination may point into source. */
int server_conf_read_migration(struct server_conf *source, struct server_conf *destination,
                               const char *path, struct err *e);

#endif
