/* commands: what the words of the command line do. main.c has their options and help. */
#ifndef PLAN_COMMANDS_H
#define PLAN_COMMANDS_H

#include "plan/session.h"

command_fn command_plan, command_apply, command_tofu;                   /* run.c */
command_fn command_list, command_show, command_approve, command_reject; /* review.c */
command_fn command_rules;                                               /* rules.c */

#endif
