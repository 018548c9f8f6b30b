/* The router's state of each peer, shard and local Raft replica. */
#ifndef Q_NODE_ROUTER_REQUEST_SHARD_STATE_H
#define Q_NODE_ROUTER_REQUEST_SHARD_STATE_H

#include "base/ids.h"
#include "base/list.h"
#include "core/hlc/hlc.h"
#include "core/raft/raft.h"

/* Ids remembered per peer, to recognise a repeated FORWARD. */
#define FORWARD_WINDOW 16384
/* Ordered forwards of one stream must arrive in the order of their ids. */
#define FORWARD_STREAMS 64

/* The forwarded requests accepted from one incarnation of a peer. */
struct forwards_taken {
    uint64_t id_max;
    /* One bit for each recent id up to id_max. `seen`: the forward has arrived. `chainable`: it is
     * a write that the next one of its connection may follow. */
    uint64_t seen[FORWARD_WINDOW / 64];
    uint64_t chainable[FORWARD_WINDOW / 64];
    uint64_t stream_id_max[FORWARD_STREAMS];
};

/* The path of forwarded requests to a peer (node/router/forward/forward_check.h). */
struct peer_path {
    uint64_t answered_at_ms; /* Time of the last answer on any path; 0 = none. */
    node_id via;             /* The node that relays the requests; NODE_NONE = they go directly. */
    node_id waits_via;       /* The path of the peer's last PEER_WAIT, which the answers take. */
    node_id waits_relay;     /* The last node that relayed a PEER_WAIT from the peer. */
    /* Until then that relay may carry replies to blocked commands. */
    uint64_t waits_relay_until_ms;
    uint32_t next_relay;     /* Index among the peers of the next relay to try. */
    bool is_wanted;          /* The next forward_check_tick probes the path. */
    bool has_late_forward;   /* The next forward_check_tick asks about a leaderless request. */
    uint64_t asked_at_ms;    /* Time of the first unanswered probe; 0 = there is none. */
    uint64_t works_until_ms; /* The path counts as working until then. */
};

struct router_peer {
    uint64_t reply_piece_at_ms; /* When a piece of a large reply last arrived; 0 = never. */
    struct forwards_taken forwards;
    /* Unordered forwards to group 0, which may overtake more than a window of the other
     * forwards. */
    struct forwards_taken map_forwards;
    struct peer_path path;
    /* Identify its last report of hits and misses (key_stats/hit_counts.h). */
    uint64_t hits_incarnation;
    uint64_t hits_sent_ms;
};

/* The router's state of a shard, with or without a local replica. */
struct router_shard {
    struct list parked;    /* Requests that wait for a leader. */
    struct list forwarded; /* Requests sent to another node. */
    raft_term leader_term; /* The newest term in which a leader has said that it leads. */
    /* Timestamp of the newest entry that a leader has reported committed. */
    hlc_time committed_time;
    uint64_t committed_at_ms;       /* When a leader last said so. */
    uint64_t committed_map_version; /* The version of this node's map at that time. */
    bool offers_copy;               /* See forward/own_copy.h. */
    uint64_t offers_again_ms;       /* The end of the pause after a failed offer. */
};

/* See cross_shard/lock_gate.h. Zeroed = open. */
struct lock_gate {
    raft_index last_admitted; /* No later entry locks a key behind the gate. */
    uint16_t from; /* The gate covers the keys in slots [from, end) that leave the shard. */
    uint16_t end;
};

struct router_replica {
    /* Requests, by their state (request_state.h). */
    struct list proposed; /* Sorted by index; several of one index after a change of leader. */
    struct list completing;
    struct list reading; /* Sorted by ReadIndex context. */
    struct list ready;
    struct list due_reads;

    raft_index migration_index; /* Index of the last entry proposed here that migrates keys. */
    bool has_arriving_keys;     /* An entry with keys from another shard is about to be logged. */
    uint64_t tick_at_ms; /* Earliest next proposal of an entry that only advances shard time. */
    uint64_t read_at_ms; /* Time of the last read that could use a lease. */
    bool missed_lease;   /* Reads that a lease could serve may be in `reading`. */
    /* The leader reported the shard time `confirmed_time` while the keyspace had version
     * `confirmed_for`. A replica that has reached that time has all keys that reshards up to that
     * version moved into this shard (causality.c). */
    uint64_t confirmed_for;
    hlc_time confirmed_time;

    /* The long script that blocks other writes to the log, or NULL. */
    struct long_script *long_script;
    bool has_sent_back; /* Forwarded writes were sent back because of that script. */
    struct lock_gate lock_gate;
    uint64_t long_script_at_ms; /* The next long script does not start before this time. */

    struct delete_prefetch *clean_ahead; /* Owned; NULL before the first reshard. */
};

#endif
