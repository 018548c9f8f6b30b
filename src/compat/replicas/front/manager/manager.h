/* The replica manager of the profile `replicas`: one process that serves clients for a cluster
 * whose nodes can be failed and recovered on request.
 *
 *   quorate serve --profile replicas [PORT [NODES]]
 *
 * DESIGN
 *
 * The older system was one program that simulated N nodes. Here the manager on PORT runs N real
 * `quorate serve` processes. It supervises them as `quorate dev` does, and talks to them on
 * loopback as any client would: RESP for keys and HTTP for administration. So "fail" is SIGKILL,
 * "recover" is a restart from the same directory, and a cluster's usual guarantees hold. The
 * manager is not a node itself: such a node could not be killed, and would have a vote.
 *
 * A thread of libuv's pool carries out each request in blocking steps. The steps depend on each
 * other, so callbacks would only triple the code. The loop just reads requests and writes answers,
 * and never waits. The reads of one turn of the loop go to a thread together.
 *
 * This folder reaches the machine only through struct replicas_env. So the simulator runs it too,
 * with a fiber in place of each thread.
 *
 * Keys are in one leaderless keyspace on a consistent-hash ring. The replication strategy is that
 * keyspace's replica count: all nodes (`full`) or fewer (`consistent`). So changing the strategy
 * moves replicas while keys are read and written, and the cluster map stores it.
 *
 * Only the manager writes these keys, and it admits one writer per key at a time. So it can
 * reliably report that a key already exists.
 *
 * A `place` is a node's index in `nodes`, which is also the node number that clients see.
 */
#ifndef Q_COMPAT_REPLICAS_FRONT_MANAGER_MANAGER_H
#define Q_COMPAT_REPLICAS_FRONT_MANAGER_MANAGER_H

#include "compat/replicas/front/manager/env.h"
#include "compat/replicas/front/manager/up_to_date.h"
#include "compat/replicas/front/replicas.h"

#include <jansson.h>
#include <stdatomic.h>

#define REPLICAS_KEYSPACE        "replicas"
#define REPLICAS_KEYSPACE_NUMBER 1
/* Timeout of a client's request. */
#define REPLICAS_PATIENCE_MS 10000
/* Timeout of one request to a node; above the nodes' own request-timeout-ms. */
#define REPLICAS_ASK_MS 2000
/* The first line is the number of nodes, and the rest the sets of up_to_date.h. Its presence says
 * that the cluster has been founded. Releases before 0.8.0 keep only the first line, so no set
 * outlives the writes that they make. */
#define REPLICAS_NODES_FILE "nodes"
/* Idle connections pooled per node: one for each thread. */
#define REPLICAS_CONNECTIONS_MAX 64
#define REPLICAS_BATCH_MAX       64

struct replicas_node {
    char peer[32];   /* Its peer address; the owner sets it. */
    bool is_running; /* It has a process that has not been reaped. */
    uint64_t started_at_ms;
    uint64_t restart_at_ms;
    atomic_uint member; /* Its number in the cluster map; 0 = not known yet. */
    bool is_failed;     /* A client has failed the node; it stays down until recovered. */
    bool is_empty;      /* It was started without data, and is not a member yet. */
    /* The node was started without data, and has not yet been seen to hold its share of the
     * keys. */
    atomic_bool is_refilling;
    /* The node has not run since the manager abandoned the old cluster, so any data that it has is
     * from that cluster. */
    bool predates_founding;
    /* The node is failed and has no data; it runs only to answer probes as an empty node. */
    bool is_placeholder;
    atomic_bool is_silent; /* The last request to it has had no answer. */
    size_t killers;        /* Threads that wait for the end of its process. */
    /* Pool of idle connections; owned. */
    struct replicas_connection *kept[REPLICAS_CONNECTIONS_MAX];
    size_t kept_count;
};

/* The owner zeroes it, sets `env`, and calls replicas_find_members. It ends with up_to_date_deinit.
 */
struct replicas {
    struct replicas_env env;
    size_t count;
    uint32_t shard_count; /* For a new keyspace; 0 = the default. */
    atomic_bool is_stopping;
    atomic_bool is_founded; /* The cluster exists, so an empty node must not found one. */
    /* Makes the main thread call replicas_look_after soon. Called under the state lock; NULL
     * without a loop. */
    void (*wake)(void *context);
    void *wake_context;
    struct replicas_up_to_date up_to_date;
    _Atomic uint64_t repair_at_ms;
    _Atomic uint64_t cluster_id; /* Of the last /status page; the key of the nodes' tokens. */
    /* The rest is under the state lock. */
    struct replicas_node nodes[NODES_MAX];
    int64_t map_version; /* The newest map version seen. */
    bool is_full;        /* In that map, every node holds every key. */
};

static inline uint64_t replicas_now_ms(const struct replicas *replicas)
{
    return replicas->env.monotonic_ms(replicas->env.context);
}

static inline void replicas_sleep(const struct replicas *replicas, uint32_t time_ms)
{
    replicas->env.sleep(replicas->env.context, time_ms);
}

static inline void replicas_lock(const struct replicas *replicas, size_t lock)
{
    replicas->env.lock(replicas->env.context, lock);
}

static inline void replicas_unlock(const struct replicas *replicas, size_t lock)
{
    replicas->env.unlock(replicas->env.context, lock);
}

/* nodes.c: the node processes. */
/* Starts every node that should run and does not. Call it periodically, from the main thread only:
 * a node is killed when the thread that started it ends. */
void replicas_look_after(struct replicas *replicas);
/* Closes the pooled connections, and makes running requests end early. The owner ends the
 * processes. */
void replicas_stop(struct replicas *replicas);
/* replicas_kill sends SIGKILL, and the node stays down until replicas_revive, which schedules a
 * start and does not wait for it. */
void replicas_kill(struct replicas *replicas, size_t place);
void replicas_revive(struct replicas *replicas, size_t place);
/* Whether its process runs and is meant to. */
bool replicas_is_alive(struct replicas *replicas, size_t place);
/* Alive, and not joining. */
bool replicas_is_member(struct replicas *replicas, size_t place);
/* Whether a client has failed the node. Any other node that exits is restarted. */
bool replicas_is_failed(struct replicas *replicas, size_t place);
bool replicas_is_full(struct replicas *replicas);
/* Reduces `places` to the live members, the longest-running first and the silent ones last. Returns
 * their number. */
size_t replicas_order_live(struct replicas *replicas, uint32_t *places, size_t count);
/* The same for all places. */
size_t replicas_order_all(struct replicas *replicas, uint32_t out_places[NODES_MAX]);
/* Returns the node's /status page, or NULL if it does not serve. The caller owns the result. */
json_t *replicas_status(struct replicas *replicas, size_t place);
/* A page of a live member; NULL unless it answers 200 with JSON. The caller owns it. */
json_t *replicas_get(struct replicas *replicas,
                     size_t place,
                     const char *path,
                     uint32_t timeout_ms);

/* members.c */
/* Sets `count` and `is_founded` from the data directory. */
void replicas_find_members(struct replicas *replicas, size_t requested);
void replicas_note_founded(struct replicas *replicas);
/* Whether the node's directory belongs to a cluster. */
bool replicas_has_data(const struct replicas *replicas, size_t place);
/* Returns a bit for each node that has data. */
uint32_t replicas_places_with_data(const struct replicas *replicas);
/* Whether the node has no data, not even a partly deleted directory. */
bool replicas_is_erased(const struct replicas *replicas, size_t place);
/* Sets `is_refilling` before the node starts. A file keeps it across restarts of this process.
 * Returns false if the node must not start, because the loss of its data cannot be recorded. */
bool replicas_note_starting(struct replicas *replicas, size_t place);
void replicas_note_refilled(struct replicas *replicas, size_t place);
/* Whether the node runs and has no data yet. */
bool replicas_is_joining(struct replicas *replicas, size_t place);
bool replicas_has_joiners(struct replicas *replicas);
/* For each joining node at the address of an existing member, tries once to replace that member.
 * Blocks. */
void replicas_replace_lost(struct replicas *replicas);

/* view.c: the newest cluster map that a live node has, and which of its members are live. */
struct replicas_view {
    json_t *map; /* Owned. NULL: no node has answered. */
    bool has_keyspace;
    /* The cluster's first keyspace, which this profile does not use, is on all nodes. */
    bool is_default_everywhere;
    uint32_t factor;          /* 0 = all nodes. */
    uint32_t live[NODES_MAX]; /* Member numbers of the nodes that run and may hold keys. */
    size_t live_count;
    uint32_t live_places; /* The live nodes as a bit set of places. */
    bool has_all;
};
/* Asks the nodes, and refreshes their member numbers and the strategy in `replicas`. */
void replicas_view_init(struct replicas_view *view, struct replicas *replicas);
void replicas_view_deinit(struct replicas_view *view);
/* Returns the number of the normal member with that peer address, or 0. */
uint32_t replicas_view_member_at(const struct replicas_view *view, const char *peer);
/* A majority of the map's voters is live. */
bool replicas_view_has_quorum(const struct replicas_view *view);
/* Every shard has enough live replicas to be moved. */
bool replicas_view_can_move(const struct replicas_view *view);
/* Whether every shard that can be moved has as many of its replicas on live nodes as the number of
 * live nodes allows. */
bool replicas_view_is_placed(const struct replicas_view *view);
/* Alive, and not waiting for its keys after a start without data. May ask the nodes. */
bool replicas_is_restored(struct replicas *replicas, size_t place);
/* An integer member of a JSON object; 0 if there is none. */
int64_t replicas_json_number(const json_t *object, const char *name);
bool replicas_json_has(const json_t *array, int64_t number);
/* Whether an element of `shards` in a map or status page belongs to REPLICAS_KEYSPACE. */
bool replicas_is_own_shard(const json_t *shard);
/* Sends a map change to the live nodes in turn. Returns the first HTTP status below 500, or 503 if
 * there is none. */
int replicas_change_map(struct replicas *replicas,
                        const char *method,
                        const char *path,
                        const char *body);

/* catch_up.c */
/* Waits until each node in the bit set `required` serves or is failed, and every serving node has
 * the writes that the others had. Checks at least once, and admits replicas to the sets of
 * up_to_date.h. Returns false if `until_ms` passes first. */
bool replicas_catch_up(struct replicas *replicas, uint32_t required, uint64_t until_ms);

/* connections.c: `connection` may be NULL. */
void replicas_disconnect(struct replicas *replicas, struct replicas_connection *connection);

/* lookups.c: reads that arrive together share their round trips to the nodes. */
struct replicas_batch {
    size_t count;
    struct replicas_batched_read {
        const struct replicas_request *request; /* Borrowed, like the answer. */
        struct replicas_answer *answer;
        bool is_done; /* False at first. */
    } reads[REPLICAS_BATCH_MAX];
};
/* Answers the reads that need only one replica's value, and blocks. The caller passes the others to
 * replicas_carry_out, each on its own, because they may wait long. Any thread may call it. */
void replicas_read_batch(struct replicas *replicas, struct replicas_batch *batch);

/* keys.c */
/* Creates a key, or for REPLICAS_UPDATE replaces the value of an existing one. */
void replicas_write(struct replicas *replicas,
                    const struct replicas_request *request,
                    struct replicas_answer *answer);
void replicas_read(struct replicas *replicas,
                   const struct replicas_request *request,
                   struct replicas_answer *answer);
void replicas_delete(struct replicas *replicas,
                     const struct replicas_request *request,
                     struct replicas_answer *answer);
/* Lists the nodes that hold a key, in preference order. */
void replicas_nodes_for_key(struct replicas *replicas,
                            const struct replicas_request *request,
                            struct replicas_answer *answer);

/* strategy.c */
enum replicas_stage {
    REPLICAS_STARTING,
    REPLICAS_SERVING, /* Some nodes serve the keyspace. */
    REPLICAS_COMPLETE /* All nodes are members, and have their share of the keys. */
};
/* Takes one step of startup, also after all data was deleted: replaces lost members, and creates
 * the keyspace if it is missing. */
enum replicas_stage replicas_open(struct replicas *replicas);
/* Whether the cluster is to be founded anew, has lost members to replace, or is due to be searched
 * for replicas that have caught up. */
bool replicas_needs_repair(struct replicas *replicas);
/* Makes one attempt at that repair, and blocks. Only one thread may call it at a time. */
void replicas_repair(struct replicas *replicas);
/* Carries out any client request, and blocks. Any thread may call it. */
void replicas_carry_out(struct replicas *replicas,
                        const struct replicas_request *request,
                        struct replicas_answer *answer);

#endif
