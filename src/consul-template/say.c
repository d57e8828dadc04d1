#include "consul-template/say.h"

#include <glob.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <strings.h>
#include <syslog.h>
#include <time.h>

#include "base/clock.h"
#include "base/file.h"

static const char *const names[] = {"TRACE", "DEBUG", "INFO", "WARN", "ERR"};
static const char *const long_names[] = {"TRACE", "DEBUG", "INFO", "WARNING", "ERROR"};
static const int priorities[] = {LOG_DEBUG, LOG_INFO, LOG_NOTICE, LOG_WARNING, LOG_ERR};
static enum say_level lowest = SAY_WARN;
static pthread_mutex_t saying = PTHREAD_MUTEX_INITIALIZER;
static struct {
    const struct say_conf *conf;
    int fd;
    uint64_t bytes, since_ns; /* of the file at hand */
} also = {.fd = -1};

int say_set_level(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (strcasecmp(name, names[i]) == 0 || strcasecmp(name, long_names[i]) == 0) {
            lowest = (enum say_level)i;
            return 0;
        }
    return -EINVAL;
}

/* The path with this between its stem and its ending. free(). */
static char *file_name(const char *middle)
{
    const char *path = also.conf->file, *slash = strrchr(path, '/');
    const char *base = slash ? slash + 1 : path, *dot = strrchr(base, '.');
    const int stem = (int)(dot ? (size_t)(dot - path) : strlen(path));

    return xasprintf("%.*s%s-%s%s", stem, path, *base ? "" : "consul-template", middle,
                     dot ?: ".log");
}

/* Only names with a whole time in them are ours. */
#define SIX_DIGITS "[0-9][0-9][0-9][0-9][0-9][0-9]"
static void remove_old_files(void)
{
    cleanup_free char *pattern = file_name("[0-9]" SIX_DIGITS SIX_DIGITS SIX_DIGITS);
    const size_t kept = (size_t)MAX(also.conf->old_files, 0) + 1;
    glob_t found;

    if (!also.conf->old_files || glob(pattern, 0, NULL, &found) != 0)
        return;
    for (size_t i = 0; i + kept < found.gl_pathc; i++)
        unlink(found.gl_pathv[i]);
    globfree(&found);
}

/* After a failure the old one goes on. */
static int next_file(uint64_t now, struct err *e)
{
    cleanup_free char *when = xasprintf("%019" PRIu64, now), *path = file_name(when);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_APPEND | O_CLOEXEC, 0640);

    if (fd < 0)
        return err_set(e, -errno, "%s", path);
    if (also.fd >= 0)
        close(also.fd);
    also.fd = fd;
    also.bytes = 0;
    also.since_ns = now;
    remove_old_files();
    return 0;
}

static void write_to_file(const char *line, uint64_t now)
{
    const struct say_conf *c = also.conf;

    if ((c->rotate_bytes && also.bytes >= c->rotate_bytes) ||
        (c->rotate_ns && now - also.since_ns >= c->rotate_ns))
        next_file(now, NULL);
    file_write_fd(also.fd, slice_str(line));
    also.bytes += strlen(line);
}

static int open_syslog(const struct say_conf *c, struct err *e)
{
    /* By their numbers (RFC 5424, 6.2.1). */
    static const char *const facilities[] = {
        "KERN",   "USER",   "MAIL",   "DAEMON",   "AUTH",   "SYSLOG",        "LPR",
        "NEWS",   "UUCP",   "CRON",   "AUTHPRIV", "FTP",    [16] = "LOCAL0", "LOCAL1",
        "LOCAL2", "LOCAL3", "LOCAL4", "LOCAL5",   "LOCAL6", "LOCAL7"};

    for (size_t i = 0; i < ARRAY_LEN(facilities); i++)
        if (facilities[i] && strcasecmp(c->facility, facilities[i]) == 0) {
            openlog(c->name, LOG_PID, (int)i << 3);
            return 0;
        }
    return err_set(e, ERR_CONFIG, "syslog has no facility '%s'", c->facility);
}

int say_open(const struct say_conf *c, struct err *e)
{
    if (c->syslog && open_syslog(c, e) < 0)
        return ERR_CONFIG;
    also.conf = c;
    return *c->file ? next_file(clock_wall_ns(&clock_system), e) : 0;
}

void say_close(void)
{
    if (also.fd >= 0)
        close(take_fd(&also.fd));
    closelog();
    also.conf = NULL;
}

void say(enum say_level level, const char *fmt, ...)
{
    uint64_t now = clock_wall_ns(&clock_system);
    time_t seconds = (time_t)(now / NS_PER_S);
    char when[32], text[4 * ERR_MSG_MAX];
    va_list args;
    struct tm tm;

    if (level < lowest)
        return;
    gmtime_r(&seconds, &tm);
    strftime(when, sizeof when, "%Y-%m-%dT%H:%M:%S", &tm);
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    cleanup_free char *line = xasprintf("%s.%03uZ [%s] %s\n", when,
                                        (unsigned)(now / NS_PER_MS % 1000), names[level], text);
    pthread_mutex_lock(&saying);
    fputs(line, stderr);
    if (also.fd >= 0)
        write_to_file(line, now);
    if (also.conf && also.conf->syslog)
        syslog(priorities[level], "%s", text);
    pthread_mutex_unlock(&saying);
}
