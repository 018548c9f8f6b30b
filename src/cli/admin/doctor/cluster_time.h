/* What `quorate doctor` says of a node's cluster time and of the time of its shards. */
#ifndef Q_CLI_ADMIN_DOCTOR_CLUSTER_TIME_H
#define Q_CLI_ADMIN_DOCTOR_CLUSTER_TIME_H

#include <stdbool.h>
#include <stddef.h>

#define DOCTOR_TIME_FINDINGS_MAX 6

struct doctor_time_finding {
    bool is_wrong; /* Else it is worth knowing. */
    char text[400];
};

struct doctor_time {
    size_t count;
    struct doctor_time_finding findings[DOCTOR_TIME_FINDINGS_MAX];
};

/* From the text of /metrics. False: the node is of a release that does not report its time. */
bool doctor_time_check(const char *page, struct doctor_time *out_time);

#endif
