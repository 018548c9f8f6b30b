/* `quorate import redis --follow` and `--cut-over`: a live copy of a Redis server, and its end
 * (docs/decisions/0108-following-redis.md).
 *
 * The importer is a replica of the source and an ordinary client of the target. It keeps its state
 * in the target, so it can be killed and started again anywhere.
 */
#ifndef Q_CLI_FOLLOW_FOLLOW_H
#define Q_CLI_FOLLOW_FOLLOW_H

#include "cli/import/redis/source.h"

struct follow_request {
    const struct cluster_client *client;
    const struct import_redis_options *source;
    const char *keyspace; /* Its name or number. */
    bool is_all;          /* Every database, instead of source->database. */
    /* Of a cut-over. */
    int pause_ms;
    bool is_forced; /* The source is not asked. */
    bool skips_replicas;
};

/* Returns after a cut-over, or after an error that waiting cannot cure. */
enum cli_exit follow_run(const struct follow_request *request);
enum cli_exit cut_over_run(const struct follow_request *request);
/* Undoes what a cut-over has done to the source. It needs no cluster. */
enum cli_exit reopen_run(const struct follow_request *request);

#endif
