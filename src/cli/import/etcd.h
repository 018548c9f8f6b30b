/* What `etcdctl get "" --prefix -w json` printed as a source for `quorate import`: a file, or
 * standard input, which is kept in a temporary file until the import is done. */
#ifndef Q_CLI_IMPORT_ETCD_H
#define Q_CLI_IMPORT_ETCD_H

#include "cli/import/source.h"

/* "-" is standard input. All of it is read once, so that a file that broke off is found before
 * anything is written. NULL: `error` says why. The caller owns the result: source->close. */
struct import_source *import_etcd_open(const char *path,
                                       bool allows_empty_values,
                                       char error[IMPORT_ERROR_SIZE]);

#endif
