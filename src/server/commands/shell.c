/* `quorate shell`: an interactive client for a node, or for a cluster that speaks a dialect. The
 * work is done in cli/shell, compat/ring/cli/ring_shell and compat/replicas/cli/replicas_shell. */
#include "cli/shell/shell.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "compat/replicas/cli/replicas_shell.h"
#include "compat/replicas/front/replicas.h"
#include "compat/replicas/server/replicas_file.h"
#include "compat/ring/cli/ring_shell.h"
#include "front/commands.h"
#include "server/commands/commands.h"
#include "server/config/config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const struct option_spec specs[] = {
    CLUSTER_OPTIONS,
    KEYSPACE_OPTION,
    {"level", OPTION_TEXT, false, "", "initial consistency level (default: the keyspace's)", 0, 0,
     NULL},
    {"profile", OPTION_CHOICE, false, "", "speak the protocol of this older system", 0, 0,
     "ring|replicas"},
    {"token", OPTION_TEXT, false, REPLICAS_TOKEN_DEFAULT,
     "the server's --token, for the profile replicas; $QUORATE_TOKEN keeps it out of the process "
     "list",
     0, 0, NULL},
    {"timeout-ms", OPTION_NUMBER, false, "30000", "how long to wait for each answer", 1, 600000,
     NULL},
};

const struct option_table shell_options = {
    .command = "shell",
    .purpose =
        "Reads Redis commands, one a line, and shows the answers; `help` says more, `exit` ends "
        "it.\n"
        "Without an address it talks to port 7480 of this machine; with --profile to the first\n"
        "live server of " RING_NODES_FILE " (ring), or to port 5000 (replicas).",
    .examples = "  quorate shell\n"
                "  echo 'GET greeting' | quorate shell 10.0.0.2:7480\n"
                "  quorate shell --profile ring\n"
                "  echo 'fail 0' | quorate shell --profile replicas --token secret\n",
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
    .operands = "[URL]",
    .operands_max = 1,
};

static enum cli_exit run_replicas(const struct options *options)
{
    const bool is_given =
        getenv("QUORATE_TOKEN") != NULL || strcmp(options_origin(options, "token"), "flag") == 0;
    char token[OPTION_VALUE_SIZE_MAX] = "";
    char error[800];
    if (!is_given && !replicas_file_read(token, error, sizeof error)) {
        (void)fprintf(stderr, "quorate shell: %s\n", error);
        return CLI_USAGE;
    }
    const struct replicas_client client = {
        .address = options->operand_count > 0 ? options->operands[0] : "127.0.0.1:5000",
        .token = token[0] != '\0' ? token : options_text(options, "token"),
        .timeout_ms = (int)options_number(options, "timeout-ms")};
    return replicas_shell_run(&client, stdin, stdout, isatty(STDIN_FILENO) == 1);
}

static enum cli_exit run_ring(const struct options *options)
{
    struct ring_servers servers;
    char error[500];
    if (options->operand_count == 0 &&
        !ring_servers_read(RING_NODES_FILE, &servers, error, sizeof error)) {
        (void)fprintf(stderr, "quorate shell: %s\n", error);
        return CLI_USAGE;
    }
    const char *addresses[RING_CLIENT_SERVERS];
    const size_t count = options->operand_count > 0 ? 1 : RING_CLIENT_SERVERS;
    for (size_t i = 0; i < count; i++) {
        addresses[i] = options->operand_count > 0 ? options->operands[0] : servers.addresses[i];
    }
    return ring_shell(addresses, count, (int)options_number(options, "timeout-ms"),
                      isatty(STDIN_FILENO) == 1, stdin, stdout);
}

/* ---- Redis commands ---- */

#define NAMES_MAX 512

static bool explain(const char *name, FILE *out)
{
    const struct command *command = commands_find(bytes_of_text(name));
    if (command == NULL) {
        return false;
    }
    struct buf text = {0};
    command_print_syntax(command, &text);
    (void)fprintf(out, "%s %.*s\n%s\n", command->name, (int)buf_size(&text),
                  (const char *)buf_bytes(&text).data, command->summary);
    for (size_t i = 0; i < command->subcommand_count; i++) {
        const struct command *sub = &command->subcommands[i];
        (void)fprintf(out, "  %s %s %s\n      %s\n", command->name, sub->name, sub->arguments,
                      sub->summary);
    }
    buf_deinit(&text);
    return true;
}

static enum cli_exit run_redis(struct options *options)
{
    static const char *const OWN[] = {"help", "level", "keyspace", "timing", "exit"};
    const char *names[NAMES_MAX] = {NULL};
    size_t count = 0;
    const struct command *commands = commands_all(&count);
    Q_CHECK(count + sizeof OWN / sizeof OWN[0] < NAMES_MAX);
    for (size_t i = 0; i < count; i++) {
        names[i] = commands[i].name;
    }
    memcpy(names + count, OWN, sizeof OWN);
    struct locator *locator = cluster_options_read(options, options->operands[0], NULL);
    if (locator == NULL) {
        return CLI_USAGE;
    }
    const struct shell shell = {.locator = locator,
                                .keyspace = options_text(options, "keyspace"),
                                .level = options_text(options, "level"),
                                .timeout_ms = (int)options_number(options, "timeout-ms"),
                                .is_terminal = isatty(STDIN_FILENO) == 1,
                                .in = stdin,
                                .out = stdout,
                                .names = names,
                                .explain = explain};
    const enum cli_exit code =
        cluster_options_locate(options, locator) ? shell_run(&shell) : CLI_ERROR;
    heap_free(locator);
    return code;
}

/* ---- the command ---- */

static int run(struct options *options)
{
    if (!options_is_set(options, "profile")) {
        return (int)run_redis(options);
    }
    if (options_is_set(options, "url")) {
        (void)fputs("quorate shell: with --profile, give the server as HOST:PORT, not by --url\n",
                    stderr);
        return EXIT_USAGE;
    }
    const bool is_ring = strcmp(options_text(options, "profile"), "ring") == 0;
    return (int)(is_ring ? run_ring(options) : run_replicas(options));
}

int shell_main(int argc, char *const *argv, char *const *environment)
{
    struct options options;
    char error[800];
    options_init(&options, &shell_options);
    int code = EXIT_USAGE;
    const char *token = getenv("QUORATE_TOKEN");
    if (token != NULL) {
        options_set_default(&options, "token", token);
    }
    if (!options_load(&options, argc, argv, environment, error, sizeof error)) {
        (void)fprintf(stderr, "quorate shell: %s\n", error);
    } else if (options.wants_help) {
        options_print_help(&shell_options, stdout);
        code = EXIT_OK;
    } else {
        if (strcmp(options_origin(&options, "token"), "flag") == 0 &&
            strcmp(options_text(&options, "profile"), "replicas") != 0) {
            options_warn(&options, "token has no effect without --profile replicas; log in with "
                                   "QUORATE_USER and QUORATE_PASSWORD");
        }
        options_print_warnings(&options);
        code = run(&options);
    }
    options_deinit(&options);
    return code;
}
