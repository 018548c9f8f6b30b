/* The checks of `quorate doctor`. Each adds what it finds to the doctor's findings. */
#ifndef Q_CLI_ADMIN_DOCTOR_CHECKS_H
#define Q_CLI_ADMIN_DOCTOR_CHECKS_H

#include "cli/admin/doctor/findings.h"

/* Adds to `status` the leaders that it learns from other nodes. */
void doctor_check_cluster(struct doctor *doctor, json_t *status);

/* Reports a failed snapshot transfer as an error. A catch-up that lasts long is an error too unless
 * the replica is new, because the shard counts on an existing replica for its fault tolerance. */
void doctor_check_lagging_replicas(struct doctor *doctor, const json_t *status);

/* Fetches the metrics of `node`, one of the `nodes` of /status, and checks them. */
void doctor_check_node(struct doctor *doctor, const json_t *nodes, const json_t *node);
/* Checks the node that runs the doctor, by its own /status and /metrics. */
void doctor_check_own_node(struct doctor *doctor, const json_t *status, const char *metrics);

/* Whether a node's /metrics show that its /status has something for doctor_bootstrap_check. */
bool doctor_bootstrap_is_suspect(const char *metrics);
/* Adds the findings that follow from a node's status document. */
void doctor_bootstrap_check(struct doctor *doctor, int64_t node, const json_t *status);

/* Adds the findings about `node` that follow from `page`, the text of its /metrics. */
void doctor_time_check(struct doctor *doctor, int64_t node, const char *page);

/* Adds the finding, if any, that follows from the text of the node's /metrics. */
void doctor_links_check(struct doctor *doctor, int64_t node, const char *metrics);

/* Reports the clients that the node refuses, according to the text of its /metrics. */
void doctor_clients_check(struct doctor *doctor, int64_t node, const char *page);

/* Checks what one node knows. `page` is the text of its /metrics. */
void doctor_quota_check_node(struct doctor *doctor, int64_t node, const char *page);
/* Searches each keyspace that has an allkeys- policy for a stream with a consumer group, for at
 * most 2 s each. `status` is the answer of /status. */
void doctor_quota_check_groups(struct doctor *doctor, const json_t *status);

/* Adds the name of each keyspace whose expiry is held, according to the /metrics text `page`, as a
 * key of the object `held`. */
void doctor_expiry_collect(const char *page, json_t *held);
/* Reports each keyspace in doctor->held, as an error if no importer is running. Finding that out
 * can take 4 s. */
void doctor_expiry_check(struct doctor *doctor, const json_t *status);

/* Adds one node's /metrics. */
void doctor_backup_collect(struct doctor *doctor, const char *metrics);
/* Reports an archive that lags too much. */
void doctor_check_archive(struct doctor *doctor);

#endif
