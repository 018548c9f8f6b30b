/* What the files around requests share: requests.c, answering.c, forwarding.c, scatter.c, scan.c,
 * counting.c, cut.c, map_change.c and expiring.c. Part of node_private.h, which includes it. */
#ifndef Q_NODE_REQUEST_PARTS_H
#define Q_NODE_REQUEST_PARTS_H

#include "node/node_private.h" /* First, if somebody includes this one alone. */

/* requests.c */
void requests_init(struct node *node);
void requests_deinit(struct node *node);
/* node_submit of a request that concerns one group, which is there. */
void request_submit(struct node *node, struct node_request *request, group_id group);
/* Answers one that was not submitted and was asked for in vain; nothing was done. */
void request_refuse_unsubmitted(struct node_request *request, const char *prefix, const char *text);
/* The group is no more, because its keyspace was dropped: what waits for it, or was sent elsewhere,
 * is answered. Its replica is gone already, the route not yet. */
void requests_group_gone(struct node *node, group_id group);
/* Ends it: nothing was done, unless an earlier attempt is in doubt; the keyspace is gone. */
void request_refuse_gone(struct node *node, struct node_request *request);
/* The first attempt of a request that was submitted. */
void request_first_try(struct node *node, struct node_request *request);
/* Encodes it anew, with its token as that is now. */
void request_encode_token(struct node *node, struct node_request *request);
/* Routes the requests of a list again. */
void requests_route_all(struct node *node, struct list *from);
/* Sends a request on its way again; it must be in no list but `deadlines`. */
void request_route(struct node *node, struct node_request *request);
/* Answers from what the replica has applied, if that is fresh enough. */
void request_read_local(struct replica *replica, struct node_request *request);
/* Leaves it waiting for a leader; it must be in no list but `deadlines`. */
void request_park(struct node *node, struct node_request *request);
/* Puts it into `deadlines` by its deadline_ms. */
void request_link_deadline(struct node *node, struct node_request *request);
bool request_is_write(const struct node_request *request);
/* Reads for one that is confirmed, and in no list but `deadlines`: it has waited for shard time,
 * or has nothing to wait for. */
void request_read_again(struct replica *replica, struct node_request *request);
/* Entry `index` of `term` was applied with this reply in node->replies. */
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

/* leasing.c */
/* Leader: serves a read by its lease, now or when the state has caught up. False: it takes a round.
 */
bool leasing_read(struct replica *replica, struct node_request *request);
/* A new leader tells its group how long its leases are, if that is news. */
void leasing_turn(struct replica *replica);

/* answering.c */
/* Takes it out of the list of its state. */
void request_unlink_state(struct node *node, struct node_request *request);
/* ... and out of all others: the node has nothing to do with it any more. */
void request_unlink(struct node *node, struct node_request *request);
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
                  ...) __attribute__((format(printf, 4, 5)));
/* Another node refused it without doing anything: passed on, unless an earlier attempt is in doubt.
 */
void request_refused_elsewhere(struct node *node, struct node_request *request, struct bytes reply);
/* The write may or may not happen: said so, or tried again when its id makes that safe. */
void request_unknown(struct node *node, struct node_request *request);
/* It certainly did not happen here: tried again elsewhere. */
void request_retry(struct node *node, struct node_request *request);

/* causality.c */
/* What the request carries of its client's token, in `memory` or borrowed from the request; empty =
 * nothing. Its group is known. */
struct bytes causality_to_send(const struct node *node,
                               const struct node_request *request,
                               uint8_t memory[TOKEN_SIZE_MAX]);
/* The client sees what the replica here has of a raft shard: its token, which is there, says so. */
void causality_show(struct node *node, struct node_request *request);
/* It is a causal read, and this replica has all that its client has seen of the shard. */
bool causality_is_here(const struct replica *replica, const struct node_request *request);
/* It is about to go to a leader, here or elsewhere, ... */
void causality_ask_leader(const struct node *node, struct node_request *request);
/* ... which has answered it, its shard being at that time. */
void causality_confirmed(struct node *node, const struct node_request *request, hlc_time time);

/* keyspaces.c */
/* False after answering: the keyspace is not there, or cannot do that. */
bool keyspace_admits(struct node *node, struct node_request *request);
bool keyspace_is_leaderless(const struct node *node, keyspace_id id);
/* The group of a request that concerns one alone, and was admitted. */
group_id keyspace_group_of(const struct node *node, const struct request *request);

/* elsewhere.c */
void elsewhere_init(struct node *node);
/* The group it was sent to does not have its keys, and said so; nothing was done. */
struct reply_elsewhere;
void request_elsewhere(struct node *node,
                       struct node_request *request,
                       const struct reply_elsewhere *elsewhere);
/* True when the replica, which leads, has handed the keys over or is about to: then the request has
 * been sent on its way. */
bool elsewhere_turns_away(struct replica *replica, struct node_request *request);
/* True for a SCAN whose node may not know all shards that have keys of this replica's by now: then
 * it has been told to ask again. */
bool elsewhere_delays_scan(struct replica *replica, struct node_request *request);
/* Looks anew for the group of its keys; it must be in no list but `deadlines`. */
void request_regroup(struct node *node, struct node_request *request);
void elsewhere_turn(struct node *node);
uint64_t elsewhere_deadline(const struct node *node);

/* forwarding.c */
/* A request taken from another node. */
struct remote_request {
    struct node_request base;
    node_id origin;
    uint64_t origin_incarnation;
    uint64_t origin_id;
    bool is_ordered;    /* It may be proposed when it arrives, and never later. */
    struct token token; /* base.token, where the request brought one. */
    struct buf hint;    /* Owned: encoded, to go with the reply; empty = none. */
};
bool request_is_remote(const struct node_request *request);
/* The term that a write forwarded now would be bound to; 0 = none is known. */
raft_term forward_term(const struct node *node, group_id group);
/* A remote write that cannot be proposed now must not wait here. */
bool forward_is_ordered(const struct node_request *request);
/* A remote write is in the log, and the next one of its lane may follow it. */
void forward_note_chainable(struct node *node, const struct node_request *request);
bool forward_send(struct node *node, struct node_request *request, node_id to);
void forward_receive(struct node *node, node_id from, const struct peer_header *, struct reader *r);
void forward_reply_receive(struct node *node, node_id from, struct reader *r);
/* Answers a remote request with RETRY and frees it. */
void forward_reply_retry(struct node *node, struct node_request *request);
/* `leader` is known to lead the group: what was forwarded to others will hardly be answered by
 * them. */
void forward_leader_changed(struct node *node, struct route *route, node_id leader);
/* The peer restarted or its connection broke: what was forwarded there is in doubt. */
void forward_peer_lost(struct node *node, node_id peer);

/* inspecting.c: answers OP_INSPECT from the replica here, or sends it to the node that it is for.
 */
void request_inspect(struct node *node, struct node_request *request);

/* acknowledged.c: answers OP_ACKNOWLEDGED, at once or when enough replicas have everything up to
 * request->index; then, with what there is, when its time is up. */
void acknowledged_read(struct replica *replica,
                       struct node_request *request,
                       const struct request *asked);
void acknowledged_time_is_up(struct node *node, struct node_request *request);

/* scatter.c */
/* Takes a request that concerns several groups; false when one group can do it. It may be answered
 * at once. */
bool scatter_submit(struct node *node, struct node_request *whole);
void scatter_cancel(struct node *node, struct node_request *whole);

/* scan.c */
/* What a cursor stands for. */
struct scan_stop {
    group_id group;     /* Asked next, ... */
    uint64_t place;     /* ... from this place of its keys on. */
    uint64_t place_end; /* What it has behind is somebody else's turn: slots. */
    uint64_t next;      /* The cursor of the group behind it; 0 = none. */
    uint64_t base;      /* Its own cursor for a place: base + (place >> shift). */
    unsigned shift;
};
/* Of the orders by place and by shard. False: no call of SCAN made that cursor. The keyspace is
 * there. */
bool scan_stop_at(const struct node *node,
                  keyspace_id keyspace,
                  uint64_t cursor,
                  struct scan_stop *out_stop);
/* Appends what a group has replied at `stop`, with a cursor of the keyspace for its own. */
void scan_reply_at(const struct scan_stop *stop,
                   const struct request *request,
                   struct bytes of_group,
                   struct buf *out);
/* Takes a SCAN where there are, or may come to be, several groups; else false. */
bool scan_submit(struct node *node, struct node_request *whole);
void scan_cancel(struct node *node, struct node_request *whole);

/* scan_snapshot.c */
void scan_snapshots_turn(struct node *node);
uint64_t scan_snapshots_deadline(const struct node *node);
void scan_snapshots_stop(struct node *node);

/* counting.c */
void counting_start(struct replica *replica, struct node_request *request);
/* Counts what is there by now, and has not expired by the machine's time. */
void counting_begin(struct node *node, struct machine *machine, struct node_request *request);
void counting_step(struct node *node);
void counting_stop(struct node_request *request);

/* cut.c */
/* Makes a slice of a page, and drops cuts that nobody wants any more. */
void cuts_turn(struct node *node);
uint64_t cuts_deadline(const struct node *node);
/* Answers whoever waits for a page. */
void cuts_stop(struct node *node);

/* map_change.c */
void map_change_init(struct node *node);
/* Tries again what waits for it. */
void map_change_turn(struct node *node);
uint64_t map_change_deadline(const struct node *node);
/* Answers what waits; after requests_deinit. */
void map_change_stop(struct node *node);

/* expiring.c */
/* A leader's clock: the wall's, and never behind a stamp that it gave or saw. */
uint64_t expiring_clock_ms(const struct replica *replica);
/* Proposes a tick when it is time. */
void expiring_turn(struct replica *replica);
/* When expiring_turn will have something to do; UINT64_MAX when nothing is known to be due. */
uint64_t expiring_deadline(struct replica *replica);
/* True when the read, in no list, was put off until shard time is `due_ms`; false when there is
 * nothing to wait for (0). */
bool expiring_wait(struct replica *replica, struct node_request *request, uint64_t due_ms);
/* Shard time may have moved. */
void expiring_applied(struct replica *replica);

#endif
