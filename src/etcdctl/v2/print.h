/*
 * print: answers of /v2/keys as etcdctl writes them. They may have any shape: what is missing
 * counts as empty or 0.
 */
#ifndef ETCDCTL_V2_PRINT_H
#define ETCDCTL_V2_PRINT_H

#include <stdio.h>

#include "etcd-client/v2_answer.h"

/* A slice as the arguments of "%.*s". */
#define PRINT2_TEXT(s) (int)(s).n, (s).n ? (const char *)(s).p : ""

/* format: "simple", "extended" or "json". False: it is none of them, and nothing was printed. */
bool print2_answer(FILE *f, const char *format, const struct v2_reply *reply);
/* The key of a node that is no directory, else those of all nodes below it. slash: behind those of
 * directories. */
void print2_keys(FILE *f, const struct json *node, bool slash);
/* The strings of an array, with this between them. */
void print2_joined(FILE *f, const struct json *list, const char *between);

#endif
