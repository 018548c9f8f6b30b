/* Checks that a node's log continues the entries that an archiver has. Does no I/O.
 *
 * Index and term identify an entry only while no node forgets its term. A cluster that is reverted
 * to disk snapshots uses both again. So a request begins one entry early, and the archiver compares
 * that entry with its own last one. Nodes need no support for this.
 *
 * A request does not overlap while a node sends a backlog, or once a group is idle, because the
 * node would have to scan its disk. If an idle group then has entries, it is asked again.
 */
#ifndef Q_DB_ARCHIVE_FORK_CHECK_H
#define Q_DB_ARCHIVE_FORK_CHECK_H

#include "core/cluster/map.h"
#include "db/archive/log_page.h"

/* Of one group. Zeroed, it knows nothing, and takes the first entry that it sees as the last. */
struct fork_check {
    raft_term term;        /* Of the last entry; 0 = that entry is not known. */
    uint64_t hash;         /* Of its stamp, kind and payload. */
    raft_term term_before; /* Of the entry before it; 0 = not known. */
    uint64_t latest_ms;    /* An unknown last entry has no later shard time; 0 = no such limit. */
    /* The node whose log has matched, and the time of its last answer. */
    node_id node;
    uint64_t answered_ms;
    size_t idle_size;   /* What overlaps have cost since the last new entry. */
    bool has_backlog;   /* That answer has left entries out. */
    bool has_delivered; /* That answer had new entries. */
    bool overlaps;      /* The pending request. */
    /* By place in the round: the node cannot serve the last entry, so only its term counts. */
    bool lacks_last[CLUSTER_NODES_MAX];
};

enum fork_verdict {
    FORK_NONE,      /* The section now answers a request for the position itself. */
    FORK_ASK_AGAIN, /* The section is to be ignored. */
    FORK_FOUND
};

/* The archiver has got this entry, which follows the last one that was noted. */
void fork_check_note(struct fork_check *check, const struct raft_entry *entry);
/* The position to send to `node`, which has that place in the round. */
struct archive_position fork_check_ask(struct fork_check *check,
                                       struct archive_position position,
                                       node_id node,
                                       size_t place);
/* Judges the answer to that request, and takes the overlap off it. */
enum fork_verdict fork_check_verify(struct fork_check *check,
                                    const struct archive_position *position,
                                    const struct log_page_head *head,
                                    size_t place,
                                    struct log_section *section);
/* The node at that place has not answered, or is another one now. */
void fork_check_forget(struct fork_check *check, node_id node, size_t place);

#endif
