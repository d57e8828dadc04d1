/*
 * render: a template that becomes its file.
 */
#ifndef CONSUL_TEMPLATE_RENDER_H
#define CONSUL_TEMPLATE_RENDER_H

#include "consul-template/funcs.h"

struct target {
    const struct item *item;
    struct template *template;
    struct uses uses;
    bool due;      /* to be made, whether or not something has changed */
    bool made;     /* the file is there, as it should be or has been */
    bool failed;   /* the last time went wrong */
    bool has_pair; /* its text holds a certificate together with its key */
    enum { COMMAND_DONE, COMMAND_OWED, COMMAND_FAILED } command; /* since the last change */
    char *variable; /* "NAME=VALUE", of an item that is one */
    const struct template_func **tables;
    struct template_func *denied;
};

/* Reads and parses. 0, or negative with the place. */
int target_open(struct target *t, const struct item *item, const struct conf *c, struct err *e);
void target_close(struct target *t);
/* How often what it uses has changed since it was made. */
uint64_t target_news(const struct target *t);
/* Whether both take parts of one certificate and its key, and the other's file lacks the parts
 * that go with those in t's. Files that each hold the whole pair do not wait for each other. */
bool target_awaits(const struct target *t, const struct target *other);

/* Makes the file, unless something is missing: then it stays due. 0; 1: the file is another than
 * before; negative: it is as it was. */
int target_make(struct target *t, struct deps *d, bool dry, struct err *e);

#endif
