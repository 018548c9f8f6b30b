/* The types and encodings of the messages between nodes. Each frame has one message, which begins
 * with this header:
 *
 *   type u8, sender's incarnation u64, receiver's incarnation as the sender knows it u64 (0 = not
 *   known), version of the sender's cluster map u48 (0 = none), cluster version u16, then by type:
 *     VERSION          the newest cluster version that the sender supports u16
 *                      (node/links/upgrade.h)
 *     HELLO            boot hello (core/cluster/boot)
 *     RAFT             group u32, raft message (core/raft/message)
 *     RAFT_BATCH       many of: size u32, group u32, raft message without entries
 *     FORWARD          request id u64, time left ms u32, group u32, encoded request
 *     FORWARD_ORDERED  as FORWARD; before the request: term u64, id of its predecessor u64,
 *                      stream u8
 *     FORWARD_REPLY    request id u64, status u8, reply
 *     SNAPSHOT_CHUNK   struct snapshot_chunk
 *     SNAPSHOT_ACK     struct snapshot_ack
 *     RESUME           rollback check: a struct rollback_row for each group asked about
 *     RESUME_ANSWER    struct rollback_answer, rows
 *     ABOUT            client addresses of the sender (node/control/membership/advertise.h)
 *     MAP_ASK          map version u64: asks for the changes since that version
 *     MAP              the changes, or the whole map (core/cluster/map: cluster_map_delta)
 *     JOIN, INVITE, JOIN_ANSWER, WHO: node/links/join_message.h
 *     ALIVE            a sign of life; an optional byte asks for one in return
 *                      (node/raft/liveness.h)
 *     CHECKSUM         struct checksum_report
 *     CHECKSUM_VERDICT struct checksum_verdict
 *     REBUILD          struct rebuild_request
 *     LEADERLESS       wall clock u64, then many of: size u32, group u32, message
 *                      (core/leaderless/message)
 *
 * An incarnation identifies one run of a node's process. Incarnations make forwarding safe on a
 * network that repeats messages: a FORWARD is refused by any incarnation but the one it was meant
 * for, so a late copy cannot be executed after a restart.
 */
#ifndef Q_NODE_LINKS_PEER_MESSAGE_H
#define Q_NODE_LINKS_PEER_MESSAGE_H

#include "base/cursor.h"
#include "base/ids.h"
#include "core/cluster/boot/high_water_mark.h"

enum peer_message_type {
#define PEER_MESSAGE(name, number, channel, liveness, path) name = (number),
#include "node/links/peer_messages.def"
#undef PEER_MESSAGE
};

/* The two connections of a link (node/links/channels.h). */
enum channel { CHANNEL_DATA, CHANNEL_CONTROL };
#define CHANNEL_COUNT 2

/* The columns of node/links/peer_messages.def, which explains them. */
enum channel peer_message_channel(enum peer_message_type type);
bool peer_message_is_sign_of_life(enum peer_message_type type);
bool peer_message_may_be_relayed(enum peer_message_type type);
/* Whether the header never states a cluster version: a node of any release must be able to ask to
 * join, and to read why it is refused. */
bool peer_message_is_unversioned(enum peer_message_type type);

#define PEER_HEADER_SIZE 25

struct peer_header {
    enum peer_message_type type;
    uint64_t from_incarnation;
    uint64_t to_incarnation;
    uint64_t map_version;
    /* The version at which the sender knows the cluster to be finalized; in a JOIN, the newest one
     * that it supports. 0 = not stated, else at least 2. Except in a JOIN, a stated version sets
     * bit 7 of the type byte. */
    uint16_t cluster_version;
    node_id via; /* Not transmitted: the node that relayed the message; NODE_NONE = none did. */
};

void peer_header_write(struct writer *w, const struct peer_header *header);
/* Sets r->failed on an unknown type. */
void peer_header_read(struct reader *r, struct peer_header *out_header);

/* Reads the next Raft message and its group from a RAFT or RAFT_BATCH body, after the header.
 * Returns false at the end, or if the body is truncated, which also sets r->failed. */
bool peer_raft_next(struct reader *r,
                    enum peer_message_type type,
                    group_id *out_group,
                    struct bytes *out_message);

enum forward_status {
    FORWARD_DONE = 0, /* `reply` is the answer. */
    /* The request was not executed and never will be: try another node. `reply` is the group's
     * leader as far as the sender knows: u32, 0 = none. */
    FORWARD_RETRY = 1,
    FORWARD_REFUSED = 2, /* Not executed; `reply` is the error for the client. */
    /* Like DONE, but the answer is preceded by the version's id (origin u32, hlc u64) and the
     * client's causal token. */
    FORWARD_DONE_TOKEN = 3,
    /* Like DONE_TOKEN, for a Raft shard when the token would hold only the shard's time: the answer
     * is preceded by the version's hlc u64, and that time u64. */
    FORWARD_DONE_TIME = 4,
    /* Like RETRY, from the leader: an ordered forward is of another term, was overtaken, or lacks
     * its predecessor. `reply` is the leader's term, u64. */
    FORWARD_OUT_OF_ORDER = 5,
    /* A hint (core/leaderless/hint.h), then another status and its reply. */
    FORWARD_HINTED = 6,
    /* The ms of struct request_times, then another status and its reply. */
    FORWARD_TIMED = 7,
    /* request_times.heaviest u32 (a transaction's slowest command), then
     * FORWARD_TIMED and what follows it. */
    FORWARD_HEAVIEST = 8,
    /* The keys of a read have not changed since the time that it names. Another status follows. */
    FORWARD_UNCHANGED = 9,
    /* The value of a GET is the one that its origin has (router/forward/own_copy.h). Another status
     * follows, whose reply is the offered time, u64. */
    FORWARD_SAME = 10
};

/* One piece of a snapshot stream; data follows it to the end of the body. */
struct snapshot_chunk {
    group_id group;
    uint64_t term;       /* The leader's term. */
    uint64_t id;         /* Id of the stream, unique per sender incarnation. */
    uint64_t index;      /* Last entry that the snapshot contains. */
    uint64_t index_term; /* Term of that entry. */
    uint32_t sequence;   /* From 0. */
    bool last;
    uint64_t checksum; /* Chained over the data of this and all earlier chunks. */
    struct bytes data; /* Borrowed. */
};

enum snapshot_status {
    SNAPSHOT_CONTINUE = 0,  /* Send from `next_sequence` on. */
    SNAPSHOT_INSTALLED = 1, /* The receiver is at or beyond the snapshot's index. */
    SNAPSHOT_REFUSED = 2,   /* Stale term, unknown stream, or no space: give up. */
    SNAPSHOT_BUSY = 3       /* The receiver is busy with another group's snapshot. */
};

struct snapshot_ack {
    group_id group;
    uint64_t id;
    uint32_t next_sequence;
    enum snapshot_status status;
};

#define SNAPSHOT_CHUNK_HEADER_SIZE 49
#define SNAPSHOT_ACK_SIZE          17

/* One group's part of the rollback check (core/cluster/boot/rollback_check.h), in which a starting
 * node asks its peers whether its data directory is outdated. In a query: the term and last index
 * in the asker's log, for the peer's diagnostics. In an answer: the highest term and index that the
 * peer remembers an earlier incarnation of the asker promising. */
struct rollback_row {
    group_id group;
    raft_term term;
    raft_index index;
};

/* Precedes the rows of an answer. */
struct rollback_answer {
    uint64_t asker;       /* The incarnation that sent the query. */
    uint64_t incarnation; /* The asker's newest other known incarnation; 0 = none. */
};

/* The hash of a replica's state at an entry (node/raft/checksum/checksum.h). */
struct checksum_report {
    group_id group;
    raft_term term; /* Term of the entry. */
    raft_index index;
    uint64_t hash;
};

enum checksum_status {
    CHECKSUM_EQUAL = 0,    /* A majority has the reported hash. */
    CHECKSUM_DIVERGES = 1, /* A majority has `hash`. */
    CHECKSUM_UNKNOWN = 2   /* Undecided, or the sender does not compare that entry. */
};

/* The leader's answer to a checksum_report. */
struct checksum_verdict {
    group_id group;
    raft_term term;
    raft_index index;
    enum checksum_status status;
    uint64_t hash;
};

/* A quarantined replica (node/raft/checksum/quarantine.h) asks the leader for a snapshot. */
struct rebuild_request {
    group_id group;
    raft_term term;     /* The term in which the receiver leads. */
    raft_index applied; /* The snapshot must be of a later entry. */
};

#define REBUILD_REQUEST_SIZE 20
void rebuild_request_write(struct writer *w, const struct rebuild_request *request);
void rebuild_request_read(struct reader *r, struct rebuild_request *out_request);

/* A replica without disk space asks its leader whether it may drop its copy, and the leader grants
 * that (node/control/lifecycle/replica_drop.h). A grant repeats the request, with an index. */
struct drop_message {
    group_id group;
    raft_term term;
    uint64_t incarnation; /* Incarnation of the requesting node. */
    uint64_t asked_at_ms; /* That node's monotonic time at the request. */
    raft_index index;     /* 0 in a request. The replica is not promoted without this entry. */
};

#define DROP_MESSAGE_SIZE 36
void drop_message_write(struct writer *w, const struct drop_message *message);
void drop_message_read(struct reader *r, struct drop_message *out_message);

#define CHECKSUM_REPORT_SIZE  28
#define CHECKSUM_VERDICT_SIZE 29
void checksum_report_write(struct writer *w, const struct checksum_report *report);
void checksum_report_read(struct reader *r, struct checksum_report *out_report);
void checksum_verdict_write(struct writer *w, const struct checksum_verdict *verdict);
void checksum_verdict_read(struct reader *r, struct checksum_verdict *out_verdict);

#define ROLLBACK_ROW_SIZE    20
#define ROLLBACK_ANSWER_SIZE 16
void rollback_row_write(struct writer *w, const struct rollback_row *row);
/* Returns false at the end of the rows, or if the last row is truncated, which also sets
 * r->failed. */
bool rollback_row_read(struct reader *r, struct rollback_row *out_row);
void rollback_answer_write(struct writer *w, const struct rollback_answer *answer);
void rollback_answer_read(struct reader *r, struct rollback_answer *out_answer);
void snapshot_chunk_write(struct writer *w, const struct snapshot_chunk *chunk); /* Without data. */
void snapshot_chunk_read(struct reader *r, struct snapshot_chunk *out_chunk);
void snapshot_ack_write(struct writer *w, const struct snapshot_ack *ack);
void snapshot_ack_read(struct reader *r, struct snapshot_ack *out_ack);

#endif
