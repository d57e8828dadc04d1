/*
 * check: the validation of each kind of object. This header is private to the model.
 *
 * A check gets an object as fields_read has filled it, and derives the fields that JSON does not
 * have. It returns 0, or a negative code with the reason in e.
 */
#ifndef VULCAND_MODEL_CHECK_H
#define VULCAND_MODEL_CHECK_H

#include "vulcand/model/fields.h"

extern const struct field tls_fields[], middleware_fields[], key_pair_fields[];

int host_check(struct model_object *o, struct err *e);
int listener_check(struct model_object *o, struct err *e);
int frontend_check(struct model_object *o, struct err *e);
int backend_check(struct model_object *o, struct err *e);
int server_check(struct model_object *o, struct err *e);
int middleware_check(struct model_object *o, struct err *e);

int tls_check(struct model_tls *tls, struct model_block **memory, struct err *e);
int cbreaker_check(struct model_object *o, struct err *e);
int trace_check(struct model_object *o, struct err *e);

/* The member "Middleware" has the fields of the type that another member names. */
int middleware_read_settings(struct model_object *o, const struct json *tree, struct err *e);
void middleware_write_settings(struct json_writer *w, const struct model_object *o);

#endif
