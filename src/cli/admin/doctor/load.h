/* A node's disk latency, busy time and cache misses, for the doctor's checks `disk`, `sharding`
 * and `cache`. */
#ifndef Q_CLI_ADMIN_DOCTOR_LOAD_H
#define Q_CLI_ADMIN_DOCTOR_LOAD_H

struct doctor_load {
    const char *period;     /* A static phrase for the time that the figures cover. */
    double log_write_p99_s; /* 0 = there was no write. */
    double busy_share;      /* Of the event loop; 0 in the node's first minute. */
};

/* From the text of /metrics. Releases before 0.5.0 have only totals since their start. */
struct doctor_load doctor_load_of(const char *metrics);
/* The share of recent reads that missed a full cache. 0 if they are too few to be worth more
 * memory, or the release does not count them. */
double doctor_load_miss_share(const char *metrics);

#endif
