/* The other nodes of the cluster by id, and the connections that this node wants to have.
 *
 * Peers follow the newest cluster map; before there is one, the static list. An id that is no peer
 * is nobody: what comes from it is not heard, and nothing can be sent to it.
 */
#ifndef Q_NODE_LINKS_PEERS_H
#define Q_NODE_LINKS_PEERS_H

#include "base/ids.h"
#include "base/list.h"
#include "base/os/buf.h"
#include "core/cluster/boot/witness.h"
#include "core/cluster/genesis.h"
#include "node/links/cluster_clock.h"
#include "node/links/peer_message.h"

struct node;

#define FORWARD_WINDOW 16384 /* Ids remembered per peer, to tell repeated FORWARDs. */
#define FORWARD_STREAMS                                                                            \
    64 /* Ordered forwards of one stream must arrive in the order of their ids. */

/* The forwards taken from one incarnation of a peer. */
struct forwards_taken {
    uint64_t id_max;
    /* A bit for each id up to the largest: it has arrived; it is a write that others may follow. */
    uint64_t seen[FORWARD_WINDOW / 64];
    uint64_t chainable[FORWARD_WINDOW / 64];
    uint64_t stream_id_max[FORWARD_STREAMS];
};

/* What replica/liveness.h keeps of a peer. */
struct peer_life {
    uint64_t sent_at_ms;    /* Last message to it that counts as a sign of life there. */
    uint64_t refused_at_ms; /* When a connection to it was last refused; 0 = never. */
    struct list watched;    /* Watches of quiet replicas that rest on it. */
    struct list link;       /* In groups->lives when `watched` is not empty. */
};

/* What membership/about.h keeps of a peer. */
struct about_peer {
    struct buf list;    /* Owned: what it said, encoded; empty = nothing. */
    uint64_t hash;      /* Of that; 0 = nothing. */
    uint64_t confirmed; /* Hash of the list it has of us. */
    uint64_t again_at_ms;
};

/* The path of forwarded requests to a peer (node/router/forward_check.h). */
struct peer_path {
    node_id via;             /* The node that relays them; NODE_NONE = they go directly. */
    node_id waits_via;       /* The path of the peer's last PEER_WAIT, which the answers take. */
    uint32_t next_relay;     /* Place among the peers of the next node to be tried. */
    bool is_wanted;          /* It is probed at the next look. */
    uint64_t asked_at_ms;    /* First probe since the last answer; 0 = none is unanswered. */
    uint64_t works_until_ms; /* The last answer counts until then. */
    uint64_t stopping;       /* The incarnation that has announced its stop; 0 = none. */
};

struct peer {
    node_id id;
    bool connected;
    /* Not heard since its connection broke: it may have restarted, and a FORWARD to the incarnation
     * we know would then be refused without an answer. */
    bool may_have_restarted;
    bool batch_is_mixed; /* See `batch`. */
    /* Of the leaderless shards that it shares with this node: */
    bool shares_shard;
    bool is_greeted;    /* It was told once since it connected what the copies here have. */
    bool is_spare;      /* The last quorum write to such a shard was acknowledged without it. */
    bool has_wall;      /* It has said what its time is, ... */
    bool is_wall_set;   /* ... and that it goes by the nodes' common time already. */
    bool is_stepping;   /* Its time has stepped to cluster time, and the others are to follow. */
    uint8_t disk_level; /* As it has reported (node/raft/disk_space.h), ... */
    struct cluster_address
        address; /* Where it is dialled: `listed`, unless it has said otherwise. */
    struct cluster_address listed; /* In the map or the list. */
    uint64_t redirected_by;        /* The incarnation that has said where it is; 0 = none. */
    uint64_t disk_level_until_ms;  /* ... which counts until then. */
    uint64_t incarnation;          /* Largest seen; 0 = not heard from. */
    uint64_t heard_at_ms;
    uint64_t busy_until_ms; /* See node/raft/busy.h. */
    uint64_t known_at_ms;   /* When it became a peer. */
    uint64_t invite_at_ms;  /* Of a reserved seat: when its address is asked next. */
    uint64_t map_version;   /* The newest that its messages have shown. */
    uint64_t resumes_at_ms; /* Its writes are not taken before (node_options.resume_delay_ms). */
    struct peer_life life;
    struct witness witness;   /* Of its starts; what it promised is with each replica. */
    struct buf batch;         /* Messages of Raft that wait for the others of this turn, ... */
    size_t batch_count;       /* ... so many of them ... */
    group_id batch_group;     /* ... the first of this group, and some of others if it is mixed. */
    struct list batch_link;   /* In node->groups->batches. */
    uint64_t stream_after_ms; /* No snapshot is sent to it before: the last came to nothing. */
    struct buf resume_rows;   /* Questions to it that leave together (node/raft/resume_driver). */
    struct about_peer about;
    struct peer_clock clock;
    /* The newest cluster version that it supports (node/links/upgrade.h); 0 = it has announced
     * none.
     */
    uint16_t version_max;
    uint64_t version_incarnation; /* The process that announced it. */
    uint64_t version_heard_at_ms;
    uint64_t version_tell_at_ms; /* While it is refused: when it may be told the version again. */
    uint64_t refusal_logged_for; /* The process whose refusal has been logged. */
    /* The time of copies there is so much ahead of this node's monotonic clock. */
    int64_t wall_ahead_ms;
    uint64_t wall_heard_at_ms;
    struct buf said;            /* Messages about leaderless shards that leave together. */
    struct list said_link;      /* In node->copies->talking. */
    uint64_t stale_incarnation; /* One that asked and was found to be an old copy. */
    uint64_t asked_at_ms;       /* First FORWARD since it last answered one; 0 = it owes nothing. */
    struct forwards_taken forwards;
    struct peer_path path;
};

/* NULL when there is no such peer; this node is none. Good until the peers change. O(log n). */
struct peer *node_peer(const struct node *node, node_id id);
/* The peer with that address; NODE_NONE when there is none. O(n). */
node_id peers_id_at(const struct node *node, const struct cluster_address *address);
/* False while it leaves what it was asked unanswered: it may be heard and not hear, or hang. Others
 * are better asked, if there are any. */
bool peer_answers(const struct node *node, const struct peer *peer);
/* The peers are those of node->list, whose ids are places + 1; node->self is not one of them. */
void peers_follow_list(struct node *node);
/* The peers are the members of node->view.map, but for this node. Call it after each newer map. */
void peers_follow_map(struct node *node);
/* That process of the peer says where it runs. It is dialled there until the map says something
 * new: changing the map takes a majority, which may have moved as well. */
void peers_redirect(struct node *node,
                    struct peer *peer,
                    const struct cluster_address *address,
                    uint64_t incarnation);
bool peer_is_redirected(const struct peer *peer);
void peers_deinit(struct node *node);
/* The peers by place, sorted by id. */
size_t node_peer_count(const struct node *node);
struct peer *node_peer_at(const struct node *node, size_t place);

/* The state of this subsystem. */
void peering_init(struct node *node);
void peering_deinit(struct node *node);

/* send.c */
/* Begins a message to a peer with its header; NULL = cannot be sent now, or there is no such peer.
 * End with node_send_end. */
struct buf *node_send_begin(struct node *node, node_id to, enum peer_message_type type);
void node_send_end(struct node *node, node_id to);
/* For messages to those who are no peers. */
void node_write_header(const struct node *node,
                       struct buf *out,
                       enum peer_message_type type,
                       uint64_t to_incarnation);
bool peer_message_is_sign_of_life(enum peer_message_type type);

#endif
