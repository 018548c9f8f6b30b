/* What CONFIG SET has changed on this node since it started (front/resp/commands/config.c). */
#ifndef Q_FRONT_SETTINGS_H
#define Q_FRONT_SETTINGS_H

#include "base/bytes.h"
#include "base/os/buf.h"

/* Limit on the settings that are stored for CONFIG GET but have no effect. */
#define SETTINGS_REMEMBERED_MAX 32

/* Zeroed = the values at startup. */
struct settings {
    /* Values of the settings without effect, by their index in config.c's table. */
    int64_t remembered[SETTINGS_REMEMBERED_MAX];
    bool is_remembered[SETTINGS_REMEMBERED_MAX];
    uint64_t latency_threshold_ms; /* latency-monitor-threshold; 0 = off. */
    uint64_t tracked_keys_max;     /* tracking-table-max-keys; 0 = only their memory is limited. */
    uint64_t memory_max;           /* maxmemory (front/memory_limit.h); 0 = none. */
    uint64_t memory_used;          /* The last measurement. */
    uint64_t measure_at_ms;        /* When the next measurement is due. */
    uint32_t notify_flags;         /* notify-keyspace-events. */
    uint32_t changed;              /* A bit for each row of config.c's settings with an effect. */
    bool has_notify_flags;         /* False = not set; the default is AKE. */
};

/* Whether notify-keyspace-events has this flag: K, E, or a class of events. */
bool settings_notify(const struct settings *settings, char flag);
/* Returns false, and changes nothing, if a character is not a flag. */
bool settings_set_notify(struct settings *settings, struct bytes flags);
void settings_print_notify(const struct settings *settings, struct buf *out);
/* Prints the metric that names the changed settings (front/resp/commands/config.c). */
void settings_print_metrics(const struct settings *settings, struct buf *out);

#endif
