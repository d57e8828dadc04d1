/*
 * print: plans and summaries for people. All their text comes from other users, so no control
 * character is printed, not even a line end that could imitate another line.
 */
#ifndef PLAN_PRINT_H
#define PLAN_PRINT_H

#include <stdio.h>

#include "wire/json/json.h"

/* A copy in the arena that is safe to print; empty if the arena is used up. */
const char *print_safe(struct arena *a, struct slice text);
/* The same of a string member. */
const char *print_member(struct arena *a, const struct json *object, const char *key);
/* The plan's record, as the server gives it. */
void print_plan(FILE *out, struct arena *a, const struct json *plan);
void print_summary(FILE *out, struct arena *a, const struct json *summary);
void print_json(FILE *out, struct arena *a, const struct json *value);

#endif
