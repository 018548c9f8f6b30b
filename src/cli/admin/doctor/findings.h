/* The state of one run of `quorate doctor`, to which every check adds its findings. */
#ifndef Q_CLI_ADMIN_DOCTOR_FINDINGS_H
#define Q_CLI_ADMIN_DOCTOR_FINDINGS_H

#include "cli/connect/cluster_client.h"

#define DOCTOR_FINDING_SIZE 400

/* DOCTOR_AT_RISK is a note that the verdict mentions: it may be intended, so the exit code stays 0.
 */
enum doctor_severity { DOCTOR_FINE, DOCTOR_WORTH_KNOWING, DOCTOR_AT_RISK, DOCTOR_WRONG };

struct doctor {
    const struct cluster_client *client; /* NULL inside a node, which sends no requests. */
    json_t *findings;                    /* Owned: objects {node, check, severity, text}. */
    json_t *held; /* Owned: keyspaces whose expiry an import has suspended. */
    /* The archive that lags most, and its lag. Each node reports its worst archive, and the
     * smallest of those lags is used, because a node that is cut off reports too large a lag. */
    char archive[64];
    double archive_lag_s;
    size_t wrong;
    size_t at_risk;
};

/* Adds a finding about `node`, or about the cluster if that is 0. */
__attribute__((format(printf, 5, 6))) void doctor_find(struct doctor *doctor,
                                                       int64_t node,
                                                       const char *check,
                                                       enum doctor_severity severity,
                                                       const char *format,
                                                       ...);

#endif
