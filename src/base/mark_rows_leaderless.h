/* Reachability marks of node/leaderless: a part of the table in base/mark_rows.h. */
#ifndef Q_BASE_MARK_ROWS_LEADERLESS_H
#define Q_BASE_MARK_ROWS_LEADERLESS_H

#define Q_MARK_LEADERLESS_MAP(X)                                                                   \
    X(LEADERLESS_PURGED, "a deletion is forgotten because everybody has it")                       \
    X(LEADERLESS_JUMPED, "a copy has been given a whole state")                                    \
    X(LEADERLESS_STREAM_CUT, "operations that a peer lacks are let go of")                         \
    X(LEADERLESS_STREAM_GONE, "a peer is told that it needs the state")                            \
    X(LEADERLESS_GAP_MET, "operations come before those that they follow")                         \
    X(LEADERLESS_AHEAD_MET, "operations come from the future")                                     \
    X(LEADERLESS_RELAYED, "a replica passes on what another one wrote")                            \
    X(LEADERLESS_REPAIR, "a version comes by a read or a transfer")                                \
    X(LEADERLESS_NO_STAMP, "a write waits for a time to stamp it with")                            \
    X(LEADERLESS_MERGED, "a counter or a set takes something in")                                  \
    X(LEADERLESS_FORESEEN, "a write rests on one that is not applied yet")                         \
    X(LEADERLESS_TAKEN_IN, "a read finds parts of a value at several replicas")                    \
    X(LEADERLESS_COVERED, "a SET or DEL carries a cover for writes that are out of reach")         \
    X(LEADERLESS_REASSEMBLED, "a message that exceeds a frame arrives in pieces")                  \
    X(LEADERLESS_UNAVAILABLE, "too few replicas can be reached for a level")                       \
    X(LEADERLESS_UNSATISFIED, "nobody who can be reached has what a client has seen")              \
    X(LEADERLESS_WRITE_UNKNOWN, "too few replicas have confirmed a write in time")                 \
    X(LEADERLESS_READ_LATE, "too few replicas have answered a read in time")                       \
    X(LEADERLESS_MOVED, "new replicas of a leaderless shard have all there is")                    \
    X(LEADERLESS_DRAINED, "a replica that leaves has passed on what it wrote")                     \
    X(LEADERLESS_RESYNC, "replicas compare what they have of one that was lost")                   \
    X(LEADERLESS_LEFT_BEHIND, "a replica lacks what one that is gone wrote")                       \
    X(LEADERLESS_ORIGIN_FORGOTTEN, "a replica that has left needs no place in V any more")         \
    X(LEADERLESS_CONFLICT, "of two writes at about the same time one is lost")                     \
    X(STRANDED_SENT, "a replica spreads a write that no stream has brought")                       \
    X(STRANDED_SCANNED, "a replica scans its keys for such writes")                                \
    X(RESEND_HELD, "a retransmission waits for an echo")                                           \
    X(SUCCESSOR_TAKES_OVER, "a new shard of a leaderless keyspace has everything")                 \
    X(SUCCESSOR_UNSEALS, "a keyspace takes writes again because its successor is late")            \
    X(SUCCESSOR_WALKS_AGAIN, "a successor is too far behind for streams")                          \
    X(SUCCESSOR_WRITE_WAITS, "a write waits until its keyspace has other shards")                  \
    X(SCRUB_REPAIRED, "a leaderless copy takes what most others have")

#endif
