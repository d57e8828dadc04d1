#include "plan/print.h"

#include "base/utf8.h"

const char *print_safe(struct arena *a, struct slice text)
{
    char *copy = text.n ? arena_dup(a, text.p, text.n) : NULL;

    if (!copy)
        return "";
    utf8_tame(copy, text.n, false);
    for (size_t i = 0; i < text.n; i++)
        if (copy[i] == '\n' || copy[i] == '\t')
            copy[i] = '?';
    return copy;
}

const char *print_member(struct arena *a, const struct json *object, const char *key)
{
    return print_safe(a, json_get_str(object, key));
}

static void print_event(FILE *out, struct arena *a, const char *label, const struct json *who,
                        const char *when)
{
    const char *entity = print_member(a, who, "entity_id");

    if (who)
        fprintf(out, "%-10s %s by %s (%s%s)\n", label, when, print_member(a, who, "name"),
                *entity ? "entity " : "no entity", entity);
}

void print_plan(FILE *out, struct arena *a, const struct json *plan)
{
    const struct json *reasons = json_get(plan, "reasons");

    fprintf(out, "Plan       %s\n", print_member(a, plan, "id"));
    fprintf(out, "Hash       %s\n", print_member(a, plan, "hash"));
    fprintf(out, "Status     %s%s\n", print_member(a, plan, "status"),
            json_get_bool(plan, "protected", true) ? "" : " (the state had no rules)");
    print_event(out, a, "Requested", json_get(plan, "requested_by"),
                print_member(a, plan, "created"));
    print_event(out, a, "Reviewed", json_get(plan, "reviewed_by"),
                print_member(a, plan, "reviewed"));
    if (json_get_str(plan, "comment").n)
        fprintf(out, "Comment    %s\n", print_member(a, plan, "comment"));
    print_event(out, a, "Applied", json_get(plan, "applied_by"), print_member(a, plan, "applied"));
    fprintf(out, "Expires    %s\n", print_member(a, plan, "expires"));
    json_each (reason, reasons)
        fprintf(out, "%-10s %s\n", reason == reasons->first ? "Held for" : "",
                print_safe(a, reason->text));
}

static void print_attribute(FILE *out, struct arena *a, const struct json *row)
{
    const char *before = print_member(a, row, "before"), *after = print_member(a, row, "after");
    const char *path = print_member(a, row, "path");

    fprintf(out, "      %c %s = %s%s%s\n",
            !*before  ? '+'
            : !*after ? '-'
                      : '~',
            *path ? path : "value", before, *before && *after ? " -> " : "", after);
}

static void print_changes(FILE *out, struct arena *a, const char *title, const struct json *changes)
{
    if (changes && changes->n)
        fprintf(out, "\n%s (%zu):\n", title, changes->n);
    json_each (change, changes) {
        fprintf(out, "  %s %s", print_member(a, change, "action"),
                print_member(a, change, "address"));
        if (json_get(change, "moved_from"))
            fprintf(out, ", moved from %s", print_member(a, change, "moved_from"));
        if (json_get(change, "imported_from"))
            fprintf(out, ", imported from %s", print_member(a, change, "imported_from"));
        (void)fputc('\n', out);
        json_each (row, json_get(change, "attributes"))
            print_attribute(out, a, row);
    }
}

void print_summary(FILE *out, struct arena *a, const struct json *summary)
{
    const struct json *provisioners = json_get(summary, "provisioners");

    print_changes(out, a, "Changed outside the configuration", json_get(summary, "drift"));
    print_changes(out, a, "Resources", json_get(summary, "changes"));
    print_changes(out, a, "Outputs", json_get(summary, "outputs"));
    if (provisioners && provisioners->n)
        (void)fputs("\nThese resources have provisioners, whose commands are not shown:\n", out);
    json_each (address, provisioners)
        fprintf(out, "  %s\n", print_safe(a, address->text));
}

void print_json(FILE *out, struct arena *a, const struct json *value)
{
    fprintf(out, "%s\n", print_safe(a, json_text(a, value)));
}
