/* The program: looks its command up and runs it. */
#include "server/commands/command_table.h"
#include "server/commands/commands.h"
#include "server/config/config.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void print_usage(FILE *out)
{
    (void)fprintf(out, "usage: quorate COMMAND [flags]\n\n"
                       "A replicated key-value store that any Redis client can use.\n\n"
                       "commands:\n");
    for (size_t i = 0; program_command_at(i) != NULL; i++) {
        (void)fprintf(out, "  %-10s %s\n", program_command_at(i)->name,
                      program_command_at(i)->summary);
    }
    (void)fprintf(out, "  %-10s %s\n\n", "help", "this text; `quorate COMMAND --help` for one");
    (void)fprintf(out, "examples:\n"
                       "  quorate dev --nodes 3\n"
                       "  quorate put greeting hello && quorate get greeting\n"
                       "  quorate status -o json\n");
}

/* Arguments of `docker run IMAGE` replace the image's `serve`, so its flags may come first. */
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
    return false;
}

int main(int argc, char **argv)
{
    if (argc < 2) {
        print_usage(stderr);
        return EXIT_USAGE;
    }
    const char *name = argv[1];
    if (is_flag_of_serve(name)) {
        return serve_main(argc - 1, argv + 1, environ);
    }
    const bool asks_help =
        strcmp(name, "help") == 0 || strcmp(name, "--help") == 0 || strcmp(name, "-h") == 0;
    const bool is_about = asks_help && argc > 2;
    if (is_about && program_command_find(argv[2]) != NULL) {
        char help[] = "--help";
        char *const words[] = {help, NULL};
        return program_command_find(argv[2])->run(1, words, environ);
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
        (void)fprintf(stderr, "quorate: unknown command '%s'; `quorate help` lists them\n",
                      is_about ? argv[2] : name);
        return EXIT_USAGE;
    }
    return command->run(argc - 2, argv + 2, environ);
}
