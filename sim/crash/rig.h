/* A rig for crash tests: one production node on a machine that records its disk operations
 * (machine.h), with mock peers.
 *
 * The node is number 1 of `node_count`. Its peers boot with the production state machine of
 * core/cluster/boot. In Raft they only grant votes, acknowledge appends, and send what the test's
 * script tells them to. Time advances only on request and nothing is random, so the same script
 * gives the same tape of disk operations. rig_run_until_idle writes and syncs each log batch with a
 * turn of the node in between, since the real log thread runs concurrently with the node.
 */
#ifndef Q_SIM_CRASH_RIG_H
#define Q_SIM_CRASH_RIG_H

#include "core/cluster/boot/boot.h"
#include "db/reply.h"
#include "node/links/peer_message.h"
#include "node/node.h"
#include "sim/crash/chain.h"
#include "sim/crash/ledger.h"
#include "sim/crash/machine.h"

#define RIG_SELF         ((node_id)1)
#define RIG_NODES_MAX    3
#define RIG_REQUESTS_MAX 64

struct rig_peer {
    struct boot boot;
    uint64_t incarnation;
    bool is_mute; /* The peer receives nothing, and sends only what the script tells it to. */
};

/* A peer's state in one group. */
struct rig_held {
    raft_index index; /* The last entry that the peer acknowledged. */
    raft_term term;
    struct high_water_tracker witness; /* What the peer has seen the node promise. */
};

/* One of the node's groups. */
struct rig_group {
    struct ledger ledger;
    struct crash_chain *chain; /* Borrowed; grows as the node commits. NULL = not checked. */
    raft_index applied_seen;
    raft_index acked; /* The last index that the node acknowledged to a scripted leader. */
    struct rig_held held[RIG_NODES_MAX + 1];
};

struct rig_request {
    struct node_request request;
    bool is_done;
    bool is_error;
};

/* How the node is configured. */
struct rig_options {
    uint32_t node_count;  /* 1 or 3. */
    uint32_t group_count; /* At most CRASH_GROUPS_MAX. */
    uint64_t seed;
    uint64_t wal_segment_size;
    uint64_t log_keep_bytes;
};

struct rig {
    struct rig_options options;
    uint64_t now_ms;
    uint64_t starts;
    struct crash_machine *machine; /* Borrowed. */
    struct env env;
    struct node *node; /* Owned. NULL = down. */
    struct identity identity;
    struct rig_group groups[CRASH_GROUPS_MAX];
    size_t current; /* The index of the group that script calls refer to. */
    struct rig_peer peers[RIG_NODES_MAX + 1];
    struct list mail;
    struct list held_mail; /* Messages delivered while the next log batch is being written. */
    bool holds_mail;       /* New messages to the node go to `held_mail`. */
    bool expects_failure;  /* A sync will fail, so the node may stop itself. */
    struct buf outgoing;
    bool is_stopping;
    bool log_wanted;
    bool log_is_busy;
    struct rig_request requests[RIG_REQUESTS_MAX];
    size_t request_count;
    struct violation violation;
};

/* Initializes a rig whose node is down, with empty ledgers, and with peers that have no map. End
 * with rig_deinit. */
void rig_init(struct rig *rig, const struct rig_options *options, struct crash_machine *machine);
void rig_deinit(struct rig *rig);
/* Gives a peer the map of its cluster. */
void rig_peer_knows(struct rig *rig, node_id peer, const struct cluster_genesis *map);

/* Starts the node on what its machine holds. If the node refuses, reports a violation and returns
 * false. */
bool rig_start(struct rig *rig);
/* Ends the node abruptly, without sending anything. Checks that every file is closed. */
void rig_stop(struct rig *rig);
/* Calls rig_stop, flushes the engine as RocksDB does at a clean shutdown, and starts the node
 * again. */
bool rig_restart(struct rig *rig);
/* Calls rig_stop, drops what the engine has not flushed, and starts the node again. */
bool rig_kill(struct rig *rig);

/* Records in the ledgers that every log write begun so far is durable. */
void rig_confirm(struct rig *rig);

/* Runs turns, messages and log writes until nothing is left to do, without advancing time. */
void rig_run_until_idle(struct rig *rig);
/* Advances time in steps of at most 10 ms, and runs until idle at each step. */
void rig_advance(struct rig *rig, uint64_t ms);
/* Advances until the node knows its cluster, at most 20 s. */
void rig_boot(struct rig *rig);
/* Advances until the node leads all groups and has committed in its terms, at most 20 s. */
void rig_elect(struct rig *rig);

/* Returns the Raft state of the current group; NULL while the node is down or knows no cluster. */
const struct raft *rig_raft(const struct rig *rig);
struct rig_group *rig_group(struct rig *rig);
/* Returns the id of the current group. */
group_id rig_group_id(const struct rig *rig);
/* The map that peers have agreed on; NULL while none has it. Borrowed. */
const struct cluster_genesis *rig_map(const struct rig *rig);
/* Returns the number of operations on the tape so far. */
size_t rig_at(const struct rig *rig);

/* Queues a Raft message of the current group from the peer `message->from` to the node.
 * rig_run_until_idle delivers it. */
void rig_send(struct rig *rig,
              const struct raft_message *message,
              const struct raft_entry *entries);
/* Queues a peer message of any type for the node. `rest` follows the message's header. */
void rig_send_message(struct rig *rig,
                      node_id from,
                      enum peer_message_type type,
                      struct bytes rest);

/* Submits a client's SET of `key` to `value`. rig_run_until_idle processes it. */
void rig_submit_set(struct rig *rig, const char *key, struct bytes value);

#endif
