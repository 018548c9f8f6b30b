/* Decides whether an export may replace existing data, by the import records in its backup
 * (docs/guide/export.md). Both functions need a completed export_walk. */
#ifndef Q_CLI_EXPORT_EXPORT_GUARD_H
#define Q_CLI_EXPORT_EXPORT_GUARD_H

#include "cli/export/export.h"

#define EXPORT_UNFINISHED "the export holds an import that is unfinished or was never cut over"

bool export_has_unfinished_import(const struct exporting *exporting);
/* NULL, or why the keys of the target's database must not be deleted: a static text. */
const char *export_objection(const struct exporting *exporting, int64_t database);

#endif
