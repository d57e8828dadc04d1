/* stage1: the command line of a program that follows the stage1 contract. */
#ifndef RKT_ENGINE_STAGE1_H
#define RKT_ENGINE_STAGE1_H

#include "rkt/engine/engine.h"

struct verb {
    const char *name, *arguments, *help;
    int (*on_pod)(const struct settings *s, const char *uuid, struct err *e);
    int (*on_command)(const struct settings *s, char **argv, struct err *e);
};

/* Parses the flags, runs the verb and returns the exit status. The last verb has no name. */
int stage1_main(const char *program, const struct verb *verbs, int argc, char **argv);

#endif
