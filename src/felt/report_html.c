/* The report as one page, with plots in SVG and the screenshots of errors. */
#include "felt/report.h"

#include <math.h>

#define PLOT_WIDTH  400.0
#define PLOT_HEIGHT 120.0

static const char head[] =
    "<!doctype html>\n<html lang=en><meta charset=utf-8>\n"
    "<meta http-equiv=Content-Security-Policy content=\"default-src 'none'; img-src data:; "
    "style-src 'unsafe-inline'\">\n"
    "<meta name=viewport content='width=device-width'><style>\n"
    ":root{color-scheme:light dark}\n"
    "body{font:15px/1.5 system-ui,sans-serif;max-width:62em;margin:2em auto;padding:0 1em}\n"
    "div{overflow-x:auto}table{border-collapse:collapse}p{overflow-wrap:anywhere}\n"
    "td,th{padding:.2em .6em;text-align:right;border-bottom:1px solid #8884}\n"
    "tr>:first-child,tr>:last-child{text-align:left}\n"
    "figure{display:inline-block;margin:0 1em 1em 0;width:min(29em,100%)}\n"
    "svg text{font-size:12px;fill:currentColor;text-anchor:end}\n"
    "path{fill:none;stroke-linecap:round;stroke-linejoin:round}\n"
    "img{max-width:100%;border:1px solid #888}\n</style>\n";

enum line { USERS, CPU, MEDIAN, P95, ITERATIONS, FAILURES };
static const char *const line_names[] = {
    "users", "this machine's CPU in %", "median", "95th percentile", "iterations", "failures"};
static const char *const colors[] = {"#2a7fd4", "#d9630a"};

static const struct plot {
    const char *title;
    enum line first, last;
} plots[] = {
    {"Load", USERS, USERS},
    {"Steps with requests, in ms", MEDIAN, P95},
    {"Per second", ITERATIONS, FAILURES},
    {"Generator", CPU, CPU},
};

static void write_escaped(FILE *out, const char *text)
{
    for (; *text; text++)
        fprintf(out, strchr("<>&\"'", *text) ? "&#%d;" : "%c", *text);
}

static void write_element(FILE *out, const char *tag, const char *text)
{
    fprintf(out, "<%s>", tag);
    write_escaped(out, text);
    fprintf(out, "</%s>\n", tag);
}

/* Returns NAN where nothing was measured. */
static double value_of(const struct interval *at, enum line line)
{
    const double sums[] = {[USERS] = at->users,
                           [CPU] = at->cpu_percent,
                           [ITERATIONS] = (double)at->iterations,
                           [FAILURES] = (double)at->failures};

    if (line == MEDIAN || line == P95)
        return series_percentile(&at->steps, line == MEDIAN ? 50 : 95);
    return sums[line] / (double)at->seconds;
}

/* An interval without a value leaves a gap. */
static void write_line(FILE *out, const struct results *r, enum line line, double top,
                       const char *color)
{
    const double scale = PLOT_WIDTH / (double)r->seconds;
    char move = 'M';

    fprintf(out, "<path stroke='%s' stroke-width=2 d='", color);
    for (size_t i = 0; i < INTERVALS_MAX && r->intervals[i].seconds; i++) {
        const double value = value_of(&r->intervals[i], line);
        if (!isnan(value))
            fprintf(out, "%c%.1f %.1fh%.1f", move, scale * (double)(i * r->interval_s),
                    PLOT_HEIGHT * (1 - value / top), scale * (double)r->intervals[i].seconds);
        move = isnan(value) ? 'M' : 'L';
    }
    fprintf(out, "'/>");
}

static void write_plot(FILE *out, const struct results *r, const struct plot *p)
{
    double top = p->first == CPU ? 100 : 1;

    fprintf(out, "<figure><figcaption>%s:", p->title);
    for (enum line line = p->first; line <= p->last; line++) {
        fprintf(out, " <b style='color:%s'>&#9632;</b> %s", colors[line != p->first],
                line_names[line]);
        for (size_t i = 0; i < INTERVALS_MAX && r->intervals[i].seconds; i++)
            top = fmax(top, ceil(value_of(&r->intervals[i], line)));
    }
    fprintf(out, "</figcaption><svg viewBox='-50 -10 %g %g' role=img aria-label='%s'>",
            PLOT_WIDTH + 55, PLOT_HEIGHT + 30, p->title);
    fprintf(out, "<path stroke='#888' d='M0 0V%gH%g'/><text x=-5 y=4>%.0f</text>", PLOT_HEIGHT,
            PLOT_WIDTH, top);
    fprintf(out, "<text x=-5 y=%g>0</text><text x=%g y=%g>%" PRIu64 " s</text>", PLOT_HEIGHT + 4,
            PLOT_WIDTH, PLOT_HEIGHT + 16, r->seconds);
    for (enum line line = p->first; line <= p->last; line++)
        write_line(out, r, line, top, colors[line != p->first]);
    fprintf(out, "</svg></figure>\n");
}

static void write_problems(FILE *out, struct arena *a, const struct results *r, const char *title,
                           const struct problems *list)
{
    if (list->n)
        write_element(out, "h2", title);
    for (const struct problem *p = list->v; p < list->v + list->n; p++) {
        write_element(out, "p", report_problem(a, r, p));
        if (!p->screenshot)
            continue;
        fprintf(out, "<img alt='The page after this error' src='data:image/jpeg;base64,");
        write_escaped(out, p->screenshot);
        fprintf(out, "'>\n");
    }
}

void report_html(const struct report *rp, FILE *out)
{
    const struct results *r = rp->results;
    __attribute__((cleanup(arena_deinit))) struct arena a;
    size_t rows;

    arena_init(&a, SIZE_MAX / 2);
    const struct json *lines = report_summary(&a, rp);
    const char **cells = report_table(&a, r, &rows);
    fprintf(out, "%s", head);
    write_element(out, "title", rp->title);
    write_element(out, "h1", rp->title);
    write_element(out, "h2", (const char *)lines->last->text.p);
    for (const struct json *line = lines->first; line->next; line = line->next)
        write_element(out, "p", (const char *)line->text.p);
    for (size_t i = 0; i < ARRAY_LEN(plots); i++)
        write_plot(out, r, &plots[i]);
    fprintf(out, "<div><table>");
    for (size_t i = 0; i < rows * REPORT_COLUMNS; i++) {
        fprintf(out, "%s", i % REPORT_COLUMNS ? "" : "<tr>");
        write_element(out, i < REPORT_COLUMNS ? "th" : "td", cells[i]);
    }
    fprintf(out, "</table></div>\n");
    write_problems(out, &a, r, "Errors", &r->errors);
    write_problems(out, &a, r, "Warnings", &r->warnings);
}
