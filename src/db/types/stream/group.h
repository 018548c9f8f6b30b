/* The consumer groups of a stream, their consumers and their pending entries.
 *
 * Names have at most STREAM_NAME_MAX bytes. Lookups copy their result, so it stays valid while the
 * stream is read further or changed.
 */
#ifndef Q_DB_TYPES_STREAM_GROUP_H
#define Q_DB_TYPES_STREAM_GROUP_H

#include "db/types/stream/stream.h"

struct stream_name {
    size_t size;
    uint8_t data[STREAM_NAME_MAX];
};

struct stream_group {
    stream_id last_id;    /* The last entry delivered to the group. */
    int64_t entries_read; /* Entries ever added up to last_id, or ENTRIES_READ_UNKNOWN. */
    struct stream_name name;
};

struct stream_consumer {
    int64_t seen_ms;   /* Time of creation, or of the last attempt to read or claim. */
    int64_t active_ms; /* Last time it received entries; -1 = never. */
    struct stream_name name;
};

/* An entry that was delivered and is not acknowledged. It may have been deleted since. */
struct stream_pending {
    stream_id id;
    int64_t delivered_ms;
    int64_t deliveries;
    struct stream_name owner;
};

/* An entry that XNACK has released has an owner with the empty name. Its `delivered_ms` is below
 * this limit, and gives the order of releases (docs/decisions/0059). */
#define RELEASE_ORDER_LIMIT (INT64_C(1) << 36)

static inline bool stream_pending_is_released(const struct stream_pending *pending)
{
    return pending->owner.size == 0 && pending->delivered_ms < RELEASE_ORDER_LIMIT;
}

static inline struct bytes stream_name_bytes(const struct stream_name *name)
{
    return bytes_of(name->data, name->size);
}

/* Copies `text` into `name`. Returns false if `text` is too long. */
bool stream_name_set(struct stream_name *name, struct bytes text);
/* Like stream_name_set, but appends an error reply if `text` is too long. */
bool parse_stream_name(struct bytes text, struct stream_name *out_name, struct buf *error);

/* How a NOGROUP error is worded; Redis has one for each kind of command. */
enum stream_no_group { NO_GROUP_FOR_KEY, NO_KEY_OR_GROUP, NO_KEY_OR_GROUP_TO_READ };

struct stream_ranks stream_groups(struct stream *stream);
bool stream_group_at(struct stream *stream, uint64_t rank, struct stream_group *out_group);
/* Looks up group->name and fills in the rest of `group`. Returns false if there is no such
 * group. */
bool stream_group_find(struct stream *stream, struct stream_group *group);
/* Like stream_group_find, but replies NOGROUP if there is no such group. */
bool stream_group_require(struct stream *stream,
                          struct stream_group *group,
                          enum stream_no_group wording,
                          struct buf *reply);
void stream_group_put(struct stream *stream, const struct stream_group *group);
/* Removes the group with its consumers and pending entries. */
void stream_group_remove(struct stream *stream, const struct stream_group *group);

/* Advances the group's position to `id`, the next entry of the stream. Changes only `group`, not
 * the stored group. `first_id` is the result of stream_first_id. */
void stream_group_advance(const struct stream *stream,
                          stream_id first_id,
                          stream_id id,
                          struct stream_group *group);
/* Returns how many entries were ever added up to `id`, or ENTRIES_READ_UNKNOWN. */
int64_t stream_entries_up_to(struct stream *stream, stream_id id);
/* Computes how many entries were added after the group's position. Returns false if deletions make
 * that number unknown. */
bool stream_group_lag(struct stream *stream, const struct stream_group *group, int64_t *out_lag);

struct stream_ranks stream_consumers(struct stream *stream, const struct stream_group *group);
bool stream_consumer_at(struct stream *stream, uint64_t rank, struct stream_consumer *out_consumer);
bool stream_consumer_exists(struct stream *stream,
                            const struct stream_group *group,
                            const struct stream_name *consumer);
/* Stores the consumer. Returns true if it is new. */
bool stream_consumer_put(struct stream *stream,
                         const struct stream_group *group,
                         const struct stream_name *consumer,
                         int64_t seen_ms);
/* Adds a consumer that does not exist, with a keyspace event. */
void stream_consumer_create(struct stream *stream,
                            const struct stream_group *group,
                            const struct stream_name *consumer);
/* Records that the consumer was seen and active now. Creates it, with a keyspace event, if it is
 * new. */
void stream_consumer_touch(struct stream *stream,
                           const struct stream_group *group,
                           const struct stream_name *consumer);
/* Like stream_consumer_touch, but updates only the seen time. For a read or claim that gave the
 * consumer no new pending entry. */
void stream_consumer_see(struct stream *stream,
                         const struct stream_group *group,
                         const struct stream_name *consumer);
/* Removes the consumer and its pending entries, and sets *out_count to their number. Returns false
 * and changes nothing if that would take more than STREAM_ITEMS_MAX single removals. */
bool stream_consumer_remove(struct stream *stream,
                            const struct stream_group *group,
                            const struct stream_name *consumer,
                            uint64_t *out_count);

/* A run of the pending entries of a group, or of one of its consumers, in the order of ids; or
 * a run of its time index. */
struct pending_run {
    const struct stream_group *group; /* Borrowed. */
    struct stream_ranks ranks;
    enum stream_tree tree;
};

#define STREAM_ALL_IDS ((struct stream_interval){0, STREAM_ID_MAX})

/* Returns the pending entries of `owner` in `interval`. A NULL `owner` means all consumers. */
struct pending_run stream_pending_in(struct stream *stream,
                                     const struct stream_group *group,
                                     const struct stream_name *owner,
                                     struct stream_interval interval);

static inline uint64_t pending_run_count(const struct pending_run *run)
{
    return run->ranks.end - run->ranks.from;
}

/* Reads the entry at `index`, counted from the start of the run. Returns false past the end of the
 * run. */
bool stream_pending_at(struct stream *stream,
                       const struct pending_run *run,
                       uint64_t index,
                       struct stream_pending *out_pending);
bool stream_pending_find(struct stream *stream,
                         const struct stream_group *group,
                         stream_id id,
                         struct stream_pending *out_pending);
/* Adds the pending entry, or replaces the one with the same id, even if another consumer owns
 * that. */
void stream_pending_put(struct stream *stream,
                        const struct stream_group *group,
                        const struct stream_pending *pending);
bool stream_pending_remove(struct stream *stream, const struct stream_group *group, stream_id id);

/* A group's *time index* has its released entries in the order of release, and then its other
 * pending entries by time of delivery. It is built when XNACK or XREADGROUP CLAIM first needs it,
 * so that other groups do not pay for it. */

bool stream_has_time_index(struct stream *stream, const struct stream_group *group);
/* Whether the group has a time index, or one command can build it. If not, replies TOOBIG. */
bool stream_time_index_fits(struct stream *stream,
                            const struct stream_group *group,
                            struct buf *reply);
/* Does nothing if the group has a time index. */
void stream_time_index_build(struct stream *stream, const struct stream_group *group);
/* Removes a pending entry from the time index alone, until it is stored again. */
void stream_time_index_remove(struct stream *stream,
                              const struct stream_group *group,
                              const struct stream_pending *pending);
/* Returns the start of the time index: the released entries, and those that were delivered up to
 * `until_ms`, which may be negative. */
struct pending_run stream_pending_until(struct stream *stream,
                                        const struct stream_group *group,
                                        int64_t until_ms);

/* Stores an entry copied from the STREAM_GROUPS or STREAM_PENDING tree of another stream. Returns
 * false if the entry is malformed. The group and consumer that it refers to may be restored
 * later. */
bool stream_group_restore(struct stream *stream, enum stream_tree tree, struct tree_entry entry);

#endif
