/* Judges what a machine with a release reports about its data partition. */
#include "fleet/status/judge.h"

#define FILES_SHOWN 3 /* This many file names are shown, which fit on a line or two. */

static void judge_recovery_key(struct judge *j, struct json *row, const struct report *r)
{
    if (!r->content->has_recovery_key)
        return;
    const bool deposited = r->content->recovery_key_deposited;
    const char *why = r->content->recovery_key_problem ?: "";
    add_member(row, "recovery_key_deposited", json_bool(j->a, deposited));
    if (!deposited)
        judge_add(j, j->notes, r->machine,
                  text_fmt(j->a, "its recovery key is not known to be in vault%s%s",
                           *why ? ": " : "", why),
                  "The agent keeps trying. 'stead trust recovery-key' there prints it.");
}

static void judge_hiding_files(struct judge *j, struct json *row, const struct report *r)
{
    const struct machine_report *c = r->content;
    const char *text = "";

    if (!c->hiding.reported)
        return;
    struct json *hiding = add_member(row, "hiding", json_obj(j->a));
    struct json *files = add_member(hiding, "files", json_arr(j->a));
    for (size_t i = 0; i < c->hiding.n_files; i++) {
        const char *path = c->hiding.files[i].path, *kind = c->hiding.files[i].kind;
        json_add(files, text_object(j->a, "path", path, "kind", kind, NULL));
        if (files->n <= FILES_SHOWN)
            text = text_join(j->a, text, ", ", text_fmt(j->a, "%s (%s)", path, kind));
    }
    const int64_t count = c->hiding.count;
    const bool complete = c->hiding.complete;
    set_number(j, hiding, "count", count);
    add_member(hiding, "complete", json_bool(j->a, complete));
    if (count > FILES_SHOWN)
        text = text_fmt(j->a, "%s and %" PRId64 " more", text, count - FILES_SHOWN);
    if (count)
        judge_add(j, j->notes, r->machine, text_fmt(j->a, "hides files of its release: %s", text),
                  "Undo that, or move it into the release or 'stead apply'. --json lists more.");
    if (!complete)
        judge_add(j, j->notes, r->machine,
                  "has changed too much in /etc to compare it all with its release", "");
}

static void add_warning(struct judge *j, struct json *row, const struct report *r, const char *key,
                        const char *warning)
{
    if (!warning)
        return;
    set_text(j, row, key, warning);
    judge_add(j, j->notes, r->machine, warning, "");
}

void judge_os(struct judge *j, struct json *row, const struct report *r)
{
    add_warning(j, row, r, "disk_warning", r->content->disk_warning);
    add_warning(j, row, r, "boot_warning", r->content->boot_warning);
    judge_recovery_key(j, row, r);
    judge_hiding_files(j, row, r);
}
