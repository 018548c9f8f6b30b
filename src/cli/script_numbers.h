/* Helpers with which the CLI tools read and report a keyspace's `script_numbers` setting. The
 * setting chooses how Lua scripts format numbers as text: "legacy" (17 digits) or "shortest". */
#ifndef Q_CLI_SCRIPT_NUMBERS_H
#define Q_CLI_SCRIPT_NUMBERS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

/* Returns whether scripts in `keyspace` use the legacy format. `cluster` is the reply to GET
 * /v1/cluster. */
bool script_numbers_are_legacy(const json_t *cluster, const json_t *keyspace);
/* Returns whether scripts used the legacy format in `keyspace`, an entry of a backup's
 * `manifest`. */
bool script_numbers_were_legacy(const json_t *manifest, const json_t *keyspace);
/* Prints a line that names the Raft keyspaces which are set to the legacy format, if there are
 * any. */
void script_numbers_print_notice(const json_t *keyspaces, FILE *out);

#endif
