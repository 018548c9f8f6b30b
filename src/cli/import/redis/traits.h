/* Detects the properties of a Redis server that affect a migration from it: its release, the
 * commands it has run, its key counts and its sentinels. */
#ifndef Q_CLI_IMPORT_REDIS_TRAITS_H
#define Q_CLI_IMPORT_REDIS_TRAITS_H

#include "cli/import/redis/connection.h"

#define REDIS_OLD_SCRIPTS_ADVICE                                                                   \
    "this release lets scripts write despite min-replicas-to-write. Before the cut-over, stop "    \
    "the "                                                                                         \
    "clients that run scripts and send CONFIG RESETSTAT, or upgrade to 6.0.17 or 6.2.7"

#define REDIS_REPLICATION_COMMANDS "psync sync replconf restore-asking"
#define REDIS_ADMIN_COMMANDS                                                                       \
    "acl cluster commandlog config debug failover latency memory migrate module pfdebug "          \
    "pfselftest shutdown slowlog"

/* Whether a space-separated list has the name. */
bool redis_is_among(struct bytes name, const char *list);
/* Returns a numeric field of INFO, or 0 if it is absent. */
int64_t redis_info_number(struct bytes info, const char *name);
/* Returns a version field of INFO as a number: 60216 for 6.2.16, and 0 if it is absent. */
int64_t redis_release(struct bytes info, const char *field);
bool redis_scripts_ignore_min_replicas(struct bytes info);
/* These two functions take the text of INFO commandstats. */
bool redis_has_run(struct bytes commandstats, const char *command);
bool redis_has_run_scripts(struct bytes commandstats);

struct redis_counts {
    int64_t keys;
    int64_t lasting; /* A lower bound on the keys that cannot expire. */
};

/* Returns a database's counts from INFO keyspace, or zeros if it has no line. */
struct redis_counts redis_counts_of(struct bytes info, int64_t database);

enum redis_sentinels {
    REDIS_SENTINELS_NONE,
    /* The server has subscribers and a replica, and refuses PUBSUB NUMSUB. */
    REDIS_SENTINELS_POSSIBLE,
    REDIS_SENTINELS_FOUND
};

/* Finds out whether Sentinel monitors the server. Needs INFO. Results are as for redis_ask. */
int redis_find_sentinels(struct redis *redis, enum redis_sentinels *out_sentinels);

/* Describes the server's eviction policy, and how to give it to a keyspace. Returns false if the
 * server has never evicted and is not set up to. */
bool redis_describe_eviction(struct bytes info, char out[IMPORT_ERROR_SIZE]);

#endif
