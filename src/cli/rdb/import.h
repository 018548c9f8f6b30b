/* `quorate import rdb`: loads an RDB file into a cluster.
 *
 * A regular file is read twice. The first pass writes nothing, so a damaged file, a module's value
 * or a keyspace that is in use leaves the cluster unchanged.
 */
#ifndef Q_CLI_RDB_IMPORT_H
#define Q_CLI_RDB_IMPORT_H

#include "cli/connect/cluster_client.h"

struct rdb_import_request {
    struct cluster_client client; /* Its `http` is not set. */
    const char *resp;             /* host:port of any node. */
    const char *path;             /* "-" is the standard input. */
    uint64_t database;            /* The database of the file to import. */
    const char *keyspace;         /* The name or number of the keyspace that `database` fills. */
    bool is_all;                  /* The other databases fill the keyspaces of their numbers. */
    bool replaces;
    bool prunes;    /* With `replaces`: keys that the file lacks are deleted. */
    bool is_forced; /* With `prunes`: even if those are most of a keyspace. */
    /* With `prunes`: for each hash slot, whether the file's server owned it. NULL if unknown. */
    const bool *slots;
    bool skips_modules;
    bool skips_functions;
};

enum cli_exit rdb_import_run(const struct rdb_import_request *request);

#endif
