/* Prints a command's --help from its table, wrapped for a terminal of 80 columns. */
#include "server/config/options_private.h"

#include <string.h>

#define LINE_WIDTH  80
#define TEXT_COLUMN 29 /* Where descriptions begin. */
/* Of choices that continue on another line. */
#define CHOICES_INDENT 4

struct paragraph {
    FILE *out;
    size_t indent;
    size_t column; /* Equal to `indent` before the first word of a line. */
};

/* Prints the blank or the line break before `size` characters that stay together. */
static void begin_word(struct paragraph *paragraph, size_t size)
{
    if (paragraph->column > paragraph->indent) {
        if (paragraph->column + 1 + size > LINE_WIDTH) {
            (void)fprintf(paragraph->out, "\n%*s", (int)paragraph->indent, "");
            paragraph->column = paragraph->indent;
        } else {
            (void)fputc(' ', paragraph->out);
            paragraph->column++;
        }
    }
    paragraph->column += size;
}

static void print_words(struct paragraph *paragraph, const char *text)
{
    while (*text != '\0') {
        const size_t size = strcspn(text, " \n");
        begin_word(paragraph, size);
        (void)fprintf(paragraph->out, "%.*s", (int)size, text);
        text += size + strspn(text + size, " \n");
    }
}

static void print_paragraph(const char *text, FILE *out)
{
    (void)fputc('\n', out);
    print_words(&(struct paragraph){.out = out}, text);
    (void)fputc('\n', out);
}

static struct paragraph begin_row(const char *name, FILE *out)
{
    if (strlen(name) + 4 > TEXT_COLUMN) {
        (void)fprintf(out, "  %s\n%*s", name, TEXT_COLUMN, "");
    } else {
        (void)fprintf(out, "  %-*s", TEXT_COLUMN - 2, name);
    }
    return (struct paragraph){.out = out, .indent = TEXT_COLUMN, .column = TEXT_COLUMN};
}

static const char *placeholder(const struct option_spec *spec)
{
    switch (spec->kind) {
    case OPTION_TEXT:
    case OPTION_TEXTS: return " TEXT";
    case OPTION_PATH: return " PATH";
    case OPTION_ADDRESS: return " HOST:PORT";
    case OPTION_ADDRESSES: return " HOST:PORT,...";
    case OPTION_URLS: return " URL,...";
    case OPTION_LISTENERS: return " name=NAME,...";
    case OPTION_NUMBER: return " N";
    case OPTION_SIZE:
    case OPTION_MEMORY: return " SIZE";
    case OPTION_SWITCH: return "";
    case OPTION_CHOICE: return " ";
    }
    return "";
}

/* A switch that is off shows no default, unless it is a setting that a file can hold. */
static bool shows_default(const struct option_table *table, const struct option_spec *spec)
{
    if (spec->kind == OPTION_SWITCH && (!table->has_settings || spec->not_in_file)) {
        return strcmp(spec->fallback, "true") == 0;
    }
    return spec->fallback[0] != '\0';
}

/* Prints the leading choices of a name that is too long for one line, and returns the rest. */
static const char *print_excess(char *name, FILE *out)
{
    while (strlen(name) + 2 > LINE_WIDTH) {
        const char *bar = memrchr(name, '|', LINE_WIDTH - 2);
        if (bar == NULL || bar - name < CHOICES_INDENT) {
            break;
        }
        const size_t size = (size_t)(bar + 1 - name);
        (void)fprintf(out, "  %.*s\n", (int)size, name);
        name += size - CHOICES_INDENT;
        memset(name, ' ', CHOICES_INDENT);
    }
    return name;
}

static void print_flag(const struct option_table *table, const struct option_spec *spec, FILE *out)
{
    char name[2 * LINE_WIDTH];
    (void)snprintf(name, sizeof name, "--%s%s%s", spec->name, placeholder(spec),
                   spec->kind == OPTION_CHOICE ? spec->choices : "");
    struct paragraph paragraph = begin_row(print_excess(name, out), out);
    print_words(&paragraph, spec->help);
    if (shows_default(table, spec)) {
        begin_word(&paragraph, strlen("(default )") + strlen(spec->fallback));
        (void)fprintf(out, "(default %s)", spec->fallback);
    }
    (void)fputc('\n', out);
}

const char *options_heading(const struct option_table *table, const struct option_spec *spec)
{
    for (size_t i = 0; i < table->group_count; i++) {
        if (strcmp(table->groups[i].first, spec->name) == 0) {
            return table->groups[i].title;
        }
    }
    return NULL;
}

void options_print_help_row(const char *name, const char *text, FILE *out)
{
    struct paragraph paragraph = begin_row(name, out);
    print_words(&paragraph, text);
    (void)fputc('\n', out);
}

void options_print_help(const struct option_table *table, FILE *out)
{
    (void)fprintf(out, "usage: quorate %s", table->command);
    if (table->operands != NULL) {
        (void)fprintf(out, " %s", table->operands);
    }
    (void)fprintf(out, " [flags]%s%s\n", table->rest != NULL ? " " : "",
                  table->rest != NULL ? table->rest : "");
    print_paragraph(table->purpose, out);
    if (table->has_settings) {
        print_paragraph("A setting such as --heartbeat-ms can also be given in the environment "
                        "(QUORATE_HEARTBEAT_MS=50) or in the file of --config (heartbeat-ms = 50). "
                        "Flags override the environment, which overrides the file. To turn a "
                        "switch off, write --scripts=false. Durations may have a unit, as in 2s. A "
                        "memory budget changes the defaults "
                        "of sizes and limits; --print-config shows the values in effect.",
                        out);
    }
    if (table->group_count == 0) {
        (void)fputs("\nflags:\n", out);
    }
    for (size_t i = 0; i < table->count; i++) {
        const struct option_spec *spec = &table->specs[i];
        const char *heading = options_heading(table, spec);
        if (heading != NULL) {
            (void)fprintf(out, "\n%s:\n", heading);
        }
        print_flag(table, spec, out);
    }
    if (table->group_count > 0) {
        (void)fputc('\n', out);
    }
    options_print_help_row("--help", "print this help", out);
    (void)fprintf(out, "\nexamples:\n%s", table->examples);
}
