/* A node: consensus, log and state machine glued together behind struct env.
 *
 * DESIGN
 *
 * No sockets, no threads, no clock of its own: the server (libuv) and the simulator both drive it
 * by the functions below and call node_turn once after each batch of events. Requests come in as
 * struct node_request and get exactly one reply through `done`, unless cancelled: at once (local
 * and lease reads, refusals), when their log entry is applied, when a ReadIndex round confirmed
 * leadership, or at their deadline. A request that reached a follower is forwarded to the leader;
 * one that finds no leader is parked.
 */
#ifndef Q_NODE_NODE_H
#define Q_NODE_NODE_H

#include "base/ids.h"
#include "base/limits.h"
#include "base/list.h"
#include "core/cluster/map.h"
#include "core/leaderless/token.h"
#include "core/raft/raft.h"
#include "db/request.h"
#include "node/control/health/routing.h"
#include "node/control/map/own_keyspace.h"
#include "node/control/membership/invite.h"
#include "node/env.h"
#include "node/node_status.h"
#include "node/router/keyspaces.h"
#include "node/router/node_request.h"
#include "store/engine.h"
#include "store/file.h"
#include "store/wal.h"

struct node;
struct round;

/* The first group of keys. */
#define GROUP_FIRST ((group_id)1)

/* As many as the log has streams (store/wal.h). */
#define SHARDS_MAX 4096

struct node_options {
    char self[NODE_ADDRESS_SIZE_MAX]; /* Own peer address, one of the list. */
    char addresses[CLUSTER_NODES_MAX][NODE_ADDRESS_SIZE_MAX]; /* Those of the static list. */
    size_t address_count;
    uint32_t heartbeat_ms;
    uint32_t election_min_ms;
    uint32_t election_max_ms;
    /* A group that had nothing to do for so long goes quiet (node/raft/liveness.h); at least
     * some heartbeats above election_min_ms, whatever is said; 0 = never. */
    uint32_t quiet_after_ms;
    /* Shards led here are read by leases of this length (core/raft/lease.h); 0 = by ReadIndex. */
    uint32_t lease_ms;
    uint32_t request_timeout_ms; /* Deadline of a request without its own; default 5000. */
    uint32_t linger_ms;          /* Wait of what is replicated for company; 0 = none. */
    uint32_t purge_max;          /* For tests: as struct machine's; the same on all nodes. */
    uint64_t background_rate;    /* Bytes a second of each snapshot, and of checksums; 0 = any. */
    uint64_t value_size_max;
    uint64_t log_keep_bytes;
    uint64_t
        log_memory_max; /* Hard limit, also in recovery (node/context/log_memory.h); 0 = none. */
    uint64_t wal_segment_size;
    size_t append_size_max;   /* Of one AppendEntries message; 0 = APPEND_SIZE_MAX. */
    size_t apply_size_max;    /* Applied in one go; 0 = APPLY_BYTES_MAX. */
    size_t inflight_max;      /* Appends under way to one follower; 0 = INFLIGHT_MESSAGES_MAX. */
    size_t parked_max;        /* Requests waiting for anything; past it BUSY. */
    size_t changes_bytes_max; /* Of changes remembered for watchers; 0 = CHANGES_BYTES_MAX. */
    size_t log_pending_max;   /* Bytes that wait for the log device; 0 = LOG_PENDING_MAX. */
    size_t waiting_bytes_max; /* Their bytes in sum, or one; 0 = WAITING_BYTES_MAX. */
    /* Groups that the keys are dealt out to, 1..SHARDS_MAX; 0 = 1. The same on all nodes and at
     * each start, until a cluster map says it. */
    uint32_t replication; /* Replicas of each group; 0 = on every node. The same on all nodes. */
    uint32_t shard_count;
    /* How often a group that was written to compares a part of its replicas' states; 0 = never. */
    uint32_t checksum_every_ms;
    uint64_t checksum_step_bytes; /* The part; 0 = CHECKSUM_STEP_BYTES. */
    /* A node that was not heard for so long gets no new replica, and another one takes over its
     * vote on the cluster map; 0 = DEAD_AFTER_MS. */
    uint32_t dead_after_ms;
    /* ... and after so long, what it holds is made anew elsewhere; 0 = never. Not below
     * dead_after_ms. */
    uint32_t replace_after_ms;
    uint32_t moves_max; /* Replicas that come to or leave a node at a time; 0 = 4. */
    /* The percentage of a leader's time for handing over keys in a reshard; 0 = 100. */
    uint32_t reshard_pace;
    /* A leader hands over to the node that the map prefers after leading so long; 0 = never. */
    uint32_t prefer_after_ms;
    /* Peer addresses of members to be let in by, when the data directory belongs to no cluster. The
     * list is not looked at then. */
    char contacts[NODES_MAX][NODE_ADDRESS_SIZE_MAX];
    size_t contact_count;
    bool await_invite; /* Likewise, and waits for a member that was told of it (node_invite). */
    /* A majority of the listed nodes may form the cluster (core/cluster/boot/founding.h); the same
     * on all of them. */
    bool boots_by_majority;
    bool never_founds;         /* It only comes back into a cluster that exists. */
    uint32_t founding_wait_ms; /* For members of an existing cluster to connect. */
    /* A listed node whose disk was lost comes back as a new one; else it waits for its old disk. */
    bool rejoin;
    /* A node that finds its list in use by a cluster without it joins that; else it says so. */
    bool joins_formed;
    /* The cluster takes nobody in who was not invited (node_invite), but for one in the place of a
     * member that has lost its disk. The same on all nodes. */
    bool invited_only;
    /* `causal` requests to leaderless shards are answered from the one copy that takes them: it
     * waits so long for what their clients have seen, and then refuses. 0 = the others are asked
     * for what it lacks. */
    uint32_t own_copy_ms;
    /* Members that were silent for so long are asked for a sign of life, so that node_silent_ms is
     * right whoever has something in common; 0 = only when somebody looks
     * (node/control/health/sight.h). */
    uint32_t watch_ms;
    /* After a peer was silent for RESUME_SILENCE_MS, and is the same process still, its writes to
     * leaderless shards are taken only when it has been back for so long. For clients that rely on
     * a replica that was cut off being behind for a while. Needs watch_ms below that silence. */
    uint32_t resume_delay_ms;
    /* Of the hints that it keeps for other nodes (leaderless/hints.h); 0 = no hinted handoff. */
    size_t hint_bytes_max;
    /* No new member is let in while the map has no users: it might serve anybody meanwhile. */
    bool joins_need_users;
    /* After a restart it serves what needs no Raft majority though too few others have said what
     * they remember of it. It still asks, and stops when its directory is an old copy. */
    bool resume_alone;
    /* Of two nodes, one that cannot remove the other for want of its vote may go on without it:
     * node/offline/rescue_alone.h. */
    bool goes_on_alone;
    /* An empty node at a member's address replaces it at once, and the cluster map is rebuilt when
     * such nodes were its majority: node/control/membership/map_rebuild.h. The same on all nodes.
     */
    bool rebuilds_map;
    uint16_t rebuild_version; /* The cluster version that this needs, if later than 2. */
    /* A leaderless shard whose replicas all are on dead nodes that are being removed begins empty
     * elsewhere; else it waits for one of them. The same on all nodes. */
    bool gives_up_lost;
    /* A node that refuses connections is given up at once, whatever replace_after_ms says. */
    bool replaces_stopped;
    /* The nonce of the first cell of its process (core/cluster/processes.h); 0 = it is that one. */
    uint64_t first_cell;
    char zone[CLUSTER_NAME_SIZE_MAX]; /* For the spread of replicas; may be empty. */
    bool is_in_jar;          /* It is looked at, and will not run: node/offline/rescue_jar.h. */
    struct own_keyspace own; /* That the cluster is to have besides the first one. */
    /* For tests: the node behaves like a program that supports no newer cluster version than this;
     * 0 = CLUSTER_VERSION_MAX. */
    uint16_t version_max;
    bool scripts_off;         /* The node neither accepts nor runs scripts. */
    uint32_t script_time_ms;  /* 0 = SCRIPT_TIME_DEFAULT_MS. */
    size_t script_memory_max; /* 0 = SCRIPT_MEMORY_DEFAULT. */
    uint64_t seed;            /* Randomness comes from here alone. */
};

#define RESUME_SILENCE_MS 500
/* Three elections in a row, and a restart. */
#define DEAD_AFTER_MS 10000

/* Opens the log, recovers, and starts as follower. `env` stays the caller's and is used until
 * node_free. On failure `error` says what and what to do. Q_OK, Q_ECORRUPT, Q_EIO, Q_ENOSPC,
 * Q_EINVAL (wrong cluster). */
int node_start(const struct node_options *options,
               const struct env *env,
               struct node **out_node,
               char *error,
               size_t error_size);
/* Answers what waits with an error and frees the node; no job may be in flight. NULL is fine. */
void node_free(struct node *node);

void node_submit(struct node *node, struct node_request *request);
/* The caller lost interest: `done` will not be called. The write may still happen. */
void node_cancel(struct node *node, struct node_request *request);

/* A whole message body from a peer. The caller has checked the frame (checksum, `to` is this node)
 * and stripped it; `cluster_id` is the frame's, judged here because a HELLO may come before ours is
 * known, or from a node of another cluster that must be told so. */
void node_receive(struct node *node, node_id from, uint64_t cluster_id, struct bytes body);
/* What frames to peers are sealed with; 0 until the cluster is known. */
uint64_t node_cluster_id(const struct node *node);
/* This node's number; NODE_NONE while it has none. Until the cluster is known it is that of its own
 * list only, and frames say NODE_NONE. */
node_id node_self(const struct node *node);
/* How long a request without a time-out of its own may take. */
uint32_t node_request_timeout_ms(const struct node *node);
/* The newest cluster map this node knows; NULL before it knows its cluster. Borrowed until the next
 * event or turn. */
const struct cluster_map *node_map(const struct node *node);
/* The version gate: true once this node's map says that the cluster is finalized at that version or
 * a later one. Ask it before producing a newer entry, message or stored format. Never ask it before
 * accepting one (other nodes may learn of the finalization first) or in the state machine. */
bool node_has_version(const struct node *node, uint16_t cluster_version);
/* A cluster has formed that does not know this directory, and has not let it in so far. */
bool node_is_outside(const struct node *node);
/* How long nothing was heard of a node: 0 of this one, and of any other at most how long this
 * process runs. From node_dead_after_ms on it counts as dead. */
uint64_t node_silent_ms(const struct node *node, node_id id);
uint32_t node_dead_after_ms(const struct node *node);

/* Where the cluster is on its way to where its replicas should be. */
struct node_move_status {
    size_t moving;    /* Groups that have a target they have not reached. */
    size_t misplaced; /* Replicas on nodes that are to be empty, and those that are missing. */
    size_t
        planned; /* Targets that would be set next: 0 and 0 moving = all is where it should be. */
};
/* As this node knows it. Takes some milliseconds in a very large cluster. */
void node_move_status(const struct node *node, struct node_move_status *out_status);
/* Peer address of a member (host:port), this one included; NULL when there is no such node. */
const char *node_address(const struct node *node, node_id id);
/* Changes whenever a node comes, goes, or has another address. */
uint64_t node_peers_version(const struct node *node);
/* A connection that the node wants to have. */
struct node_link {
    node_id id;          /* Of a node, or from LINK_STRANGER_FIRST on. */
    const char *address; /* host:port; borrowed until the peers change. */
    bool connected;      /* As far as the node was told (node_peer_changed). */
};
/* By place, in order of id: all other members, and now and then a stranger. They change only
 * together with node_peers_version. */
size_t node_link_count(const struct node *node);
void node_link_at(const struct node *node, size_t place, struct node_link *out_link);
/* The connection of that link came up or broke. */
void node_peer_changed(struct node *node, node_id id, bool connected);
/* A dial of that link was refused: no process listens at its address. */
void node_peer_refused(struct node *node, node_id id);
/* Its own connections to this node have closed, too: the groups that it led elect at once. */
void node_peer_exited(struct node *node, node_id id);
/* The log job ended; `result` of wal_job_write, else wal_job_sync. */
void node_log_done(struct node *node, int result);
struct wal *node_wal(struct node *node);

/* Call after every batch of events and at node_next_deadline. */
void node_turn(struct node *node);
uint64_t node_next_deadline(const struct node *node);

/* Hands leadership of every group over (orderly shutdown). */
void node_resign(struct node *node);
/* Tells the peers to choose other coordinators for leaderless requests. The node should stay a
 * moment, to answer the forwards that are on their way. */
void node_announce_stop(struct node *node);
/* Hands that of a group to that node, if this one leads it and that one catches up soon; else
 * nothing happens. */
void node_transfer(struct node *node, group_id group, node_id to);
/* Q_OK, or why the node must stop (failed log); `error` then has the text. */
int node_health(const struct node *node, const char **out_error);

#endif
