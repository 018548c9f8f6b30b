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
struct cut_client {
    struct cluster_client client;
    json_t *cluster;        /* Owned: what was heard last, from whomever. */
    json_t *addresses;      /* Owned: by number, a node's HTTP address, or {"why"} it has none. */
    json_t *checked;        /* Owned: by address, whether a node of this cluster answered there. */
    struct http_pool *pool; /* Owned: spares a TLS handshake for each page. */
    int64_t home;           /* The first node keeps its address, which may be a tunnel. */
    int pause_timeout_ms;   /* The command's own: a pause waits for all shards. */
    /* Called between the pages of a table, if it is set. False gives Q_EUNAVAILABLE. */
    bool (*tick)(void *context);
    void *context;
};

/* False after a sentence. */
bool cut_client_init(struct cut_client *cuts, const struct cluster_client *client);
void cut_client_deinit(struct cut_client *cuts);
/* Asks for the cluster again, any node that answers. False: none does. */
bool cut_client_refresh(struct cut_client *cuts);
/* The HTTP address of a node; NULL when it is not known. */
const char *cut_client_address(const struct cut_client *cuts, int64_t number);

/* A cut that some node holds. All zero = none. */
struct cut {
    char address[300]; /* Of that node; empty = there is no cut. */
    int64_t shard;
    uint64_t id;
    uint64_t index; /* What it is as of. */
    uint64_t term;
    uint64_t time_ms;
    int64_t reshard; /* As in struct node_cut; -1 = the node is too old to tell. */
    int64_t passed;
    int64_t frozen;
    unsigned format; /* Of the records to ask for; 1 unless the caller sets another. */
};

/* The record format for a keyspace: 2 for a leaderless one from cluster version 2 on. Before
 * that, a backup must stay readable by 0.1.0. */
unsigned cut_record_format(const json_t *cluster, const json_t *keyspace);

/* It is a Raft keyspace that is being resharded. A leaderless one keeps all keys in its old shards
 * until the end. */
bool cut_needs_share(const json_t *keyspace);

/* Finds the shard's leader and has it make a cut; tries for some time. Q_OK; Q_EGONE: there is no
 * such shard any more; Q_EUNAVAILABLE. A sentence was said then. */
int cut_open(struct cut_client *cuts, int64_t shard, struct cut *out_cut);
/* The same with the JSON body that says which keys are meant during a reshard; empty = none is
 * under way. Nothing is said for Q_EGONE, which may also mean that one has begun. */
int cut_open_share(struct cut_client *cuts, int64_t shard, struct bytes share, struct cut *out_cut);
/* As cut_open_share, for the content "rows" of any Raft shard or of group 0. */
int cut_open_rows(struct cut_client *cuts, int64_t shard, struct cut *out_cut);
/* The node may forget it. */
void cut_close(struct cut_client *cuts, struct cut *cut);
/* It is held for another while. False: it is not, or the node does not answer. */
bool cut_renew(const struct cut_client *cuts, const struct cut *cut);
/* The newest format of the records that the node has read so far; 0 = it does not say. */
unsigned cut_seen_format(const struct cut_client *cuts, const struct cut *cut);

/* What is wanted of a cut. */
struct cut_run {
    const char *content; /* "records", "slots", "digests" or "rows". */
    uint32_t from;       /* Slots [from, to). */
    uint32_t to;
    uint64_t alive_ms;                /* Without keys that expire up to then. */
    const struct place_range *ranges; /* Instead of the three above, if there are any. */
    size_t range_count;
};
/* A page is appended to `out`. Q_OK; Q_EGONE: the cut is not there any more, or its node is not. */
int cut_read_page(const struct cut_client *cuts,
                  const struct cut *cut,
                  const struct cut_run *run,
                  uint64_t page,
                  struct buf *out);
/* All slots of the cut that have keys. Q_OK, Q_EGONE, Q_EPROTO. The caller owns the result. */
int cut_read_table(const struct cut_client *cuts,
                   const struct cut *cut,
                   uint64_t alive_ms,
                   struct shard_table *out_table);

/* While it lasts, no shard of a keyspace takes writes. */
struct cut_pause {
    char address[300]; /* Of the node that keeps it. */
    char path[96];
    bool is_busy; /* It could not begin because of a long script or transaction. */
};

/* Of the keyspace of that shard, with `factor` times the usual limit. False: no node could begin
 * one. */
bool cut_pause_begin(struct cut_client *cuts,
                     int64_t shard,
                     unsigned factor,
                     struct cut_pause *out_pause);
/* False: it may not have lasted until now. */
bool cut_pause_end(const struct cut_client *cuts, const struct cut_pause *pause);

#endif
