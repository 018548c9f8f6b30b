/* Console and inspector of a ring, in the words of the system that had them first. */
#ifndef Q_COMPAT_RING_CLI_RING_SHELL_H
#define Q_COMPAT_RING_CLI_RING_SHELL_H

#include "cli/text/output.h"
#include "compat/ring/cli/ring_client.h"

/* Reads commands until `exit` or the end of `in`, and asks the first server that answers:
 *
 *   put KEY VALUE one|quorum        get KEY one|quorum        exit
 *
 * `prompts`: somebody types them. */
enum cli_exit ring_shell(const char *const *addresses,
                         size_t address_count,
                         int timeout_ms,
                         bool prompts,
                         FILE *in,
                         FILE *out);

/* A line for each server that answers, with all it holds of keys 0 to 255; then, on `errors`, who
 * does not answer, and a warning for each key of which the replicas hold different things. */
enum cli_exit ring_inspect(const struct ring_servers *servers,
                           int timeout_ms,
                           FILE *out,
                           FILE *errors);

#endif
