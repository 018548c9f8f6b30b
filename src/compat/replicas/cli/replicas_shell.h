/* `quorate shell --profile replicas`: a menu for whoever makes nodes fail by hand. */
#ifndef Q_COMPAT_REPLICAS_CLI_REPLICAS_SHELL_H
#define Q_COMPAT_REPLICAS_CLI_REPLICAS_SHELL_H

#include "cli/text/output.h"
#include "compat/replicas/cli/replicas_client.h"

#include <stdbool.h>

/* Reads commands from `in`, by name or by number, until `exit` or its end. What a command lacks is
 * asked for. `has_prompts`: a person is there. Returns how the last command went. */
enum cli_exit replicas_shell_run(const struct replicas_client *client,
                                 FILE *in,
                                 FILE *out,
                                 bool has_prompts);

#endif
