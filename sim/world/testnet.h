/* A few nodes on disks that are given, with nothing to disturb them but what the caller sets up.
 *
 * Each message takes a millisecond, each log job no time. Nodes are named by their place, the last
 * part of their address 10.0.NETWORK.N.
 */
#ifndef Q_SIM_WORLD_TESTNET_H
#define Q_SIM_WORLD_TESTNET_H

#include "base/prng.h"
#include "base/resources/ledger.h"
#include "node/node.h"
#include "sim/world/limits.h"

#define TESTNET_PARKED UINT64_MAX

struct testnet;

struct testnet_place {
    struct testnet *testnet;
    node_id id;
    uint8_t network;                     /* May be changed while no node runs there. */
    char address[NODE_ADDRESS_SIZE_MAX]; /* Of the node that runs there. */
    struct files *files;                 /* Borrowed. */
    struct engine *engine;               /* Borrowed. */
    struct env env;
    struct memory_ledger ledger; /* Zeroed at each start: nothing waits until it is opened. */
    struct node *node;           /* Owned; NULL = none runs there. */
    struct buf out;
    bool has_job;
    uint64_t sync_ms; /* The time that a log job takes; usually 0. */
    uint64_t job_began_ms;
    uint64_t latency_ms;    /* Added to each message that it sends. */
    uint64_t wall_ahead_ms; /* The error of its wall clock. */
    uint64_t links_version;
    uint64_t paused_until_ms; /* It accepts connections, but reads and does nothing. */
    bool is_isolated;    /* Its connections stay open, and all messages to and from it vanish. */
    uint64_t turn_at_ms; /* With ward.is_event_driven: its next turn. */
    /* By place: what it sends there arrives no sooner. TESTNET_PARKED: at testnet_release. */
    uint64_t delayed_until_ms[SIM_NODES_MAX + 1];
    uint64_t dials_at_ms[SIM_NODES_MAX + 1]; /* By place: when it connects there; 0 = it has. */
    uint64_t last_dial_ms;                   /* The latest of those times. */
    bool is_cut[SIM_NODES_MAX + 1];          /* By place; see testnet_cut. */
};

/* For an owner that runs front ends on the nodes. Either all members are set, or none. */
struct testnet_hooks {
    void *context;
    /* Called after each turn of a node. Returns when the owner needs the next one. */
    uint64_t (*after_turn)(void *context, node_id place_id);
    /* Called before a node receives a message. `from` and `to` are places. */
    void (*before_message)(void *context, node_id from, node_id to, struct bytes body);
};

struct testnet {
    struct node_options options; /* Of all; own addresses and seeds are filled in. */
    uint64_t now_ms;
    uint64_t wall_ms; /* At now_ms 0. */
    struct testnet_place places[SIM_NODES_MAX + 1];
    struct list mail;
    uint32_t loss_percent; /* Of all messages. */
    uint32_t redial_ms;    /* Running nodes take up to so long to connect to one that starts. */
    struct prng prng;      /* For both. */
    /* As in the server, a node has a turn only after an event or at its deadline, and is told of
     * refused connections. The caller uses testnet_touch after calling into a node. */
    bool is_event_driven;
    bool has_silent_cuts; /* A connection is refused only where no node runs. */
    uint16_t peer_port;
    struct testnet_hooks hooks;
};

/* NULL when none runs there. */
static inline struct node *testnet_node(const struct testnet *testnet, node_id place_id)
{
    return testnet->places[place_id].node;
}

/* The node there gets a turn in the next step. */
static inline void testnet_touch(struct testnet *testnet, node_id place_id)
{
    testnet->places[place_id].turn_at_ms = 0;
}

/* Timeouts and sizes for a ward; the caller adds what its scenario is about. */
struct node_options testnet_default_options(void);
void testnet_init(struct testnet *testnet,
                  const struct node_options *options,
                  uint64_t begins_at_ms);
void testnet_deinit(struct testnet *testnet);
/* Q_OK or what node_start says. The disk and engine are lent until testnet_deinit. */
int testnet_start(struct testnet *testnet,
                  node_id place_id,
                  struct files *files,
                  struct engine *engine,
                  char *error,
                  size_t error_size);
/* The peer address of that place. */
void testnet_address(const struct testnet *testnet,
                     node_id place_id,
                     char out[NODE_ADDRESS_SIZE_MAX]);
/* Lists the current addresses of places 1 to `options.address_count` for the nodes that start. */
void testnet_list_addresses(struct testnet *testnet);
/* Kills the node there, if there is one. */
void testnet_stop(struct testnet *testnet, node_id place_id);
/* What is parked for that place arrives now, also from nodes that have stopped since. */
void testnet_release(struct testnet *testnet, node_id place_id);
/* Breaks the connections between two places in both directions, or allows them again. */
void testnet_cut(struct testnet *testnet, node_id a, node_id b, bool is_cut);
/* Loses the messages that are under way from one place to another. */
void testnet_drop_mail(struct testnet *testnet, node_id from, node_id to);
/* Lets the node there detect and reset broken links, as it does in the server. */
void testnet_watch_links(struct testnet *testnet, node_id place_id);
/* One millisecond. */
void testnet_step(struct testnet *testnet);

#endif
