/*
 * roster: a fleet's settings and machines as values, and their JSON (docs/formats/fleet.md).
 *
 * The module is pure. All strings lie in the caller's arena, and none is NULL unless it says so.
 * What the readers return has been validated, so names and addresses can go into paths, URLs and
 * settings files. Members of the JSON that this release does not know are written back unchanged.
 *
 * Beyond the struct's members, the settings may have `update` (rollout.h) and `seal_key`, with the
 * `id` of vulcand's key and whether it was `adopted`. While the CA is rotated they have
 * `next_issuer`, and later `old_issuer` and `old_key`.
 */
#ifndef FLEET_ROSTER_H
#define FLEET_ROSTER_H

#include "fleet/core/fleet_limits.h"
#include "fleet/core/text.h"

enum role { ROLE_WORKER, ROLE_SERVER };
enum vault_storage { STORAGE_ETCD, STORAGE_RAFT };
/* Both tables of names are indexed by their enum, and end with NULL. */
extern const char *const role_names[], *const storage_names[];

struct machine_tpm {
    /* The TPM's EK and the booted release. Both are NULL until the machine has been attested. */
    const char *ek, *release;
    int64_t since_s, last_s; /* The times of the first and the last quote that it sent unasked. */
    const char *volume; /* PCR 14 in hexadecimal, or NULL until an encrypted volume is pinned. */
    /* The policy's volume, if a change of the recovery key has replaced it, or else NULL. */
    const char *replaced_volume;
};

struct machine {
    const char *name;
    const char *address; /* In canonical form. All machines of a fleet have one family. */
    const char *key;     /* The fingerprint of the key in its MACHINE_FILE. */
    enum role role;
    bool removing; /* Its removal has begun, so it has no rights any more. */
    bool sealed;   /* Its vault was sealed when its agent last looked. */
    bool voter;    /* Its member of etcd votes. This is not stored in the registry. */
    /* The revision of the machine's etcd key, or 0 if the record was not read from etcd. */
    int64_t revision;
    struct json *known; /* The JSON that this was read from, or NULL. */
    struct machine_tpm tpm;
    /* The encrypted volume that the machine has last reported, and the one that it will have with a
     * new recovery key. Each may be NULL. */
    const char *volume, *next_volume;
};

/* What every machine knows of the fleet's policy. The strings count only if serial is not 0. */
struct settings_trust {
    int64_t serial;
    bool required;
    const char *digest; /* The SHA-256 of its text. */
    const char *key;    /* The company's public key as PEM. */
    int64_t machines;   /* How many machines the fleet had when it took the policy. */
    bool lists_release_keys;
};

struct settings {
    const char *id;
    int64_t level;  /* The fleet's level (level.h), which may be higher than this release knows. */
    const char *ca; /* The trusted certificates as PEM. The first is the issuer's. */
    const char *issuer; /* vault's id of the issuing CA, or "" until vault has it. */
    /* One network, or two with a comma between them. The first has the machines' family. */
    const char *pod_network;
    struct json *services; /* The names of the optional services that were chosen. */
    enum vault_storage storage;
    int64_t cert_ttl_s;
    bool manual_unseal;
    /* Only if settings_have_kubernetes: the founder's directory of programs, and the certificate
     * and id of Kubernetes' own CA, which are "" until vault has it. */
    struct {
        const char *dir, *ca, *issuer;
        const char *disabled; /* The addons of kube_rules.h that are left out, with commas. */
        struct json *release; /* What programs.h downloads to dir, or NULL. */
        bool addons;
        bool plain_writes;     /* Not all API servers can read encrypted Secrets yet. */
        const char *switching; /* The addons whose switch has not finished, with commas, or NULL. */
    } kubernetes;
    struct settings_trust trust;
    bool trusted; /* The fleet was founded with `stead init --trusted`. This never changes. */
    bool allow_unencrypted; /* A trusted fleet also admits machines without an encrypted disk. */
    int64_t revision;
    struct json *known;
};

struct roster {
    struct settings settings;
    struct machine *machines;
    size_t n;
    /* Of two servers' copies, the one with the higher revision is newer. It is 0 on a worker, and
     * in the copies of releases up to 0.4. */
    int64_t revision;
};

/* The checks and readers return 0, or ERR_USAGE and ERR_MALFORMED with the reason. */
int machine_check_name(const char *name, struct err *e);
int machine_check_address(const char *address, struct err *e);
int settings_check_dir(const char *dir, struct err *e);
int role_parse(const char *name, enum role *ret, struct err *e);

int machine_read(struct arena *a, struct json *obj, struct machine *ret, struct err *e);
int settings_read(struct arena *a, struct json *obj, struct settings *ret, struct err *e);
int roster_read(struct arena *a, struct json *obj, struct roster *ret, struct err *e);

/* Returns the revision for a roster that was just read from etcd, and that replaces the copy `old`.
 */
int64_t roster_next_revision(const struct roster *old, const struct roster *read);

/* Returns the object that obj has under that name, which is added if need be. */
struct json *roster_part(struct arena *a, struct json *obj, const char *name);
struct json *machine_json(struct arena *a, const struct machine *m);
struct json *settings_json(struct arena *a, const struct settings *s);
/* The roster as the viewer may see it. A worker sees only the balancers and itself. */
struct json *roster_json(struct arena *a, const struct roster *r, const struct machine *viewer);

/* Returns the value that `stead config set` has given the key for that role, or else for all
 * machines, or "". */
const char *settings_config(struct arena *a, const struct settings *s, enum role role,
                            const char *key);
/* Returns the value for all machines as a view, which may be empty. */
struct slice settings_shared(const struct settings *s, const char *key);
/* Whether the key's value for all machines is "true". */
bool settings_is_true(const struct settings *s, const char *key);
/* Besides a service's name, settings_have_service accepts "kubernetes", KUBE_ADDONS, ADDON_INGRESS
 * or POOL_KEY. */
#define KUBE_ADDONS "kubernetes-addons"
bool settings_have_service(const struct settings *s, const char *name);
bool settings_have_kubernetes(const struct settings *s);
/* These return NULL if there is no such machine. */
struct machine *roster_find_name(const struct roster *r, const char *name);
struct machine *roster_find_key(const struct roster *r, const char *key);
struct machine *roster_find_address(const struct roster *r, const char *address);
size_t roster_count_servers(const struct roster *r);

/* Returns ERR_IN_USE if a machine with another key than m's has the TPM with that EK. */
int roster_check_tpm(const struct roster *r, const struct machine *m, const char *ek,
                     struct err *e);
/* Decides whether the machine may be added. Returns 0 if so, 1 if it is there already with the same
 * name, address, key and role, ERR_IN_USE if one of these or its TPM conflicts, or ERR_LIMIT. */
int roster_check_new(const struct roster *r, const struct machine *m, struct err *e);
/* Decides whether the machine with m's key may have m's address. Returns 0, ERR_IN_USE, or
 * ERR_USAGE for the wrong family. */
int roster_check_address(const struct roster *r, const struct machine *m, struct err *e);

/* NOLINTBEGIN(bugprone-macro-parentheses): m is the name of a new variable. */
/* An empty roster may have no array, and C does not allow adding even 0 to NULL. */
#define roster_each(m, r)                                                                          \
    for (struct machine *m = (r)->machines; (r)->n && m != (r)->machines + (r)->n; m++)
#define roster_each_server(m, r)                                                                   \
    roster_each (m, r)                                                                             \
        if (m->role == ROLE_SERVER)
/* NOLINTEND(bugprone-macro-parentheses) */

#endif
