/* Cuts of shards as a client of /v1/cluster (node/control/backup/backup_snapshot.h,
 * docs/reference/http.md): found at whoever leads the shard, and read page by page.
 */
#ifndef Q_CLI_BACKUP_SNAPSHOT_CLIENT_H
#define Q_CLI_BACKUP_SNAPSHOT_CLIENT_H

#include "base/backup/place_ranges.h"
#include "base/os/buf.h"
#include "cli/backup/format/shard_file.h"
#include "cli/connect/cluster_client.h"

/* The cluster, as long as any of its nodes answers. */
struct snapshot_client {
    struct cluster_client client;
    json_t *cluster;        /* Owned: what was heard last, from whomever. */
    json_t *addresses;      /* Owned: by number, a node's HTTP address, or {"why"} it has none. */
    json_t *checked;        /* Owned: by address, whether a node of this cluster answered there. */
    struct http_pool *pool; /* Owned: spares a TLS handshake for each page. */
    int64_t home;           /* The first node keeps its address, which may be a tunnel. */
    int pause_timeout_ms;   /* The command's own: a pause waits for all shards. */
    int64_t failed_shard;   /* The last one that a node could not read, ... */
    unsigned failure_count; /* ... and how often in a row. */
    /* Called between the pages of a table, if it is set. False gives Q_EUNAVAILABLE. */
    bool (*tick)(void *context);
    void *context;
};

/* False after a sentence. */
bool snapshot_client_init(struct snapshot_client *snapshots, const struct cluster_client *client);
void snapshot_client_deinit(struct snapshot_client *snapshots);
/* Asks for the cluster again, any node that answers. False: none does. */
bool snapshot_client_refresh(struct snapshot_client *snapshots);
/* The HTTP address of a node; NULL when it is not known. */
const char *snapshot_client_address(const struct snapshot_client *snapshots, int64_t number);

/* A cut that some node holds. All zero = none. */
struct remote_snapshot {
    char address[300]; /* Of that node; empty = there is no cut. */
    int64_t shard;
    uint64_t id;
    uint64_t index; /* What it is as of. */
    uint64_t term;
    uint64_t time_ms;
    uint64_t size;   /* An estimate of the shard's bytes on disk; 0 = the node does not tell. */
    int64_t reshard; /* As in struct node_backup; -1 = the node is too old to tell. */
    int64_t passed;
    int64_t frozen;
    unsigned format; /* Of the records to ask for; 1 unless the caller sets another. */
};

/* The record format for a keyspace: 2 for a leaderless one from cluster version 2 on. Before
 * that, a backup must stay readable by 0.1.0. */
unsigned remote_snapshot_record_format(const json_t *cluster, const json_t *keyspace);

/* It is a Raft keyspace that is being resharded. A leaderless one keeps all keys in its old shards
 * until the end. */
bool remote_snapshot_needs_share(const json_t *keyspace);

/* Finds the shard's leader and has it make a cut; tries for some time. Q_OK; Q_EGONE: there is no
 * such shard any more; Q_EUNAVAILABLE. A sentence was said then. */
int remote_snapshot_open(struct snapshot_client *snapshots,
                         int64_t shard,
                         struct remote_snapshot *out_cut);
/* The same with the JSON body that says which keys are meant during a reshard; empty = none is
 * under way. Nothing is said for Q_EGONE, which may also mean that one has begun. */
int remote_snapshot_open_share(struct snapshot_client *snapshots,
                               int64_t shard,
                               struct bytes share,
                               struct remote_snapshot *out_cut);
/* As remote_snapshot_open_share, for the content "rows" of any Raft shard or of group 0. */
int remote_snapshot_open_rows(struct snapshot_client *snapshots,
                              int64_t shard,
                              struct remote_snapshot *out_cut);
/* The node may forget it. */
void remote_snapshot_close(struct snapshot_client *snapshots, struct remote_snapshot *snapshot);
/* It is held for another while. False: it is not, or the node does not answer. */
bool remote_snapshot_renew(const struct snapshot_client *snapshots,
                           const struct remote_snapshot *snapshot);
/* The newest format of the records that the node has read so far; 0 = it does not say. */
unsigned remote_snapshot_seen_format(const struct snapshot_client *snapshots,
                                     const struct remote_snapshot *snapshot);

/* What is wanted of a cut. */
struct remote_snapshot_run {
    const char *content; /* "records", "slots", "digests" or "rows". */
    uint32_t from;       /* Slots [from, to). */
    uint32_t to;
    uint64_t alive_ms;                /* Without keys that expire up to then. */
    const struct place_range *ranges; /* Instead of the three above, if there are any. */
    size_t range_count;
};
/* A page is appended to `out`. Q_OK; Q_EGONE: the cut is not there any more, or its node is not.
 * If the node could not read the shard, its reason is printed. */
int remote_snapshot_read_page(struct snapshot_client *snapshots,
                              const struct remote_snapshot *snapshot,
                              const struct remote_snapshot_run *run,
                              uint64_t page,
                              struct buf *out);
/* All slots of the cut that have keys. Q_OK, Q_EGONE, Q_EPROTO. The caller owns the result. */
int remote_snapshot_read_table(struct snapshot_client *snapshots,
                               const struct remote_snapshot *snapshot,
                               uint64_t alive_ms,
                               struct shard_table *out_table);

/* While it lasts, no shard of a keyspace takes writes. */
struct remote_snapshot_pause {
    char address[300]; /* Of the node that keeps it. */
    char path[96];
    bool is_busy; /* It could not begin because of a long script or transaction. */
};

/* Of the keyspace of that shard, with `factor` times the usual limit. False: no node could begin
 * one. */
bool remote_snapshot_pause_begin(struct snapshot_client *snapshots,
                                 int64_t shard,
                                 unsigned factor,
                                 struct remote_snapshot_pause *out_pause);
/* False: it may not have lasted until now. */
bool remote_snapshot_pause_end(const struct snapshot_client *snapshots,
                               const struct remote_snapshot_pause *pause);

#endif
