/* What lanes.c, which collects commands, shares with lanes_commit.c. */
#ifndef Q_CLI_FOLLOW_LANES_PRIVATE_H
#define Q_CLI_FOLLOW_LANES_PRIVATE_H

#include "cli/connect/resp_batch.h"
#include "cli/follow/lanes.h"

#define LANE_TEXT_SIZE   48
#define LANE_BATCH_FIRST 256

/* The commands that a lane has of one transaction of the source. */
struct lane_unit {
    uint64_t transaction;
    uint64_t offset; /* Of its last command. */
    size_t end;      /* The lane's commands up to here. */
    bool flushes;
};

struct lane {
    struct space *space;
    size_t stream;
    uint64_t applied; /* What its key says; 0 = there is no key. */
    struct resp_batch commands;
    struct buf units;   /* Of struct lane_unit. */
    size_t done;        /* Units that are committed. */
    size_t sent;        /* The end of the units that the last transaction covered. */
    size_t batch_count; /* Of units in one transaction; it adapts to what the cluster manages. */
    unsigned timeout_count; /* Of the next unit by itself. */
    unsigned silence_count; /* Its tries whose reply did not come in time. */
};

struct bytes lane_key(struct import_lanes *lanes,
                      const struct lane *lane,
                      char out[LANE_TEXT_SIZE]);

#endif
