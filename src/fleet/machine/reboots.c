#include "fleet/machine/reboots.h"

#include "fleet/core/merge.h"
#include "fleet/core/window.h"

#define LINE "\n      "

static bool is_set_to(const char *settings, const char *name, const char *value)
{
    return slice_eq_str(
        slice_trim(merge_get(MERGE_ENV, slice_str(settings), slice_str(name)), "\"'"), value);
}

static bool has_usual_sentinel(const char *original)
{
    return is_set_to(original, "LOCKSMITHD_REBOOT_SENTINEL", REBOOT_SENTINEL) &&
           is_set_to(original, "LOCKSMITHD_REBOOT_SENTINEL_COMMAND", "");
}

const char *reboots_settings(const char *original)
{
    if (!has_usual_sentinel(original) || access(REBOOT_SENTINEL, F_OK) < 0)
        return "";
    return "LOCKSMITHD_REBOOT_SENTINEL=\n"
           "LOCKSMITHD_REBOOT_SENTINEL_COMMAND=\"test -e " REBOOT_SENTINEL
           " && ! test " REBOOT_SENTINEL " -ot " REBOOT_HOLD_FILE "\"\n";
}

const char *reboots_notice(struct fleet *f, const char *original)
{
    const struct settings *s = &f->roster.settings;
    const char *strategy = settings_config(&f->a, s, f->self.role, "locksmith.REBOOT_STRATEGY");
    const bool has_window = *settings_config(&f->a, s, f->self.role, WINDOW_KEY);

    if (*strategy ? strcmp(strategy, "off") == 0 : is_set_to(original, "REBOOT_STRATEGY", "off"))
        return "";
    if (!has_usual_sentinel(original))
        return LINE "It reboots this machine when your sentinel in that file says so, even now.";
    /* clang-format off */
    return text_fmt(&f->a,
        LINE "It will reboot this machine in its turn when " REBOOT_SENTINEL " appears,"
        LINE "%s%s%s", has_window ? "within the fleet's maintenance window." :
             "at any hour unless that file or 'stead config' sets a window.",
        f->self.role == ROLE_WORKER ? "" :
        LINE "Servers wait with their reboots until the fleet can do without them.",
        !*reboots_settings(original) ? "" :
        LINE "The reboot that is pending now is held until the next update asks for one,"
        LINE "or until you type 'touch " REBOOT_SENTINEL "'.");
    /* clang-format on */
}

int reboots_hold(struct fleet *f, struct err *e)
{
    return fleet_remove_file(REBOOT_HOLD_FILE, e)
               ?: fleet_write_file(f, REBOOT_HOLD_FILE, "", 0600, NULL, e);
}
