#include "server/commands/subcommand.h"

#include "base/os/heap.h"
#include "server/config/config.h"
#include "server/config/options_private.h"
#include "server/config/suggestion.h"

#include <string.h>

static void print_usage(const struct subcommands *commands, FILE *out)
{
    (void)fprintf(out, "usage: quorate %s COMMAND [flags]\n\n%s\n\ncommands:\n", commands->name,
                  commands->purpose);
    for (size_t i = 0; i < commands->count; i++) {
        const struct option_table *table = commands->subcommands[i].table;
        char left[64];
        (void)snprintf(left, sizeof left, "%s %s", commands->subcommands[i].name,
                       table->operands != NULL ? table->operands : "");
        options_print_help_row(left, table->purpose, out);
    }
    (void)fprintf(out, "\n`quorate %s COMMAND --help` has the flags.\n\nexamples:\n",
                  commands->name);
    for (size_t i = 0; i < commands->count; i++) {
        (void)fputs(commands->subcommands[i].table->examples, out);
    }
}

static int run_with(const struct subcommand *command, struct options *options)
{
    const bool has_cluster = options_find(command->table, "url") != NULL;
    bool may_pass = false;
    struct locator *locator = has_cluster ? cluster_options_read(options, NULL, &may_pass) : NULL;
    if (has_cluster && locator == NULL) {
        /* The archiver is a service, which may start before its files are mounted. */
        const bool is_archiver =
            strcmp(command->table->command, "backup") == 0 && options_switch(options, "follow");
        return may_pass && is_archiver ? EXIT_TRY_AGAIN : EXIT_USAGE;
    }
    const bool has_output = options_find(command->table, "output") != NULL;
    const char form = (has_output ? options_text(options, "output") : "table")[0];
    const struct cluster_client client = {
        .command = command->table->command,
        .http = has_cluster && locator->protocol == URL_HTTP ? locator->address : NULL,
        .locator = locator,
        .timeout_ms = options_find(command->table, "timeout-ms") != NULL
                          ? (int)options_number(options, "timeout-ms")
                          : 0,
        .output = form == 'j'   ? CLI_JSON
                  : form == 'p' ? CLI_PLAIN
                                : CLI_TABLE,
        .out = stdout,
        .errors = stderr,
    };
    const bool can_run =
        !has_cluster || command->is_unlocated || cluster_options_locate(options, locator);
    int code = EXIT_ERROR;
    if (can_run) {
        code =
            (int)(command->show != NULL ? command->show(&client) : command->run(options, &client));
    }
    heap_free(locator);
    return fflush(stdout) != 0 || ferror(stdout) != 0 ? EXIT_ERROR : code;
}

int subcommand_run_one(const struct subcommand *command,
                       int argc,
                       char *const *argv,
                       char *const *environment)
{
    struct options options;
    int code = EXIT_OK;
    if (options_begin(&options, command->table, argc, argv, environment, &code)) {
        code = run_with(command, &options);
    }
    options_deinit(&options);
    return code;
}

int subcommand_run(const struct subcommands *commands,
                   int argc,
                   char *const *argv,
                   char *const *environment)
{
    const char *name = argc > 0 ? argv[0] : NULL;
    if (name == NULL) {
        print_usage(commands, stderr);
        return EXIT_USAGE;
    }
    if (strcmp(name, "--help") == 0 || strcmp(name, "-h") == 0 || strcmp(name, "help") == 0) {
        print_usage(commands, stdout);
        return EXIT_OK;
    }
    struct suggestion suggestion = {.typed = name};
    for (size_t i = 0; i < commands->count; i++) {
        suggestion_offer(&suggestion, commands->subcommands[i].name);
        if (strcmp(commands->subcommands[i].name, name) == 0) {
            return subcommand_run_one(&commands->subcommands[i], argc - 1, argv + 1, environment);
        }
    }
    suggestion_offer(&suggestion, "--help");
    suggestion_offer(&suggestion, "help");
    (void)fprintf(stderr,
                  "quorate %s: unknown command '%.100s'%s; `quorate %s --help` lists them\n",
                  commands->name, name, suggestion.text, commands->name);
    return EXIT_USAGE;
}

json_t *subcommand_list_texts(const struct options *options, const char *name)
{
    json_t *list = json_array();
    const char *text = NULL;
    size_t size = 0;
    while (options_texts(options, name, json_array_size(list), &text, &size)) {
        json_t *item = json_stringn(text, size);
        (void)json_array_append_new(list, item != NULL ? item : json_null());
    }
    return list;
}
