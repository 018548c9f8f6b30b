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
 *   client ──> loop (serve_replicas.c) ──> pool: replicas_carry_out ──> nodes
 *                                                 replicas_keys.c       RESP
 *                                                 replicas_strategy.c   HTTP
 *                                                 replicas_nodes.c      fork, kill, wait
 *
 * Keys are in one leaderless keyspace on a consistent-hash ring. The strategy is its number of
 * replicas: all nodes (`full`) or fewer (`consistent`). So a switch moves replicas while keys are
 * read and written, and the cluster map remembers it.
 *
 * Nobody else writes these keys, so this process can say that a key exists already: it lets one
 * writer of a key in at a time.
 */
#ifndef Q_COMPAT_REPLICAS_SERVER_REPLICAS_H
#define Q_COMPAT_REPLICAS_SERVER_REPLICAS_H

#include "cli/resp_connection.h"
#include "compat/replicas/front/replicas.h"
#include "server/dev/dev_child.h"

#include <jansson.h>
#include <pthread.h>
#include <stdatomic.h>

#define REPLICAS_KEYSPACE        "replicas"
#define REPLICAS_KEYSPACE_NUMBER 1
/* A request that finds no answer by then is told so. */
#define REPLICAS_PATIENCE_MS 10000
/* Of one question to a node; above the nodes' own request-timeout-ms. */
#define REPLICAS_ASK_MS 2000
/* Connections kept for the next request, to each node: as many as there are threads. */
#define REPLICAS_CONNECTIONS_MAX 16
#define REPLICAS_KEY_LOCKS       64

struct replicas_node {
    struct dev_child child;
    atomic_uint member; /* Its number in the cluster map; 0 = not known yet. */
    bool is_failed;     /* Somebody wants it dead. */
    struct resp_connection *kept[REPLICAS_CONNECTIONS_MAX]; /* Owned. */
    size_t kept_count;
};

struct replicas {
    char directory[PATH_MAX];
    char program[PATH_MAX];
    char cluster[NODES_MAX * 24];
    struct dev_launch launch;
    size_t count;
    atomic_bool is_stopping;
    pthread_mutex_t lock; /* Of what follows. Held for short steps, never while a node is asked. */
    struct replicas_node nodes[NODES_MAX];
    bool is_full;
    pthread_mutex_t key_locks[REPLICAS_KEY_LOCKS]; /* By hash: one writer of a key at a time. */
};

/* replicas_nodes.c: the processes, by their place in `nodes`, which clients see. */
/* `flags` go to each node. False: `error` says why. */
bool replicas_init(
    struct replicas *replicas, size_t count, uint16_t base_port, char *error, size_t error_size);
/* Starts whoever is to run and does not. Called again and again, by the main thread alone: a node
 * dies with the thread that has started it. */
void replicas_look_after(struct replicas *replicas);
/* Ends all nodes, in order if they can, and lets go of everything. */
void replicas_deinit(struct replicas *replicas);
void replicas_fail(struct replicas *replicas, size_t place);
/* Returns when it serves and has what it missed; false when that takes too long. */
bool replicas_recover(struct replicas *replicas, size_t place);
/* Whether its process runs and is meant to. */
bool replicas_is_alive(struct replicas *replicas, size_t place);
/* Whether somebody wants it dead: else it comes back by itself. */
bool replicas_is_failed(struct replicas *replicas, size_t place);
/* The page /status of a node that serves; NULL when it does not. The caller owns it. */
json_t *replicas_status(struct replicas *replicas, size_t place);
/* HOST:PORT of its native HTTP pages. */
void replicas_http_address(const struct replicas *replicas, size_t place, char out[32]);

/* replicas_keys.c */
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

/* replicas_strategy.c */
/* Makes the keyspace if there is none, and learns from the map what is there. False: not yet. */
bool replicas_open(struct replicas *replicas);
/* A node may come later than the others, or under a new number. */
void replicas_learn_members(struct replicas *replicas);
void replicas_set_strategy(struct replicas *replicas,
                           const struct replicas_request *request,
                           struct replicas_answer *answer);

/* Whatever is asked for; blocks. Any thread. */
void replicas_carry_out(struct replicas *replicas,
                        const struct replicas_request *request,
                        struct replicas_answer *answer);

#endif
