#include "cli/table.h"

#include "cli/connect/cluster_client.h"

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
