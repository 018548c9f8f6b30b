/* Records what a node has promised to one of its groups, and checks that it keeps those promises
 * after a crash.
 *
 * DESIGN
 *
 * Each log job (one write and sync of a batch) makes a *version*: the term, vote and entries that
 * the batch leaves behind, as Raft sees them and not as the log encodes them. A job begins at some
 * point of the machine's tape (its recorded disk operations, see tape.h) and is confirmed at a
 * later point. A node that starts after a crash must hold exactly one of the versions from the
 * newest promised to the newest begun. An older version is data loss. A state that matches no
 * version is a phantom, such as an entry that returns after it was durably truncated.
 *
 * A version is promised when the log device confirms it, or when a message that depends on it
 * leaves: a vote, a request for votes, or an acknowledgement of entries. Any message promises the
 * node's identity.
 */
#ifndef Q_SIM_CRASH_LEDGER_H
#define Q_SIM_CRASH_LEDGER_H

#include "core/raft/raft.h"
#include "node/context/identity.h"
#include "sim/check/violation.h"

#define LEDGER_NEVER SIZE_MAX

struct ledger_version {
    size_t visible_at;   /* The first point at which a crash may leave this version. */
    size_t confirmed_at; /* The point at which it was known to be durable, or LEDGER_NEVER. */
    struct raft_hard_state hard;
    raft_term promised_term; /* The log end of the node's retired replicas of this group. */
    raft_index promised_index;
    raft_index start_index;
    raft_term start_term;
    size_t count;
    /* Owned. */
    raft_term *terms;
    uint64_t *hashes; /* A hash of each entry. */
};

/* The promises made by messages, which hold from point `at` on. */
struct ledger_mark {
    size_t at;
    size_t version;         /* The oldest version that may be found. */
    raft_index state_index; /* The lowest applied index that may be found. */
    uint64_t nonce;         /* 0 = none promised. */
    uint64_t incarnation;
    uint64_t cluster_id; /* 0 = no map promised. */
    /* These are not promises of the node, but the progress of the rest of the cluster. */
    raft_index committed;    /* The group's commit index. */
    uint32_t peers_with_map; /* Bit i = node i. */
};

struct ledger {
    /* Owned. versions[0] is what the machine began with. */
    struct ledger_version *versions;
    size_t version_count;
    struct ledger_mark *marks; /* Never empty; only the last one changes. */
    size_t mark_count;
};

/* Begins the ledger of an empty machine. */
void ledger_init(struct ledger *ledger);
/* Begins the ledger of a machine that crashed at point `at` of the ledger `before`, and on which
 * version `found` was found. After a kill, `found` may be only in the page cache, so a later power
 * failure may leave an older version, down to the promised one. */
void ledger_init_after(
    struct ledger *ledger, const struct ledger *before, size_t at, size_t found, bool was_killed);
void ledger_deinit(struct ledger *ledger);

/* Records the start of a job that saves everything Raft has asked to save. The tape has `at`
 * operations before the job. `raft` is NULL if the replica has been retired. */
void ledger_job_begins(struct ledger *ledger, const struct raft *raft, size_t at);
/* Records that everything begun so far is durable: a job was synced, or a start has repaired the
 * log. */
void ledger_confirmed(struct ledger *ledger, size_t at);
/* Records the promise in a Raft message that has left. */
void ledger_sent(struct ledger *ledger, const struct raft *raft, struct bytes body, size_t at);
/* Records that a node with this identity has sent a message. `identity->map` is promised too if
 * `with_map`. */
void ledger_spoke(struct ledger *ledger, const struct identity *identity, bool with_map, size_t at);
void ledger_committed(struct ledger *ledger, raft_index index, size_t at);
void ledger_peer_has_map(struct ledger *ledger, node_id peer, size_t at);

/* Returns the promises at a point. Borrowed until the ledger changes. */
const struct ledger_mark *ledger_mark_at(const struct ledger *ledger, size_t at);
/* The oldest and newest version that may be found after a crash at a point. */
size_t ledger_oldest(const struct ledger *ledger, size_t at);
size_t ledger_newest(const struct ledger *ledger, size_t at);
/* Returns the newest allowed version that matches a node which has just started. If none does,
 * reports a violation and returns LEDGER_NEVER. `raft` is NULL if the node knows no cluster. */
size_t ledger_find(const struct ledger *ledger,
                   const struct raft *raft,
                   size_t at,
                   struct violation *violation);
/* Reports a violation if the applied index found is lower than promised. */
void ledger_check_applied(const struct ledger *ledger,
                          raft_index applied,
                          size_t at,
                          struct violation *violation);
/* Reports a violation if the identity found is not the promised one. */
void ledger_check_identity(const struct ledger *ledger,
                           const struct identity *identity,
                           size_t at,
                           struct violation *violation);

/* Returns a hash of everything in an entry but its index. */
uint64_t ledger_entry_hash(const struct raft_entry *entry);

#endif
