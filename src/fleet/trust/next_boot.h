/*
 * next_boot: makes this machine's forecast (forecast.h), and carries forecasts through the fleet.
 */
#ifndef FLEET_NEXT_BOOT_H
#define FLEET_NEXT_BOOT_H

#include "fleet/fleet.h"
#include "fleet/trust/attestation.h"
#include "fleet/trust/forecast.h"
#include "fleet/trust/secure_boot.h"

/* A server sends a challenge, and gets a proof with a "forecast", which is also its subject. */
#define NEXT_BOOT_ROUTE "/v1/next-boot"
/* On this route, a machine sends the claim that it would make after a reboot, and the server checks
 * it against the policy. */
#define NEXT_BOOT_CHECK_ROUTE "/v1/next-boot/check"
/* On this route, a server gets a machine's "events" of PCR 7. */
#define NEXT_BOOT_EVENTS_ROUTE "/v1/next-boot/events"
/* On this route, a server gets the "counter" that an announcement of new firmware has to name. */
#define NEXT_BOOT_COUNTER_ROUTE "/v1/next-boot/counter"

#define NEXT_BOOT_KEYS_ADVICE                                                                      \
    "type 'stead trust collect' on a server, with the same updates as --kek, --db or --dbx, and "  \
    "sign and apply the result"

#define OPT_SECURE_BOOT_UPDATES(type)                                                              \
    OPT_STR("kek", type, kek, .arg = "FILE",                                                       \
            .help = "an update of the firmware's variable KEK, as .auth or .esl"),                 \
        OPT_STR("db", type, db, .arg = "FILE", .help = "an update of db"),                         \
        OPT_STR("dbx", type, dbx, .arg = "FILE", .help = "an update of dbx"),                      \
        OPT_BOOL("replace", type, replace,                                                         \
                 .help = "the updates replace their variables, and are not appended")
/* The longest wait for new firmware. Meanwhile the disk's seal does not depend on Secure Boot. */
#define NEW_FIRMWARE_MAX_NS (UINT64_C(30) * 24 * 3600 * NS_PER_S)
#define OPT_FIRMWARE_WITHIN(type)                                                                  \
    OPT_DURATION("within", type, within_ns, .max = NEW_FIRMWARE_MAX_NS,                            \
                 .help = "how long to wait for the new firmware (default: 24h)")

/* Reads the files of OPT_SECURE_BOOT_UPDATES, each of which may be NULL. Returns 0, a negated
 * errno, ERR_MALFORMED or ERR_USAGE. */
int next_boot_read_updates(struct fleet *f, char *const paths[EFI_UPDATABLE], bool replace,
                           struct secure_boot_updates *ret, struct err *e);
/* Returns the end of the wait that OPT_FIRMWARE_WITHIN gives. */
int64_t next_boot_firmware_end_s(uint64_t within_ns);
/* Predicts PCR 7 for another boot of the same program, with the variables as they are now. Returns
 * ERR_NOT_FOUND if the log or the variables cannot be used, or what secure_boot_verify does. */
int next_boot_secure_boot(struct fleet *f, const uint8_t present[SHA256_BYTES],
                          struct secure_boot *ret, struct err *e);
/* Gives what a machine has measured into PCR 7, which has that value. Fails as api_call and
 * secure_boot_read do. */
int next_boot_ask_events(struct fleet *f, const struct machine *m, const uint8_t pcr[SHA256_BYTES],
                         struct secure_boot *ret, struct err *e);
/* Responds to NEXT_BOOT_EVENTS_ROUTE. */
int next_boot_events(struct fleet *f, struct json **ret, struct err *e);

/* Does forecast_make with the files below dir, if the log gives the present registers. Returns 0 or
 * ERR_CONFIG. */
int next_boot_forecast(struct fleet *f, const char *dir, const struct tpm_eventlog *log,
                       const struct tpm_pcrs *present, struct forecast *ret, struct err *e);
/* Gives a machine's claim. If that is of a boot by GRUB, it has been proven, and has a "forecast".
 * Fails as api_call and trust_verify do. */
int next_boot_ask(struct fleet *f, const struct machine *m, struct json **ret, struct err *e);
/* Returns ERR_PERMISSION_DENIED if this machine's next boot differs from the present one and the
 * fleet would refuse it, or the failure to ask a server. Without a forecast it returns 0. */
int next_boot_check(struct fleet *f, struct err *e);

/* Responds to NEXT_BOOT_ROUTE. Returns 0, or the failure of the TPM, the log or the forecast. */
int next_boot_prove(struct fleet *f, const struct json *challenge, struct json **ret,
                    struct err *e);
/* On a server, returns ERR_PERMISSION_DENIED if the fleet's policy lacks the claim's boot, or else
 * what trust_read_policy does. */
int next_boot_judge(struct fleet *f, const struct claim *claim, struct err *e);

#endif
