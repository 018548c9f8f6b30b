/* Finds, for each flush event in an archive, the name that its keyspace had at the time. This needs
 * a history of names, because the log of group 0, which renames and swaps keyspaces, may be read
 * before or after the log of the flushed shard. */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVER_EVENT_NAMES_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVER_EVENT_NAMES_H

#include "cli/backup/archive/format/catalog.h"
#include "core/cluster/map.h"

/* Must be zeroed at first. */
struct event_names {
    /* Encoded events, oldest first. Each holds a name that a keyspace lost, and when. */
    struct buf former;
};

void event_names_deinit(struct event_names *names);
/* Records the keyspace names of the map `before` that the map `after` has changed or dropped. */
void event_names_note_change(struct event_names *names,
                             const struct cluster_map *before,
                             const struct cluster_map *after,
                             uint64_t time_ms);
/* Sets the event's keyspace name, or empties it if it is not known. `map` is the latest cluster
 * map. */
void event_names_resolve(const struct event_names *names,
                         const struct cluster_map *map,
                         struct catalog_event *event);
/* Forgets the names that no event from `before_ms` on needs. */
void event_names_forget(struct event_names *names, uint64_t before_ms);

#endif
