#include "cli/table.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "cli/connect/cluster_client.h"

#include <stdarg.h>

void table_append_field(struct buf *out, const json_t *row, const char *field)
{
    char scratch[24];
    buf_append_text(out, cluster_field(row, field, scratch));
}

void table_append_row(struct buf *out, const struct table *table, const json_t *row, bool is_plain)
{
    if (row == NULL && (is_plain || table->columns[0].title == NULL)) {
        return;
    }
    if (is_plain && table->tag != NULL) {
        buf_append_format(out, "%s\t", table->tag);
    }
    struct buf cell = {0};
    for (const struct table_column *column = table->columns; column->field != NULL; column++) {
        buf_clear(&cell);
        if (row == NULL) {
            buf_append_text(&cell, column->title);
        } else if (table->append_cell != NULL) {
            table->append_cell(&cell, row, column->field, is_plain);
        } else {
            table_append_field(&cell, row, column->field);
        }
        buf_append_format(out, "%*.*s", is_plain ? 0 : column->width, (int)buf_size(&cell),
                          (const char *)buf_bytes(&cell).data);
        buf_append_text(out, column[1].field == NULL ? "\n" : is_plain ? "\t" : " ");
    }
    buf_deinit(&cell);
}

void table_print(const struct table *table, const json_t *rows, enum cli_output output, FILE *out)
{
    struct buf text = {0};
    table_append_row(&text, table, NULL, output == CLI_PLAIN);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        table_append_row(&text, table, json_array_get(rows, i), output == CLI_PLAIN);
    }
    (void)fwrite(buf_bytes(&text).data, 1, buf_size(&text), out);
    buf_deinit(&text);
}

void table_append_text(struct buf *out, const struct table_column *columns, const char *text)
{
    const char *rest = text;
    for (const struct table_column *column = columns; column->field != NULL; column++) {
        const char *cell = text != NULL ? rest : column->title;
        const size_t size = strcspn(cell, column[1].field != NULL ? "\t" : "");
        buf_append_format(out, "%s%*.*s", column > columns ? " " : "", column->width, (int)size,
                          cell);
        if (text != NULL && cell[size] == '\0') {
            return;
        }
        rest = cell + size + 1;
    }
}

static void print_text(const struct table_column *columns, const char *text, FILE *out)
{
    struct buf line = {0};
    table_append_text(&line, columns, text);
    (void)fprintf(out, "%.*s\n", (int)buf_size(&line), (const char *)buf_bytes(&line).data);
    buf_deinit(&line);
}

void table_print_titles(const struct table_column *columns, FILE *out)
{
    print_text(columns, NULL, out);
}

void table_print_line(const struct table_column *columns, FILE *out, const char *format, ...)
{
    char *text = NULL;
    va_list arguments;
    va_start(arguments, format);
    const int size = vasprintf(&text, format, arguments);
    va_end(arguments);
    Q_CHECK(size >= 0);
    print_text(columns, text, out);
    heap_free(text);
}
