/* Detects a forked history: checks that a node's log continues the entries that a log archiver has.
 * Does no I/O.
 *
 * Index and term identify an entry only while no node forgets its term. A cluster that is reverted
 * to disk snapshots reuses both. So a request *overlaps*: it begins one entry early, and the
 * archiver compares that entry with its own last one. Nodes need no support for this.
 *
 * A request does not overlap while a node sends a backlog, or once a group is idle, because the
 * node would have to scan its disk for the earlier entry. If an idle group then has new entries,
 * the request is repeated with an overlap.
 *
 * `place` is a node's index in the archiver's current round of requests (log_tracker.h).
 */
#ifndef Q_DB_ARCHIVE_FORK_CHECK_H
#define Q_DB_ARCHIVE_FORK_CHECK_H

#include "core/cluster/map.h"
#include "db/archive/log_page.h"

/* The check's state for one group. When zeroed, it accepts the first entry that it sees as the
 * archiver's last entry. */
struct fork_check {
    raft_term term;        /* Term of the archiver's last entry; 0 = that entry is unknown. */
    uint64_t hash;         /* Hash of that entry's timestamp, kind and payload. */
    raft_term term_before; /* Term of the entry before it; 0 = unknown. */
    uint64_t latest_ms;    /* Upper bound on the shard time of an unknown last entry; 0 = none. */
    /* The node whose log has matched, and the time of its last answer. */
    node_id node;
    uint64_t answered_ms;
    size_t idle_size;   /* Bytes that overlaps have cost since the last new entry. */
    bool has_backlog;   /* The last answer left entries out. */
    bool has_delivered; /* The last answer had new entries. */
    bool overlaps;      /* The pending request overlaps. */
    /* Indexed by `place`: the node cannot serve the archiver's last entry, so only that entry's
     * term is compared. */
    bool lacks_last[CLUSTER_NODES_MAX];
};

enum fork_verdict {
    FORK_NONE,      /* No fork. The overlap has been removed from the section. */
    FORK_ASK_AGAIN, /* Ignore the section and repeat the request. */
    FORK_FOUND
};

/* Records that the archiver has received `entry`, which follows the entry recorded last. */
void fork_check_note(struct fork_check *check, const struct raft_entry *entry);
/* Returns the position to request from `node`: `position`, or one entry earlier to overlap. */
struct archive_position fork_check_ask(struct fork_check *check,
                                       struct archive_position position,
                                       node_id node,
                                       size_t place);
/* Checks the answer to the request that fork_check_ask prepared, and removes the overlap from
 * `section`. */
enum fork_verdict fork_check_verify(struct fork_check *check,
                                    const struct archive_position *position,
                                    const struct log_page_head *head,
                                    size_t place,
                                    struct log_section *section);
/* Drops what is known about the node at `place`, which has not answered or has been replaced by
 * another node. */
void fork_check_forget(struct fork_check *check, node_id node, size_t place);

#endif
