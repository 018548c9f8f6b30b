/* `quorate completion bash|zsh|fish`: prints a script that makes the shell complete commands, flags
 * and their values. The script is generated from the table of commands. */
#include "server/commands/command_table.h"
#include "server/commands/commands.h"

#include <stdio.h>
#include <string.h>

static const struct option_table completion_options = {
    .command = "completion",
    .purpose = "Prints a script that makes the shell complete commands, flags and their values.",
    .examples = "  source <(quorate completion bash)   # or zsh; in ~/.bashrc, ~/.zshrc\n"
                "  quorate completion fish > ~/.config/fish/completions/quorate.fish\n",
    .operands = "bash|zsh|fish",
    .operands_min = 1,
    .operands_max = 1,
};

/* Prints "a|b|c" as "a b c". */
static void print_choices(const char *choices, FILE *out)
{
    for (const char *at = choices; *at != '\0'; at++) {
        (void)fputc(*at == '|' ? ' ' : *at, out);
    }
}

/* ---- bash, and zsh by its bashcompinit ---- */

/* Prints the command's branches of the shell `case` on "COMMAND PREVIOUS_WORD", which completes
 * flag values. */
static void print_values(void *context, const struct option_table *table)
{
    for (size_t i = 0; i < table->count; i++) {
        const struct option_spec *spec = &table->specs[i];
        const bool is_path = spec->kind == OPTION_PATH;
        if (is_path) {
            (void)fprintf(context, "        '%s --%s') compopt -o default; return;;\n",
                          table->command, spec->name);
        } else if (spec->kind == OPTION_CHOICE) {
            (void)fprintf(context, "        '%s --%s'%s%s%s) words='", table->command, spec->name,
                          strcmp(spec->name, "output") == 0 ? "|'" : "",
                          strcmp(spec->name, "output") == 0 ? table->command : "",
                          strcmp(spec->name, "output") == 0 ? " -o'" : "");
            print_choices(spec->choices, context);
            (void)fputs("'; command=;;\n", context); /* No flag can follow. */
        } else if (spec->kind != OPTION_SWITCH) {
            (void)fprintf(context, "        '%s --%s') return;;\n", table->command, spec->name);
        }
    }
}

/* Prints the command's branch of the shell `case` on the command, which completes flag names. */
static void print_flags(void *context, const struct option_table *table)
{
    (void)fprintf(context, "        '%s') words=\"$words", table->command);
    for (size_t i = 0; i < table->count; i++) {
        (void)fprintf(context, " --%s", table->specs[i].name);
    }
    (void)fputs(" --help\";;\n", context);
}

static void print_names(FILE *out)
{
    for (size_t i = 0; program_command_at(i) != NULL; i++) {
        (void)fprintf(out, "%s ", program_command_at(i)->name);
    }
    (void)fputs("help", out);
}

static void print_subcommands(FILE *out)
{
    for (size_t i = 0; program_command_at(i) != NULL; i++) {
        const struct subcommands *of = program_command_at(i)->subcommands;
        if (of == NULL) {
            continue;
        }
        (void)fprintf(out, "        '%s')\n            words='", of->name);
        for (size_t k = 0; k < of->count; k++) {
            (void)fprintf(out, "%s%s", k > 0 ? " " : "", of->subcommands[k].name);
        }
        (void)fputs("'\n            case \" $words \" in *\" ${COMP_WORDS[2]} \"*) "
                    "if ((COMP_CWORD > 2)); then command+=\" ${COMP_WORDS[2]}\"; words=; fi;; "
                    "esac;;\n",
                    out);
    }
}

static void print_bash(FILE *out)
{
    (void)fputs("_quorate() {\n"
                "    local current=${COMP_WORDS[COMP_CWORD]} command=${COMP_WORDS[1]} words=\n"
                "    COMPREPLY=()\n"
                "    if ((COMP_CWORD == 1)); then\n"
                "        COMPREPLY=($(compgen -W '",
                out);
    print_names(out);
    (void)fputs("' -- \"$current\"))\n        return\n    fi\n    case $command in\n", out);
    print_subcommands(out);
    (void)fputs("    esac\n    case \"$command ${COMP_WORDS[COMP_CWORD - 1]}\" in\n", out);
    program_each_table(print_values, out);
    (void)fputs("    esac\n    case $command in\n", out);
    program_each_table(print_flags, out);
    (void)fputs("    esac\n"
                "    COMPREPLY=($(compgen -W \"$words\" -- \"$current\"))\n"
                "}\n"
                "complete -F _quorate quorate\n",
                out);
}

static void print_zsh(FILE *out)
{
    (void)fputs("autoload -U +X compinit && compinit\n"
                "autoload -U +X bashcompinit && bashcompinit\n",
                out);
    print_bash(out);
}

/* ---- fish ---- */

/* Prints `text` in single quotes, escaped for fish. */
static void print_quoted(const char *text, FILE *out)
{
    (void)fputc('\'', out);
    for (const char *at = text; *at != '\0'; at++) {
        (void)fputs(*at == '\'' || *at == '\\' ? "\\" : "", out);
        (void)fputc(*at, out);
    }
    (void)fputc('\'', out);
}

static void print_fish_flags(void *context, const struct option_table *table)
{
    for (size_t i = 0; i < table->count; i++) {
        const struct option_spec *spec = &table->specs[i];
        (void)fputs("complete -c quorate -n '", context);
        const char *space = strchr(table->command, ' ');
        const int first =
            space != NULL ? (int)(space - table->command) : (int)strlen(table->command);
        (void)fprintf(context, "__fish_seen_subcommand_from %.*s", first, table->command);
        if (space != NULL) {
            (void)fprintf(context, "; and __fish_seen_subcommand_from %s", space + 1);
        }
        (void)fprintf(context, "' -l %s -d ", spec->name);
        print_quoted(spec->help, context);
        if (spec->kind == OPTION_CHOICE) {
            (void)fputs(" -x -a '", context);
            print_choices(spec->choices, context);
            (void)fputc('\'', context);
        } else if (spec->kind != OPTION_SWITCH) {
            (void)fputs(spec->kind == OPTION_PATH ? " -r -F" : " -x", context);
        }
        (void)fputc('\n', context);
    }
}

static void print_fish(FILE *out)
{
    (void)fputs("complete -c quorate -f\n", out);
    for (size_t i = 0; program_command_at(i) != NULL; i++) {
        const struct program_command *command = program_command_at(i);
        const struct subcommands *of = command->subcommands;
        (void)fprintf(out, "complete -c quorate -n __fish_use_subcommand -a %s -d ", command->name);
        print_quoted(command->summary, out);
        (void)fputc('\n', out);
        for (size_t k = 0; of != NULL && k < of->count; k++) {
            (void)fprintf(out, "complete -c quorate -n '__fish_seen_subcommand_from %s' -a %s -d ",
                          command->name, of->subcommands[k].name);
            print_quoted(of->subcommands[k].table->purpose, out);
            (void)fputc('\n', out);
        }
    }
    program_each_table(print_fish_flags, out);
}

/* ---- the command ---- */

static const struct {
    const char *shell;
    void (*print)(FILE *out);
} shells[] = {{"bash", print_bash}, {"zsh", print_zsh}, {"fish", print_fish}};

static enum cli_exit run(const struct options *options, const struct cluster_client *client)
{
    for (size_t i = 0; i < sizeof shells / sizeof shells[0]; i++) {
        if (strcmp(shells[i].shell, options->operands[0]) == 0) {
            shells[i].print(client->out);
            return CLI_OK;
        }
    }
    (void)fprintf(client->errors, "quorate completion: the shell must be bash, zsh or fish\n");
    return CLI_USAGE;
}

const struct subcommand completion_command = {"completion", &completion_options, .run = run};
