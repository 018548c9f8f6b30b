/* Decides when an archive needs a new base backup. Does no I/O. */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVER_SCHEDULE_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVER_SCHEDULE_H

#include "cli/backup/archive/format/catalog.h"

/* The cost of replaying a log, from `make bench NAME=archive`: per step (a command, or a pair of
 * its arguments), and per byte before compression. Loading a base has the same cost per byte. */
#define SCHEDULE_STEP_NS UINT64_C(15000)
#define SCHEDULE_BYTE_NS UINT64_C(25)
/* With more data than a restore caches, a step reads old rows from files, and costs
 * SCHEDULE_MISS_FACTOR times as much. */
#define SCHEDULE_CACHED_SIZE (UINT64_C(32) * 1024 * 1024)
#define SCHEDULE_MISS_FACTOR 4
/* A full base is due when two conditions hold. Replaying the log since the last base costs more
 * than the configured limit. And that cost, without cache misses, is at least this many times the
 * cost of loading a new base. The second condition keeps large data from being copied every few
 * minutes. */
#define SCHEDULE_LOG_FACTOR 4
/* A base whose time is further in the future than this was taken under a wrong clock, and does not
 * count as restoring any time. */
#define SCHEDULE_FUTURE_MS (UINT64_C(60) * 1000)

struct schedule_input {
    uint64_t now_ms;       /* Cluster time. */
    uint64_t cluster_size; /* Bytes in the Raft keyspaces, as the cluster reports them. */
    bool has_leaderless;
    /* Replay cost of the log since the last full base; may be too low after a restart. */
    uint64_t replay_ns;
    uint64_t replay_limit_ms;
    uint64_t base_interval_ms;
    uint64_t leaderless_interval_ms;
};

enum schedule_need { SCHEDULE_NOTHING, SCHEDULE_FULL_BASE, SCHEDULE_LEADERLESS_BASE };

enum schedule_need schedule_next_base(const struct catalog *catalog,
                                      const struct schedule_input *input);
/* Returns the replay cost of a command entry. `scratch` has room for REQUEST_ARGS_MAX arguments. */
uint64_t schedule_replay_ns(struct bytes payload, struct bytes *scratch);

#endif
