/* stead update status. */
#include "cli/text_table.h"
#include "fleet/cluster/registry.h"
#include "fleet/cmd/command.h"
#include "fleet/disk/disk.h"
#include "fleet/update/sealing.h"

struct options {
    bool json;
};

static const struct opt table[] = {
    OPT_BOOL("json", struct options, json, .help = "print one JSON object"),
    OPT_END,
};

static const char *const explanations[UPDATE_PHASES] = {
    [UPDATE_STAGED] = "It has written the other slot, but will not try it without a turn.",
    [UPDATE_ARMED] = "Its next boot tries the other slot.",
    [UPDATE_TRIAL] =
        "This boot is a trial. 'systemctl status stead-update' says what it waits for.",
    [UPDATE_FAILED] = "It has fallen back from the other slot: ",
    [UPDATE_ELSEWHERE] =
        "Its next boot returns to the other slot, unless you type 'stead update keep'.",
};

/* Gives NULL on a machine that has not booted a release. */
static int describe_self(struct fleet *f, struct json **ret, struct err *e)
{
    struct release other;
    struct updater u;
    int r = updater_load(f, &updater_system, &u, e);

    if (r < 0)
        return r == ERR_CONFIG && f->stage == STAGE_MEMBER ? 0 : r;
    r = slot_read(f, u.paths->os_dir, slot_other(u.booted), &other, e);
    if (r < 0 && r != ERR_NOT_FOUND && r != ERR_MALFORMED)
        return r;
    const struct update_progress p = updater_progress(&u);
    *ret = update_progress_json(&f->a, &p);
    json_set_cstr(*ret, "slot", json_cstr(&f->a, slot_names[u.booted]));
    json_set_cstr(*ret, "other_release", json_cstr(&f->a, r == 0 ? other.name : ""));
    if (!u.running.generation)
        return 0;
    const char *warning = "", *boot_warning = sealing_warning(&u);
    if (boot_warning)
        json_set_cstr(*ret, "boot_warning", json_cstr(&f->a, boot_warning));
    json_set_cstr(*ret, "planned_boots", json_i64(&f->a, sealing_count_planned(&u)));
    r = fleet_read_file(f, OS_DISK_WARNING_FILE, &warning, e);
    json_set_cstr(*ret, "generation", json_i64(&f->a, u.running.generation));
    json_set_cstr(*ret, "encrypted", json_bool(&f->a, access(OS_VOLUME_FILE, F_OK) == 0));
    json_set_cstr(*ret, "integrity", json_bool(&f->a, access(DISK_TAGS, F_OK) == 0));
    if (r == 0)
        json_set_cstr(*ret, "warning", json_str(&f->a, slice_trim(slice_str(warning), "\n")));
    return r == -ENOENT ? 0 : r;
}

static void print_self(struct arena *a, const struct json *self)
{
    const struct update_progress p = update_progress_read(a, self);
    const char *other = text_member(a, self, "other_release");

    printf("This machine runs the release '%s' from slot %s. The other slot has %s.\n", p.release,
           text_member(a, self, "slot"), *other ? text_fmt(a, "'%s'", other) : "none");
    if (json_get_bool(self, "encrypted", false))
        printf("Its data partition is encrypted%s, and the release has generation %" PRId64 ".\n",
               json_get_bool(self, "integrity", false) ? " with integrity protection" : "",
               json_get_i64(self, "generation", 0));
    const int64_t planned = json_get_i64(self, "planned_boots", 0);
    if (planned)
        printf("Its key is also sealed for %" PRId64 " planned %s of Secure Boot.\n", planned,
               planned == 1 ? "state" : "states");
    if (json_get(self, "boot_warning"))
        printf("Warning: %s\n", text_member(a, self, "boot_warning"));
    if (json_get(self, "warning"))
        printf("Warning: %s\n", text_member(a, self, "warning"));
    if (explanations[p.phase])
        printf("%s%s\n", explanations[p.phase], p.reason);
}

static void print_fleet(struct fleet *f, const struct rollout *r)
{
    static const char *const heads[] = {"NAME", "ROLE", "RELEASE", "PHASE", "NOTE"};
    cleanup_free const char **cells = xcalloc(f->roster.n + 1, sizeof heads);
    size_t rows = 1, reached = 0, supported = 0;

    memcpy(cells, heads, sizeof heads);
    roster_each (m, &f->roster) {
        const struct update_progress p = update_progress_of(&f->a, m);
        const char *turn = p.phase == UPDATE_ARMED
                               ? "has the turn, and is to reboot or has not come back"
                               : "has the turn";
        const char *const row[ARRAY_LEN(heads)] = {
            m->name, role_names[m->role], *p.release ? p.release : "-", update_phase_names[p.phase],
            *p.reason                      ? p.reason
            : rollout_has_turn(r, m->name) ? turn
                                           : "-"};
        memcpy(cells + rows++ * ARRAY_LEN(row), row, sizeof row);
        supported += p.phase != UPDATE_UNSUPPORTED;
        reached += p.phase != UPDATE_UNSUPPORTED && rollout_has_reached(r, &p);
    }
    text_columns_write(stdout, ARRAY_LEN(heads), cells, rows, "  ");
    if (r->state == ROLLOUT_NONE)
        return;
    printf("\nThe roll-out of '%s' is %s", r->release, rollout_state_names[r->state]);
    if (f->self.role == ROLE_SERVER)
        printf(", and %zu of %zu machines have that release", reached, supported);
    printf(".\n%s%s", r->reason, *r->reason ? "\n" : "");
}

static struct json *describe_machines(struct fleet *f)
{
    struct json *machines = json_obj(&f->a);

    roster_each (m, &f->roster) {
        const struct update_progress p = update_progress_of(&f->a, m);
        json_set_cstr(machines, m->name, update_progress_json(&f->a, &p));
    }
    return machines;
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    struct json *all = json_obj(&f->a), *self = NULL;
    struct rollout rollout;
    int r = fleet_load(f, e) ?: describe_self(f, &self, e);
    const bool member = f->stage == STAGE_MEMBER;

    if (r == 0 && member && f->self.role == ROLE_SERVER && registry_refresh(f, NULL, e) < 0)
        fprintf(stderr, "This is the last state that this server has seen: %s\n", e->msg);
    r = r ?: rollout_read(&f->a, &f->roster.settings, &rollout, e);
    if (r != 0)
        return r;
    if (o->json) {
        json_set_cstr(all, "self", self);
        json_set_cstr(all, "machines", describe_machines(f));
        if (rollout.state != ROLLOUT_NONE)
            json_set_cstr(all, "rollout",
                          json_clone(&f->a, json_get(f->roster.settings.known, "update")));
        puts(text_copy(&f->a, json_text(&f->a, all)));
        return 0;
    }
    if (self)
        print_self(&f->a, self);
    if (self && member)
        (void)putchar('\n');
    if (member)
        print_fleet(f, &rollout);
    return 0;
}

const struct command command_update_status = {
    "update status",
    .help =
        "Shows the releases in this machine's two slots. In a fleet it also shows the roll-out, "
        "and what each machine has last said of its update. A worker knows only the servers "
        "and itself.\n",
    COMMAND_OPTIONS(table, struct options),
    .run = run,
};
