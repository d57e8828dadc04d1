/*
 * text_table: tables and sizes for people to read, drawn as the command lines we follow draw them.
 */
#ifndef CLI_TEXT_TABLE_H
#define CLI_TEXT_TABLE_H

#include <stdio.h>

#include "base/util.h"

/* A framed table. columns: the heads, ending with NULL; cells: rows of as many, row after row. */
void text_table_write(FILE *f, const char *const *columns, const char *const *cells, size_t rows);
/* Without frame or heads: up to 32 columns, each but the last padded to its widest cell, with glue
 * between them. */
void text_columns_write(FILE *f, size_t count, const char *const *cells, size_t rows,
                        const char *glue);

#define TEXT_BYTES_MAX 40
/* go-humanize's Bytes: "20 kB", "1.2 MB". Returns out. */
char *text_bytes(uint64_t n, char out[TEXT_BYTES_MAX]);

#endif
