/* mock-machine FILE: update_engine and logind on a private bus, for tests/tools/test_locksmith.py.
 * What is asked of logind is written to FILE; a name "FILE.no" makes it refuse, and
 * "FILE.busy" makes it say that a shutdown is under way. Nothing reboots. */
#include <systemd/sd-bus.h>

#include "base/util.h"

static const char *path;

static int get_status(sd_bus_message *m, void *ctx, sd_bus_error *e)
{
    return sd_bus_reply_method_return(m, "xdssx", (int64_t)0, 0.0, "UPDATE_STATUS_IDLE", "1",
                                      (int64_t)0);
}

static int reboot(sd_bus_message *m, void *ctx, sd_bus_error *e)
{
    cleanup_free char *no = xasprintf("%s.no", path);
    cleanup_free char *busy = xasprintf("%s.busy", path);
    int interactive;

    if (access(no, F_OK) == 0)
        return sd_bus_error_set(e, "org.freedesktop.DBus.Error.AccessDenied", "not today");
    if (access(busy, F_OK) == 0)
        return sd_bus_error_set(e, "org.freedesktop.login1.OperationInProgress", "going down");
    sd_bus_message_read(m, "b", &interactive);
    FILE *f = fopen(path, "a");
    fprintf(f, "Reboot(%s)\n", interactive ? "true" : "false");
    fclose(f);
    return sd_bus_reply_method_return(m, "");
}

static const sd_bus_vtable engine[] = {
    SD_BUS_VTABLE_START(0),
    SD_BUS_METHOD("GetStatus", "", "xdssx", get_status, SD_BUS_VTABLE_UNPRIVILEGED),
    SD_BUS_VTABLE_END};
static const sd_bus_vtable logind[] = {
    SD_BUS_VTABLE_START(0), SD_BUS_METHOD("Reboot", "b", "", reboot, SD_BUS_VTABLE_UNPRIVILEGED),
    SD_BUS_VTABLE_END};

int main(int argc, char **argv)
{
    sd_bus *bus = NULL;

    path = argv[1];
    if (!getenv("DBUS_SYSTEM_BUS_ADDRESS") || sd_bus_open_system(&bus) < 0 ||
        sd_bus_add_object_vtable(bus, NULL, "/com/coreos/update1", "com.coreos.update1.Manager",
                                 engine, NULL) < 0 ||
        sd_bus_add_object_vtable(bus, NULL, "/org/freedesktop/login1",
                                 "org.freedesktop.login1.Manager", logind, NULL) < 0 ||
        sd_bus_request_name(bus, "com.coreos.update1", 0) < 0 ||
        sd_bus_request_name(bus, "org.freedesktop.login1", 0) < 0)
        return 1;
    puts("ready");
    fflush(stdout);
    for (;;)
        if (sd_bus_process(bus, NULL) == 0)
            sd_bus_wait(bus, UINT64_MAX);
}
