/* Decides whether an export may replace existing data, by the import records in its backup
 * (docs/reference/migration.md). The functions need a completed export_walk. */
#ifndef Q_CLI_EXPORT_GUARD_H
#define Q_CLI_EXPORT_GUARD_H

#include "cli/export/export.h"
#include "core/cluster/import_record.h"

#define EXPORT_UNFINISHED "the export holds an import that is unfinished or was never cut over"

bool export_has_unfinished_import(const struct exporting *exporting);
/* NULL, or why the keys of the target's database must not be deleted: a static text. */
const char *export_objection(const struct exporting *exporting, int64_t database);
/* Whether an exported keyspace has a record with that state. */
bool export_has_import(const struct exporting *exporting, enum import_state state);
/* Whether a cut-over has brought all the writes that the target has counted. */
bool export_has_writes(const struct exporting *exporting, uint32_t write_digest);
/* Whether the import may have skipped a master of a Redis Cluster that has `keys`, and would get
 * `share`. */
bool export_may_lack_master(const struct exporting *exporting, int64_t keys, int64_t share);

#endif
