/* The messages of a snapshot transfer, and the compression of its rows. Those of an overtaking
 * stream are in node/links/peer_message.h.
 * docs/formats/snapshots.md has their bytes. */
#ifndef Q_NODE_RAFT_SNAPSHOT_MESSAGE_H
#define Q_NODE_RAFT_SNAPSHOT_MESSAGE_H

#include "base/cursor.h"
#include "base/os/buf.h"
#include "node/raft/snapshot/status.h"

enum snapshot_data_kind {
    SNAPSHOT_DATA_OFFER = 0, /* Starts a stream, or asks for the receiver's position in it. */
    SNAPSHOT_DATA_CHUNK = 1,
    SNAPSHOT_DATA_PART_END = 2, /* A chunk after which the receiver makes its position durable. */
    SNAPSHOT_DATA_LAST = 3,     /* The last chunk. */
    SNAPSHOT_DATA_CANCEL = 4    /* Only `group` and `id` count. */
};

/* PEER_SNAPSHOT_DATA, from the sender. */
struct snapshot_data {
    enum snapshot_data_kind kind;
    group_id group;
    uint64_t id;          /* Stream id; it rises within an incarnation of the sender. */
    uint32_t round;       /* How often the sender has rewound to retransmit. */
    uint32_t sequence;    /* The number of chunks that precede this message. */
    uint32_t acked;       /* How many of those chunks the receiver has acknowledged. */
    raft_term term;       /* The term in which the sender took the snapshot as leader. */
    raft_index index;     /* The last entry in the snapshot. */
    raft_term index_term; /* That entry's term. */
    raft_index log_start; /* The sender can replicate the entries after this one. */
    uint64_t total;       /* Estimated bytes of `packed` in all chunks. */
    uint32_t rows_size;   /* Size of `packed` once it is decompressed. */
    uint64_t checksum;    /* Chained over `packed` of this and all earlier chunks. */
    struct bytes packed;  /* Borrowed: whole rows as one LZ4 block. Empty unless it is a chunk. */
};

enum snapshot_reply_kind {
    SNAPSHOT_REPLY_CONTINUE = 0,
    SNAPSHOT_REPLY_GAP = 1,       /* Chunks before the message were lost. */
    SNAPSHOT_REPLY_RESTARTED = 2, /* Acknowledged chunks were lost in a restart. */
    SNAPSHOT_REPLY_INSTALLED = 3, /* The receiver needs only the entries after `index`. */
    SNAPSHOT_REPLY_BUSY = 4,      /* The receiver is busy with another stream. */
    SNAPSHOT_REPLY_REFUSED = 5    /* Without a `failure`: the stream is outdated or unknown. */
};

/* PEER_SNAPSHOT_REPLY, from the receiver. */
struct snapshot_reply {
    enum snapshot_reply_kind kind;
    group_id group;
    uint64_t id;
    uint32_t round;   /* The `round` of the message that is answered. */
    uint32_t next;    /* The first chunk that the receiver lacks. */
    uint32_t durable; /* The first chunk that it would lack after a restart. */
    uint32_t room;    /* Bytes that the receiver can buffer from `next` on. */
    raft_index index;
    enum snapshot_failure failure;
};

/* The _append functions encode a message. The _read functions consume all of `r`, and return false
 * if it is malformed. */
void snapshot_data_append(struct buf *out, const struct snapshot_data *data);
bool snapshot_data_read(struct reader *r, struct snapshot_data *out_data);
void snapshot_reply_append(struct buf *out, const struct snapshot_reply *reply);
bool snapshot_reply_read(struct reader *r, struct snapshot_reply *out_reply);
/* PEER_SNAPSHOT_NOTICE tells the group's other replicas of a transfer, omitting its rate, attempts
 * and failure. SNAPSHOT_PHASE_WAITING says that the transfer has ended. */
void snapshot_notice_append(struct buf *out, const struct snapshot_transfer *transfer);
bool snapshot_notice_read(struct reader *r, struct snapshot_transfer *out_transfer);

/* Replaces the contents of `out` with the compressed rows. */
void snapshot_pack(struct bytes rows, struct buf *out);
/* Decompresses `packed` into `out`. Returns false unless the result has exactly `rows_size`
 * bytes. */
bool snapshot_unpack(struct bytes packed, uint32_t rows_size, struct buf *out);
/* Reads one row, and prefixes its key with the group. Returns false if the row is truncated, or its
 * key is not a valid storage key. */
bool snapshot_row_read(struct reader *r,
                       group_id group,
                       struct storage_key *out_key,
                       struct bytes *out_value);

#endif
