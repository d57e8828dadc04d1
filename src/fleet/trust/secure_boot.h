/*
 * secure_boot: the value that PCR 7 will have after a change of Secure Boot's variables, or with a
 * release that another key has signed (TCG PC Client Platform Firmware Profile, 3.3.4.8).
 *
 * The module is pure. It repeats the events of one boot, and replaces the digests of those that
 * change. It believes an event's data only if they have the event's digest, so a log that gives a
 * known PCR 7 may come from any machine. New firmware may measure other events.
 */
#ifndef FLEET_SECURE_BOOT_H
#define FLEET_SECURE_BOOT_H

#include "fleet/core/text.h"
#include "tpm/policy.h"

#define PCR_SECURE_BOOT 7
/* The limit on the events of PCR 7. A boot has about ten. */
#define SECURE_BOOT_EVENTS_MAX 32
/* The size limit of a variable or an update. Firmware has some 64 KiB for all its variables. */
#define SECURE_BOOT_VARIABLE_MAX ((size_t)128 * 1024)

/* The variables that an update can change come first. */
enum secure_boot_variable { EFI_KEK, EFI_DB, EFI_DBX, EFI_PK, EFI_SECURE_BOOT, EFI_VARIABLES };
#define EFI_UPDATABLE EFI_PK
/* Returns the name of the variable's file in efivarfs. */
const char *secure_boot_file_name(struct arena *a, enum secure_boot_variable variable);

struct secure_boot_event {
    bool found;
    size_t index;
    struct slice value;
};

/* What one boot measures into PCR 7. A copy can be changed without changing the original. */
struct secure_boot {
    uint8_t pcr[SHA256_BYTES];
    uint8_t digests[SECURE_BOOT_EVENTS_MAX][SHA256_BYTES];
    size_t n_events;
    struct secure_boot_event variables[EFI_VARIABLES];
    /* The entry of db with which the firmware has verified the program that it has booted. */
    struct secure_boot_event authority;
    /* The entries of db with which it has verified the drivers of cards before that. */
    struct slice drivers[SECURE_BOOT_EVENTS_MAX];
    size_t n_drivers;
    /* The firmware measures a variable again if its setup writes it. The next boot lacks these
     * events, and has the new value in the variable's first event. */
    bool is_rewrite[SECURE_BOOT_EVENTS_MAX];
};

/* Returns 0, or ERR_NOT_FOUND unless the log gives that value of PCR 7. */
int secure_boot_read(const struct tpm_eventlog *log, const uint8_t pcr[SHA256_BYTES],
                     struct secure_boot *ret, struct err *e);
/* These carry a log's events of PCR 7 to another machine. Those of other PCRs may hold passwords.
 * A damaged event is read as one that gives a wrong PCR 7. */
struct json *secure_boot_log_json(struct arena *a, const struct tpm_eventlog *log);
struct tpm_eventlog secure_boot_log_read(struct arena *a, const struct json *events);

/* Gives the signature lists in a signed update (.auth), a plain one (.esl), or a copy of a file of
 * efivarfs. Returns 0 or ERR_MALFORMED. */
int secure_boot_read_update(struct slice file, struct slice *ret, struct err *e);
/* Returns the variable with those signatures of the update that it lacks (UEFI 2.10, 8.2.6). */
struct slice secure_boot_append(struct arena *a, struct slice variable, struct slice update);
/* Gives a variable that value. Returns ERR_CONFIG if the boot has not measured the variable. */
int secure_boot_set(struct arena *a, struct secure_boot *boot, enum secure_boot_variable variable,
                    struct slice value, struct err *e);
/* Has the firmware verify a program that was signed under that certificate in DER, or if that is
 * empty the same program again. Returns ERR_CONFIG if db lacks the certificate or dbx has it, and
 * likewise for a card's driver. */
int secure_boot_verify(struct arena *a, struct secure_boot *boot, struct slice certificate,
                       struct err *e);
/* Gives the digest of the event with which a db that has these lists verifies such a program.
 * Returns false if the lists have neither the certificate nor its issuer. */
bool secure_boot_authority_digest(struct arena *a, struct slice lists, struct slice certificate,
                                  uint8_t out[SHA256_BYTES]);

struct secure_boot_updates {
    struct slice lists[EFI_UPDATABLE]; /* Empty for a variable that stays. */
    bool replace;                      /* The lists replace the variables, and are not appended. */
};
#define SECURE_BOOT_STEPS (1U << EFI_UPDATABLE)
/* The variables are written one by one, and the power may fail in between. So this gives a boot for
 * each subset of them, whose index has a bit for each variable that has been written. It fails as
 * secure_boot_set and secure_boot_verify do. */
int secure_boot_plan(struct arena *a, const struct secure_boot *present,
                     const struct secure_boot_updates *updates,
                     struct secure_boot ret[SECURE_BOOT_STEPS], struct err *e);

/* --- a policy's pcr7_changes --- */

/* Adds a change, and removes those that would lead back from its end. Returns whether it is new. */
bool secure_boot_add_change(struct arena *a, struct tpm_policy *p, const uint8_t *from,
                            const uint8_t *to);
/* Adds the changes between the boots of a plan, and returns how many are new. */
size_t secure_boot_add_plan(struct arena *a, struct tpm_policy *p,
                            const struct secure_boot plan[SECURE_BOOT_STEPS]);
bool secure_boot_has_change(const struct tpm_policy *p, const uint8_t *from, const uint8_t *to);
/* Returns `from` and each value to which changes lead from there, the nearest first, and then
 * NULL. */
const uint8_t **secure_boot_follow(struct arena *a, const struct tpm_policy *p,
                                   const uint8_t *from);

#endif
