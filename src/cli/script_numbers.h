/* Reports a keyspace's `script_numbers` setting. The
 * setting chooses how Lua scripts format numbers as text: "legacy" (17 digits) or "shortest". */
#ifndef Q_CLI_SCRIPT_NUMBERS_H
#define Q_CLI_SCRIPT_NUMBERS_H

#include <jansson.h>
#include <stdio.h>

/* Prints a line that names the Raft keyspaces which are set to the legacy format, if there are
 * any. */
void script_numbers_print_notice(const json_t *keyspaces, FILE *out);

#endif
