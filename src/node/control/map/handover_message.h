/* The messages of a handover (handover.h), and its file's frames. docs/formats/peer-messages.md and
 * identity.md have their bytes. Readers return false for malformed input, and borrow from it. */
#ifndef Q_NODE_CONTROL_MAP_HANDOVER_MESSAGE_H
#define Q_NODE_CONTROL_MAP_HANDOVER_MESSAGE_H

#include "base/os/buf.h"
#include "core/cluster/map.h"

#define HANDOVER_MEMBERS_MAX 16

/* Whose writes these are, and what that node knew when it saved them. */
struct handover_source {
    uint64_t nonce;
    uint64_t cluster_id;  /* The cluster that has dropped it. */
    uint64_t map_version; /* A map in which that has happened; 0 = any of that cluster. */
    bool is_whole;        /* The node has kept no replica. */
};

/* The first frame of the file. */
struct handover_head {
    struct handover_source source;
    uint8_t member_count;
    struct cluster_address members[HANDOVER_MEMBERS_MAX];
};

/* Each further frame: versions of one keyspace. */
struct handover_batch {
    keyspace_id keyspace;
    uint64_t created;     /* As in struct cluster_keyspace. */
    struct bytes records; /* Whole records (core/leaderless/record.h), each for read_sized. */
};
#define HANDOVER_BATCH_HEAD_SIZE 12

/* What must hold for the versions taken so far to be on all replicas. */
struct handover_goal {
    hlc_time time;   /* This time is stable. */
    uint64_t layout; /* No replica has changed after this map version; 0 = nothing was taken. */
};

/* PEER_HANDOVER: a batch, or at the end of the file the question whether `goal` is reached. */
struct handover_offer {
    struct cluster_address sender;
    uint64_t number;
    struct handover_source source;
    bool is_forced; /* An operator wants the versions merged, awaited or not. */
    bool is_last;   /* The sender has no further file to send. */
    struct handover_goal goal;
    struct bytes batch; /* Empty at the end. */
};

enum handover_verdict {
    HANDOVER_GO_ON = 1, /* Offer what is not taken again, to `next` if that is set. */
    HANDOVER_REFUSED,   /* The map does not await the source. */
    HANDOVER_REPEAT,    /* Replicas have changed, so offer the file again. */
    HANDOVER_COMPLETE
};

/* PEER_HANDOVER_ANSWER. */
struct handover_answer {
    uint64_t number;
    enum handover_verdict verdict;
    struct handover_goal goal;
    struct cluster_address next; /* May be empty. */
    struct bytes taken;          /* For each record 1 if it was taken, else 0; empty = none was. */
};

void handover_head_write(struct buf *out, const struct handover_head *head);
bool handover_head_read(struct bytes in, struct handover_head *out_head);
bool handover_batch_read(struct bytes in, struct handover_batch *out_batch);
void handover_offer_write(struct buf *out, const struct handover_offer *offer);
bool handover_offer_read(struct reader *r, struct handover_offer *out_offer);
void handover_answer_write(struct buf *out, const struct handover_answer *answer);
bool handover_answer_read(struct reader *r, struct handover_answer *out_answer);

#endif
