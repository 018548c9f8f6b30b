/* Gives each flush the name that its keyspace had at the time. The log of group 0, which renames
 * and swaps keyspaces, may be read before or after that of the flushed shard. */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVER_EVENT_NAMES_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVER_EVENT_NAMES_H

#include "cli/backup/archive/format/catalog.h"
#include "core/cluster/map.h"

/* Zeroed at first. */
struct event_names {
    /* Encoded events, oldest first: each has a name that its keyspace lost at its time. */
    struct buf former;
};

void event_names_deinit(struct event_names *names);
/* Notes the names that `before` has and `after` has changed or dropped. */
void event_names_note_change(struct event_names *names,
                             const struct cluster_map *before,
                             const struct cluster_map *after,
                             uint64_t time_ms);
/* Sets the event's name, or empties it if it is not known. `map` is the latest. */
void event_names_resolve(const struct event_names *names,
                         const struct cluster_map *map,
                         struct catalog_event *event);
/* Forgets what no event from that time on needs. */
void event_names_forget(struct event_names *names, uint64_t before_ms);

#endif
