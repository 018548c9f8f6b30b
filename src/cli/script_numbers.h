/* What the tools say and store about a keyspace's setting `script_numbers`. */
#ifndef Q_CLI_SCRIPT_NUMBERS_H
#define Q_CLI_SCRIPT_NUMBERS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

/* Whether scripts use the legacy text in this keyspace of `cluster`, which is GET /v1/cluster. */
bool script_numbers_are_legacy(const json_t *cluster, const json_t *keyspace);
/* The same for a keyspace of a backup's manifest. */
bool script_numbers_were_legacy(const json_t *manifest, const json_t *keyspace);
/* Prints a line that names the Raft keyspaces which are set to the legacy text, if there are any.
 */
void script_numbers_print_notice(const json_t *keyspaces, FILE *out);

#endif
