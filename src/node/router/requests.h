/* A request from its submission to its one reply: what the node's other subsystems use of it. */
#ifndef Q_NODE_ROUTER_REQUESTS_H
#define Q_NODE_ROUTER_REQUESTS_H

#include "node/links/peer_message.h"
#include "node/raft/replica.h"
#include "node/router/router.h"

/* Requests beyond options.parked_max that a node takes if they release a transaction's locks. */
#define RELEASES_RESERVE 8

/* state.c */
struct router *router_new(struct node_context *ctx, struct links *links, struct groups *groups);
/* After requests_stop, and after the replicas have gone. */
void router_free(struct router *router);
/* Allocate and free this part's state of a peer. */
void router_peer_added(struct peer *peer);
void router_peer_freed(struct peer *peer);
/* Forgets which forwards the peer's earlier process has sent. */
void router_peer_restarted(struct peer *peer);
/* Allocate and free the router's state of a shard, and of a Raft replica. */
void router_route_added(struct route *route);
void router_route_freed(struct route *route);
void router_replica_added(struct replica *replica);
void router_replica_freed(struct replica *replica);

/* requests.c */
/* First in a turn: sends on what pipelines have released. */
void requests_begin_turn(struct router *router);
/* What is in flight. */
struct request_load {
    size_t count;
    size_t poll_count; /* Long polls among them. */
    size_t bytes;
};
struct request_load requests_load(const struct router *router);
/* router_submit of a request that concerns one group, which is there. */
void request_submit(struct router *router, struct node_request *request, group_id group);

/* routing.c */
/* Sends a request on its way again; it must be in no list but `deadlines`. */
void request_route(struct router *router, struct node_request *request);
/* Leaves it waiting for a leader; it must be in no list but `deadlines`. */
void request_park(struct router *router, struct node_request *request);
/* The group has left the map, by a reshard or with its keyspace; its replica is gone already. Its
 * requests go to their new groups. False while writes wait for their outcome: the route must stay.
 */
bool requests_group_gone(struct router *router, group_id group);

/* raft_events.c */
/* Entry `index` of `term` was applied with the reply that starts there in replica_batch_replies. */
void requests_applied(struct replica *replica,
                      raft_index index,
                      raft_term term,
                      size_t reply_start);
/* The batch is committed: deliver. */
void requests_deliver(struct router *router, struct replica *replica);
/* Leadership changed: queued reads are void, parked requests may go. */
void requests_role_changed(struct router *router, struct replica *replica);
/* The replica is fenced: whoever waits to read goes elsewhere, or is refused. */
void requests_fenced(struct router *router, struct replica *replica);
/* The state jumped to `index` by snapshot. */
void requests_jumped(struct router *router, struct replica *replica, raft_index index);
/* The replica goes: what waits in it is answered, or goes elsewhere. */
void requests_leave(struct router *router, struct replica *replica);

/* reading.c */
void requests_reads_confirmed(struct router *router,
                              struct replica *replica,
                              uint64_t context,
                              raft_index index);
/* The reads of this turn have taken their share of it. */
bool router_has_read_enough(const struct router *router);
void requests_serve_ready(struct router *router, struct replica *replica);
/* Serves the reads that an earlier turn had no time for. */
void requests_go_on_reading(struct router *router, struct replica *replica);

/* request_timeouts.c */
/* Answers everything that is in flight. */
void requests_stop(struct router *router);
/* All that wait are told so; nothing may be in flight but what is parked. */
void requests_turn_away(struct router *router, const char *text);
void requests_tick(struct router *router);
uint64_t requests_deadline(const struct router *router);
/* Parked requests are tried again in this turn. */
void requests_retry_parked(struct router *router);

/* leasing.c */
/* A new leader tells its group how long its leases are, if that is news. */
void leasing_turn(struct replica *replica);

/* answering.c */
/* Takes it out of the list of its state. */
void request_unlink_state(struct router *router, struct node_request *request);
/* Ends it: the write may or may not take effect. */
void request_say_unknown(struct router *router, struct node_request *request);
/* Ends it: nothing was done, unless an earlier attempt is in doubt. */
void request_refuse(struct router *router,
                    struct node_request *request,
                    const char *prefix,
                    const char *text);
void request_finish(struct router *router, struct node_request *request, struct bytes reply);
void request_fail(struct router *router,
                  struct node_request *request,
                  const char *prefix,
                  const char *format,
                  ...) __attribute__((cold, format(printf, 4, 5)));

/* keyspaces.c */
/* False after answering: the keyspace is not there, or cannot do that. */
bool keyspace_admits(struct router *router, struct node_request *request);

/* elsewhere.c */
/* Looks anew for the group of its keys; it must be in no list but `deadlines`. */
void request_regroup(struct router *router, struct node_request *request);
void elsewhere_turn(struct router *router);
uint64_t elsewhere_deadline(const struct router *router);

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
bool forward_send(struct router *router, struct node_request *request, node_id to);
void forward_receive(struct router *router,
                     node_id from,
                     const struct peer_header *,
                     struct reader *r);
void forward_reply_receive(struct router *router, node_id from, struct reader *r);
/* Answers a remote request with RETRY and frees it. */
void forward_reply_retry(struct router *router, struct node_request *request);
/* The peer restarted or its connection broke: what was forwarded there is in doubt. */
void forward_peer_lost(struct router *router, node_id peer);

/* watching.c */
/* Answers at once, with what there is. The request's token gets the writes to a leaderless shard
 * that it is told of. */
void changes_answer(struct router *router,
                    const struct changes *changes,
                    struct node_request *request,
                    const struct request *asked);

/* scan_snapshot.c */
void scan_snapshots_turn(struct router *router);
uint64_t scan_snapshots_deadline(const struct router *router);
void scan_snapshots_stop(struct router *router);

/* counting.c */
/* Counts what is there by now, and has not expired by the machine's time. */
void counting_begin(struct router *router, struct machine *machine, struct node_request *request);
void counting_step(struct router *router);
uint64_t counting_deadline(const struct router *router);

/* expiring.c */
/* A leader's clock: the wall's, and never behind a stamp that it gave or saw. */
uint64_t expiring_clock_ms(const struct router *router, const struct replica *replica);
/* Proposes a tick when it is time. */
void expiring_turn(struct router *router, struct replica *replica);
/* When expiring_turn will have something to do; UINT64_MAX when nothing is known to be due. */
uint64_t expiring_deadline(struct router *router, struct replica *replica);
/* Shard time may have moved. */
void expiring_applied(struct router *router, struct replica *replica);

#endif
