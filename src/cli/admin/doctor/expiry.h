/* What `quorate doctor` says of keyspaces whose expiry an import holds (docs/formats/import.md). */
#ifndef Q_CLI_ADMIN_DOCTOR_EXPIRY_H
#define Q_CLI_ADMIN_DOCTOR_EXPIRY_H

#include "cli/connect/cluster_client.h"

typedef void (*doctor_expiry_fn)(void *context, bool is_wrong, const char *text);

/* Adds the held keyspaces on a page of /metrics to the keys of the object `held`. */
void doctor_expiry_collect(const char *page, json_t *held);
/* Reports each keyspace in `held`; it is wrong if no importer is running. Finding that out can take
 * 4 s. `client` is NULL inside a node, which cannot ask. */
void doctor_expiry_check(const struct cluster_client *client,
                         const json_t *status,
                         json_t *held,
                         doctor_expiry_fn report,
                         void *context);

#endif
