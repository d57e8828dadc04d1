#include "base/help.h"

#include <stdarg.h>

#define TAB            8
#define HANG_MAX       44 /* a row that would go on further right goes on at this column */
#define COMMAND_INDENT 4

enum kind { PROSE, ROW, COMMAND };

struct line {
    const char *start, *body, *end; /* body: the part that may be folded */
    enum kind kind;
};

bool help_is_for_manual(void)
{
    const char *reader = getenv("STEAD_HELP");

    return reader && strcmp(reader, "manual") == 0;
}

static int width(const char *from, const char *to)
{
    int n = 0;

    for (; from < to; from++)
        n += *from == '\t' ? TAB - n % TAB : 1;
    return n;
}

static struct line line_at(const char *start)
{
    struct line l = {start, start + strspn(start, " \t"), start + strcspn(start, "\n"), PROSE};
    const char *gap = memmem(l.body, (size_t)(l.end - l.body), "  ", 2);

    if (strncmp(l.body, "$ ", 2) == 0) {
        l.kind = COMMAND;
    } else if (gap) {
        l.kind = ROW;
        l.body = gap + strspn(gap, " ");
    }
    return l;
}

static bool same_paragraph(const struct line *a, const struct line *b)
{
    return a->kind == PROSE && b->kind == PROSE && b->body < b->end &&
           width(a->start, a->body) == width(b->start, b->body);
}

/* Prints the words of l from column at on, and returns the column behind the last. */
static int fold(const struct line *l, int at, bool joined, FILE *out)
{
    const char *glue = l->kind == COMMAND ? " \\" : "";
    int hang = MIN(width(l->start, l->body), HANG_MAX) + (l->kind == COMMAND ? COMMAND_INDENT : 0);

    for (const char *word = l->body; word < l->end; word += strspn(word, " ")) {
        int n = (int)strcspn(word, " \n"), blank = joined || word > l->body;
        if (at > hang && at + blank + n + (int)strlen(glue) > HELP_COLUMNS) {
            fprintf(out, "%s\n%*s", glue, hang, "");
            at = hang;
            blank = 0;
        }
        at += fprintf(out, "%*s%.*s", blank, "", n, word);
        word += n;
    }
    return at;
}

static void print_span(const char *from, const char *to, FILE *out)
{
    fwrite(from, 1, (size_t)(to - from), out);
}

/* Returns the end of the last line that it has taken. */
static const char *print_wide(struct line l, FILE *out)
{
    const char *comment = memmem(l.body, (size_t)(l.end - l.body), "  # ", 4), *end = l.end;
    struct line next;

    if (l.kind == COMMAND && comment) {
        print_span(l.start, l.body, out);
        print_span(comment + 2, l.end, out);
        fputc('\n', out);
        l.end = comment;
    }
    print_span(l.start, l.body, out);
    int at = fold(&l, width(l.start, l.body), false, out);
    for (; *end && (next = line_at(end + 1), same_paragraph(&l, &next)); end = next.end)
        at = fold(&next, at, true, out);
    return end;
}

static void print_lines(const char *text, FILE *out)
{
    while (*text) {
        struct line l = line_at(text);

        if (help_is_for_manual() || width(l.start, l.end) <= HELP_COLUMNS)
            print_span(l.start, l.end, out);
        else
            l.end = print_wide(l, out);
        fputc('\n', out);
        text = l.end + (*l.end != 0);
    }
}

void help_printf(FILE *out, const char *fmt, ...)
{
    cleanup_free char *text = NULL;
    va_list ap;

    va_start(ap, fmt);
    if (vasprintf(&text, fmt, ap) < 0)
        text = NULL;
    va_end(ap);
    print_lines(text ? text : "", out);
}

void help_indented(FILE *out, const char *indent, const char *text)
{
    cleanup_free char *all = xstrdup("");

    while (*text) {
        int n = (int)strcspn(text, "\n");
        cleanup_free char *before = all;
        all = xasprintf("%s%s%.*s\n", before, n ? indent : "", n, text);
        text += n + (text[n] != 0);
    }
    print_lines(all, out);
}
