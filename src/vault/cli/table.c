#include "vault/cli/table.h"

#include <stdarg.h>

#include "cli/text_table.h"

void table_init(struct table *t, struct cli *c, const char *const *names, unsigned columns)
{
    assert(columns > 0 && columns <= TABLE_COLUMNS_MAX);
    *t = (struct table){.c = c, .columns = columns, .glue = "    ", .empty = "n/a"};
    if (c->old)
        t->glue = "\t";
    for (unsigned i = 0; names && i < columns; i++)
        table_cell(t, names[i]);
    for (unsigned i = 0; names && i < columns; i++) {
        char *dashes = cli_fmt(c, "%s", names[i]);
        memset(dashes, '-', strlen(dashes));
        table_cell(t, dashes);
    }
}

static char *trimmed(struct cli *c, const char *text)
{
    text += strspn(text, " \t\r\n");
    size_t n = strlen(text);
    while (n && strchr(" \t\r\n", text[n - 1]))
        n--;
    return cli_str(c, slice_of(text, n));
}

void table_cell(struct table *t, const char *text)
{
    if (t->n == t->cap) {
        t->cap = t->cap ? t->cap * 2 : 64;
        t->cells = xrealloc(t->cells, t->cap * sizeof *t->cells);
    }
    const char *cell = trimmed(t->c, text ? text : "");
    t->cells[t->n++] = *cell ? cell : t->empty;
}

void table_pair(struct table *t, const char *key, const char *fmt, ...)
{
    va_list ap;
    char *text = NULL;

    assert(t->columns == 2);
    va_start(ap, fmt);
    int n = vasprintf(&text, fmt, ap);
    va_end(ap);
    table_cell(t, key);
    table_cell(t, n < 0 ? "" : text);
    free(text);
}

void table_print(struct table *t)
{
    assert(t->n % t->columns == 0);
    text_columns_write(t->c->out, t->columns, t->cells, t->n / t->columns, t->glue);
    free(t->cells);
    t->cells = NULL;
}
