/*
 * plan_proto: the entry "tfplan" of a plan file, as planfile.proto of OpenTofu 1.11 and Terraform
 * 1.15 defines it. Pure.
 *
 * An unknown field may make the apply do anything, and Go merges a field that comes twice. So both
 * are refused, which protobuf-c would not do.
 */
#ifndef VAULT_ENGINE_TFSTATE_PLAN_PROTO_H
#define VAULT_ENGINE_TFSTATE_PLAN_PROTO_H

#include "wire/json/json.h"

/* Sets the arrays "changes" and "drift" of facts, in the form of a summary, and "options", which
 * has only names. They point into the message. Returns 0; ERR_FORMAT with a text in e that quotes
 * nothing; ERR_MALFORMED; or -ENOMEM. */
int plan_proto_read(struct arena *a, struct slice message, struct json *facts, struct err *e);

#endif
