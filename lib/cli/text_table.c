#include "cli/text_table.h"

#define COLUMNS_MAX 32

/* Characters, not bytes: durations have a µ. */
static size_t width_of(const char *s)
{
    size_t n = 0;

    for (; *s; s++)
        n += ((unsigned char)*s & 0xc0) != 0x80;
    return n;
}

static void spaces(FILE *f, size_t n)
{
    while (n-- > 0)
        fputc(' ', f);
}

static void rule(FILE *f, const size_t *width, size_t columns)
{
    for (size_t i = 0; i < columns; i++) {
        fputc('+', f);
        for (size_t k = 0; k < width[i] + 2; k++)
            fputc('-', f);
    }
    fputs("+\n", f);
}

/* left: blanks in front of the text inside its column. */
static void cell(FILE *f, const char *text, size_t left, size_t width)
{
    fputs("| ", f);
    spaces(f, left);
    fputs(text, f);
    spaces(f, width - left - width_of(text) + 1);
}

static void widen(size_t *width, size_t count, const char *const *cells, size_t rows)
{
    assert(count <= COLUMNS_MAX);
    for (size_t i = 0; i < rows * count; i++)
        width[i % count] = MAX(width[i % count], width_of(cells[i]));
}

void text_columns_write(FILE *f, size_t count, const char *const *cells, size_t rows,
                        const char *glue)
{
    size_t width[COLUMNS_MAX] = {0};

    widen(width, count, cells, rows);
    for (size_t i = 0; i < rows * count; i++) {
        const bool last = i % count == count - 1;
        fputs(cells[i], f);
        spaces(f, last ? 0 : width[i % count] - width_of(cells[i]));
        fputs(last ? "\n" : glue, f);
    }
}

void text_table_write(FILE *f, const char *const *columns, const char *const *cells, size_t rows)
{
    size_t width[COLUMNS_MAX] = {0}, count = 0;

    for (; columns[count]; count++) {
        assert(count < COLUMNS_MAX);
        width[count] = width_of(columns[count]);
    }
    widen(width, count, cells, rows);
    rule(f, width, count);
    for (size_t c = 0; c < count; c++)
        cell(f, columns[c], (width[c] - width_of(columns[c])) / 2, width[c]);
    fputs("|\n", f);
    rule(f, width, count);
    for (size_t i = 0; i < rows; i++) {
        for (size_t c = 0; c < count; c++) {
            const char *text = cells[i * count + c];
            cell(f, text, width[c] - width_of(text), width[c]);
        }
        fputs("|\n", f);
    }
    rule(f, width, count);
}

char *text_bytes(uint64_t n, char out[TEXT_BYTES_MAX])
{
    static const char *const units[] = {"B", "kB", "MB", "GB", "TB", "PB", "EB"};
    size_t unit = 0;
    double v = (double)n;

    while (v >= 1000 && unit + 1 < ARRAY_LEN(units)) {
        v /= 1000;
        unit++;
    }
    v = (double)(uint64_t)(v * 10 + 0.5) / 10; /* to one digit behind the point */
    snprintf(out, TEXT_BYTES_MAX, n >= 10 && v < 10 ? "%.1f %s" : "%.0f %s", v, units[unit]);
    return out;
}
