/* loggers: the log: the levels of its components, and whoever wants to listen. */
#include "vault/sys/loggers.h"

#include <strings.h>

#include "vault/core/vault.h"
#include "vault/sys/monitor.h"
#include "vault/sys/tables.h"

/* All that the server's lines name as their caller; a test compares. */
static const char *const loggers[] = {
    "acme",       "audit", "auth",       "aws",  "config", "core", "database",
    "expiration", "jwt",   "kubernetes", "ldap", "policy", "seal", "service_registration",
    "storage"};

int loggers_parse_level(const char *name, enum log_level *ret)
{
    static const struct {
        const char *name;
        enum log_level level;
    } levels[] = {{"trace", LOG_DEBUG},  {"debug", LOG_DEBUG}, {"", LOG_INFO},
                  {"info", LOG_INFO},    {"notice", LOG_INFO}, {"warn", LOG_WARN},
                  {"warning", LOG_WARN}, {"err", LOG_ERROR},   {"error", LOG_ERROR}};
    struct slice word = slice_trim(slice_str(name), " \t");

    for (size_t i = 0; i < ARRAY_LEN(levels); i++)
        if (word.n == strlen(levels[i].name) &&
            !strncasecmp((const char *)word.p, levels[i].name, word.n))
            return *ret = levels[i].level, 0;
    return -EINVAL;
}

static int parse_level(struct request *rq, enum log_level *ret)
{
    const char *level = req_cstr(rq, "level");

    if (!*level)
        return req_fail(rq, 400, "level is required");
    if (loggers_parse_level(level, ret) < 0)
        return req_fail(rq, 400,
                        "invalid level provided: \"%s\": trace, debug, info, warn or error", level);
    return 0;
}

static void show(struct request *rq, const char *logger)
{
    out_cstr(rq, logger, log_level_name(log_get_component(logger)));
}

/*
 * All.
 */

static int read_loggers(struct request *rq)
{
    for (size_t i = 0; i < ARRAY_LEN(loggers); i++)
        show(rq, loggers[i]);
    return 0;
}

static int write_loggers(struct request *rq)
{
    enum log_level level = LOG_INFO;
    int r = parse_level(rq, &level);

    if (r == 0)
        log_set_level(level);
    return r;
}

static int reset_loggers(struct request *rq)
{
    log_reset_level();
    return 0;
}

/*
 * One.
 */

/* Our own word for it, which stays as long as the process; NULL when there is none. */
static const char *find_logger(struct request *rq)
{
    for (size_t i = 0; i < ARRAY_LEN(loggers); i++)
        if (slice_eq_str(req_str(rq, "name"), loggers[i]))
            return loggers[i];
    req_fail(rq, 404, "logger \"%s\" not found", req_cstr(rq, "name"));
    return NULL;
}

static int read_logger(struct request *rq)
{
    const char *logger = find_logger(rq);

    if (!logger)
        return REQ_FAILED;
    show(rq, logger);
    return 0;
}

static int write_logger(struct request *rq)
{
    enum log_level level = LOG_INFO;
    const char *logger = find_logger(rq);
    int r = logger ? parse_level(rq, &level) : REQ_FAILED;

    return r == 0 ? log_set_component(logger, level) : r;
}

static int reset_logger(struct request *rq)
{
    const char *logger = find_logger(rq);

    if (!logger)
        return REQ_FAILED;
    log_reset_component(logger);
    return 0;
}

/*
 * Listening.
 */

static int monitor(struct request *rq)
{
    enum log_level level = LOG_INFO;
    struct slice format = req_str(rq, "log_format");
    bool json = slice_eq_str(format, "json");

    if (req_given(rq, "log_level") && loggers_parse_level(req_cstr(rq, "log_level"), &level) < 0)
        return req_fail(rq, 400, "unknown log level: expected trace, debug, info, warn or error");
    if (!json && !slice_eq_str(format, "standard"))
        return req_fail(rq, 400, "unknown log format: expected standard or json");
    struct stream_source *s = monitor_new(rq->vault, level, json ? LOG_JSON : LOG_KV);
    if (!s)
        return req_fail(rq, 503, "%d clients listen to the log already", MONITORS_MAX);
    request_stream(rq, s);
    rq->resp.raw_type = json ? "application/json" : "text/plain; charset=utf-8";
    return 0;
}

static const struct field logger_fields[] = {
    {"name", F_STR, NULL, "A component of the log"},
    {"level", F_LOWER, NULL, "trace, debug, info, warn or error"},
    {NULL, F_END}};
static const struct field monitor_fields[] = {
    {"log_level", F_LOWER, NULL, "The least that is sent, whatever is written to the log; info"},
    {"log_format", F_LOWER, "standard", "standard or json"},
    {NULL, F_END}};

const struct route logger_routes[] = {
    {"loggers", .read = read_loggers, .write = write_loggers, .del = reset_loggers,
     .fields = logger_fields, .help = "The levels of the log; DELETE: back to the settings'"},
    {"loggers/:name", .read = read_logger, .write = write_logger, .del = reset_logger,
     .fields = logger_fields, .help = "The level of one component; DELETE: that of all"},
    {"monitor", .read = monitor, .fields = monitor_fields,
     .help = "The log as it is written, until the client goes"},
    {NULL}};
