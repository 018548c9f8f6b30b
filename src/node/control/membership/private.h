/* The state of control/membership, which founds or joins a cluster and admits other nodes. */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_PRIVATE_H
#define Q_NODE_CONTROL_MEMBERSHIP_PRIVATE_H

#include "base/os/buf.h"
#include "core/cluster/boot/boot.h"
#include "core/cluster/boot/claim.h"
#include "node/control/membership/old_data/finalize.h"
#include "node/links/join_message.h"
#include "node/router/map/map_change.h"

struct joining {
    bool is_wanted;               /* There is no cluster yet, and this node is to join one. */
    struct cluster_list contacts; /* Members that this node was told of; not sorted. */
    size_t next;
    /* The address under which the only contact has invited it; may be empty. */
    struct cluster_address alias;
    uint64_t ask_at_ms;
    uint64_t log_at_ms;
    bool has_lost_disk;      /* The cluster has a member at this address, with another directory. */
    uint64_t answered_at_ms; /* 0 = never. */
    struct join_answer answer;
    uint64_t refer_at_ms;            /* The earliest time of the next referral (joining_refer). */
    size_t next_referral;            /* Index into the members of the stored removal. */
    struct cluster_address referral; /* See joining_referral. */
    uint64_t referred_until_ms;

    node_id knocked;    /* The peer last asked whether it still knows this node. */
    size_t next_listed; /* Index of the next address to ask among those in the options. */
    struct map_change ready;
    uint64_t report_at_ms;
    bool is_reporting;
};

struct split_brain {
    uint64_t twin_id; /* A cluster that was recovered from the same one as this; 0 = none. */
    /* When the cluster was founded, by this node's wall clock; or CLAIM_AGE_UNKNOWN or
     * CLAIM_AGE_OLDEST. */
    uint64_t founded_ms;
    struct foreign_clusters foreign;
    bool has_lost_age;    /* The file was damaged, so only a peer can tell the age. */
    bool is_unstored;     /* The file lacks the current age or a verdict on a cluster. */
    uint64_t send_at_ms;  /* When to tell peers of this cluster next; UINT64_MAX = never. */
    uint64_t stops_at_ms; /* When to stop, as the operator has kept another cluster; 0 = never. */
    uint64_t claimed_until_ms; /* See node_is_claimed. */
};

struct map_fork {
    struct cluster_map *other;      /* Owned: the diverged map that came last; NULL = none. */
    struct cluster_address contact; /* The member that sent `other`. */
    uint64_t heard_at_ms;           /* When `other` arrived. */
    size_t next;                    /* Index of the next member of `other` to ask. */
    struct cluster_address suspect; /* To be asked for its map; empty = nobody. */
    uint64_t ask_at_ms;
};

struct set_asides {
    struct set_aside_entry *entries; /* Owned. */
    size_t count;
    uint64_t due_at_ms;
};

/* This node's advertised addresses (advertise.h). */
struct advertise_book {
    uint64_t told_waiting_ms; /* When PEER_ADDRESSES was last sent. */
    struct buf own;           /* Owned: this node's encoded list. */
    uint64_t own_hash;
    /* This process has become active. Peers must not learn of its start before it has passed the
     * rollback check (docs/decisions/0013). */
    bool may_speak;
};

struct membership {
    struct boot boot;
    bool has_boot;                   /* `boot` runs: this node is a founder, or wants to be one. */
    struct empty_check *empty_check; /* Owned; may be NULL (member_reports.h). */
    struct joining joining;
    struct split_brain claims;
    struct map_fork fork;
    struct set_asides set_asides;
    struct old_map_finalizer finalizer;
    struct join_handler *hosting; /* Owned. */
    struct advertise_book about;
    uint64_t announce_at_ms;       /* See auto_join.h. */
    bool was_holding_raft;         /* In the last turn (epoch_fence.h). */
    struct master_driver *masters; /* Owned; NULL until the node needs it. */
    uint64_t masters_version;      /* The map version at master_driver_turn's last call. */
    uint64_t first_turn_at_ms;     /* When master_driver_turn was first called. */
    bool has_current_map;          /* The node's map has caught up with the leader's since start. */
};

#endif
