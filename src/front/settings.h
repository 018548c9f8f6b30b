/* What CONFIG SET has changed on this node since it started (front/resp/commands/config.c). */
#ifndef Q_FRONT_SETTINGS_H
#define Q_FRONT_SETTINGS_H

#include "base/bytes.h"
#include "base/os/buf.h"

/* Of settings that are only remembered. */
#define SETTINGS_REMEMBERED_MAX 32

/* Zeroed = as at the start. */
struct settings {
    /* By their place in the table. They have no effect. */
    int64_t remembered[SETTINGS_REMEMBERED_MAX];
    bool is_remembered[SETTINGS_REMEMBERED_MAX];
    uint64_t latency_threshold_ms; /* latency-monitor-threshold; 0 = off. */
    uint64_t tracked_keys_max;     /* tracking-table-max-keys; 0 = only their memory is limited. */
    uint64_t memory_max;           /* maxmemory (front/memory_limit.h); 0 = none. */
    uint64_t memory_used;          /* As last measured, ... */
    uint64_t measure_at_ms;        /* ... which is done again from then on. */
    uint32_t notify_flags;         /* notify-keyspace-events, ... */
    bool has_notify_flags;         /* ... which is AKE until it is set. */
};

/* Whether notify-keyspace-events has this flag: K, E, or a class of events. */
bool settings_notify(const struct settings *settings, char flag);
/* False when a character is not a flag; nothing has changed then. */
bool settings_set_notify(struct settings *settings, struct bytes flags);
void settings_print_notify(const struct settings *settings, struct buf *out);

#endif
