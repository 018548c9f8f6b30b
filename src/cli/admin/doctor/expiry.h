/* The check of `quorate doctor` for keyspaces in which an import has suspended ("holds") key expiry
 * (docs/formats/import.md). */
#ifndef Q_CLI_ADMIN_DOCTOR_EXPIRY_H
#define Q_CLI_ADMIN_DOCTOR_EXPIRY_H

#include "cli/connect/cluster_client.h"

typedef void (*doctor_expiry_fn)(void *context, bool is_wrong, const char *text);

/* Adds the name of each keyspace whose expiry is held, according to the /metrics text `page`, as a
 * key of the object `held`. */
void doctor_expiry_collect(const char *page, json_t *held);
/* Reports each keyspace in `held`, as an error if no importer is running. Finding that out can take
 * 4 s. `client` is NULL inside a node, which cannot send requests. */
void doctor_expiry_check(const struct cluster_client *client,
                         const json_t *status,
                         json_t *held,
                         doctor_expiry_fn report,
                         void *context);

#endif
