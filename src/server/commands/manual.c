/* `quorate manual`: the manual page, from the table of commands. */
#include "server/commands/command_table.h"
#include "server/commands/commands.h"
#include "server/config/options_private.h"

#include <stdio.h>

static const struct option_table manual_options = {
    .command = "manual",
    .purpose = "Prints the manual page, which `make install` puts in its place.",
    .examples = "  quorate manual | man -l -\n",
};

/* Prints `text` escaped for roff: a dot or apostrophe at the start of a line, backslashes and
 * hyphens. Blanks around a bar let a long list of choices wrap. */
static void print_text(const char *text, FILE *out)
{
    bool begins = true;
    for (const char *at = text; *at != '\0'; at++) {
        if (begins && (*at == '.' || *at == '\'')) {
            (void)fputs("\\&", out);
        }
        begins = *at == '\n';
        if (*at == '\\') {
            (void)fputs("\\e", out);
        } else if (*at == '-') {
            (void)fputs("\\-", out);
        } else if (*at == '|') {
            (void)fputs(" | ", out);
        } else {
            (void)fputc(*at, out);
        }
    }
}

static void print_table(void *context, const struct option_table *table)
{
    FILE *out = context;
    (void)fputs(".SS quorate ", out);
    print_text(table->command, out);
    if (table->operands != NULL) {
        (void)fputc(' ', out);
        print_text(table->operands, out);
    }
    if (table->rest != NULL) {
        (void)fputc(' ', out);
        print_text(table->rest, out);
    }
    (void)fputc('\n', out);
    print_text(table->purpose, out);
    (void)fputc('\n', out);
    for (size_t i = 0; i < table->count; i++) {
        const struct option_spec *spec = &table->specs[i];
        const char *heading = options_heading(table, spec);
        if (heading != NULL) {
            (void)fprintf(out, ".PP\n.I %s\n", heading);
        }
        (void)fputs(".TP\n.B \\-\\-", out);
        print_text(spec->name, out);
        (void)fputc('\n', out);
        print_text(spec->help, out);
        if (spec->kind == OPTION_CHOICE) {
            (void)fputs(": ", out);
            print_text(spec->choices, out);
        }
        if (spec->fallback[0] != '\0') {
            (void)fputs(" (default ", out);
            print_text(spec->fallback, out);
            (void)fputc(')', out);
        }
        (void)fputc('\n', out);
    }
    (void)fputs(".PP\n.EX\n", out);
    print_text(table->examples, out);
    (void)fputs(".EE\n", out);
}

static enum cli_exit print_page(const struct cluster_client *client)
{
    FILE *out = client->out;
    (void)fputs(
        ".TH QUORATE 1 \"\" \"quorate " QUORATE_VERSION "\"\n"
        ".SH NAME\nquorate \\- a replicated key\\-value store that any Redis client can use\n"
        ".SH SYNOPSIS\n.B quorate\n.I command\n[flags]\n.SH COMMANDS\n",
        out);
    for (size_t i = 0; program_command_at(i) != NULL; i++) {
        (void)fprintf(out, ".TP\n.B %s\n", program_command_at(i)->name);
        print_text(program_command_at(i)->summary, out);
        (void)fputc('\n', out);
    }
    (void)fputs(".SH FLAGS\nA setting of\n.B quorate serve\ncan also be given in the environment "
                "(QUORATE_HEARTBEAT_MS) and in the file of \\-\\-config (heartbeat\\-ms = 50).\n",
                out);
    program_each_table(print_table, out);
    (void)fputs(
        ".SH EXIT STATUS\n"
        ".TP\n0\ndone\n.TP\n1\nit failed, and a line on stderr says why\n.TP\n2\nwrong usage\n"
        ".TP\n3\nthe data directory is in use\n.TP\n4\nthere is no such key\n"
        ".TP\n5\nthe outcome is unknown\n.TP\n6\na condition does not hold\n"
        ".TP\n7\na host name, TLS file or password file is not usable now; start it again\n",
        out);
    return CLI_OK;
}

const struct subcommand manual_command = {"manual", &manual_options, .show = print_page};
