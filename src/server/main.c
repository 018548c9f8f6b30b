/* The entry point: looks up the subcommand and runs it. */
#include "server/commands/command_table.h"
#include "server/commands/commands.h"
#include "server/config/config.h"
#include "server/config/suggestion.h"
#include "server/memory/out_of_memory.h"
#include "server/program.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void print_usage(FILE *out)
{
    (void)fprintf(out, "usage: quorate COMMAND [flags]\n\n"
                       "A replicated key-value store that any Redis client can use.\n\n"
                       "commands:\n");
    for (size_t i = 0; program_command_at(i) != NULL; i++) {
        (void)fprintf(out, "  %-12s %s\n", program_command_at(i)->name,
                      program_command_at(i)->summary);
    }
    (void)fprintf(out, "  %-12s %s\n\n", "help",
                  "print this help; `quorate COMMAND --help` describes a command");
    (void)fprintf(out, "examples:\n"
                       "  quorate dev --nodes 3\n"
                       "  quorate put greeting hello && quorate get greeting\n"
                       "  quorate status -o json\n");
}

/* Arguments of `docker run IMAGE` replace the image's `serve` argument, so a flag of `serve` is
 * accepted in place of a command. So is a flag of Redis, for which `serve` has advice. */
static bool is_flag_of_serve(const char *word)
{
    if (strncmp(word, "--", 2) != 0) {
        return false;
    }
    const size_t length = strcspn(word + 2, "=");
    for (size_t i = 0; i < serve_options.count; i++) {
        const char *name = serve_options.specs[i].name;
        if (strlen(name) == length && strncmp(word + 2, name, length) == 0) {
            return true;
        }
    }
    return serve_options.redis_advice(bytes_of(word + 2, length)) != NULL;
}

/* Suggests one of the flags that may stand in place of a command. `flag` has no dashes and no
 * value. */
static struct suggestion suggest_flag(const char *flag)
{
    struct suggestion suggestion = {.typed = flag, .prefix = "--"};
    suggestion_offer(&suggestion, "help");
    suggestion_offer(&suggestion, "version");
    for (size_t i = 0; i < serve_options.count; i++) {
        suggestion_offer(&suggestion, serve_options.specs[i].name);
    }
    return suggestion;
}

static struct suggestion suggest_command(const char *name)
{
    struct suggestion suggestion = {.typed = name};
    for (size_t i = 0; program_command_at(i) != NULL; i++) {
        suggestion_offer(&suggestion, program_command_at(i)->name);
    }
    suggestion_offer(&suggestion, "help");
    return suggestion;
}

static int refuse_command(const char *name)
{
    if (strcmp(name, "redis-server") == 0 || strcmp(name, "valkey-server") == 0) {
        (void)fprintf(stderr,
                      "quorate: write `serve` in place of '%s'; it names the equivalent of each "
                      "common flag\n",
                      name);
        return EXIT_USAGE;
    }
    const size_t dash_count = strspn(name, "-");
    char bare[64];
    (void)snprintf(bare, sizeof bare, "%.*s", (int)strcspn(name + dash_count, "="),
                   name + dash_count);
    const struct suggestion flag = suggest_flag(bare);
    const struct suggestion command = suggest_command(bare);
    const bool means_flag = dash_count > 0 && flag.text[0] != '\0';
    (void)fprintf(stderr, "quorate: unknown command '%s'%s; `quorate help` lists them\n", name,
                  means_flag ? flag.text : command.text);
    return EXIT_USAGE;
}

/* `quorate help COMMAND [SUBCOMMAND]`; `subcommand` may be NULL. */
static int print_help(const struct program_command *command, char *subcommand)
{
    char help[] = "--help";
    char *const words[] = {subcommand, help, NULL};
    const bool has_subcommand = subcommand != NULL && command->subcommands != NULL;
    return has_subcommand ? program_command_run(command, 2, words, environ)
                          : program_command_run(command, 1, words + 1, environ);
}

static bool is_help(const char *word)
{
    return strcmp(word, "help") == 0 || strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0;
}

int main(int argc, char **argv)
{
    program_init();
    out_of_memory_install();
    if (argc < 2) {
        print_usage(stderr);
        return EXIT_USAGE;
    }
    const char *name = argv[1];
    if (is_flag_of_serve(name)) {
        return serve_main(argc - 1, argv + 1, environ);
    }
    const bool asks_help = is_help(name);
    const bool is_about = asks_help && argc > 2 && !is_help(argv[2]);
    if (is_about && program_command_find(argv[2]) != NULL) {
        return print_help(program_command_find(argv[2]), argv[3]);
    }
    if (asks_help && !is_about) {
        print_usage(stdout);
        return EXIT_OK;
    }
    if (strcmp(name, "--version") == 0) {
        name = "version";
    }
    const struct program_command *command = program_command_find(is_about ? argv[2] : name);
    if (command == NULL) {
        return refuse_command(is_about ? argv[2] : name);
    }
    return program_command_run(command, argc - 2, argv + 2, environ);
}
