/* A minimal deterministic cluster for scripted scenarios: a few production nodes on storage that
 * the caller provides, with no faults except those the caller sets up.
 *
 * By default each message takes one millisecond, and each log job (one write and sync of the log)
 * takes no time. A node is identified by its "place" N, the last part of its address
 * 10.0.NETWORK.N. The place can differ from the node's id in the cluster.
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
    uint8_t network; /* NETWORK in the address; may change while no node runs here. */
    char address[NODE_ADDRESS_SIZE_MAX]; /* Address of the running node. */
    struct files *files;                 /* Borrowed. */
    struct engine *engine;               /* Borrowed. */
    struct env env;
    struct memory_ledger ledger; /* Zeroed at each start, so it imposes no limit until opened. */
    struct node *node;           /* Owned; NULL = no node runs here. */
    struct buf out;
    bool has_job;
    uint64_t sync_ms; /* The time that a log job takes; usually 0. */
    uint64_t job_began_ms;
    uint64_t latency_ms;    /* Added to the delay of each message that the node sends. */
    uint64_t wall_ahead_ms; /* How far the node's wall clock is ahead. */
    uint64_t links_version;
    uint64_t paused_until_ms; /* Until then the node accepts connections but does nothing. */
    bool is_isolated;    /* Connections stay open, but all messages to and from the node vanish. */
    uint64_t turn_at_ms; /* With testnet.is_event_driven: time of the node's next turn. */
    /* By destination place: messages arrive no sooner than this. TESTNET_PARKED holds them until
     * testnet_release. */
    uint64_t delayed_until_ms[SIM_NODES_MAX + 1];
    uint64_t dials_at_ms[SIM_NODES_MAX + 1]; /* By place: when the node will connect; 0 = done. */
    uint64_t last_dial_ms;                   /* The latest time in dials_at_ms. */
    bool is_cut[SIM_NODES_MAX + 1];          /* By place; see testnet_cut. */
};

/* Callbacks for a caller that runs front ends on the nodes. Either all members are set, or none. */
struct testnet_hooks {
    void *context;
    /* Called after each event-loop turn of a node. Returns the time at which the caller needs the
     * next turn. */
    uint64_t (*after_turn)(void *context, node_id place_id);
    /* Called before a node receives a message. `from` and `to` are places. */
    void (*before_message)(void *context, node_id from, node_id to, struct bytes body);
};

struct testnet {
    struct node_options options; /* For all nodes; each gets its own address and seed. */
    uint64_t now_ms;
    uint64_t wall_ms; /* The wall clock at now_ms 0. */
    struct testnet_place places[SIM_NODES_MAX + 1];
    struct list mail;
    uint32_t loss_percent; /* Chance that a message is lost. */
    uint32_t redial_ms;    /* Longest time that running nodes take to connect to one that starts. */
    struct prng prng;      /* For message loss and redial times. */
    /* If set, as in the server, a node runs a turn only after an event or at its deadline, and is
     * told of refused connections. The caller must then use testnet_touch after calling into a
     * node. */
    bool is_event_driven;
    bool has_silent_cuts; /* Cut links do not refuse connections; only places without a node do. */
    uint16_t peer_port;
    struct testnet_hooks hooks;
};

/* Returns NULL if no node runs at that place. */
static inline struct node *testnet_node(const struct testnet *testnet, node_id place_id)
{
    return testnet->places[place_id].node;
}

/* Gives the node a turn in the next step. */
static inline void testnet_touch(struct testnet *testnet, node_id place_id)
{
    testnet->places[place_id].turn_at_ms = 0;
}

/* Returns default timeouts and sizes, to which the caller adds the settings of its scenario. */
struct node_options testnet_default_options(void);
void testnet_init(struct testnet *testnet,
                  const struct node_options *options,
                  uint64_t begins_at_ms);
void testnet_deinit(struct testnet *testnet);
/* Starts a node at that place, and returns the result of node_start. `files` and `engine` are
 * borrowed until testnet_deinit. */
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
/* Fills `options.addresses` with the current addresses of places 1 to `options.address_count`, for
 * nodes that start later. */
void testnet_list_addresses(struct testnet *testnet);
/* Kills the node at that place, if there is one. */
void testnet_stop(struct testnet *testnet, node_id place_id);
/* Releases the messages for that place that TESTNET_PARKED holds, including those from nodes that
 * have stopped since. */
void testnet_release(struct testnet *testnet, node_id place_id);
/* Breaks the connections between two places in both directions, or allows them again. */
void testnet_cut(struct testnet *testnet, node_id a, node_id b, bool is_cut);
/* Drops the messages that are in flight from one place to another. */
void testnet_drop_mail(struct testnet *testnet, node_id from, node_id to);
/* Lets the node at that place detect and reset broken links, as it does in the server. */
void testnet_watch_links(struct testnet *testnet, node_id place_id);
/* Advances the time by one millisecond: delivers the messages that are due and runs the nodes. */
void testnet_step(struct testnet *testnet);

#endif
