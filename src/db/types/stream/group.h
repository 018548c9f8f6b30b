/* The consumer groups of a stream, their consumers and their pending entries.
 *
 * Names have at most STREAM_NAME_MAX bytes. What is read is copied, so it stays valid while the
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
    stream_id last_id; /* Delivered last. */
    int64_t
        entries_read; /* How many entries were ever added up to that, or ENTRIES_READ_UNKNOWN. */
    struct stream_name name;
};

struct stream_consumer {
    int64_t seen_ms;   /* When it was created, or last tried to read or claim entries. */
    int64_t active_ms; /* When it last got some; -1 = never. */
    struct stream_name name;
};

/* An entry that was delivered and is not acknowledged. It may have been deleted since. */
struct stream_pending {
    stream_id id;
    int64_t delivered_ms;
    int64_t deliveries;
    struct stream_name owner;
};

static inline struct bytes stream_name_bytes(const struct stream_name *name)
{
    return bytes_of(name->data, name->size);
}

/* False when it is too long. */
bool stream_name_set(struct stream_name *name, struct bytes text);
/* The same, after appending an error reply. */
bool parse_stream_name(struct bytes text, struct stream_name *out_name, struct buf *error);

/* How a NOGROUP error is worded; Redis has one for each kind of command. */
enum stream_no_group { NO_GROUP_FOR_KEY, NO_KEY_OR_GROUP, NO_KEY_OR_GROUP_TO_READ };

struct stream_ranks stream_groups(struct stream *stream);
bool stream_group_at(struct stream *stream, uint64_t rank, struct stream_group *out_group);
/* Fills in the group that group->name names. */
bool stream_group_find(struct stream *stream, struct stream_group *group);
/* The same; false after replying NOGROUP. */
bool stream_group_require(struct stream *stream,
                          struct stream_group *group,
                          enum stream_no_group wording,
                          struct buf *reply);
void stream_group_put(struct stream *stream, const struct stream_group *group);
/* With its consumers and pending entries. */
void stream_group_remove(struct stream *stream, const struct stream_group *group);

/* Moves the group's position, in `group` only, to the entry that follows it. `first_id` is that of
 * stream_first_id. */
void stream_group_advance(const struct stream *stream,
                          stream_id first_id,
                          stream_id id,
                          struct stream_group *group);
/* How many entries were ever added up to `id`, or ENTRIES_READ_UNKNOWN. */
int64_t stream_entries_up_to(struct stream *stream, stream_id id);
/* How many entries were added behind the group's position. False: deletions have hidden that. */
bool stream_group_lag(struct stream *stream, const struct stream_group *group, int64_t *out_lag);

struct stream_ranks stream_consumers(struct stream *stream, const struct stream_group *group);
bool stream_consumer_at(struct stream *stream, uint64_t rank, struct stream_consumer *out_consumer);
bool stream_consumer_exists(struct stream *stream,
                            const struct stream_group *group,
                            const struct stream_name *consumer);
/* True when it is new. */
bool stream_consumer_put(struct stream *stream,
                         const struct stream_group *group,
                         const struct stream_name *consumer,
                         int64_t seen_ms);
/* Adds a consumer that does not exist, with a keyspace event. */
void stream_consumer_create(struct stream *stream,
                            const struct stream_group *group,
                            const struct stream_name *consumer);
/* Notes that it was seen and active now, and creates it with a keyspace event if it is new. */
void stream_consumer_touch(struct stream *stream,
                           const struct stream_group *group,
                           const struct stream_name *consumer);
/* The same for a read or claim that gave it no new pending entry. Needs cluster version 4. */
void stream_consumer_see(struct stream *stream,
                         const struct stream_group *group,
                         const struct stream_name *consumer);
/* With its pending entries, of which there are *out_count. False, and nothing is done, when that
 * would take more than STREAM_ITEMS_MAX single removals. */
bool stream_consumer_remove(struct stream *stream,
                            const struct stream_group *group,
                            const struct stream_name *consumer,
                            uint64_t *out_count);

/* A run of the pending entries of a group, or of one of its consumers, in the order of ids. */
struct pending_run {
    const struct stream_group *group; /* Borrowed. */
    struct stream_ranks ranks;
    enum stream_tree tree;
};

#define STREAM_ALL_IDS ((struct stream_interval){0, STREAM_ID_MAX})

/* `owner`: NULL for all consumers. */
struct pending_run stream_pending_in(struct stream *stream,
                                     const struct stream_group *group,
                                     const struct stream_name *owner,
                                     struct stream_interval interval);

static inline uint64_t pending_run_count(const struct pending_run *run)
{
    return run->ranks.end - run->ranks.from;
}

/* `index` counts from the start of the run; false from its end on. */
bool stream_pending_at(struct stream *stream,
                       const struct pending_run *run,
                       uint64_t index,
                       struct stream_pending *out_pending);
bool stream_pending_find(struct stream *stream,
                         const struct stream_group *group,
                         stream_id id,
                         struct stream_pending *out_pending);
/* Adds it, or replaces the one with its id, whoever owns that. */
void stream_pending_put(struct stream *stream,
                        const struct stream_group *group,
                        const struct stream_pending *pending);
bool stream_pending_remove(struct stream *stream, const struct stream_group *group, stream_id id);

/* Stores an entry of the tree STREAM_GROUPS or STREAM_PENDING of another stream. False: it is
 * malformed. Its group and its consumer may come later. */
bool stream_group_restore(struct stream *stream, enum stream_tree tree, struct tree_entry entry);

#endif
