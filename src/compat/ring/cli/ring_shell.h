/* The shell and the inspector for the dialect `ring`. Their commands and output match the original
 * system's. */
#ifndef Q_COMPAT_RING_CLI_RING_SHELL_H
#define Q_COMPAT_RING_CLI_RING_SHELL_H

#include "cli/text/output.h"
#include "compat/ring/cli/ring_client.h"

/* Reads commands until `exit` or the end of `in`, and asks the first server that answers:
 *
 *   put KEY VALUE one|quorum        get KEY one|quorum        exit
 *
 * `prompts` prints a prompt before each command.
 */
enum cli_exit ring_shell(const char *const *addresses,
                         size_t address_count,
                         int timeout_ms,
                         bool prompts,
                         FILE *in,
                         FILE *out);

/* Prints a line for each server that answers, with what it holds of keys 0 to 255. Writes warnings
 * to `errors` for servers that do not answer, and for keys whose replicas differ. */
enum cli_exit ring_inspect(const struct ring_servers *servers,
                           int timeout_ms,
                           FILE *out,
                           FILE *errors);

#endif
