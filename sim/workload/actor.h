/* Simulated clients that send a batch of commands, wait for its replies, and repeat.
 *
 * This file chooses nodes, paces the batches and gives up on silent nodes. A role says what is sent
 * and judges the replies. Actors use only nodes that have cluster version 2.
 */
#ifndef Q_SIM_WORKLOAD_ACTOR_H
#define Q_SIM_WORKLOAD_ACTOR_H

#include "sim/workload/connection.h"
#include "sim/workload/resp_reader.h"

#define ACTORS_MAX 40
/* In place of a reply's number: a message that was not asked for. */
#define ACTOR_PUSH UINT32_MAX

struct actor;

struct actor_role {
    const char *name;
    /* After the faults: whether it has more to send. The closing phase waits for that to end.
     * NULL = never. */
    bool (*has_work)(const struct actor *actor);
    /* Fills the next batch by actor_send; it may leave it empty. */
    void (*fill_batch)(struct actor *actor);
    /* Reply number `at` of the batch, from 0. */
    void (*on_reply)(struct actor *actor, uint32_t at, const struct resp_reply *reply);
    /* The connection was lost before the last reply. May be NULL. */
    void (*on_disconnect)(struct actor *actor);
    /* The node is closing the connection. May be NULL. */
    void (*closed)(struct actor *actor);
    bool takes_pushes;
    bool stays;         /* It changes its node only when it must. */
    bool gathers;       /* It mostly connects to the node of the first actor of its role. */
    bool wakes_in_step; /* All actors of the role send their batches at the same moments. */
};

struct actor {
    struct world *world;
    const struct actor_role *role;
    struct sim_connection connection;
    struct prng prng;
    uint64_t gap_mean_us; /* Between batches, while there are faults. */
    uint64_t wake_number;
    uint64_t sent_us;     /* Of the last batch. */
    uint32_t place;       /* Among all actors. */
    uint32_t number;      /* Among those of its role. */
    uint32_t reply_count; /* Of the last batch. */
    uint32_t replies_due;
    bool is_greeted; /* For the role; false on a new connection. */
};

struct actors {
    struct actor all[ACTORS_MAX];
    struct buf joined; /* Owned. */
    uint32_t count;
};

/* Adds one that sends about `batches` while there are faults. They are taken from the operations of
 * the other clients, so that a run costs the same. */
void actors_add(struct world *world,
                const struct actor_role *role,
                uint32_t number,
                uint32_t batches);
void actors_deinit(struct world *world);
bool actors_are_closed(const struct world *world);
/* After a turn of that node: takes the replies. */
void actors_collect(struct world *world, uint32_t host);
/* The process on that node is gone. */
void actors_disconnect(struct world *world, uint32_t host);
/* EVENT_ACTOR. */
void actor_wake(struct actor *actor, const struct event *event);
/* Replaces the time of its next batch. */
void actor_wake_after(struct actor *actor, uint64_t delay_us);

/* Whether the node that it is connected to has cluster version 3. */
bool actor_has_version_3(const struct actor *actor);
/* Adds a command to the batch, as resp_append_words. */
void actor_send(struct actor *actor, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Reports a reply that its command cannot get. */
void actor_report_reply(const struct actor *actor, const struct resp_reply *reply);

#endif
