/* A node's disk latency and busy time, for the doctor's checks `disk` and `sharding`. */
#ifndef Q_CLI_ADMIN_DOCTOR_LOAD_H
#define Q_CLI_ADMIN_DOCTOR_LOAD_H

struct doctor_load {
    const char *period;     /* A static phrase for the time that the figures cover. */
    double log_write_p99_s; /* 0 = there was no write. */
    double busy_share;      /* Of the event loop; 0 in the node's first minute. */
};

/* From the text of /metrics. Releases before 0.5.0 have only totals since their start. */
struct doctor_load doctor_load_of(const char *metrics);

#endif
