/* Finds out whether this node's log disk is much slower than those of its peers, so that it
 * transfers its leaderships (leader_transfer.h).
 *
 * DESIGN
 *
 * A sample is the mean time and size of the log writes of about a second. The log thread measures
 * them, so a busy event loop does not count. A node sends a sample that is slow to its peers, and
 * each answers with its own. Comparing with peers cancels out load that slows all replicas alike.
 * The comparison allows a larger write to take longer in proportion to its size.
 *
 * A node that has transferred a leadership marks itself as slow and says so every second, so that
 * it is not given leaderships again. Only good samples clear the mark, and the number needed
 * doubles each time the node is marked again.
 */
#ifndef Q_NODE_CONTROL_REBALANCE_SLOW_DISK_H
#define Q_NODE_CONTROL_REBALANCE_SLOW_DISK_H

#include "base/cursor.h"
#include "base/ids.h"
#include "node/parts.h"

struct disk_sample {
    uint32_t write_us;
    uint32_t write_size; /* 0 = there is no sample. */
};

/* The node's state; zeroed at first. */
struct slow_disk {
    struct disk_sample sample;
    uint64_t sampled_ms;
    uint32_t sample_count;
    /* Sums for the next sample. */
    uint64_t write_count;
    uint64_t write_us;
    uint64_t write_size;
    uint64_t durable; /* The log's position after the last write. */
    bool is_marked;
    uint32_t answer_count; /* Answers to the newest sample. */
    uint32_t bad_answer_count;
    uint32_t good_count; /* Good samples since the last bad one. */
    uint32_t good_count_min;
    uint64_t report_at_ms; /* 0 = no report is due. */
};

/* Call after node_log_done, with the time that the write and its sync took. */
void slow_disk_note_write(struct control *control, uint64_t took_us);
/* PEER_DISK_TIME (docs/formats/peer-messages.md). */
void slow_disk_receive(struct control *control, node_id from, struct reader *r);
void slow_disk_turn(struct control *control);
uint64_t slow_disk_deadline(const struct control *control);

/* Whether the peer's disk has been much faster than this node's for several seconds. */
bool slow_disk_peer_is_faster(const struct control *control, node_id id);
/* Whether node `id`, which may be this node, is marked as slow. */
bool slow_disk_is_marked(const struct control *control, node_id id);
/* Marks this node as slow. Call it when it transfers a leadership because of its disk. */
void slow_disk_mark(struct control *control);

#endif
