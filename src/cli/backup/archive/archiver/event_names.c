#include "cli/backup/archive/archiver/event_names.h"

#include <stdio.h>

void event_names_deinit(struct event_names *names)
{
    buf_deinit(&names->former);
}

void event_names_note_change(struct event_names *names,
                             const struct cluster_map *before,
                             const struct cluster_map *after,
                             uint64_t time_ms)
{
    for (size_t i = 0; i < before->keyspace_count; i++) {
        const struct cluster_keyspace *old = &before->keyspaces[i];
        const struct cluster_keyspace *now = cluster_map_keyspace(after, old->id);
        if (now == NULL || strcmp(now->name.text, old->name.text) != 0) {
            struct catalog_event lost = {
                .kind = CATALOG_DROP, .time_ms = time_ms, .keyspace = old->id};
            (void)snprintf(lost.name, sizeof lost.name, "%s", old->name.text);
            catalog_event_write(&names->former, &lost);
        }
    }
}

void event_names_resolve(const struct event_names *names,
                         const struct cluster_map *map,
                         struct catalog_event *event)
{
    struct catalog_event lost;
    for (struct reader r = reader_of(buf_bytes(&names->former)); catalog_event_read(&r, &lost);) {
        if (lost.keyspace == event->keyspace && lost.time_ms >= event->time_ms) {
            memcpy(event->name, lost.name, sizeof event->name);
            return;
        }
    }
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(map, event->keyspace);
    (void)snprintf(event->name, sizeof event->name, "%s",
                   keyspace != NULL ? keyspace->name.text : "");
}

void event_names_forget(struct event_names *names, uint64_t before_ms)
{
    struct buf kept = {0};
    struct catalog_event lost;
    for (struct reader r = reader_of(buf_bytes(&names->former)); catalog_event_read(&r, &lost);) {
        if (lost.time_ms >= before_ms) {
            catalog_event_write(&kept, &lost);
        }
    }
    buf_deinit(&names->former);
    names->former = kept;
}
