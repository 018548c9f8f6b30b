/* Bootstrap: nodes with empty disks and the same address list agree on one first cluster map.
 *
 * The list alone cannot identify a cluster. A node that lost its disk would take its old place,
 * having forgotten its votes. So each data directory stores a random nonce, and map 1 is the list
 * with one nonce per address. Collecting the nonces is not enough either: if a disk is replaced
 * meanwhile, two nodes may collect different sets and write different maps.
 *
 * Every 100 ms a node sends the others a HELLO with its list and the nonces that it knows. With
 * `--bootstrap all`, it writes map 1 when it knows all nonces, and every other node has confirmed
 * exactly those after hearing that this node knows them.
 *
 * "After" is told by rounds. A round is a number of this process that changes whenever a nonce it
 * knows changes; hellos carry the sender's round and the last round heard from each other node.
 * Why two maps V and W are impossible, whatever the network does: say A writes V in its round r,
 * and C writes W in its round s. C agreed to V after r began, A agreed to W after s began. A did so
 * before r (in r it knows V, after it it has a map and agrees to nothing), so s began before r. By
 * the same argument r began before s. The others may also adopt map 1 from a node that has it, if
 * it lists their address with their own nonce and the hello answers their round.
 *
 * With `--bootstrap majority` (`by_majority`) a majority is enough, and founding.h decides on the
 * map; hellos then carry votes. All nodes must be started with the same choice: one that waits for
 * all and two that do not could else make a cluster each, so neither kind listens to the other.
 *
 * A node that has heard of an existing cluster founds no other (known_cluster.h): it stores
 * that fact, stops agreeing and voting, and tells the other listed nodes. It can still adopt
 * a map that lists its nonce, or join. So that a majority cannot outrun the answer of a surviving
 * member, nobody votes while a listed address accepts connections and has not answered. With
 * config.empty_check, the node forgets the cluster once all its nodes are proven empty.
 *
 * Members outside the list can only dial in. So for `wait_ms` from its first tick a node without a
 * map sends nothing and agrees to nothing, while the others see it connected and wait for it.
 *
 * A disk with a map wins over the list, which then is not looked at. Conditions that need a human
 * (different lists, different clusters, a lost disk) are texts, not states: hellos go on, and the
 * text goes away when its cause does.
 *
 * USE
 *
 *   boot_init; then boot_tick at boot_next_deadline and boot_receive for each HELLO body, each
 * after boot_set_connected for the listed nodes. After each call look at the effects:
 *     - send[0..send_count): to each id send boot_write_hello(boot, true, w);
 *     - reply: send boot_write_hello(boot, false, w) to the address reply_to: the sender's number
 *       may be that of another list;
 *     - store_existing: write boot->existing to disk, durably, before anything is sent;
 *     - forget_existing: after store_vote, delete that record and stop joining that cluster;
 *     - ask_unlisted: send the empty check's question to the members outside the list;
 *     - greet_member: send boot_write_hello(boot, true, w) to the address `member`;
 *     - lost_disk: the sender's cluster has a member at this address, with another nonce: this
 *       node may join that cluster as a new one, through reply_to; with `joins_formed` also when
 *       that cluster has nobody at this address;
 *     - store_vote: write founding_own(&boot->founding) to disk, durably, before anything is sent;
 *     - store_map: write boot->map to disk (identity file), durably, then call boot_map_stored;
 *       from then on boot_is_done and the node may start its Raft group;
 *     - log: log boot_text (every 5 s while waiting or complaining, and when a complaint begins).
 *   Go on with ticks and hellos after that: other nodes may still need the map.
 *
 * Pure. The caller owns struct boot; nothing is kept of the inputs.
 */
#ifndef Q_CORE_CLUSTER_BOOT_BOOT_H
#define Q_CORE_CLUSTER_BOOT_BOOT_H

#include "core/cluster/boot/empty_check.h"
#include "core/cluster/boot/founding.h"
#include "core/cluster/boot/known_cluster.h"
#include "core/cluster/genesis.h"

#define BOOT_HELLO_EVERY_MS      100
#define BOOT_HELLO_EVERY_DONE_MS 1000 /* A node with a map, to those it has not heard from. */
#define BOOT_LOG_EVERY_MS        5000
#define BOOT_ERROR_KEEP_MS       5000 /* A complaint is shown this long after its last cause. */
#define BOOT_HOLD_MS             3000
/* The hold after a notice of a cluster that this node has found empty: several hellos. */
#define BOOT_HOLD_FOR_CHECK_MS 500
#define BOOT_TEXT_SIZE_MAX     1024
#define BOOT_HELLO_SIZE_MAX                                                                        \
    (32 + 8 * CLUSTER_NODES_MAX + CLUSTER_ADDRESS_SIZE_MAX + CLUSTER_GENESIS_ENCODED_MAX +         \
     FOUNDING_VOTE_ENCODED_MAX)

enum boot_state {
    BOOT_WAITING, /* No map yet. */
    BOOT_STORING, /* Map formed or adopted; the node is to store it. */
    BOOT_DONE     /* Map stored. */
};

struct boot_config {
    struct cluster_address self;
    struct cluster_list list;   /* Sorted by cluster_list_sort, containing self. */
    uint64_t run;               /* Random, drawn at each start of the process. */
    uint64_t nonce;             /* Own, random, not 0, stored before boot_init. */
    struct cluster_genesis map; /* As the disk has it; version 0 = none. */
    bool by_majority;
    bool never_founds;             /* It only adopts a map that has its nonce, or joins. */
    uint32_t wait_ms;              /* For members of an existing cluster to connect. */
    size_t voter_count;            /* By majority: founding.voter_count. */
    bool joins_formed;             /* Not listed by a cluster that has formed, it may join that. */
    struct founding_vote vote;     /* By majority: as the disk has it; all zero = none. */
    struct known_cluster existing; /* As the disk has it; all zero = none. */
    struct empty_check *empty_check; /* Borrowed; NULL = a known cluster is never forgotten. */
};

struct boot_effects {
    node_id send[CLUSTER_NODES_MAX];
    size_t send_count;
    bool reply;
    struct cluster_address reply_to; /* Of whoever sent the hello just received. */
    bool lost_disk;                  /* Who is of a cluster that knows this address otherwise. */
    bool greet_member;
    struct cluster_address member; /* Of an existing cluster, and outside the list. */
    bool store_existing;
    bool forget_existing;
    bool ask_unlisted;
    bool store_vote;
    bool store_map;
    bool log;
};

/* A running cluster still dials a listed address; see boot_hold. */
struct boot_hold {
    uint64_t cluster_id;
    struct cluster_address dialled;
    uint64_t until_ms;
    /* Only the dialled node announces the hold, so two nodes cannot keep each other held. */
    uint64_t announced_until_ms;
};

struct boot {
    enum boot_state state;
    struct boot_config config;  /* With a map: config.list is the map's. */
    struct cluster_genesis map; /* Valid unless BOOT_WAITING. */
    node_id self;               /* Place in the list. */
    bool adopted;               /* The map came from a peer. */

    uint64_t known[CLUSTER_NODES_MAX];  /* Nonce by id - 1; 0 = not heard yet; own included. */
    uint64_t round;                     /* Of `known`; see DESIGN. */
    uint64_t rounds[CLUSTER_NODES_MAX]; /* Last heard from each. */
    bool agrees[CLUSTER_NODES_MAX];     /* To `known`, in this round. */
    bool answered[CLUSTER_NODES_MAX];   /* With a map: has the same map. */
    struct founding founding;           /* By majority. */
    struct known_cluster existing;      /* While set, this node founds nothing. */
    bool has_spoken[CLUSTER_NODES_MAX]; /* Said hello without a map, whatever its list or rule. */
    uint64_t awaited_until_ms[CLUSTER_NODES_MAX]; /* It was connected lately: its answer may be
                                                     coming. */

    uint64_t listens_until_ms; /* The end of config.wait_ms; UINT64_MAX before the first tick. */
    struct boot_hold hold;
    struct boot_hold check_hold; /* A listed node's empty check has not passed yet. */
    /* With a map: the last node outside it that wanted to found a cluster with this one. */
    struct cluster_address refused;
    uint64_t refused_until_ms;

    uint64_t hello_at_ms; /* Next hellos. */
    uint64_t log_at_ms;
    uint64_t error_at_ms;               /* Last time its cause was seen. */
    char complaint[BOOT_TEXT_SIZE_MAX]; /* Terminated; empty = none. */
};

/* Q_OK, or Q_EINVAL with a text of what is wrong and what to do: own address not in the list, or
 * the disk belongs to another address. */
int boot_init(struct boot *boot,
              const struct boot_config *config,
              uint64_t now_ms,
              char *error,
              size_t error_size);

/* Whether the listed node `id` accepts a connection from this one now. Cannot fail. */
void boot_set_connected(struct boot *boot, uint64_t now_ms, node_id id, bool connected);

/* That cluster has sent a message that is no reason to join it: the message names no directory, or
 * the member at this address is being removed. For BOOT_HOLD_MS this node founds no cluster, and
 * its notices hold the other listed nodes too. A map can still be adopted. Cannot fail. */
void boot_hold(struct boot *boot, uint64_t now_ms, uint64_t cluster_id);

/* Call at boot_next_deadline, or more often. Overwrites *effects. Cannot fail. */
void boot_tick(struct boot *boot, uint64_t now_ms, struct boot_effects *effects);

/* A HELLO body. Overwrites *effects. Q_OK, or Q_EPROTO when malformed (nothing changed). */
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

/* For members that run no boot: true when `body` is the hello of a node that has no cluster and
 * wants an answer, and `out_sender` is its address. */
bool boot_hello_seeks_cluster(struct bytes body, struct cluster_address *out_sender);

/* Only while boot_knows_existing: appends why the node waits and what the operator can do. */
void boot_explain_existing(const struct boot *boot, uint64_t now_ms, struct text *text);

/* When boot_tick has something to do. */
uint64_t boot_next_deadline(const struct boot *boot);

/* What the node waits for or complains about, terminated, cut at size - 1; empty when all is well.
 * For logs, /readyz and status. Returns its length. */
size_t boot_text(const struct boot *boot, uint64_t now_ms, char *out_text, size_t size);

#endif
