/* The messages between a log archiver and a node: requests for log entries, pages of entries, and
 * positions.
 *
 * docs/formats/log-feed.md has the byte layouts. The read functions borrow from their input.
 */
#ifndef Q_DB_ARCHIVE_LOG_PAGE_H
#define Q_DB_ARCHIVE_LOG_PAGE_H

#include "base/os/buf.h"
#include "core/raft/configuration.h"

/* The entries of a page take at most this many bytes, plus the size of two entries. */
#define LOG_PAGE_SIZE ((size_t)4 * 1024 * 1024)
/* The most groups in one list: enough for the largest cluster, plus removed shards. */
#define LOG_GROUPS_MAX 16384
/* A special index that means the current end of the log. */
#define LOG_INDEX_NOW UINT64_MAX

/* The last entry of a group that an archiver has. */
struct archive_position {
    group_id group;
    uint32_t keyspace;
    raft_index index;
    raft_term term;
    /* Used in a request for a removed shard. The answers of a majority have shown that this node's
     * log is the shard's final one, so the node is to serve it even beyond its commit index. */
    bool is_final;
};

/* A list of positions. It serves as a request for entries, as a hold (which asks nodes to retain
 * their logs after these positions), and as the saved state of a log_tracker. */
struct log_positions {
    uint64_t cluster_id;
    uint64_t map_version;
    uint64_t complete_ms;
    group_id next_group; /* The archiver has not heard of this group and later ones. */
    size_t count;
    struct bytes items; /* Ascending by group. */
    /* For removed shards that have no entries: their initial replicas, each as group u32, node
     * u32. */
    struct bytes founders;
};

/* Appends everything but the items. Append those afterwards with log_positions_add. */
void log_positions_begin(struct buf *out, const struct log_positions *positions);
void log_positions_add(struct buf *out, const struct archive_position *position);
bool log_positions_read(struct bytes in, struct log_positions *out_positions);
struct archive_position log_positions_at(const struct log_positions *positions, size_t place);
bool log_positions_find(const struct log_positions *positions,
                        group_id group,
                        struct archive_position *out_position);

/* The progress report that an archiver sends to the nodes. */
struct log_report {
    uint64_t hold_ms;       /* How long nodes are to retain the log; above 0. */
    uint64_t archived_ms;   /* The latest time that can be restored; 0 = unchanged. */
    struct bytes positions; /* Empty = the whole log is needed. */
};

void log_report_write(struct buf *out, const struct log_report *report);
bool log_report_read(struct bytes in, struct log_report *out_report);

/* The role in which a node answers for a group. */
enum log_source {
    LOG_SOURCE_NONE,    /* The node has no log of the group. */
    LOG_SOURCE_REPLICA, /* A replica, or the log of one that has moved away. */
    LOG_SOURCE_LEADER,  /* The leader, confirmed by a quorum after the page's time. */
    LOG_SOURCE_REMOVED  /* The log of a shard that was removed. It will never change. */
};

enum log_problem {
    LOG_PROBLEM_NONE,
    LOG_PROBLEM_GONE,    /* The next entry is no longer on this node. */
    LOG_PROBLEM_DIVERGED /* The position is not in the committed log. */
};

/* The answer for one group. */
struct log_section {
    group_id group;
    enum log_source source;
    enum log_problem problem;
    bool has_more; /* The node has further entries. */
    /* The commit index; for a removed shard, the index of the last entry. */
    raft_index end_index;
    raft_term end_term; /* Set by a leader and for a removed shard. */
    uint64_t offset_ms;
    struct raft_configuration members; /* Set for a removed shard. */
    uint32_t count;
    /* The entries after the position. For group 0 at LOG_INDEX_NOW, the map at end_index. */
    struct bytes data;
};

/* The header of a page. One section for each position of the request follows it. */
struct log_page_head {
    uint64_t cluster_id;
    node_id node;
    uint64_t map_version;
    uint64_t time_ms; /* Cluster time at which the request arrived. */
};

void log_page_head_write(struct buf *out, const struct log_page_head *head);
bool log_page_head_read(struct reader *r, struct log_page_head *out_head);
void log_section_write(struct buf *out, const struct log_section *section);
/* Also validates the section's entries. */
bool log_section_read(struct reader *r, struct log_section *out_section);

/* The checksum that a majority of a group's replicas has computed for the checksum entry at
 * `index`. Any number of these follows the sections, ascending by group. */
struct log_checksum {
    group_id group;
    raft_index index;
    raft_term term;
    uint64_t hash;
};

void log_checksum_write(struct buf *out, const struct log_checksum *checksum);
/* False at the end of the page, or if something else follows. */
bool log_checksum_read(struct reader *r, struct log_checksum *out_checksum);

void log_entry_write(struct buf *out, const struct raft_entry *entry);
/* Takes the first entry off `entries`. False at their end, or if it is malformed. */
bool log_entry_take(struct bytes *entries, struct raft_entry *out_entry);

#endif
