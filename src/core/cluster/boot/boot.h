/* Bootstrap: nodes with empty disks and the same address list agree on the first cluster map.
 *
 * The list alone cannot identify a cluster: a node that lost its disk would take its old place,
 * having forgotten its votes. So each data directory stores a random nonce, and map 1 is the list
 * with one nonce per address. Collecting the nonces is not enough either: if a disk is replaced
 * meanwhile, two nodes may collect different sets and write different maps.
 *
 * Every 100 ms a node sends the others a HELLO with its list and the nonces that it knows. With
 * `--bootstrap all`, it writes map 1 when it knows all nonces, and every other node has confirmed
 * exactly those nonces after hearing that this node knows them.
 *
 * Rounds establish this order. A round is a per-process number that changes whenever a known nonce
 * changes. Hellos carry the sender's round and the last round heard from each other node.
 *
 * Two different maps V and W are impossible, whatever the network does. Suppose that A writes V in
 * its round r, and C writes W in its round s. Then A agreed to W after s began. A did so before r
 * began, because in r it knows V, and after r it has a map and agrees to nothing. So s began before
 * r. By symmetry r began before s, a contradiction. A node may also adopt map 1 from a peer, if the
 * map lists its address with its own nonce and the hello answers its current round.
 *
 * With `--bootstrap majority` (`by_majority`), a majority is enough: hellos carry votes, and
 * founding.h chooses the map. All nodes must use the same mode, or each kind could found its own
 * cluster. So nodes ignore peers in the other mode.
 *
 * A node that has heard of an existing cluster founds no other (known_cluster.h). It stores that
 * fact, stops agreeing and voting, and tells the other listed nodes in a notice. It can still adopt
 * a map that lists its nonce, or join. No node votes while a listed address accepts connections but
 * has not answered. Otherwise a majority of empty nodes could found a cluster before a surviving
 * member's answer arrives. With config.empty_check, the node forgets the cluster once all its nodes
 * are proven empty.
 *
 * A new node cannot dial members outside its list; they must connect to it. So for `wait_ms` after
 * its first tick, a node without a map sends nothing and agrees to nothing, while the other listed
 * nodes see it connected and wait for it.
 *
 * A stored map overrides the list. Conditions that need an operator (different lists or clusters, a
 * lost disk) only set a message, the `complaint`. Hellos continue, and the message expires when its
 * cause is gone.
 *
 * USE
 *
 * Call boot_init, then boot_tick at boot_next_deadline and boot_receive for each HELLO body, each
 * after boot_set_connected for the listed nodes. After each call, carry out the effects:
 * - send[0..send_count): send boot_write_hello(boot, true, w) to each id;
 * - reply: send boot_write_hello(boot, false, w) to the address reply_to. The sender's id is not
 *   used, because it may refer to a different list;
 * - store_existing: write boot->existing to disk, durably, before anything is sent;
 * - forget_existing: after store_vote, delete the record that store_existing wrote, and stop
 *   joining that cluster;
 * - ask_unlisted: send the empty check's question to the members outside the list;
 * - greet_member: send boot_write_hello(boot, true, w) to the address `member`;
 * - lost_disk: this node may join the sender's cluster as a new member, through reply_to. That
 *   cluster knows this address by another nonce or, with `joins_formed`, not at all;
 * - store_vote: write founding_own(&boot->founding) to disk, durably, before anything is sent;
 * - store_map: write boot->map to the identity file, durably, then call boot_map_stored. From then
 *   on boot_is_done, and the node may start its Raft group;
 * - log: log boot_text (every 5 s while waiting or complaining, and when a complaint begins).
 *
 * Continue with ticks and hellos after that, because other nodes may still need the map.
 *
 * Pure. The caller owns struct boot; no pointers to messages are kept.
 */
#ifndef Q_CORE_CLUSTER_BOOT_BOOT_H
#define Q_CORE_CLUSTER_BOOT_BOOT_H

#include "core/cluster/boot/empty_check.h"
#include "core/cluster/boot/founding.h"
#include "core/cluster/boot/known_cluster.h"
#include "core/cluster/genesis.h"

#define BOOT_HELLO_EVERY_MS      100
#define BOOT_HELLO_EVERY_DONE_MS 1000 /* With a map: to nodes that have not confirmed it. */
#define BOOT_LOG_EVERY_MS        5000
#define BOOT_ERROR_KEEP_MS       5000 /* A complaint is shown this long after its last cause. */
/* How long a listed node that has accepted a connection may take to answer. */
#define BOOT_ANSWER_MS 2000
#define BOOT_HOLD_MS   3000
/* How long a node refrains from founding after a notice about a cluster that it has already found
 * empty. Spans several hellos. */
#define BOOT_HOLD_FOR_CHECK_MS 500
#define BOOT_TEXT_SIZE_MAX     1024
#define BOOT_HELLO_SIZE_MAX                                                                        \
    (32 + 8 * CLUSTER_NODES_MAX + CLUSTER_ADDRESS_SIZE_MAX + CLUSTER_GENESIS_ENCODED_MAX +         \
     FOUNDING_VOTE_ENCODED_MAX)

#define BOOT_CLUSTER_IS_OLD                                                                        \
    "the cluster runs at a version that this release no longer supports: upgrade its members "     \
    "first, or start this node with their release"

enum boot_state {
    BOOT_WAITING, /* No map yet. */
    BOOT_STORING, /* Map formed or adopted; the node is to store it. */
    BOOT_DONE     /* Map stored. */
};

struct boot_config {
    struct cluster_address self;
    struct cluster_list list;   /* Sorted by cluster_list_sort, containing self. */
    uint64_t run;               /* Random, drawn at each start of the process. */
    uint64_t nonce;             /* This node's nonce: random, not 0, stored before boot_init. */
    struct cluster_genesis map; /* As stored on disk; version 0 = none. */
    /* The node takes no map 1 of a lower cluster version, and founds only with nodes of its own
     * release. 0 = the nonces have no tags, and any will do. */
    uint16_t version_min;
    bool by_majority;
    bool never_founds;         /* The node only adopts a map that has its nonce, or joins. */
    uint32_t wait_ms;          /* Time for members of an existing cluster to connect. */
    size_t voter_count;        /* By majority: founding.voter_count. */
    bool joins_formed;         /* The node may join an existing cluster that does not list it. */
    struct founding_vote vote; /* By majority: as stored on disk; all zero = none. */
    struct known_cluster existing;   /* As stored on disk; all zero = none. */
    struct empty_check *empty_check; /* Borrowed; NULL = a known cluster is never forgotten. */
};

struct boot_effects {
    node_id send[CLUSTER_NODES_MAX];
    size_t send_count;
    bool reply;
    struct cluster_address reply_to; /* The sender of the hello just received. */
    bool lost_disk;                  /* Join the sender's cluster as a new member; see USE above. */
    bool greet_member;
    struct cluster_address member; /* A member of an existing cluster, outside the list. */
    bool store_existing;
    bool forget_existing;
    bool ask_unlisted;
    bool store_vote;
    bool store_map;
    bool log;
};

/* A temporary ban on founding, because a running cluster still dials a listed address; see
 * boot_hold(). */
struct boot_hold {
    uint64_t cluster_id;
    struct cluster_address dialled;
    uint64_t until_ms;
    /* Only the dialled node announces the hold, so that two nodes cannot prolong each other's holds
     * forever. */
    uint64_t announced_until_ms;
};

struct boot {
    enum boot_state state;
    struct boot_config config;  /* With a map: config.list is the map's. */
    struct cluster_genesis map; /* Valid unless BOOT_WAITING. */
    node_id self;               /* Position in the list, from 1. */

    uint64_t known[CLUSTER_NODES_MAX];  /* Nonce by id - 1; 0 = not heard yet; own included. */
    uint64_t round;                     /* Changes whenever `known` changes. */
    uint64_t rounds[CLUSTER_NODES_MAX]; /* Last round heard from each node. */
    bool agrees[CLUSTER_NODES_MAX];     /* The node has confirmed `known` in this round. */
    bool answered[CLUSTER_NODES_MAX];   /* With a map: the node has the same map. */
    struct founding founding;           /* Used only with by_majority. */
    struct known_cluster existing;      /* While set, this node founds nothing. */
    bool has_spoken[CLUSTER_NODES_MAX]; /* The node has sent a hello without a map. */
    /* By id - 1: the time until which this node waits for a connected node to answer. */
    uint64_t awaited_until_ms[CLUSTER_NODES_MAX];

    uint64_t listens_until_ms; /* The end of config.wait_ms; UINT64_MAX before the first tick. */
    struct boot_hold hold;
    struct boot_hold check_hold; /* A listed node's empty check has not passed yet. */
    /* With a map: the last non-member that tried to found a cluster with this node. */
    struct cluster_address refused;
    uint64_t refused_until_ms;

    uint64_t hello_at_ms; /* When to send the next hellos. */
    uint64_t log_at_ms;
    uint64_t error_at_ms;               /* When the complaint's cause was last seen. */
    char complaint[BOOT_TEXT_SIZE_MAX]; /* Terminated; empty = none. */
};

/* Returns Q_EINVAL, with an explanation in `error`, if the node's address is not in the list or the
 * stored map belongs to another address. */
int boot_init(struct boot *boot,
              const struct boot_config *config,
              uint64_t now_ms,
              char *error,
              size_t error_size);

/* Whether the listed node `id` accepts a connection from this one now. Cannot fail. */
void boot_set_connected(struct boot *boot, uint64_t now_ms, node_id id, bool connected);

/* Call when a running cluster has sent a message that shows that it exists, but does not make this
 * node join it. That is the case if the message names no data directory, or if the cluster's member
 * at this address is being removed. For BOOT_HOLD_MS this node founds no cluster, and its notices
 * hold back the other listed nodes too. It can still adopt a map. */
void boot_hold(struct boot *boot, uint64_t now_ms, uint64_t cluster_id);

/* Call at boot_next_deadline, or more often. Overwrites *effects. Cannot fail. */
void boot_tick(struct boot *boot, uint64_t now_ms, struct boot_effects *effects);

/* Handles a HELLO body, and overwrites *effects. Returns Q_EPROTO, without a change, if the body is
 * malformed. */
int boot_receive(struct boot *boot,
                 uint64_t now_ms,
                 struct bytes body,
                 struct boot_effects *effects);

/* The map of the store_map effect is durable. Only in BOOT_STORING. */
void boot_map_stored(struct boot *boot);

static inline bool boot_is_done(const struct boot *boot)
{
    return boot->state == BOOT_DONE;
}

/* At most BOOT_HELLO_SIZE_MAX bytes. `asks`: true for `send`, false for `reply`. */
void boot_write_hello(const struct boot *boot, bool asks, struct writer *w);

/* True while this node has no map and knows of an existing cluster. */
static inline bool boot_knows_existing(const struct boot *boot)
{
    return boot->state == BOOT_WAITING && boot->existing.cluster_id != 0;
}

/* True while this node has no map, and knows of an existing cluster or is held by one. Then each
 * hello to a listed node is preceded by a notice. */
bool boot_has_notice(const struct boot *boot, uint64_t now_ms);

/* Only while boot_has_notice; at most CLUSTER_NOTICE_SIZE_MAX bytes. */
void boot_write_notice(const struct boot *boot, struct writer *w);

/* For members that have no struct boot. Returns true, and the sender's address, if `body` is a
 * hello from a node that has no cluster and wants an answer. */
bool boot_hello_seeks_cluster(struct bytes body, struct cluster_address *out_sender);

/* Only while boot_knows_existing: appends why the node waits and what the operator can do. */
void boot_explain_existing(const struct boot *boot, uint64_t now_ms, struct text *text);

/* When boot_tick has something to do. */
uint64_t boot_next_deadline(const struct boot *boot);

/* Writes what the node is waiting for, or its complaint, for logs, /readyz and status. The text is
 * terminated, cut at size - 1, and empty when all is well. Returns its length. */
size_t boot_text(const struct boot *boot, uint64_t now_ms, char *out_text, size_t size);

#endif
