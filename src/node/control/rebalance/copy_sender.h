/* Sends the slot copies of one source shard (db/machine/migration/slot_copy.h) to the logs of the
 * target shards in a reshard.
 *
 * DESIGN
 *
 * Records are cut into numbered parts, several of which are in flight. A target applies them in
 * order and answers with their count, so after a loss the sender goes back to the first missing
 * part. The window grows until the answers take about twice their shortest time. That makes full
 * use of a link with high latency, but keeps its queue short. The queue matters because the last
 * changes must pass through it while writes to their keys are blocked (frozen).
 *
 * If clients dirty rows faster than they are sent, their writes to the range are delayed, so that
 * the copy ends. A write that has waited for the delay is always admitted, so no client starves.
 */
#ifndef Q_NODE_CONTROL_REBALANCE_COPY_SENDER_H
#define Q_NODE_CONTROL_REBALANCE_COPY_SENDER_H

#include "db/machine/migration/slot_copy.h"
#include "node/parts.h"

struct lock_drain;
struct replica;

enum copy_state {
    COPY_WORKING,   /* Step again at once. */
    COPY_WAITING,   /* Waiting for an answer, a read, or a few milliseconds. */
    COPY_CAUGHT_UP, /* Little is left to send, and all targets answer: freeze the range. */
    COPY_DELIVERED  /* The targets own the range. */
};

/* What the pacer allows a reshard in this turn (node/background/pacer.h). */
struct reshard_step {
    bool rests;
    unsigned halvings;
    bool is_taken; /* Out: work was begun. */
};

/* For the leader of a shard that takes part in a reshard. Each answer wakes resharding_turn.
 * `drain` is borrowed. */
struct copy_sender *copy_sender_new(struct control *control,
                                    struct replica *replica,
                                    const struct lock_drain *drain);
void copy_sender_free(struct copy_sender *sender);
/* Starts or continues the copy of the first slots that have not moved. While the pacer rests, it
 * scans no rows unless clients are waiting for them. */
enum copy_state copy_sender_step(struct copy_sender *sender, struct reshard_step *step);
/* Returns the status of the running copy, or NULL if there is none. */
const struct slot_copy_status *copy_sender_status(const struct copy_sender *sender);
/* When the running copy began, or a target last applied a part of it. */
uint64_t copy_sender_progress_ms(const struct copy_sender *sender);
/* Ends the running copy, delivered or not. */
void copy_sender_reset(struct copy_sender *sender);

#endif
