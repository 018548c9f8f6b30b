/* A node's disk latency, busy time and data in memory, for the doctor's checks `disk`, `sharding`,
 * `cache` and `memory`. */
#ifndef Q_CLI_ADMIN_DOCTOR_LOAD_H
#define Q_CLI_ADMIN_DOCTOR_LOAD_H

#include <stdbool.h>
#include <stddef.h>

/* The time that the figures of struct doctor_load cover. */
#define DOCTOR_LOAD_PERIOD "in the last five minutes"

struct doctor_load {
    double log_write_p99_s; /* 0 = there was no write. */
    /* Share of time that the event loop was busy; 0 in the node's first minute. */
    double busy_share;
};

/* `metrics` is the text of /metrics. */
struct doctor_load doctor_load_of(const char *metrics);

struct doctor_cache {
    bool is_too_small; /* The cache cannot hold all of the node's data. */
    char text[320];
};

void doctor_load_check_cache(const char *metrics, struct doctor_cache *out_cache);

/* Returns true, with a text, if the node cannot read a limit on its memory. */
bool doctor_load_check_limits(const char *metrics, char *out_text, size_t text_size);
/* Returns true, with a text, if enough of the node's memory is in swap to slow it down. */
bool doctor_load_check_swap(const char *metrics, char *out_text, size_t text_size);

#endif
