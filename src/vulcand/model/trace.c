/* trace: the address of the trace middleware, syslog://[HOST:PORT | /PATH][?f=&sev=&prefix=]. */
#include "vulcand/model/check.h"
#include "wire/http/http.h"
#include "wire/http/http_url.h"

#define SCHEME "syslog://"

/* The index of a name is its number in RFC 5424, 6.2.1. */
static const char *const severities[] = {[1] = "ALERT", "CRIT", "ERR",  "WARNING",
                                         "NOTICE",      "INFO", "DEBUG"};
static const char *const facilities[] = {
    [1] = "USER", "MAIL",       "DAEMON",     "AUTH",       "SYSLOG",     "LPR",
    "NEWS",       "UUCP",       "CRON",       "AUTHPRIV",   "FTP",        [16] = "LOG_LOCAL0",
    "LOG_LOCAL1", "LOG_LOCAL2", "LOG_LOCAL3", "LOG_LOCAL4", "LOG_LOCAL5", "LOG_LOCAL6",
    "LOG_LOCAL7"};

static int number_of(const char *name, const char *const *names, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (names[i] && strcmp(name, names[i]) == 0)
            return (int)i;
    return -1;
}

static const char *parameter(struct model_object *o, struct slice query, const char *name,
                             const char *otherwise)
{
    cleanup_buf struct buf value;

    buf_init(&value, MODEL_VALUE_MAX);
    if (http_query_get(query, name, &value) < 0 || !value.n)
        return otherwise;
    return block_copy(&o->memory, buf_slice(&value));
}

static int read_destination(struct model_object *o, struct slice place, struct err *e)
{
    struct model_trace *t = &o->middleware.trace;
    const char *text = block_copy(&o->memory, place);
    cleanup_free char *as_http = xasprintf("http://%s", text);
    struct http_url url;

    t->host = t->path = "";
    if (!text[0] || text[0] == '/') {
        t->path = text;
        return 0;
    }
    if (http_url_parse(as_http, &url) < 0 ||
        !strchr(text + (text[0] == '[' ? strcspn(text, "]") : 0), ':'))
        return err_set(e, ERR_MALFORMED, "Addr must have a host and a port, or a path");
    t->host = block_copy(&o->memory, slice_str(url.host));
    t->port = url.port;
    return 0;
}

int trace_check(struct model_object *o, struct err *e)
{
    struct model_trace *t = &o->middleware.trace;

    if (strncmp(t->addr, SCHEME, strlen(SCHEME)) != 0)
        return err_set(e, ERR_MALFORMED, "Addr must begin with " SCHEME);
    const char *rest = t->addr + strlen(SCHEME);
    size_t n = strcspn(rest, "?");
    struct slice query = slice_str(rest + n + (rest[n] == '?'));
    const char *severity_name = parameter(o, query, "sev", "DEBUG");
    const char *facility_name = parameter(o, query, "f", "LOG_LOCAL0");
    int severity = number_of(severity_name, severities, ARRAY_LEN(severities));
    int facility = number_of(facility_name, facilities, ARRAY_LEN(facilities));

    if (severity < 0)
        return err_set(e, ERR_MALFORMED, "unknown severity: %s", severity_name);
    if (facility < 0)
        return err_set(e, ERR_MALFORMED, "unsupported facility: %s", facility_name);
    t->priority = facility * 8 + severity;
    t->prefix = parameter(o, query, "prefix", "@cee: ");
    return read_destination(o, slice_of(rest, n), e);
}
