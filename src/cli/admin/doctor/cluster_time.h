/* Checks of `quorate doctor` on a node's cluster time and on the clocks of its shards. */
#ifndef Q_CLI_ADMIN_DOCTOR_CLUSTER_TIME_H
#define Q_CLI_ADMIN_DOCTOR_CLUSTER_TIME_H

#include <stdbool.h>
#include <stddef.h>

#define DOCTOR_TIME_FINDINGS_MAX 6

struct doctor_time_finding {
    bool is_wrong; /* True for an error, false for a note. */
    char text[400];
};

struct doctor_time {
    size_t count;
    struct doctor_time_finding findings[DOCTOR_TIME_FINDINGS_MAX];
};

/* Derives findings from `page`, the text of /metrics. */
void doctor_time_check(const char *page, struct doctor_time *out_time);

#endif
