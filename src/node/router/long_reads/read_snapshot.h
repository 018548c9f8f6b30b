/* The snapshot on which a long run reads, for a long read (long_read.h) and for a long script that
 * only reads.
 *
 * A snapshot can keep a layer of the write-back cache in memory, so a run has none while it waits
 * for its turn or for memory. Any later state of the replica is as good for it, and the read itself
 * finds out whether its keys have moved or are locked by then. An attached read
 * (request/attached_reads.h) must keep the state before its write. A script that has begun keeps
 * its snapshot while it waits for memory, because it then continues instead of starting over. */
#ifndef Q_NODE_ROUTER_LONG_READS_READ_SNAPSHOT_H
#define Q_NODE_ROUTER_LONG_READS_READ_SNAPSHOT_H

#include "node/router/long_runs/long_runs.h"

struct read_snapshot {
    struct machine *machine; /* Owned; NULL while there is no snapshot. */
    /* Owned. While a script is suspended within KEYS or SCAN, its machine has another engine. */
    struct engine *pinned;
    raft_index index; /* The last entry that the read sees; without a snapshot, must see. */
    uint64_t job;     /* The replica's last reshard when the read was admitted. */
    uint64_t now_ms;  /* The time by which keys expire. */
    uint64_t due_ms;  /* The shard time that the reply must wait for; 0 = none. */
};

/* How the evaluation on a snapshot has ended. */
enum read_ending {
    READ_FAILED,       /* The reply is an error that does not depend on the data. */
    READ_AT_OWN_TIME,  /* Keys have expired by `now_ms`. */
    READ_AT_ENTRY_TIME /* Keys have expired by the time of the write that the read is attached to.
                        */
};

/* Notes the state of the run's replica for which the read was admitted, and sets run->can_wait.
 * Takes the snapshot now only for an attached read. */
void read_snapshot_init(struct read_snapshot *snapshot, struct long_run *run, bool is_attached);
/* Takes a snapshot of the present state of the run's replica, unless there is one. A failure is
 * left in run->err. */
void read_snapshot_take(struct read_snapshot *snapshot, struct long_run *run);
/* Does nothing if there is no snapshot. */
void read_snapshot_release(struct read_snapshot *snapshot);
/* Call it before each slice. Returns false if the run must be discarded. */
bool read_snapshot_is_valid(const struct read_snapshot *snapshot, const struct long_run *run);
/* Ends the run's request with `reply`. If keys have expired or the clock was rewound meanwhile, the
 * request waits or starts over instead. */
void read_snapshot_answer(const struct read_snapshot *snapshot,
                          const struct long_run *run,
                          enum read_ending ending,
                          struct bytes reply);

#endif
