/*
 * cron: schedules in the five fields of crontab(5), as rotation_schedule has them. Pure. All times
 * are seconds since 1970, and a schedule is in UTC.
 */
#ifndef VAULT_ENGINE_CRON_H
#define VAULT_ENGINE_CRON_H

#include "base/err.h"
#include "base/slice.h"

enum cron_field { CRON_MINUTE, CRON_HOUR, CRON_DAY, CRON_MONTH, CRON_WEEKDAY, CRON_FIELDS };

struct cron {
    uint64_t values[CRON_FIELDS]; /* bit n is set if the field matches n */
    bool any[CRON_FIELDS];        /* the field has a '*' or '?' without a step */
    bool other_zone;              /* The text names a time zone. As in Vault, that has no effect. */
};

/* A field is a list of '*', numbers and ranges, each with an optional "/step". Months and weekdays
 * may be named by three letters. Returns 0, or ERR_MALFORMED, also if the time never comes. */
int cron_parse(struct slice text, struct cron *ret, struct err *e);
/* The first time of the schedule that is later than after_s, which is not negative. */
int64_t cron_next(const struct cron *c, int64_t after_s);

#endif
