/* The client side of backup snapshots (node/control/backup/backup_snapshot.h,
 * docs/reference/http.md). It asks a shard's leader to take a snapshot, called a "cut" in the HTTP
 * API, and reads the snapshot page by page. */
#ifndef Q_CLI_BACKUP_SNAPSHOT_CLIENT_H
#define Q_CLI_BACKUP_SNAPSHOT_CLIENT_H

#include "base/backup/place_ranges.h"
#include "base/os/buf.h"
#include "cli/backup/format/shard_file.h"
#include "cli/connect/cluster_client.h"

/* A replica that cannot be read hands over to another, but there may be none that can. */
#define READ_FAILURES_MAX 3

/* A connection to the cluster, which works as long as any node answers. */
struct snapshot_client {
    struct cluster_client client;
    json_t *cluster; /* Owned: the latest reply to GET /v1/cluster, from any node. */
    /* Owned: node number to HTTP address, or to {"why": reason} if it has none. */
    json_t *addresses;
    json_t *checked;        /* Owned: address to whether a node of this cluster answered there. */
    struct http_pool *pool; /* Owned: saves a TLS handshake for each page. */
    /* The node contacted first. Its address, which may be a tunnel, is never replaced. */
    int64_t home;
    /* The command's full timeout, because a write pause waits for all shards. */
    int pause_timeout_ms;
    int64_t failed_shard;   /* The last shard that a node could not read. */
    unsigned failure_count; /* Consecutive failures to read that shard. */
    /* If set, called between the pages of a slot table, and while waiting for a new leader.
     * Returning false cancels the read with Q_EUNAVAILABLE. */
    bool (*tick)(void *context);
    void *context;
};

/* Prints an error and returns false on failure. */
bool snapshot_client_init(struct snapshot_client *snapshots, const struct cluster_client *client);
void snapshot_client_deinit(struct snapshot_client *snapshots);
/* Fetches the cluster document again from any node. Returns false if none answers. */
bool snapshot_client_refresh(struct snapshot_client *snapshots);
/* The HTTP address of a node; NULL when it is not known. */
const char *snapshot_client_address(const struct snapshot_client *snapshots, int64_t number);
/* Whether the last map names a leader of the shard (0 = the map's group), and that node answers. */
bool snapshot_client_reaches(const struct snapshot_client *snapshots, int64_t shard);

/* A backup snapshot that a node holds. A zeroed struct means none. */
struct remote_snapshot {
    char address[300]; /* That node's HTTP address; empty if there is no snapshot. */
    int64_t shard;
    uint64_t id;
    uint64_t index; /* The log index at which the snapshot was taken. */
    uint64_t term;
    uint64_t time_ms;
    uint64_t size;   /* An estimate of the shard's bytes on disk; 0 = the node does not tell. */
    int64_t reshard; /* Reshard id and progress, as in struct node_backup; -1 = not reported. */
    int64_t passed;
    int64_t frozen;
    unsigned format; /* The record format to request; 1 unless the caller sets another. */
};

/* Returns the record format for a keyspace: 2 for a leaderless one, and otherwise 1. */
unsigned remote_snapshot_record_format(const json_t *keyspace);

/* Returns whether this is a Raft keyspace that is being resharded, so that a snapshot request must
 * say which share of the keys it covers. A leaderless keyspace keeps all keys in its old shards
 * until the reshard ends. */
bool remote_snapshot_needs_share(const json_t *keyspace);

/* Finds the shard's leader and has it take a snapshot, retrying for a limited time. Returns Q_OK;
 * Q_EGONE if the shard no longer exists; or Q_EUNAVAILABLE. Prints a message for every error. */
int remote_snapshot_open(struct snapshot_client *snapshots,
                         int64_t shard,
                         struct remote_snapshot *out_cut);
/* Like remote_snapshot_open. `share` is the JSON body that says which keys to cover during a
 * reshard, and is empty if none is running. Prints nothing for Q_EGONE, which may also mean that a
 * reshard has begun. */
int remote_snapshot_open_share(struct snapshot_client *snapshots,
                               int64_t shard,
                               struct bytes share,
                               struct remote_snapshot *out_cut);
/* Like remote_snapshot_open_share, but for the raw storage rows of a Raft shard or of group 0. */
int remote_snapshot_open_rows(struct snapshot_client *snapshots,
                              int64_t shard,
                              struct remote_snapshot *out_cut);
/* Takes snapshots of Raft groups with one request to each of their leaders. The caller sets each
 * one's `shard`. It neither retries nor prints: a snapshot that was not taken is left as it was. */
void remote_snapshot_open_many(const struct snapshot_client *snapshots,
                               struct remote_snapshot *const *cuts,
                               size_t count,
                               bool are_of_rows);
/* Tells the node to release the snapshot. */
void remote_snapshot_close(struct snapshot_client *snapshots, struct remote_snapshot *snapshot);
/* Extends the snapshot's lease. Returns false if the snapshot is gone or the node does not
 * answer. */
bool remote_snapshot_renew(const struct snapshot_client *snapshots,
                           const struct remote_snapshot *snapshot);
/* Returns the newest format among the records that the node has read so far, or 0 if the snapshot
 * is lost. */
unsigned remote_snapshot_seen_format(const struct snapshot_client *snapshots,
                                     const struct remote_snapshot *snapshot);

/* Selects what to read from a snapshot. */
struct remote_snapshot_run {
    const char *content; /* "records", "slots", "digests" or "rows". */
    uint32_t from;       /* Slots [from, to). */
    uint32_t to;
    uint64_t alive_ms; /* Omit the keys that expire by this time. */
    /* If any are given, they replace `from`, `to` and `alive_ms`. */
    const struct place_range *ranges;
    size_t range_count;
};
/* Appends one page to `out`. Returns Q_OK, or Q_EGONE if the snapshot or its node is gone. If the
 * node could not read the shard, prints its reason, clears the snapshot's address, and waits for
 * another leader; cancelling that wait returns Q_EUNAVAILABLE. */
int remote_snapshot_read_page(struct snapshot_client *snapshots,
                              struct remote_snapshot *snapshot,
                              const struct remote_snapshot_run *run,
                              uint64_t page,
                              struct buf *out);
/* Reads the table of all slots that have keys in the snapshot. Returns Q_OK, Q_EGONE or Q_EPROTO.
 * The caller owns the table. */
int remote_snapshot_read_table(struct snapshot_client *snapshots,
                               struct remote_snapshot *snapshot,
                               uint64_t alive_ms,
                               struct shard_table *out_table);

/* A write pause. While it lasts, no shard of its keyspaces accepts writes. */
struct remote_snapshot_pause {
    char address[300]; /* The HTTP address of the node that maintains the pause. */
    char path[96];
    int64_t map_version; /* The pause covers at least this map's shards; 0 = not reported. */
};

/* Pauses writes to the keyspace of `shard`, or with 0 to all Raft keyspaces, for at most `factor`
 * times the usual time limit. Returns Q_OK; Q_EBUSY if a long script or transaction prevented it;
 * Q_ENOTFOUND if the node knows no such shard or route; or Q_EUNAVAILABLE. */
int remote_snapshot_pause_begin(struct snapshot_client *snapshots,
                                int64_t shard,
                                unsigned factor,
                                struct remote_snapshot_pause *out_pause);
/* Ends the pause. Returns false if it may have ended earlier by itself. */
bool remote_snapshot_pause_end(const struct snapshot_client *snapshots,
                               const struct remote_snapshot_pause *pause);

#endif
