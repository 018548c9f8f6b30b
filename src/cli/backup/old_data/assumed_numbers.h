/* Chooses the setting `script_numbers` for a keyspace whose backup does not record it. */
#ifndef Q_CLI_BACKUP_OLD_DATA_ASSUMED_NUMBERS_H
#define Q_CLI_BACKUP_OLD_DATA_ASSUMED_NUMBERS_H

#include "cli/connect/cluster_client.h"

/* Returns "legacy" or "shortest" for `keyspace`, an entry of `manifest`. If that is a guess, prints
 * a warning for the manifest's first keyspace. */
const char *assumed_numbers_of(const struct cluster_client *client,
                               const json_t *manifest,
                               const json_t *keyspace);

#endif
