/* The archiver's HTTP client. It reads the nodes' Raft logs, and asks the nodes to retain ("hold")
 * the entries that the archive still needs. */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVER_LOG_CLIENT_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVER_LOG_CLIENT_H

#include "cli/backup/snapshot_client.h"
#include "db/archive/log_tracker.h"

/* The caller sets the first two fields, and zeroes the rest. */
struct log_client {
    struct snapshot_client *snapshots; /* Borrowed, as is `name`. */
    const char *name; /* The archive's name: 1 to 63 of [A-Za-z0-9._-], starting alphanumeric. */

    struct log_node {
        node_id id;
        uint64_t timeout_ms;
        uint64_t retry_at_ms; /* 0 if the node answered the last call. */
    } nodes[CLUSTER_NODES_MAX];
    size_t node_count;
    size_t last_place; /* Index in `nodes` of the node that served a page most recently. */
    uint64_t refreshed_at_ms;
    bool has_failure; /* A call has failed since `refreshed_at_ms`. */
    /* The id of a cluster that a recovery has made from this one, or 0. While it is set, no node is
     * called. */
    uint64_t successor;
    char error[400]; /* Why a node last failed to serve a call; empty once a round is served. */
};

/* All calls return Q_OK; Q_EUNAVAILABLE, without a message, if no node answered; or Q_EINVAL, after
 * printing a message, if the cluster refuses. */

/* Checks whether the user may read the log. Changes nothing, and does not need client->name. */
int log_client_check_right(struct log_client *client);
/* Runs one round of the tracker's requests. The tracker calls its sink with up to one page from
 * each node. */
int log_client_poll(struct log_client *client, struct log_tracker *tracker);
/* Asks the nodes to retain their logs from the tracker's saved `positions` on. Call it once the
 * positions are durable, and at least every 10 s. Empty positions retain the whole log; report
 * those before a new tracker starts. `archived_ms` is the latest restorable time, or 0 to leave it
 * unchanged. */
int log_client_hold(struct log_client *client, struct bytes positions, uint64_t archived_ms);
/* Retires the archive: the nodes retain no log for it, and report no lag for it. */
int log_client_release(struct log_client *client);

#endif
