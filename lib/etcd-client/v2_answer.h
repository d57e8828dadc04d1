/*
 * v2_answer: what etcd's v2 API (/v2/keys) answers, read from its bytes. Pure.
 */
#ifndef CLIENT_V2_ANSWER_H
#define CLIENT_V2_ANSWER_H

#include "etcd-client/keys.h"
#include "wire/json/json.h"

/* What matters of a response in HTTP. */
struct v2_response {
    int status;
    struct slice index; /* the header X-Etcd-Index */
    struct slice body;
};

/* Any answer, as it is. */
struct v2_reply {
    int status;
    int64_t index; /* of the store as a whole; -1: it is not told */
    struct slice body;
    const struct json *json; /* of the body; NULL: it is none */
};
/* *ret lies in the arena. 0 or ERR_LIMIT. */
int v2_reply_read(struct arena *a, const struct v2_response *response, struct v2_reply *ret,
                  struct err *e);

/* Those of the API's error codes that tell of the keys, and of no failure. */
enum v2_outcome {
    V2_DONE = 0,
    V2_NO_KEY = 100,
    V2_COMPARE_FAILED = 101,
    V2_NO_FOLDER = 104, /* a part of the path is a key */
    V2_KEY_EXISTS = 105,
    V2_FORGOTTEN = 401, /* the store remembers its last 1,000 changes only */
};
struct v2_answer {
    enum v2_outcome outcome;
    int64_t index;           /* of the store as a whole; from 0, below INT64_MAX */
    const struct json *node; /* with V2_DONE, else NULL; so are the next three */
    struct slice key, value;
    int64_t modified; /* the index of the node's last change; in the same range */
    bool removed;     /* The node was deleted or has expired. */
};

/* *ret lies in the arena. 0; ERR_UNIMPLEMENTED: the server has no
 * such API; ERR_UNAVAILABLE: it cannot answer now, or has broken off; ERR_CONFIG: it refuses, in
 * its own words; ERR_MALFORMED; ERR_LIMIT. */
int v2_answer_read(struct arena *a, const struct v2_response *response, struct v2_answer *ret,
                   struct err *e);
/* Puts the node's key, or all keys in and below that folder, into k. NULL: none. */
void v2_answer_keys(const struct json *node, struct keys *k);

#endif
