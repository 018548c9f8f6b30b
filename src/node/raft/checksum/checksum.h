/* Rolling checksums: are the replicas of a group still the same?
 *
 * DESIGN (docs/internals/checksums.md)
 *
 * The leader of a group that was written to proposes a checksum entry now and then. It names where
 * to begin and how many bytes to hash; each replica that applies it ends its batch of the engine
 * there, so that all of them hash the state as of the same entry, in slices. Where the next entry
 * begins follows from the last one: the group is gone through in order, round after round, and a
 * round that found nothing new ends the entries until somebody writes. Results go to the leader,
 * which compares them (node/raft/checksum/checksum_compare).
 *
 *   checksum.c         proposing, applying and hashing
 *   checksum_report.c  results on their way, and what comes of them
 */
#ifndef Q_NODE_RAFT_CHECKSUM_CHECKSUM_H
#define Q_NODE_RAFT_CHECKSUM_CHECKSUM_H

#include "base/bytes.h"
#include "base/list.h"
#include "base/os/buf.h"
#include "node/links/peer_message.h"
#include "node/parts.h"
#include "node/raft/checksum/checksum_compare.h"

struct replica;
struct raft_entry;

/* The last result of a replica, until the leader has said what it came to. */
struct checksum_result {
    raft_term term;
    raft_index index; /* 0 = none. */
    uint64_t hash;
    uint64_t again_at_ms;
    uint32_t tries;
};

/* What a replica knows of its checks. */
struct replica_checksums {
    struct list due_link; /* In groups->checks_due: it leads, and has something to check. */
    uint64_t due_ms;
    struct buf cursor;         /* Owned: where the next step begins; empty = at the beginning. */
    raft_index written_index;  /* Last entry applied that may have changed the state. */
    raft_index step_index;     /* Last checksum entry applied ... */
    raft_index round_index;    /* ... and the one that began its round; 0 = not seen. */
    raft_index whole_index;    /* Began the last round in which all were found equal. */
    raft_index proposed_index; /* The last step proposed here. */
    uint64_t applied_at_ms;    /* When step_index was. */
    bool round_is_whole;       /* So far. */
    uint32_t repeats;          /* Of a round that somebody took no part in. */
    bool is_hashing;           /* In groups->checksums. */
    struct checksum_result result;
    struct list report_link; /* In groups->reports: the result has no answer yet. */
    struct checksum_compare comparison;
};

void checksum_init(struct replica_checksums *checks);
/* The replica goes. */
void checksum_leave(struct replica *replica);

/* checksum.c */
bool checksum_is_entry(const struct raft_entry *entry);
/* An entry that may have changed the state was applied. */
void checksum_written(struct replica *replica, raft_index index);
/* A checksum entry was applied and committed to the engine, and nothing after it. */
void checksum_applied(struct replica *replica, raft_index index, const struct raft_entry *entry);
/* It leads, or has applied something: checks may be due some time. */
void checksum_schedule(struct replica *replica);
/* Proposes the next step at once, whether something is to be checked or not. Leader only. */
void checksum_propose(struct replica *replica);
void checksum_turn(struct groups *groups);
/* When checksum_turn has something to do, absolute. */
uint64_t checksum_deadline(const struct groups *groups);
void checksum_stop(struct groups *groups);

/* checksum_report.c */
/* The replica's own result is there: compared here, or sent to the leader. */
void checksum_deliver(struct replica *replica);
/* Sends again what got no answer. */
void checksum_reports_turn(struct groups *groups);
uint64_t checksum_reports_deadline(const struct groups *groups);
void checksum_report_receive(struct replica *replica,
                             node_id from,
                             const struct checksum_report *report);
void checksum_verdict_receive(struct replica *replica,
                              node_id from,
                              const struct checksum_verdict *verdict);
/* Being hashed, or waiting for it. */
size_t checksums_pending(const struct groups *groups);

#endif
