/* The router's engine for Raft shards: how the leader serves a request, and what the shard's events
 * mean for the requests that wait in it. */
#ifndef Q_NODE_ROUTER_ENGINE_RAFT_ENGINE_H
#define Q_NODE_ROUTER_ENGINE_RAFT_ENGINE_H

#include "node/router/request/shard_engine.h"

/* The largest buffer that the engine keeps as its `spare_reply`. */
#define SPARE_REPLY_MAX ((size_t)16 * 1024)

/* Zeroed = new. */
struct raft_engine {
    struct buf spare_reply; /* An empty buffer that reads reuse. */
    size_t written_before;  /* Bytes of batched writes before the running entry. */
    uint32_t entry_count;   /* Entries so far in the running batch. */
    /* For each operation: how many tested writes in a row had an effect (unlogged_write.c). */
    uint8_t effects_in_row[OP_LIMIT];
};

/* The engine for Raft shards. Its `state` argument is the struct router. */
extern const struct shard_engine RAFT_ENGINE;

void raft_engine_init(struct router *router);
void raft_engine_deinit(struct router *router);

/* attached_serving.c */
/* Serves one attached read that waits for this entry, into the batch's replies; a long read
 * continues on a snapshot. Returns false if there is none. */
bool attached_reads_serve(struct router *router,
                          struct replica *replica,
                          raft_index index,
                          const struct raft_entry *entry,
                          struct buf *replies);

/* lease_read.c */
/* Lets a new leader announce its lease duration to the group, if that has changed. */
void lease_read_turn(struct replica *replica);
/* Serves a read under the leader's lease, once the state has caught up. Returns false if the read
 * needs a ReadIndex round. */
bool lease_read_try(struct router *router, struct replica *replica, struct node_request *request);

/* migrated_keys.c */
/* Returns true, after rerouting the request, if this leader has migrated the request's keys to
 * another shard or is about to. */
bool redirect_if_migrated(struct router *router,
                          struct replica *replica,
                          struct node_request *request);
/* Returns true, after telling it to retry, for a SCAN whose node may not know all shards that have
 * taken keys from this one. */
bool redirect_delays_scan(struct router *router,
                          struct replica *replica,
                          struct node_request *request);

/* raft_events.c */
/* Matches an applied entry with its request. The reply is at `reply_start` in
 * replica_batch_replies. */
void requests_applied(struct router *router,
                      struct replica *replica,
                      raft_index index,
                      raft_term term,
                      size_t reply_start);
/* Call it before the replica applies an entry, or serves a read that is attached to one. */
void requests_entry_due(struct router *router, const struct replica *replica);
/* Counts a slice of the suspended entry `index` as execution time of its request. */
void requests_entry_suspended(struct router *router, struct replica *replica, raft_index index);
/* Delivers the replies of a batch that has been written to the storage engine. */
void requests_deliver(struct router *router, struct replica *replica);
/* Reroutes unconfirmed reads and parked requests after a change of leadership. */
void requests_role_changed(struct router *router, struct replica *replica);
/* Reroutes or refuses the reads of a replica that has been quarantined. */
void requests_on_quarantine(struct router *router, struct replica *replica);
/* Call it when a snapshot at `index` has been installed: the outcome of the proposals up to there
 * is unknown. */
void requests_on_snapshot(struct router *router, struct replica *replica, raft_index index);
/* Answers or reroutes all requests of a replica that is being removed. */
void requests_on_leave(struct router *router, struct replica *replica);

/* raft_read.c */
void requests_reads_confirmed(struct router *router,
                              struct replica *replica,
                              uint64_t context,
                              raft_index index);
void requests_serve_ready(struct router *router, struct replica *replica);
/* Serves the reads that an earlier turn had no time for. */
void requests_continue_reads(struct router *router, struct replica *replica);
/* Resumes the reads in the state DUE whose wait may be over. */
void requests_resume_due(struct router *router, struct replica *replica);
/* Begins a linearizable read, or the wait of an unlogged write, at the leader. */
void request_start_read(struct router *router,
                        struct replica *replica,
                        struct node_request *request);
/* Returns true, after rerouting or refusing the read, if the replica's state must not be read. */
bool request_divert_read(struct router *router,
                         struct replica *replica,
                         struct node_request *request);
/* Answers from what the replica has applied, if that is fresh enough. */
void request_read_local(struct router *router,
                        struct replica *replica,
                        struct node_request *request);
/* Executes an unlisted read that is confirmed or needs no confirmation. */
void request_read_again(struct router *router,
                        struct replica *replica,
                        struct node_request *request);
/* Returns the number of reads that wait for a ReadIndex round with this context or a smaller
 * one. */
size_t router_reads_waiting(const struct router *router, group_id group, uint64_t context);

#endif
