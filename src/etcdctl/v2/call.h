/*
 * call: a request at one member after another until one answers, and how failures are told.
 *
 * Functions that return a result code leave the words for a failure in struct ctl2; the command
 * prints them in the form that upstream's has for it. Answers lie in c->arena.
 */
#ifndef ETCDCTL_V2_CALL_H
#define ETCDCTL_V2_CALL_H

#include "etcdctl/v2/ctl2.h"

struct ctl2_request {
    struct v2_request http;
    bool once;   /* after it was sent, no other member gets it: it may have been done */
    bool secret; /* --debug leaves out its body */
};

/* 0 and an answer whose status is below 500, or negative. */
int ctl2_call(struct ctl2 *c, const struct ctl2_request *rq, struct v2_reply *ret);
/* The same at this URL alone, whatever the status; the words are in e. */
int ctl2_call_at(struct ctl2 *c, const char *url, const struct v2_request *rq, struct v2_reply *ret,
                 struct err *e);
/* A request to path, or to path/name, whose body (NULL: none) is JSON. As ctl2_call. */
int ctl2_call_json(struct ctl2 *c, const char *method, const char *path, const char *name,
                   const struct json *body, struct v2_reply *ret);
/* 0 and the JSON that path has with status 200, or negative. */
int ctl2_get(struct ctl2 *c, const char *path, const struct json **ret);

/* Checks the settings and, with sync, puts the members that the endpoints name in their place. An
 * exit code; what went wrong has been said. */
int ctl2_connect(struct ctl2 *c, bool sync);

/* These make a failure, and return a negative code: in these words; */
int ctl2_fail(struct ctl2 *c, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* of an answer by its status; */
int ctl2_fail_status(struct ctl2 *c, const struct v2_reply *reply);
/* by its "message", or without one by its status; */
int ctl2_fail_message(struct ctl2 *c, const struct v2_reply *reply);
/* of an answer that is not what the API sends. */
int ctl2_fail_foreign(struct ctl2 *c, const struct v2_reply *reply);

/* Prints the failure behind "Error: ", and returns code. */
int ctl2_error(const struct ctl2 *c, int code);
/* Prints it behind these words, and returns CTL2_ERROR. */
int ctl2_error_plain(const struct ctl2 *c, const char *before);
/* Prints a line on stderr, and returns CTL2_ERROR. */
int ctl2_complain(const char *fmt, ...) PRINTF_LIKE(1, 2);

/* From now on Ctrl-C ends the program with exit code 0. */
void ctl2_end_well_on_interrupt(void);

#endif
