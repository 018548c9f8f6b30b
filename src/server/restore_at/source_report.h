/* Tells users and Prometheus how a replay compares with its source. */
#ifndef Q_SERVER_RESTORE_AT_SOURCE_REPORT_H
#define Q_SERVER_RESTORE_AT_SOURCE_REPORT_H

#include "cli/connect/cluster_client.h"
#include "server/restore_at/source_check.h"

/* The field `compared` of the JSON output. The caller owns it. */
json_t *source_report_json(const struct source_result *result);
/* Prints the comparison in the table and plain formats, after the result of the restore. */
void source_report_print(const struct cluster_client *client, const struct source_result *result);
/* Writes a file for the textfile collector of Prometheus' node exporter. A mismatch counts as a
 * failure, even if it was ignored. Returns false after printing an error. */
bool source_report_metrics(const struct cluster_client *client,
                           const char *path,
                           bool has_succeeded,
                           const struct source_result *result);

#endif
