/* Prints a RESP reply for `quorate shell`, either formatted for people as redis-cli does, or raw
 * for scripts. */
#include "cli/connect/resp_connection.h"
#include "cli/shell/shell.h"
#include "cli/text/terminal.h"

struct printer {
    const struct resp_connection *connection;
    bool for_people;
    bool is_page;
    FILE *out;
    size_t at; /* The index of the next item. */
};

static void print_text(const struct printer *printer, struct bytes text, enum terminal_form form)
{
    if (printer->for_people) {
        terminal_print(printer->out, text, form);
    } else { /* Even a script's output may go to a terminal. */
        terminal_write(printer->out, text, form == TERMINAL_QUOTED ? TERMINAL_ITEM : form);
    }
}

/* Prints one item and its newline. `depth` is the indentation of an array's lines. */
static void print_item(struct printer *printer, int depth);

static void print_array(struct printer *printer, int64_t count, int depth)
{
    if (count == 0 && printer->for_people) {
        (void)fputs("(empty array)\n", printer->out);
    }
    for (int64_t i = 0; i < count; i++) {
        if (printer->for_people) {
            (void)fprintf(printer->out, "%*s%lld) ", i > 0 ? depth : 0, "", (long long)i + 1);
        }
        print_item(printer, depth + 3);
    }
}

static void print_item(struct printer *printer, int depth)
{
    const struct resp_reply_item *item = &printer->connection->items[printer->at++];
    FILE *out = printer->out;
    switch (item->type) {
    case RESP_TYPE_ARRAY: print_array(printer, item->number, depth); return;
    case RESP_TYPE_NIL: (void)fputs(printer->for_people ? "(nil)" : "", out); break;
    case RESP_TYPE_INTEGER:
        (void)fprintf(out, "%s%lld", printer->for_people ? "(integer) " : "",
                      (long long)item->number);
        break;
    case RESP_TYPE_ERROR:
        (void)fputs(printer->for_people ? "\x1b[31m(error)\x1b[0m " : "", out);
        print_text(printer, item->bytes, TERMINAL_MESSAGE);
        break;
    case RESP_TYPE_STATUS: print_text(printer, item->bytes, TERMINAL_MESSAGE); break;
    case RESP_TYPE_BULK:
        print_text(printer, item->bytes, printer->is_page ? TERMINAL_MESSAGE : TERMINAL_QUOTED);
        break;
    }
    (void)fputc('\n', out);
}

void shell_print(const struct resp_connection *connection, bool for_people, bool is_page, FILE *out)
{
    struct printer printer = {
        .connection = connection, .for_people = for_people, .is_page = is_page, .out = out};
    print_item(&printer, 0);
}
