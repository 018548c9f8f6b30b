/* `quorate shell --profile replicas`: an interactive menu to read and write keys, and to fail and
 * recover nodes. */
#ifndef Q_COMPAT_REPLICAS_CLI_REPLICAS_SHELL_H
#define Q_COMPAT_REPLICAS_CLI_REPLICAS_SHELL_H

#include "cli/text/output.h"
#include "compat/replicas/cli/replicas_client.h"

#include <stdbool.h>

/* Runs commands from `in`, given by name or number, until `exit` or the end of input. Missing
 * arguments are read from the next line. `has_prompts` prints the menu and prompts. Returns the
 * result of the last command. */
enum cli_exit replicas_shell_run(const struct replicas_client *client,
                                 FILE *in,
                                 FILE *out,
                                 bool has_prompts);

#endif
