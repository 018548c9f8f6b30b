/* What the files around replicas share: groups.c, recovery.c, replica.c, members.c, compaction.c,
 * raft_batch.c, and the two of snapshots. Part of node_private.h, which includes it. */
#ifndef Q_NODE_REPLICA_PARTS_H
#define Q_NODE_REPLICA_PARTS_H

#include "node/node_private.h" /* First, if somebody includes this one alone. */

struct recovery; /* What the log said, between opening it and starting the replicas. */

/* groups.c */
/* The groups there are. Before anything else of this part. */
void groups_init(struct node *node);
/* The groups that the list, the cluster's genesis or the stored map tells of, whichever is known.
 * Before any request, and when the cluster has formed. Q_OK, or the error of the map's file. */
int groups_open(struct node *node, char *error, size_t error_size);
/* The view has a newer map: this node lives by it from now on. */
void groups_follow_map(struct node *node);
/* Another node that has a replica of the group, a connected one if there is one, and another one
 * for another salt. NODE_NONE = none is known. */
node_id groups_guess_leader(const struct node *node, group_id group, uint64_t salt);
/* The groups there seemed to be are forgotten, and whoever waits for them is told that nothing was
 * done. No replica may run. */
void groups_forget_guess(struct node *node);
/* Peers and routes of the first map this node has; groups_start has yet to come. */
void groups_take_map(struct node *node);
/* Stops the replicas and forgets the groups. */
void groups_deinit(struct node *node);
/* NULL when there is no such group. */
struct route *node_route(const struct node *node, group_id group);
/* Where it stands among the routes, which are sorted; the group is there. */
size_t route_place(const struct node *node, group_id group);
/* NULL when there is none here. */
struct replica *node_replica(const struct node *node, group_id group);
/* Starts the replicas, and copies, that this node should have, from what was recovered. */
int groups_start(struct node *node, struct recovery *recovery, char *error, size_t error_size);
/* Takes the replica into the table, or out of it and frees it; requests that wait for it find
 * another way. */
void groups_add(struct node *node, struct replica *replica);
void groups_remove(struct node *node, struct replica *replica);
/* The map wants a replica of the group here, or will. */
bool groups_wants_replica(const struct node *node, group_id group);
/* ... or has not said yet that none is needed here. */
bool groups_keeps_replica(const struct node *node, group_id group);
/* All replicas of this node take part. */
bool groups_take_part(const struct node *node);
/* One of them does, or there is none: others know of this start, or may. */
bool groups_any_takes_part(const struct node *node);

/* retire.c */
/* This node is to have a replica of the group, which is in the map: one is started with an empty
 * log and the members that the group began with, or, if what an earlier one left has still to be
 * deleted, soon. One that was about to be retired stays. Nothing else happens when it is there.
 * When it fails, the node has failed. */
int groups_start_replica_now(struct node *node, group_id group);
/* The replica is to go for good: not before no leader has spoken to it for a while, because who is
 * behind with the map must not forget what a leader counts on. Its state and log are deleted; what
 * remains is a STATE with its term, vote, and how far its log went. */
void groups_retire(struct node *node, struct replica *replica);
/* Deletes the replica at once with all that it has promised, because its group has begun anew with
 * terms from `term` on. If the map wants one here, an empty one is started soon. */
void groups_begin_anew(struct replica *replica, raft_term term);
/* A copy goes, and all that is left of it: it has passed on what it had. It may come back when that
 * has been deleted for good. */
void groups_retire_copy(struct node *node, struct copy *copy);
/* What an earlier replica of the group left is still being deleted. */
/* At a start: one that was retired, and may have rows still. */
void retire_remember_copy(struct node *node, group_id group);
bool retire_is_busy(const struct node *node, group_id group);
/* The group is gone from the cluster: so does all that is left of it here, at once. */
void groups_forget(struct node *node, group_id group);
/* What recovery found of a replica that was retired. */
struct group_state;
void retire_remember(struct node *node, group_id group, const struct group_state *state);
/* At start: rows of groups that are gone from the cluster, with nothing in the log, are to go. */
int retire_find_rows(struct node *node, char *error, size_t error_size);
void retire_tick(struct node *node);
uint64_t retire_deadline(const struct node *node);
void retire_deinit(struct node *node);
/* Deletes all rows of a group. */
int retire_delete_rows(struct node *node, group_id group);

/* recovery.c */
int recovery_open_log(struct node *node, struct recovery **out, char *error, size_t error_size);
/* Starts a group's replica from engine and log, and adds it. */
int recovery_start_replica(
    struct node *node, group_id group, struct recovery *recovery, char *error, size_t error_size);
/* The same for a copy of a leaderless shard. */
int recovery_start_copy(
    struct node *node, group_id group, struct recovery *recovery, char *error, size_t error_size);
/* At run time: starts a replica with an empty log, bound by what an earlier one promised (`left`, a
 * retired state; NULL = none), and adds it. */
int recovery_start_anew(struct node *node,
                        group_id group,
                        const struct group_state *left,
                        char *error,
                        size_t error_size);
/* The log holds a replica of the group, whether the map says so or not. */
bool recovery_has_replica(const struct recovery *recovery, group_id group);
/* Q_OK when the log holds nothing, as it must before there is a map; Q_ECORRUPT with a text. */
int recovery_expect_nothing(const struct recovery *recovery, char *error, size_t error_size);
/* What the log holds of groups that have no replica here: retired ones are remembered, those gone
 * from the cluster forgotten. Q_OK; Q_ECORRUPT with a text when it holds anything else. */
int recovery_expect_known(struct node *node,
                          const struct recovery *recovery,
                          char *error,
                          size_t error_size);
/* Of a node that has no log yet. */
struct recovery *recovery_empty(void);
void recovery_free(struct recovery *recovery);

/* replica.c */
/* A replica with nothing in it, which does not run yet. */
struct replica *replica_new(struct node *node, group_id group);
void replica_free(struct replica *replica);
/* Makes room in the ring for `count` more entries and what raft may add by itself. */
void replica_make_room(struct replica *replica, size_t count);
/* Payloads follow the log: drops those of entries that went, NULL for those raft added. */
void replica_sync_payloads(struct replica *replica);
void replica_set_payload(struct replica *replica, raft_index index, struct payload *payload);
void replica_receive(struct replica *replica, node_id from, struct bytes body);
/* Lets raft's time go on. */
void replica_tick(struct replica *replica);
/* Something was done to raft: it will be asked in this turn what it wants. */
void replica_touch(struct replica *replica);
/* Saves and sends, but applies nothing: replica_collect is still to come. */
void replica_collect_output(struct replica *replica);
/* Does what raft wants. False when the time of a turn is up. */
bool replica_collect(struct replica *replica);
/* Enters raft's next deadline into the agenda. */
void replica_schedule(struct replica *replica);
/* The log has changed its size. */
void replica_note_log(struct replica *replica);
void replica_log_done(struct replica *replica);
/* Appends entries [first, last] of raft's log to the write-ahead log. */
void replica_log_entries(struct replica *replica, raft_index first, raft_index last);
/* Writes term, vote, the log's start and its members as the group's STATE record. */
wal_ticket replica_save_state(struct replica *replica, struct raft_hard_state hard);
/* Age of local state in ms, as told by the leader; UINT64_MAX when never heard. */
uint64_t replica_age_ms(const struct replica *replica);

struct group_state {
    struct raft_hard_state hard;
    raft_index start_index;
    raft_term start_term;
    raft_index fenced_at;    /* struct fence: at. */
    raft_term promised_term; /* raft_recover_promise. */
    raft_index promised_index;
    bool is_retired; /* There is no replica any more: no entry before this record counts. */
    struct raft_configuration members; /* As of start_index ... */
    bool knows_members;                /* ... unless the record is older than this field. */
    raft_index committed;              /* At least so far, when it was written. */
};
/* version u8, term, vote u32, start index, start term, fence, promised term, promised index,
 * retired u8, members, committed */
#define GROUP_STATE_SIZE_MAX (62 + RAFT_CONFIGURATION_SIZE_MAX)
void group_state_write(struct writer *w, const struct group_state *state);
bool group_state_read(struct bytes in, struct group_state *out_state);
/* retire.c: what remains of a replica that goes. */
struct group_state retire_state_left(const struct replica *replica);

/* members.c */
/* Proposes to go over to `target`: see raft_propose_configuration, whose errors it returns. */
int replica_change_members(struct replica *replica,
                           const struct raft_configuration *target,
                           raft_index *out_index);

/* compaction.c */
void compaction_tick(struct node *node);
uint64_t compaction_deadline(const struct node *node);

/* raft_batch.c */
/* A message of Raft without entries, its group in front: leaves with raft_batches_send, together
 * with others to that peer. Copied. */
void raft_batch_add(struct node *node, node_id to, struct bytes message);
void raft_batches_send(struct node *node);

/* snapshot_send.c */
void snapshot_send_start(struct replica *replica, node_id to);
/* As snapshot_send_start, for a replica whose log needs none: to replace its state. */
void snapshot_send_rebuild(struct replica *replica, node_id to);
void snapshot_send_ack(struct node *node, node_id from, const struct snapshot_ack *ack);
void snapshot_send_tick(struct node *node);
/* All of them. */
void snapshot_send_stop(struct node *node);
uint64_t snapshot_send_deadline(const struct node *node);
/* Last entry in the earliest snapshot of the group being sent; UINT64_MAX when none is. */
raft_index snapshot_send_index(const struct replica *replica);
/* The replica goes: nothing of it is sent, or received, any more. */
void snapshot_send_leave(struct replica *replica);

/* snapshot_receive.c */
void snapshot_receive_chunk(struct replica *replica,
                            node_id from,
                            const struct snapshot_chunk *chunk);
void snapshot_receive_tick(struct node *node);
/* True while a snapshot of the group is being installed: its state machine is not usable. */
bool snapshot_is_installing(const struct replica *replica);
/* ... and its log must stand still meanwhile, because it will begin anew behind the snapshot. */
bool snapshot_is_deaf(const struct replica *replica);
/* snapshot_is_installing, of any group. */
bool snapshot_installs_any(const struct node *node);
void snapshot_receive_leave(const struct replica *replica);
void snapshot_receive_stop(struct node *node);
/* At start: finishes an installation that a crash interrupted. */
int snapshot_recover(struct node *node, char *error, size_t error_size);

#endif
