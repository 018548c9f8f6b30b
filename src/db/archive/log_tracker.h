/* Tracks a log archiver's position in the logs of all Raft groups, and decides which node to ask
 * for more entries. Does no I/O.
 *
 * The tracker follows group 0 too, and applies its entries to a cluster map of its own. So it finds
 * every shard that ever existed, even one that came and went while the archiver was down. Each
 * group's entries are delivered once and in order. A *base* is the full backup on top of which the
 * archived entries are replayed. See docs/internals/log-feed.md.
 */
#ifndef Q_DB_ARCHIVE_LOG_TRACKER_H
#define Q_DB_ARCHIVE_LOG_TRACKER_H

#include "core/cluster/map.h"
#include "db/archive/log_page.h"

/* Consecutive entries of one group. */
struct log_batch {
    group_id group;
    keyspace_id keyspace;
    raft_index first;
    uint32_t count;
    struct bytes entries; /* Already validated; read with log_entry_take. */
    uint64_t offset_ms;   /* How far timestamps were ahead of the time of day when read. */
    uint64_t read_at_ms;  /* Cluster time of the node that served them. */
};

/* Callbacks that receive what the tracker delivers. Their arguments are borrowed during the
 * call. */
struct log_sink {
    void *context;
    void (*on_entries)(void *context, const struct log_batch *batch);
    /* Receives the first map, and the map after each change, with its time of day. May be NULL. */
    void (*on_map)(void *context, const struct cluster_map *map, uint64_t time_ms);
    /* Receives a replica checksum whose log entry has been delivered. A checksum may be repeated
     * after a resume. May be NULL. */
    void (*on_checksum)(void *context, const struct log_checksum *checksum);
};

struct log_tracker;

/* Starts at the current end of each log. Wait until log_tracker_complete_ms is not 0 before taking
 * a base: the base then includes everything before the tracker's starting positions. */
struct log_tracker *log_tracker_new(const struct log_sink *sink);
/* Continues from the state that log_tracker_save_map and log_tracker_save_positions wrote. Returns
 * NULL if the two are malformed, or do not belong together. */
struct log_tracker *log_tracker_resume(const struct log_sink *sink,
                                       struct bytes map,
                                       struct bytes positions);
/* Tells a resumed tracker about an entry that the archive holds, for the check that the nodes' logs
 * continue the archive (fork_check.h). Call it with the archive's last entries, in order. If a
 * group's last entry is not among them, the first check for that group compares only the entry's
 * term, not its contents. */
void log_tracker_recall(struct log_tracker *tracker,
                        group_id group,
                        raft_index index,
                        const struct raft_entry *entry);
/* Tells the tracker that the entries passed to log_tracker_recall were all entries since a base,
 * and that the base has no write after `time_ms`. */
void log_tracker_recall_base(struct log_tracker *tracker, uint64_t time_ms);
void log_tracker_free(struct log_tracker *tracker);

/* The map's version is 0 until group 0 has answered. */
const struct cluster_map *log_tracker_map(const struct log_tracker *tracker);
/* Every write that was acknowledged before this cluster time has been delivered; 0 = not known. */
uint64_t log_tracker_complete_ms(const struct log_tracker *tracker);
/* Returns the group that limits log_tracker_complete_ms; after a gap, the group that has the
 * gap. */
group_id log_tracker_slowest(const struct log_tracker *tracker);
/* Why the logs cannot be followed from here, or NULL. The archive then has a gap, and needs a new
 * tracker and a new base. */
const char *log_tracker_gap(const struct log_tracker *tracker);
/* Whether log_tracker_gap reports only that this release cannot read the cluster map. The archive
 * then has no real gap: the state must not be saved, and a newer release continues from the last
 * saved state. */
bool log_tracker_is_outdated(const struct log_tracker *tracker);

/* These two append the tracker's state; call them once log_tracker_complete_ms is not 0. The map
 * changes only when on_map is called. The positions take 25 bytes a group, and also serve as the
 * hold that makes nodes retain their logs. */
void log_tracker_save_map(const struct log_tracker *tracker, struct buf *out);
void log_tracker_save_positions(const struct log_tracker *tracker, struct buf *out);

/* Begins a round, which asks for each group once. `nodes` are the present members. */
void log_tracker_begin_round(struct log_tracker *tracker, const node_id *nodes, size_t count);
/* Appends the round's next request, and returns its node; NODE_NONE when the round is over. */
node_id log_tracker_next_request(struct log_tracker *tracker, struct buf *out);
/* Processes the answer to the last request; pass an empty `page` if there was none. Returns false
 * if the page is empty or malformed. */
bool log_tracker_receive(struct log_tracker *tracker, struct bytes page);
/* Whether the next round should begin without a pause. */
bool log_tracker_has_more(const struct log_tracker *tracker);

#endif
