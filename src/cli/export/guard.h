/* Decides whether an export may replace existing data in its target, so that exporting back after a
 * migration loses no keys (docs/reference/migration.md). The evidence is the record that `quorate
 * import` leaves in each keyspace. The answers are final only after a completed export_walk. */
#ifndef Q_CLI_EXPORT_GUARD_H
#define Q_CLI_EXPORT_GUARD_H

#include "cli/export/export.h"
#include "core/cluster/import_record.h"

#define EXPORT_UNFINISHED "the export holds an import that is unfinished or was never cut over"

bool export_has_unfinished_import(const struct exporting *exporting);
/* Returns a static text that says why the keys of the target's database must not be deleted, or
 * NULL if they may. */
const char *export_objection(const struct exporting *exporting, int64_t database);
/* Returns whether an exported keyspace has an import record with that state. */
bool export_has_import(const struct exporting *exporting, enum import_state state);
/* Returns whether the target has taken no writes since an import's cut-over: `write_digest`, from
 * the target's command counts, is 0 or equals the one recorded then. */
bool export_has_writes(const struct exporting *exporting, uint32_t write_digest);
/* Returns whether the import may have skipped a master of a Redis Cluster, so that the export would
 * lose that master's keys. The master now has `keys` keys, and would get only `share` keys from the
 * export. */
bool export_may_lack_master(const struct exporting *exporting, int64_t keys, int64_t share);

#endif
