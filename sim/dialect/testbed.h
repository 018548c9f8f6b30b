/* The state of a dialect run: the hosts of a testnet with their front ends, and the tasks that use
 * them.
 *
 * Clients, the operator and faults are tasks: fibers that block in simulated time. A task cannot be
 * cancelled, so each of its waits has a limit, and its loops end when testbed_has_failed. A host is
 * identified by its `place`, its position in the testnet. Sets of hosts are masks of host_bit.
 */
#ifndef Q_SIM_DIALECT_TESTBED_H
#define Q_SIM_DIALECT_TESTBED_H

#include "base/os/fiber.h"
#include "front/session/session.h"
#include "sim/check/models/write_order.h"
#include "sim/dialect/kept_data.h"
#include "sim/dialect/losses.h"
#include "sim/world/testnet_storage.h"

#define TESTBED_HOSTS       7
#define TESTBED_HOST_SETS   (2U << TESTBED_HOSTS)
#define TESTBED_ALL_HOSTS   (TESTBED_HOST_SETS - 2)
#define TESTBED_CLIENT_PORT 8080
#define TESTBED_PEER_PORT   18080
/* The place of the replica manager, which has a front end but no node. */
#define TESTBED_MANAGER 0

struct testbed;

struct testbed_host {
    struct testnet_storage storage;
    struct front front;
    bool is_installed;
    uint32_t listed;    /* The hosts that its command line names. */
    uint32_t contacts;  /* The hosts given with --join. */
    bool is_founder;    /* Its command line is that of a founding node. */
    bool awaits_invite; /* Its command line makes it wait for an invitation. */
    bool must_idle;     /* The host was removed, and must join no cluster until a client adds it. */
    bool was_removed;   /* The host has been in no cluster since its removal. */
    bool is_ending;     /* Its node has failed, or is to restart as a cluster of its own. */
    node_id removed_via; /* The host that was last asked to remove this one. */
    uint64_t impaired_since_ms;
    uint64_t impaired_until_ms; /* The end of its latest fault. */
    uint64_t away_until_ms;     /* The end of its latest fault beyond a single broken link. */
    uint64_t paused_until_ms;   /* The planned end of its latest pause, even after a crash. */
};

struct testbed_task {
    struct list link;
    struct testbed *bed;
    struct fiber fiber;
    void (*run)(struct testbed *bed, void *argument);
    void *argument;
    uint64_t wake_at_ms;
};

/* What has happened in the current round. */
struct testbed_round {
    size_t disturbances; /* Faults and operators that have not ended. */
    uint32_t impaired;   /* Hosts that have had a fault. */
    uint32_t faulty;     /* `impaired` without the larger sides of partitions. */
    uint32_t held_down;  /* Hosts that a fault keeps down now. */
    uint32_t wiped;      /* Hosts that lose their disk. */
    uint32_t added;      /* Hosts that the operator has asked to add. */
    uint32_t removed;    /* Hosts that the operator has asked to remove. */
    node_id absent;      /* The host that is away while all members are replaced. */
    bool is_healed;      /* The faults and the repairs have ended. */
    bool has_commands;
    bool has_unanswered;  /* Some command has had no definite answer. */
    bool has_partition;   /* A partition is in force. */
    bool has_lost_stamps; /* All replicas were wiped while timestamps may have been ahead. */
    uint32_t evictors;    /* Hosts that were sent a command that may evict. */
    /* Indexed by a set of silent hosts: which of them would block a command that may evict. */
    uint32_t blockers[TESTBED_HOST_SETS];
};

struct testbed {
    const struct dialect_driver *driver;
    struct testnet testnet;
    struct prng prng;
    struct violation violation;
    bool is_verbose;
    uint64_t hash;
    uint64_t operations;
    uint64_t faults;
    uint32_t founder_count; /* Hosts 1 to founder_count found the cluster. */
    uint32_t layout;        /* The shards of `sharded` or `replicas`, or K of `partitioned`. */
    uint32_t members;       /* The hosts in the cluster when it last converged. */
    uint64_t first_cluster_id;
    /* Some shards have only one replica. A removal waits for that replica's data, so no disk may be
     * wiped. */
    bool has_sole_replicas;
    bool has_gone_alone; /* A host was forced into a single-node cluster, with a new id. */
    bool has_forked_map; /* The run has made two live maps on purpose (replacement.h). */
    bool had_fast_clock;
    uint32_t undecided; /* Hosts whose addition or removal has had no definite answer. */
    struct testbed_host hosts[TESTBED_HOSTS + 1];
    struct testbed_round round;
    struct write_order order;
    struct losses losses;
    struct kept_data kept;
    struct list tasks;
    struct testbed_task *running;
    struct list sockets;
    struct manager *manager; /* Owned by the driver of `replicas`; NULL in other runs. */
    const struct http_dialect *manager_http;
};

static inline uint32_t host_bit(node_id place)
{
    return UINT32_C(1) << place;
}

static inline uint32_t hosts_count(uint32_t hosts)
{
    return (uint32_t)__builtin_popcount(hosts);
}

static inline uint64_t testbed_now(const struct testbed *bed)
{
    return bed->testnet.now_ms;
}

static inline bool testbed_has_failed(const struct testbed *bed)
{
    return bed->violation.found;
}

/* Returns a testbed without hosts or tasks. The caller owns it. */
struct testbed *testbed_new(const struct dialect_driver *driver, uint64_t seed, bool is_verbose);
void testbed_free(struct testbed *bed);
/* Advances time until all tasks have ended. */
void testbed_run(struct testbed *bed);
void testbed_spawn(struct testbed *bed,
                   void (*run)(struct testbed *bed, void *argument),
                   void *argument);
/* Blocks the running task. */
void testbed_sleep(struct testbed *bed, uint64_t time_ms);
/* Returns a random one of these hosts, or NODE_NONE if there is none. */
node_id testbed_pick(struct testbed *bed, uint32_t hosts);
/* Adds to the hash by which two runs of a seed are compared. */
void testbed_note(struct testbed *bed, struct bytes bytes);
void testbed_trace(const struct testbed *bed, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

#endif
