#include "base/duration.h"
#include "base/opt_internal.h"

#include <stdio.h>

#include "base/help.h"

#define LEFT_MAX 38  /* a longer left side pushes its help to a line of its own */
#define SIDE_MAX 256 /* memory for a left side */

static const char *placeholder(const struct opt *row)
{
    static const char *const by_type[] = {
        [OPT_TYPE_STR] = "TEXT",          [OPT_TYPE_U64] = "NUMBER", [OPT_TYPE_I64] = "NUMBER",
        [OPT_TYPE_HEX] = "HEX",           [OPT_TYPE_MS] = "MS",      [OPT_TYPE_LIST] = "A,B,...",
        [OPT_TYPE_DURATION] = "DURATION", [OPT_TYPE_BOOL] = "",      [OPT_TYPE_IGNORED] = "",
    };

    return row->arg ? row->arg : by_type[row->type];
}

/* "a|b|c" of an enum, else the placeholder. */
static void say_arg(const struct opt *row, char out[SIDE_MAX])
{
    size_t n = 0;

    if (row->type != OPT_TYPE_ENUM || row->arg) {
        snprintf(out, SIDE_MAX, "%s", placeholder(row));
        return;
    }
    out[0] = 0;
    for (size_t i = 0; row->choices[i] && n < SIDE_MAX; i++)
        n += (size_t)snprintf(out + n, SIDE_MAX - n, "%s%s", i ? "|" : "", row->choices[i]);
}

static bool is_true_by_default(const struct opt *row)
{
    return row->type == OPT_TYPE_BOOL && row->def && strcmp(row->def, "true") == 0;
}

static int left_side(const struct opt *row, char out[SIDE_MAX])
{
    char letter[] = {'-', row->letter, ',', ' ', 0};
    char arg[SIDE_MAX];

    say_arg(row, arg);
    if (is_true_by_default(row)) /* the only useful form */
        return snprintf(out, SIDE_MAX, "  %s--%s[=false]", row->letter ? letter : "    ",
                        row->name);
    if (row->bare) /* its value has to be attached */
        return snprintf(out, SIDE_MAX, "  %s--%s[=%s]", row->letter ? letter : "    ", row->name,
                        arg);
    return snprintf(out, SIDE_MAX, "  %s--%s%s%s", row->letter ? letter : "    ", row->name,
                    *arg ? " " : "", arg);
}

static bool has_default(const struct opt *row)
{
    if (!row->def || !*row->def || row->type == OPT_TYPE_IGNORED)
        return false;
    return row->type != OPT_TYPE_BOOL || is_true_by_default(row);
}

static bool has_bounds(const struct opt *row)
{
    return row->max > row->min && row->max != INT64_MAX;
}

static void print_bounds(const struct opt *row, FILE *out)
{
    char low[DURATION_CHARS], high[DURATION_CHARS];

    if (row->type == OPT_TYPE_DURATION)
        fprintf(out, "%s to %s", duration_format_one_unit((uint64_t)row->min, low),
                duration_format_one_unit((uint64_t)row->max, high));
    else
        fprintf(out, "%" PRId64 " to %" PRId64, row->min, row->max);
}

static const char *unit_of(const struct opt *row)
{
    return row->unit ? row->unit : row->type == OPT_TYPE_MS ? "ms" : NULL;
}

/* "1 to 9 bytes", or the part of it that the row has. */
static void print_range(const struct opt *row, FILE *out)
{
    if (has_bounds(row))
        print_bounds(row, out);
    if (unit_of(row))
        fprintf(out, "%s%s", has_bounds(row) ? " " : "", unit_of(row));
}

/* "(1 to 9 bytes; default 3)": what stands in the row, nothing when it has none of it. */
static void print_facts(const struct opt *row, FILE *out)
{
    bool def = has_default(row), range = has_bounds(row) || unit_of(row);

    if (!def && !range)
        return;
    fputs(" (", out);
    print_range(row, out);
    if (def)
        fprintf(out, "%sdefault %s", range ? "; " : "", row->def);
    fputc(')', out);
}

static int widest_left(const struct opt *rows)
{
    char left[SIDE_MAX];
    int widest = 0;

    for (const struct opt *row = rows; row->type != OPT_TYPE_END; row++) {
        int n = row->hidden ? 0 : left_side(row, left);
        if (n <= LEFT_MAX)
            widest = MAX(widest, n);
    }
    return widest ? widest : LEFT_MAX;
}

/* Begins at that column, and goes on there when a word does not fit into the line. A word that is
 * wider than what is left of any line begins further left. */
static void print_folded(const char *text, int column, FILE *out)
{
    for (int at = column; *text;) {
        int n = (int)strcspn(text, " ");
        if (at > column && at + 1 + n > HELP_COLUMNS) {
            fprintf(out, "\n%*s", MAX(MIN(column, HELP_COLUMNS - n), 0), "");
            at = column;
        }
        at += fprintf(out, "%s%.*s", at > column ? " " : "", n, text);
        text += n + (text[n] == ' ');
    }
}

static void print_right(const struct opt *row, int column, FILE *out)
{
    cleanup_free char *text = NULL;
    size_t n;
    FILE *whole = open_memstream(&text, &n);

    if (whole) {
        fputs(row->help, whole);
        print_facts(row, whole);
        fclose(whole);
    }
    print_folded(text ? text : row->help, column, out);
}

/* The listed row that a hidden one is another name of, or NULL. */
static const struct opt *original_of(const struct opt *rows, const struct opt *row)
{
    for (; row->hidden && rows->type != OPT_TYPE_END; rows++)
        if (!rows->hidden && rows->type == row->type && rows->offset == row->offset)
            return rows;
    return NULL;
}

/* For scripts/manual: kind, flag, default, range and help, with tabs between them. An alias has the
 * name of its original in the place of help. */
static void print_fields(const struct opt *rows, const struct opt *row, FILE *out)
{
    bool ignored = row->type == OPT_TYPE_IGNORED;
    const struct opt *original = ignored ? NULL : original_of(rows, row);
    const char *kind = !row->hidden ? "listed"
                       : ignored    ? "ignored"
                       : original   ? "alias"
                                    : "hidden";
    char left[SIDE_MAX];

    left_side(row, left);
    fprintf(out, "@%s\t%s\t%s\t", kind, left + strspn(left, " "), has_default(row) ? row->def : "");
    print_range(row, out);
    fprintf(out, "\t%s\n", original ? original->name : row->help ? row->help : "");
}

void opt_print_help(const struct opt *rows, FILE *out)
{
    int column = widest_left(rows) + 2;
    char left[SIDE_MAX];

    for (const struct opt *row = rows; row->type != OPT_TYPE_END; row++) {
        if (help_is_for_manual())
            print_fields(rows, row, out);
        if (help_is_for_manual() || row->hidden)
            continue;
        int n = left_side(row, left);
        fputs(left, out);
        if (row->help) {
            if (n > LEFT_MAX)
                fputc('\n', out);
            fprintf(out, "%*s", n > LEFT_MAX ? column : column - n, "");
            print_right(row, column, out);
        }
        fputc('\n', out);
    }
}
