/* Delivers the chunks of one snapshot to one node, with flow control and retransmission.
 *
 * The sender determines the snapshot's size, sends an offer, and then sends chunks. If no
 * acknowledgement comes, it repeats the offer instead of the chunks. The offer arrives after the
 * chunks sent before it, and the receiver answers with its position. So the receiver reports a gap
 * only if chunks were lost, and a slow link gets no duplicates. An overtaking stream (send.c) has
 * no offers: a timer sends its chunks again.
 */
#ifndef Q_NODE_RAFT_SNAPSHOT_STREAM_H
#define Q_NODE_RAFT_SNAPSHOT_STREAM_H

#include "node/raft/snapshot/source.h"

enum snapshot_stream_phase { STREAM_MEASURING, STREAM_OFFERING, STREAM_SENDING };

struct snapshot_stream {
    struct replica *replica; /* Borrowed: the replica whose state is sent. */
    node_id to;
    enum snapshot_stream_phase phase;
    /* Fields common to all messages; `round` and `acked` are current. */
    struct snapshot_data header;
    struct snapshot_source source;
    bool is_exact; /* source.total is, or is being, measured by reading the whole snapshot. */
    uint64_t acked_size;
    /* Three limits on what is in flight. */
    uint32_t window_count;  /* Chunks; halved by a loss. */
    uint64_t window_size;   /* Bytes; follows the link's bandwidth-delay product. */
    uint64_t room;          /* Bytes that the receiver can buffer. */
    uint64_t round_trip_ms; /* The shortest round trip so far. */
    uint64_t link_full_until_ms;
    wal_lsn logged_at_start;
    wal_lsn commit_ticket;  /* No chunk is sent until the log is durable up to here. */
    uint64_t offered_at_ms; /* Time of the first offer. */
    uint64_t ask_at_ms;     /* When to ask for an acknowledgement if there is no progress. */
    uint64_t progress_at_ms;
};

/* Takes a snapshot of the replica's applied state. `estimate` is its size; 0 = measure it. */
void snapshot_stream_init(struct snapshot_stream *stream,
                          struct replica *replica,
                          node_id to,
                          raft_term index_term,
                          uint64_t estimate,
                          bool is_overtaking);
void snapshot_stream_deinit(struct snapshot_stream *stream);
/* Sends what is due. Returns the engine's errors. */
int snapshot_stream_tick(struct snapshot_stream *stream);
uint64_t snapshot_stream_deadline(const struct snapshot_stream *stream);
/* Handles a CONTINUE, GAP or RESTARTED reply. Returns false if the stream cannot rewind as far as
 * is asked. */
bool snapshot_stream_acknowledged(struct snapshot_stream *stream,
                                  const struct snapshot_reply *reply);
struct snapshot_transfer snapshot_stream_transfer(const struct snapshot_stream *stream);
/* Tells a receiver to discard what it has of a stream. */
void snapshot_stream_cancel(struct links *links, node_id to, group_id group, uint64_t id);

#endif
