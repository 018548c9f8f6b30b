/* Delivers the chunks of one snapshot to one node: the window, and retransmission.
 *
 * The stream finds its size, offers itself, and then sends chunks. Without progress it repeats the
 * offer, which queues behind the chunks. So the receiver reports a gap only if chunks were lost,
 * and a slow link gets no duplicates. Before cluster version 4 there are no offers, and a timer
 * sends the chunks again.
 */
#ifndef Q_NODE_RAFT_SNAPSHOT_STREAM_H
#define Q_NODE_RAFT_SNAPSHOT_STREAM_H

#include "node/raft/snapshot/source.h"

enum snapshot_stream_phase { STREAM_MEASURING, STREAM_OFFERING, STREAM_SENDING };

struct snapshot_stream {
    struct replica *replica; /* Borrowed: whose state it is. */
    node_id to;
    enum snapshot_stream_phase phase;
    struct snapshot_data header; /* What all messages share, with `round` and `acked` up to date. */
    struct snapshot_source source;
    bool is_exact; /* source.total is, or is being, measured by reading the whole snapshot. */
    uint64_t acked_size;
    /* Three limits on what is in flight. */
    uint32_t window_count;  /* Chunks; halved by a loss. */
    uint64_t window_size;   /* Bytes; follows the link's bandwidth-delay product. */
    uint64_t room;          /* Bytes that the receiver can buffer. */
    uint64_t round_trip_ms; /* The shortest so far. */
    uint64_t link_full_until_ms;
    wal_lsn logged_at_start;
    uint64_t offered_at_ms; /* Of the first offer. */
    uint64_t ask_at_ms;     /* When a lack of progress is looked into. */
    uint64_t progress_at_ms;
};

/* Takes a snapshot of the replica's applied state. `estimate` is its size; 0 = measure it. */
void snapshot_stream_init(struct snapshot_stream *stream,
                          struct replica *replica,
                          node_id to,
                          raft_term index_term,
                          uint64_t estimate,
                          bool is_legacy);
void snapshot_stream_deinit(struct snapshot_stream *stream);
/* Sends what is due. Returns the engine's errors. */
int snapshot_stream_tick(struct snapshot_stream *stream);
uint64_t snapshot_stream_deadline(const struct snapshot_stream *stream);
/* Takes a CONTINUE, GAP or RESTARTED. False if the stream cannot go back as far as is asked. */
bool snapshot_stream_acknowledged(struct snapshot_stream *stream,
                                  const struct snapshot_reply *reply);
struct snapshot_transfer snapshot_stream_transfer(const struct snapshot_stream *stream);
/* Tells a receiver to discard what it has of a stream. */
void snapshot_stream_cancel(struct links *links, node_id to, group_id group, uint64_t id);

#endif
