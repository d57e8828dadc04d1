#include "locksmith/bus.h"

#include <systemd/sd-bus.h>

#define ENGINE      "com.coreos.update1"
#define ENGINE_PATH "/com/coreos/update1"
#define ENGINE_FACE "com.coreos.update1.Manager"
#define NEED_REBOOT "UPDATE_STATUS_UPDATED_NEED_REBOOT"

struct bus {
    sd_bus *bus;
    bool needed;
};

int bus_open(struct bus **ret, struct err *e)
{
    struct bus *b = xcalloc(1, sizeof *b);
    int r = sd_bus_open_system(&b->bus);

    if (r < 0) {
        free(b);
        return err_set(e, r, "the system's message bus");
    }
    *ret = b;
    return 0;
}

void bus_close(struct bus *b)
{
    if (!b)
        return;
    sd_bus_flush_close_unref(b->bus);
    free(b);
}

/* (last check, progress, operation, version, size) */
static int read_status(sd_bus_message *m, const char **ret_operation)
{
    const char *version;
    int64_t checked, size;
    double progress;

    return sd_bus_message_read(m, "xdssx", &checked, &progress, ret_operation, &version, &size);
}

static int on_status(sd_bus_message *m, void *ctx, sd_bus_error *ignored)
{
    struct bus *b = ctx;
    const char *operation;

    if (read_status(m, &operation) >= 0 && strcmp(operation, NEED_REBOOT) == 0)
        b->needed = true;
    return 0;
}

int bus_listen(struct bus *b, char **ret_operation, struct err *e)
{
    sd_bus_error why = SD_BUS_ERROR_NULL;
    sd_bus_message *answer = NULL;
    const char *operation;
    int r = sd_bus_add_match(b->bus, NULL,
                             "type='signal',interface='" ENGINE_FACE "',member='StatusUpdate'",
                             on_status, b);

    if (r >= 0)
        r = sd_bus_call_method(b->bus, ENGINE, ENGINE_PATH, ENGINE_FACE, "GetStatus", &why, &answer,
                               "");
    if (r >= 0)
        r = read_status(answer, &operation);
    if (r >= 0) {
        b->needed = strcmp(operation, NEED_REBOOT) == 0;
        *ret_operation = xstrdup(operation);
    } else {
        err_set(e, r, "Cannot get update engine status: %s",
                why.message ? why.message : "no answer");
    }
    sd_bus_message_unref(answer);
    sd_bus_error_free(&why);
    return MIN(r, 0);
}

bool bus_needs_reboot(const struct bus *b)
{
    return b->needed;
}

int bus_fd(const struct bus *b)
{
    return sd_bus_get_fd(b->bus);
}

int bus_take(struct bus *b, struct err *e)
{
    int r;

    do
        r = sd_bus_process(b->bus, NULL);
    while (r > 0);
    return r < 0 ? err_set(e, r, "the system's message bus") : 0;
}

/* After any other error, such as a timeout or "operation in progress", the machine may go down. */
static bool is_refusal(const sd_bus_error *why)
{
    static const char *const names[] = {
        SD_BUS_ERROR_ACCESS_DENIED,   SD_BUS_ERROR_INTERACTIVE_AUTHORIZATION_REQUIRED,
        SD_BUS_ERROR_SERVICE_UNKNOWN, SD_BUS_ERROR_NAME_HAS_NO_OWNER,
        SD_BUS_ERROR_UNKNOWN_METHOD,  "org.freedesktop.login1.BlockedByInhibitorLock"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (sd_bus_error_has_name(why, names[i]))
            return true;
    return false;
}

int bus_reboot(struct bus *b, struct err *e)
{
    sd_bus_error why = SD_BUS_ERROR_NULL;
    int r = sd_bus_call_method(b->bus, "org.freedesktop.login1", "/org/freedesktop/login1",
                               "org.freedesktop.login1.Manager", "Reboot", &why, NULL, "b", false);
    const char *text = why.message ? why.message : "no answer";

    if (r < 0 && is_refusal(&why))
        r = err_say(e, -EPERM, "logind does not reboot: %s", text);
    else if (r < 0)
        r = err_say(e, -EIO, "logind has not confirmed the reboot: %s", text);
    sd_bus_error_free(&why);
    return MIN(r, 0);
}

int bus_say_need_reboot(struct bus *b, struct err *e)
{
    int r = sd_bus_emit_signal(b->bus, ENGINE_PATH, ENGINE_FACE, "StatusUpdate", "xdssx",
                               (int64_t)0, 0.0, NEED_REBOOT, "", (int64_t)0);

    if (r >= 0)
        r = sd_bus_flush(b->bus);
    return r < 0 ? err_set(e, r, "error emitting signal") : 0;
}
