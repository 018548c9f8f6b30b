/* The profile `replicas`: one process that answers for a cluster whose nodes can be made to fail.
 *
 *   quorate serve --profile replicas [PORT [NODES]]
 *
 * DESIGN
 *
 * The older system was one program that played N nodes. Here the program that listens on PORT has N
 * real ones: processes of `quorate serve`, which it supervises as `quorate dev` does and asks as
 * any client would, for keys by RESP and for administration by HTTP, on loopback. So "fail" is
 * SIGKILL, "recover" is a start from the same directory, and whatever holds for a cluster holds
 * here. A node inside this process was rejected: it could not be killed, and would have a vote.
 *
 * Each request is carried out by a thread of libuv's pool, one blocking step after the other: the
 * steps depend on each other, so callbacks would say the same in three times the text. The loop
 * only reads requests and writes answers; it never waits.
 *
 * This folder has the decisions, and reaches the machine only through struct replicas_env. So the
 * simulator runs it too, with a fiber in place of each thread.
 *
 * Keys are in one leaderless keyspace on a consistent-hash ring. The strategy is its number of
 * replicas: all nodes (`full`) or fewer (`consistent`). So a switch moves replicas while keys are
 * read and written, and the cluster map remembers it.
 *
 * Nobody else writes these keys, so this process can say that a key exists already: it lets one
 * writer of a key in at a time.
 */
#ifndef Q_COMPAT_REPLICAS_FRONT_MANAGER_MANAGER_H
#define Q_COMPAT_REPLICAS_FRONT_MANAGER_MANAGER_H

#include "compat/replicas/front/manager/env.h"
#include "compat/replicas/front/replicas.h"

#include <jansson.h>
#include <stdatomic.h>

#define REPLICAS_KEYSPACE        "replicas"
#define REPLICAS_KEYSPACE_NUMBER 1
/* A request that finds no answer by then is told so. */
#define REPLICAS_PATIENCE_MS 10000
/* Of one question to a node; above the nodes' own request-timeout-ms. */
#define REPLICAS_ASK_MS 2000
/* Connections kept for the next request, to each node: as many as there are threads. */
#define REPLICAS_CONNECTIONS_MAX 16

struct replicas_node {
    char peer[32];   /* Its peer address; the owner sets it. */
    bool is_running; /* It has a process that has not been reaped. */
    uint64_t started_at_ms;
    uint64_t restart_at_ms;
    atomic_uint member; /* Its number in the cluster map; 0 = not known yet. */
    bool is_failed;     /* Somebody wants it dead. */
    bool is_empty;      /* It was started without data, and is not a member yet. */
    /* It was started without data, and has not been seen with its keys. */
    atomic_bool is_refilling;
    /* It has not run since the cluster was given up, so any data that it has is that cluster's. */
    bool predates_founding;
    bool is_placeholder; /* It is failed and has no data; its process only says so to the others. */
    size_t killers;      /* Threads that wait for the end of its process. */
    struct replicas_connection *kept[REPLICAS_CONNECTIONS_MAX]; /* Owned. */
    size_t kept_count;
};

/* The owner zeroes it, sets `env`, and calls replicas_find_members. */
struct replicas {
    struct replicas_env env;
    size_t count;
    uint32_t shard_count; /* Of a new keyspace; 0 = the default. */
    atomic_bool is_stopping;
    atomic_bool is_founded; /* A node without data must not found a cluster. */
    /* Has the main thread call replicas_look_after soon. Under the state lock; NULL without a loop.
     */
    void (*wake)(void *context);
    void *wake_context;
    /* The rest is under the state lock. */
    struct replicas_node nodes[NODES_MAX];
    int64_t map_version; /* The newest that was seen, ... */
    bool is_full;        /* ... and its strategy. */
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

/* nodes.c: the processes, by their place in `nodes`, which clients see. */
/* Starts whoever is to run and does not. Called again and again, by the main thread alone: a node
 * dies with the thread that has started it. */
void replicas_look_after(struct replicas *replicas);
/* Closes its connections, and lets requests end early. The owner ends the processes. */
void replicas_stop(struct replicas *replicas);
/* SIGKILL; it stays dead until replicas_revive, which has it started and does not wait. */
void replicas_kill(struct replicas *replicas, size_t place);
void replicas_revive(struct replicas *replicas, size_t place);
/* Whether its process runs and is meant to. */
bool replicas_is_alive(struct replicas *replicas, size_t place);
/* Alive, and not joining. */
bool replicas_is_member(struct replicas *replicas, size_t place);
/* Whether somebody wants it dead: else it comes back by itself. */
bool replicas_is_failed(struct replicas *replicas, size_t place);
bool replicas_is_full(struct replicas *replicas);
/* Keeps the live members among `places`, the longest running first. Returns how many they are. */
size_t replicas_order_live(struct replicas *replicas, uint32_t *places, size_t count);
/* The page /status of a node that serves; NULL when it does not. The caller owns it. */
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
/* It has no data, and none that is only partly deleted. */
bool replicas_is_erased(const struct replicas *replicas, size_t place);
/* Sets `is_refilling` before the node starts. A file keeps it across restarts of this process. */
void replicas_note_starting(struct replicas *replicas, size_t place);
void replicas_note_refilled(struct replicas *replicas, size_t place);
/* It runs, and has no data yet. */
bool replicas_is_joining(struct replicas *replicas, size_t place);
bool replicas_has_joiners(struct replicas *replicas);
/* One attempt for each joining node whose address a member has; blocks. */
void replicas_replace_lost(struct replicas *replicas);

/* view.c: the newest cluster map that a live node has, and who is live in it. */
struct replicas_view {
    json_t *map; /* Owned. NULL: no node has answered. */
    bool has_keyspace;
    bool is_default_everywhere; /* The first keyspace, which is unused, is on all nodes. */
    uint32_t factor;            /* 0 = all nodes. */
    uint32_t live[NODES_MAX];   /* Member numbers of the nodes that run and may hold keys. */
    size_t live_count;
    uint32_t live_places; /* The same, as a bit for each place. */
    bool has_all;
};
/* Asks the nodes, and refreshes their member numbers and the strategy in `replicas`. */
void replicas_view_init(struct replicas_view *view, struct replicas *replicas);
void replicas_view_deinit(struct replicas_view *view);
/* The normal member with that peer address; 0 = none. */
uint32_t replicas_view_member_at(const struct replicas_view *view, const char *peer);
/* A majority of the map's voters is live. */
bool replicas_view_has_quorum(const struct replicas_view *view);
/* Every shard has enough live replicas to be moved. */
bool replicas_view_can_move(const struct replicas_view *view);
/* Every shard that can be moved has its replicas on live nodes, as far as there are enough. */
bool replicas_view_is_placed(const struct replicas_view *view);
/* Alive, and not waiting for its keys after a start without data. May ask the nodes. */
bool replicas_is_restored(struct replicas *replicas, size_t place);
/* An integer member of a JSON object; 0 if there is none. */
int64_t replicas_json_number(const json_t *object, const char *name);
bool replicas_json_has(const json_t *array, int64_t number);
/* Whether an element of `shards` of a map or a status page is of REPLICAS_KEYSPACE. */
bool replicas_is_own_shard(const json_t *shard);
/* Asks one node after the other for a change of the map. The status of the answer that counts; 503
 * when there is none. */
int replicas_change_map(struct replicas *replicas,
                        const char *method,
                        const char *path,
                        const char *body);

/* catch_up.c */
/* Waits until the `required` places (bits) serve or are failed, and every node that serves has what
 * the others had. Looks at least once; false when `until_ms` has passed. */
bool replicas_catch_up(struct replicas *replicas, uint32_t required, uint64_t until_ms);

/* keys.c */
/* NULL is fine. */
void replicas_disconnect(struct replicas *replicas, struct replicas_connection *connection);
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
/* The nodes that hold a key, the first one first. */
void replicas_nodes_for_key(struct replicas *replicas,
                            const struct replicas_request *request,
                            struct replicas_answer *answer);

/* strategy.c */
enum replicas_stage {
    REPLICAS_STARTING,
    REPLICAS_SERVING, /* Some nodes serve the keyspace. */
    REPLICAS_COMPLETE /* All nodes are members, and have their share of the keys. */
};
/* One step of the start, or of a new one after all data was deleted: replaces lost members, and
 * makes the keyspace if there is none. */
enum replicas_stage replicas_open(struct replicas *replicas);
/* Whether the cluster is to be founded anew, or has lost members to replace. */
bool replicas_needs_repair(struct replicas *replicas);
/* One attempt at that; blocks. One thread at a time. */
void replicas_repair(struct replicas *replicas);
/* Whatever is asked for; blocks. Any thread. */
void replicas_carry_out(struct replicas *replicas,
                        const struct replicas_request *request,
                        struct replicas_answer *answer);

#endif
