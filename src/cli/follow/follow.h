/* `quorate import redis --follow` keeps a live copy of a Redis server in Quorate, and `--cut-over`
 * ends it so that clients can switch (docs/decisions/0108-following-redis.md).
 *
 * The importer is a replica of the source and an ordinary client of the target. It keeps its state
 * in the target, so it can be killed and started again on any machine.
 */
#ifndef Q_CLI_FOLLOW_FOLLOW_H
#define Q_CLI_FOLLOW_FOLLOW_H

#include "cli/import/redis/source.h"

struct follow_request {
    const struct cluster_client *client;
    const struct import_redis_options *source;
    const char *keyspace; /* The target keyspace's name or number. */
    bool is_all;          /* Import every database, instead of only source->database. */
    /* Options of a cut-over. */
    int pause_ms;
    bool is_forced; /* Finish without contacting the source. */
    bool skips_replicas;
    bool skips_databases; /* Close the source even if databases with keys were not imported. */
};

/* Runs the importer. Returns after a cut-over, or after an error that retrying cannot fix. */
enum cli_exit follow_run(const struct follow_request *request);
enum cli_exit cut_over_run(const struct follow_request *request);
/* Reopens a source that a cut-over has closed to writes. Needs no cluster. */
enum cli_exit reopen_run(const struct follow_request *request);

#endif
