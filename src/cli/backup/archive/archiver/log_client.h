/* The HTTP calls of an archiver: it reads the logs, and has the nodes hold what it still needs. */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVER_LOG_CLIENT_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVER_LOG_CLIENT_H

#include "cli/backup/snapshot_client.h"
#include "db/archive/log_tracker.h"

/* Zeroed but for the first two fields. */
struct log_client {
    struct snapshot_client *snapshots; /* Borrowed, like the next. */
    const char *name; /* Of the archive: 1 to 63 of [A-Za-z0-9._-], starting alphanumeric. */

    struct log_node {
        node_id id;
        uint64_t timeout_ms;
        uint64_t retry_at_ms; /* 0 = it has answered the last call. */
    } nodes[CLUSTER_NODES_MAX];
    size_t node_count;
    size_t last_place; /* Of the node that has served most recently. */
    uint64_t refreshed_at_ms;
    bool has_failure; /* Since then. */
    char error[400];  /* Why a node last failed to serve a call; empty once a round is served. */
};

/* All calls return Q_OK; Q_EUNAVAILABLE, silently, if no node answered; or Q_EINVAL after a
 * message, if the cluster refuses. */

/* Asks whether the user may read the log. It changes nothing, and needs no `name`. */
int log_client_check_right(struct log_client *client);
/* Runs one round of the tracker, which calls its sink with up to a page from each node. */
int log_client_poll(struct log_client *client, struct log_tracker *tracker);
/* Reports saved positions once they are durable, at least every 10 s. Empty ones hold the whole
 * log: report those before a new tracker starts. `archived_ms` is the latest time that can be
 * restored, or 0 to leave it as it is. */
int log_client_hold(struct log_client *client, struct bytes positions, uint64_t archived_ms);
/* Retires the archive: nothing is held for it, and it has no lag. */
int log_client_release(struct log_client *client);

#endif
