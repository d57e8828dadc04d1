/* middleware: the settings of the five types of middlewares. model.h parses and writes them. */
#ifndef VULCAND_MODEL_MIDDLEWARE_H
#define VULCAND_MODEL_MIDDLEWARE_H

#include "vulcand/model/types.h"

enum model_middleware_type {
    MODEL_RATELIMIT,
    MODEL_CONNLIMIT,
    MODEL_REWRITE,
    MODEL_CBREAKER,
    MODEL_TRACE,
    MODEL_MIDDLEWARE_TYPES
};

/* What a limit is counted by. */
struct model_variable {
    const char *text;
    enum { MODEL_CLIENT_IP, MODEL_REQUEST_HOST, MODEL_REQUEST_HEADER } source;
    const char *header; /* the name for MODEL_REQUEST_HEADER, or "" */
};

struct model_ratelimit {
    int64_t period_s, requests, burst; /* Only burst may be 0, and none is negative. */
    struct model_variable variable;
    const char *rate_var;
    const char *rate_header; /* the header field that rate_var names, or "" */
};

struct model_connlimit {
    int64_t connections; /* 0 or more */
    struct model_variable variable;
};

struct model_rewrite {
    const char *regexp; /* It compiles with template/regex.h. */
    const char *replacement;
    bool rewrite_body, redirect;
};

/* What a tripped circuit breaker responds with. */
struct model_fallback {
    const char *redirect_url; /* If it is "", the other fields are the response. */
    bool preserve_path;       /* The request's path is appended to redirect_url. */
    int status;               /* 200 to 599 */
    const char *content_type;
    struct slice body;
};

/* A request that is sent when a circuit breaker changes its state. */
struct model_webhook {
    const char *url, *method;
    struct model_strings headers; /* each "Name: value"; a form has its Content-Type here */
    struct slice body;            /* the encoded Form, or else Body */
};

struct model_cbreaker {
    const char *condition;
    struct model_fallback fallback;
    const struct model_webhook *on_tripped, *on_standby;                 /* may be NULL */
    int64_t fallback_duration_ns, recovery_duration_ns, check_period_ns; /* 0 or more */
    struct slice fallback_json, on_tripped_json, on_standby_json;        /* as they are written */
};

struct model_trace {
    struct model_strings request_headers, response_headers;
    const char *addr;
    /* The parts of addr. If both host and path are "", it is the machine's own syslog. */
    const char *host; /* for UDP, without brackets */
    uint16_t port;
    const char *path;   /* of a Unix datagram socket */
    int priority;       /* facility | severity, as in <syslog.h> */
    const char *prefix; /* "@cee: " unless addr has another */
};

struct model_middleware {
    int64_t priority; /* The lower number runs first. */
    const char *type_name;
    enum model_middleware_type type;
    union {
        struct model_ratelimit ratelimit;
        struct model_connlimit connlimit;
        struct model_rewrite rewrite;
        struct model_cbreaker cbreaker;
        struct model_trace trace;
    };
};

#endif
