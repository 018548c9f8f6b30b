/* A request from its submission to its one reply: what the node's other subsystems use of it. */
#ifndef Q_NODE_REQUEST_REQUESTS_H
#define Q_NODE_REQUEST_REQUESTS_H

#include "node/node.h"
#include "node/peer/peer_message.h"
#include "node/replica/replica.h"

/* Requests beyond options.parked_max that a node takes if they release a transaction's locks. */
#define RELEASES_RESERVE 8

/* requests.c */
void requests_init(struct node *node);
/* After requests_stop, and after the replicas have gone. */
void requests_deinit(struct node *node);
/* First in a turn: sends on what pipelines have released. */
void requests_begin_turn(struct node *node);
/* What is in flight. */
struct request_load {
    size_t count;
    size_t poll_count; /* Long polls among them. */
    size_t bytes;
};
struct request_load requests_load(const struct node *node);
/* node_submit of a request that concerns one group, which is there. */
void request_submit(struct node *node, struct node_request *request, group_id group);
/* The group has left the map, by a reshard or with its keyspace; its replica is gone already. Its
 * requests go to their new groups. False while writes wait for their outcome: the route must stay.
 */
bool requests_group_gone(struct node *node, group_id group);
/* Sends a request on its way again; it must be in no list but `deadlines`. */
void request_route(struct node *node, struct node_request *request);
/* Leaves it waiting for a leader; it must be in no list but `deadlines`. */
void request_park(struct node *node, struct node_request *request);
/* Entry `index` of `term` was applied with the reply that starts there in replica_batch_replies. */
void requests_applied(struct replica *replica,
                      raft_index index,
                      raft_term term,
                      size_t reply_start);
/* The batch is committed: deliver. */
void requests_deliver(struct replica *replica);
void requests_reads_confirmed(struct replica *replica, uint64_t context, raft_index index);
/* The reads of this turn have taken their share of it. */
bool node_has_read_enough(const struct node *node);
void requests_serve_ready(struct replica *replica);
/* ... those that an earlier turn had no time for. */
void requests_go_on_reading(struct replica *replica);
/* Leadership changed: queued reads are void, parked requests may go. */
void requests_role_changed(struct replica *replica);
/* The replica is fenced: whoever waits to read goes elsewhere, or is refused. */
void requests_fenced(struct replica *replica);
/* The state jumped to `index` by snapshot. */
void requests_jumped(struct replica *replica, raft_index index);
/* The replica goes: what waits in it is answered, or goes elsewhere. */
void requests_leave(struct replica *replica);

/* request_timeouts.c */
/* Answers everything that is in flight. */
void requests_stop(struct node *node);
/* All that wait are told so; nothing may be in flight but what is parked. */
void requests_turn_away(struct node *node, const char *text);
void requests_tick(struct node *node);
/* The next turn has something to do at once. */
bool requests_have_work(const struct node *node);
uint64_t requests_deadline(const struct node *node);
/* Parked requests are tried again in this turn. */
void requests_retry_parked(struct node *node);

/* leasing.c */
/* A new leader tells its group how long its leases are, if that is news. */
void leasing_turn(struct replica *replica);

/* answering.c */
/* Takes it out of the list of its state. */
void request_unlink_state(struct node *node, struct node_request *request);
/* Ends it: the write may or may not take effect. */
void request_say_unknown(struct node *node, struct node_request *request);
/* Ends it: nothing was done, unless an earlier attempt is in doubt. */
void request_refuse(struct node *node,
                    struct node_request *request,
                    const char *prefix,
                    const char *text);
void request_finish(struct node *node, struct node_request *request, struct bytes reply);
void request_fail(struct node *node,
                  struct node_request *request,
                  const char *prefix,
                  const char *format,
                  ...) __attribute__((cold, format(printf, 4, 5)));

/* keyspaces.c */
/* False after answering: the keyspace is not there, or cannot do that. */
bool keyspace_admits(struct node *node, struct node_request *request);

/* elsewhere.c */
/* Looks anew for the group of its keys; it must be in no list but `deadlines`. */
void request_regroup(struct node *node, struct node_request *request);
void elsewhere_turn(struct node *node);
uint64_t elsewhere_deadline(const struct node *node);

/* forwarding.c */
/* A request taken from another node. */
struct remote_request {
    struct node_request base;
    node_id origin;
    node_id via; /* The node that relayed it, and will relay the reply; NODE_NONE = none. */
    uint64_t origin_incarnation;
    uint64_t origin_id;
    bool is_ordered; /* It may be proposed when it arrives, and never later. */
    bool has_reads;  /* Its origin has reads that wait for this write to be applied there. */
    raft_term
        origin_term;    /* A read: the term of its origin's replica when it was sent; 0 = none. */
    struct token token; /* base.token, where the request brought one. */
    struct buf hint;    /* Owned: encoded, to go with the reply; empty = none. */
};
bool request_is_remote(const struct node_request *request);
bool forward_send(struct node *node, struct node_request *request, node_id to);
void forward_receive(struct node *node, node_id from, const struct peer_header *, struct reader *r);
void forward_reply_receive(struct node *node, node_id from, struct reader *r);
/* Answers a remote request with RETRY and frees it. */
void forward_reply_retry(struct node *node, struct node_request *request);
/* The peer restarted or its connection broke: what was forwarded there is in doubt. */
void forward_peer_lost(struct node *node, node_id peer);

/* watching.c */
/* Answers at once, with what there is. The request's token gets the writes to a leaderless shard
 * that it is told of. */
void changes_answer(struct node *node,
                    const struct changes *changes,
                    struct node_request *request,
                    const struct request *asked);

/* scan_snapshot.c */
void scan_snapshots_turn(struct node *node);
uint64_t scan_snapshots_deadline(const struct node *node);
void scan_snapshots_stop(struct node *node);

/* counting.c */
/* Counts what is there by now, and has not expired by the machine's time. */
void counting_begin(struct node *node, struct machine *machine, struct node_request *request);
void counting_step(struct node *node);

/* expiring.c */
/* A leader's clock: the wall's, and never behind a stamp that it gave or saw. */
uint64_t expiring_clock_ms(const struct replica *replica);
/* Proposes a tick when it is time. */
void expiring_turn(struct replica *replica);
/* When expiring_turn will have something to do; UINT64_MAX when nothing is known to be due. */
uint64_t expiring_deadline(struct replica *replica);
/* Shard time may have moved. */
void expiring_applied(struct replica *replica);

/* The leaderless engine, which is above this layer and takes the requests of its shards. */
struct leaderless_ops {
    /* Begins the round of a request that is in no list but `deadlines`. */
    void (*take)(struct node *node, struct node_request *request);
    /* The time of a request with a round is up. */
    void (*expire)(struct node *node, struct node_request *request);
    /* Frees the round of a request that ends. */
    void (*drop)(struct node_request *request);
    /* Stores the hint in a FORWARD_HINTED reply, then passes the rest to forward_reply_receive. */
    void (*take_hinted_reply)(struct node *node, node_id from, uint64_t id, struct bytes reply);
    /* The copy has never had a whole state. */
    bool (*is_filling)(const struct copy *copy);
    /* Answers OP_INSPECT. */
    void (*inspect)(struct copy *copy, struct node_request *request);
    /* Every copy has all writes up to this time. */
    hlc_time (*stable_time)(const struct node *node);
    /* A reply of that size does not fit into one frame. */
    bool (*is_large)(const struct node *node, size_t size);
    /* As node_send_begin for such a reply, without a node_send_end. */
    struct buf *(*begin_large_reply)(struct node *node,
                                     const struct remote_request *remote,
                                     size_t size);
};

#endif
