/* Prints tables: padded for people, or with tabs in plain output. A row is a JSON object, or text
 * with tabs between its cells. */
#ifndef Q_CLI_TABLE_H
#define Q_CLI_TABLE_H

#include "base/os/buf.h"
#include "cli/text/output.h"

#include <jansson.h>

struct table_column {
    const char *field; /* For rows of text, "". */
    const char *title;
    int width; /* Negative: aligned to the left. A longer cell is not cut. */
};

struct table {
    const struct table_column *columns; /* They end at one without a field. */
    /* Appends a cell's text; NULL = table_append_field. */
    void (*append_cell)(struct buf *out, const json_t *row, const char *field, bool is_plain);
    const char *tag; /* The first cell of each plain row; NULL = none. */
};

/* Appends the text that cluster_field gives. */
void table_append_field(struct buf *out, const json_t *row, const char *field);
/* Appends one line. A NULL `row` gives the titles, unless the output is plain or there are none. */
void table_append_row(struct buf *out, const struct table *table, const json_t *row, bool is_plain);
/* Prints the titles and an array of rows. */
void table_print(const struct table *table, const json_t *rows, enum cli_output output, FILE *out);

/* Appends `text` padded, without a line end, or the titles if `text` is NULL. A row may have fewer
 * cells than the table has columns. The last column takes all that is left. */
void table_append_text(struct buf *out, const struct table_column *columns, const char *text);
/* Both print one such line. */
void table_print_titles(const struct table_column *columns, FILE *out);
void table_print_line(const struct table_column *columns, FILE *out, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
