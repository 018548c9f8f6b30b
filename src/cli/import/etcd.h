/* A source for `quorate import` that reads the output of `etcdctl get "" --prefix -w json`, from a
 * file or from standard input. Standard input is kept in a temporary file until the import is
 * done. */
#ifndef Q_CLI_IMPORT_ETCD_H
#define Q_CLI_IMPORT_ETCD_H

#include "cli/import/source.h"

/* What happens to keys with a lease. A dump does not say when a lease ends. */
enum etcd_leased { ETCD_LEASED_REFUSE, ETCD_LEASED_SKIP, ETCD_LEASED_PERSIST };

/* `path` "-" means standard input. The whole input is read once here, so that a truncated file is
 * detected before anything is written. Returns NULL on failure, with a message in `error`. The
 * caller frees the result with source->close. */
struct import_source *import_etcd_open(const char *path,
                                       bool allows_empty_values,
                                       enum etcd_leased leased,
                                       char error[IMPORT_ERROR_SIZE]);

#endif
