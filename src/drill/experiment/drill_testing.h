/*
 * drill_testing: loads an experiment for unit tests and fuzz targets, with a made-up environment,
 * Vault and fleet. The fleet has the machines a, which is the controller, and b.
 */
#ifndef DRILL_TESTING_H
#define DRILL_TESTING_H

#include "drill/experiment/experiment.h"

static inline char *testing_getenv(const char *name)
{
    static char value[] = "42";

    return strcmp(name, "SET") == 0 ? value : NULL;
}

static inline int testing_read_vault(struct arena *a, UNUSED const struct json *configuration,
                                     UNUSED const char *path, struct json **ret, struct err *e)
{
    return json_parse(a, SLICE_LIT("{\"word\": \"from vault\"}"), ret, e);
}

static inline int testing_load(struct arena *a, struct slice text, struct experiment *ret,
                               struct err *e)
{
    const struct variable_sources sources = {.getenv = testing_getenv,
                                             .read_vault = testing_read_vault};
    struct json *machines = NULL;
    int r = json_parse(a,
                       SLICE_LIT("[{\"name\": \"a\", \"address\": \"10.0.0.1\"}, {\"name\": \"b\", "
                                 "\"address\": \"10.0.0.2\"}]"),
                       &machines, e);

    return r
               ?: experiment_load(a, text, &sources,
                                  &(struct roster){.machines = machines, .self = "a"}, ret, e);
}

#endif
