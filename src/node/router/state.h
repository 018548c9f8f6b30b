/* The router's state of each peer, shard and local Raft replica. */
#ifndef Q_NODE_ROUTER_STATE_H
#define Q_NODE_ROUTER_STATE_H

#include "base/ids.h"
#include "base/list.h"
#include "core/hlc/hlc.h"
#include "core/raft/raft.h"
#include "node/router/cross_shard/lock_gate.h"

/* Ids remembered per peer, to recognise a repeated FORWARD. */
#define FORWARD_WINDOW 16384
/* Ordered forwards of one stream must arrive in the order of their ids. */
#define FORWARD_STREAMS 64

/* The forwards taken from one incarnation of a peer. */
struct forwards_taken {
    uint64_t id_max;
    /* A bit for each id up to the largest: it has arrived; it is a write that others may follow. */
    uint64_t seen[FORWARD_WINDOW / 64];
    uint64_t chainable[FORWARD_WINDOW / 64];
    uint64_t stream_id_max[FORWARD_STREAMS];
};

/* The path of forwarded requests to a peer (node/router/forward/forward_check.h). */
struct peer_path {
    uint64_t answered_at_ms; /* The last answer on any path; 0 = none. */
    node_id via;             /* The node that relays them; NODE_NONE = they go directly. */
    node_id waits_via;       /* The path of the peer's last PEER_WAIT, which the answers take. */
    node_id waits_relay;     /* The last relay of a PEER_WAIT, ... */
    uint64_t waits_relay_until_ms; /* ... which may carry replies to attempts until then. */
    uint32_t next_relay;           /* Place among the peers of the next node to be tried. */
    bool is_wanted;                /* The next forward_check_tick probes the path. */
    uint64_t asked_at_ms;          /* First probe since the last answer; 0 = none is unanswered. */
    uint64_t works_until_ms;       /* The last answer counts until then. */
};

struct router_peer {
    uint64_t reply_piece_at_ms; /* When a piece of a large reply last arrived; 0 = never. */
    struct forwards_taken forwards;
    /* Unordered ones to group 0, which may overtake more than a window of the others. */
    struct forwards_taken map_forwards;
    struct peer_path path;
};

/* The router's state of a shard, with or without a local replica. */
struct router_shard {
    struct list parked;             /* Requests that wait for a leader. */
    struct list forwarded;          /* Requests sent to another node. */
    raft_term leader_term;          /* The newest term in which a leader has said that it leads. */
    hlc_time committed_time;        /* Of the newest entry that a leader has said is committed. */
    uint64_t committed_at_ms;       /* When a leader last said so. */
    uint64_t committed_map_version; /* Of this node's map at that time. */
};

struct router_replica {
    /* Requests, by their state (request_state.h). */
    struct list proposed; /* Sorted by index; several of one index after a change of leader. */
    struct list completing;
    struct list reading; /* Sorted by ReadIndex context. */
    struct list ready;
    struct list due_reads;

    raft_index handover_index; /* Of the last entry proposed here that moves keys. */
    uint64_t tick_at_ms;       /* No entry that only advances shard time is proposed before. */
    uint64_t read_at_ms;       /* Of the last read that could use a lease. */
    bool missed_lease;         /* Reads that a lease could serve may be in `reading`. */
    /* The leader reported `confirmed_time` under keyspace version `confirmed_for`. A replica at
     * that time has all keys that moved here up to that version (causality.c). */
    uint64_t confirmed_for;
    hlc_time confirmed_time;

    struct long_script *long_script; /* The write that holds the log, or NULL. */
    bool has_sent_back;              /* Forwarded writes were sent back because of it. */
    struct lock_gate lock_gate;
    uint64_t long_script_at_ms; /* The next one does not start before. */

    struct delete_prefetch *clean_ahead; /* Owned; NULL before the first reshard. */
};

#endif
