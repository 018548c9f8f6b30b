/* The definition of a lane (see lanes.h), shared by lanes.c, which collects commands, and
 * lanes_commit.c, which commits them. */
#ifndef Q_CLI_FOLLOW_LANES_PRIVATE_H
#define Q_CLI_FOLLOW_LANES_PRIVATE_H

#include "cli/connect/resp_batch.h"
#include "cli/follow/lanes.h"

#define LANE_TEXT_SIZE   48
#define LANE_BATCH_FIRST 256

/* A lane's commands from one transaction of the source. */
struct lane_unit {
    uint64_t transaction;
    uint64_t offset; /* The stream offset of the unit's last command. */
    size_t end;      /* The index in the lane's `commands` after the unit's last command. */
    bool flushes;
};

struct lane {
    struct space *space;
    size_t stream;
    uint64_t applied; /* The offset stored in the lane's key; 0 = there is no key. */
    struct resp_batch commands;
    struct buf units;       /* An array of struct lane_unit. */
    size_t done;            /* The number of units that are committed. */
    size_t sent;            /* The end of the units that the last transaction covered. */
    size_t batch_count;     /* Units per transaction; adapts to what the cluster can handle. */
    unsigned timeout_count; /* Timeout errors of the next unit when sent alone. */
    unsigned silence_count; /* Attempts at the next unit whose reply did not come in time. */
};

struct bytes lane_key(struct import_lanes *lanes,
                      const struct lane *lane,
                      char out[LANE_TEXT_SIZE]);

#endif
