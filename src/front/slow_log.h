/* The last requests that took long, for SLOWLOG. */
#ifndef Q_FRONT_SLOW_LOG_H
#define Q_FRONT_SLOW_LOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SLOW_LOG_MAX      128
#define SLOW_KEY_SIZE_MAX 48
#define SLOW_NAME_SIZE    65 /* With its terminator. */

/* What is kept of a command while it is under way: cheap, because each one is noted. */
struct slow_command {
    const char *name; /* A constant. */
    uint32_t arg_count;
    uint16_t key_size;  /* Of the first argument; maybe more than is kept. */
    bool is_upper_case; /* As the client began the name. */
    uint8_t key[SLOW_KEY_SIZE_MAX];
};

struct slow_entry {
    struct slow_command command;
    uint64_t id;
    uint64_t wall_ms;
    uint64_t took_us;
    char peer[SLOW_NAME_SIZE];
    char client[SLOW_NAME_SIZE];
};

/* Zeroed: empty. */
struct slow_log {
    uint64_t least_us; /* Shorter ones are not kept; 0 = none is. */
    uint64_t next_id;
    uint64_t first_id;                       /* Older ones were reset. */
    struct slow_entry entries[SLOW_LOG_MAX]; /* By id, modulo. */
};

/* Entries there are; the newest is at place 0. */
size_t slow_log_count(const struct slow_log *log);
const struct slow_entry *slow_log_at(const struct slow_log *log, size_t place);
/* The place of a new entry, which the caller fills but for its id. */
struct slow_entry *slow_log_add(struct slow_log *log);
void slow_log_reset(struct slow_log *log);

#endif
