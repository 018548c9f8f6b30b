/* Actors are simulated clients that send a batch of commands, wait for its replies, and repeat.
 *
 * This module chooses nodes, paces the batches and gives up on silent nodes. An actor's role
 * decides what is sent, and checks the replies. Actors use only nodes that have their map.
 */
#ifndef Q_SIM_WORKLOAD_ACTOR_H
#define Q_SIM_WORKLOAD_ACTOR_H

#include "sim/workload/connection.h"
#include "sim/workload/resp_reader.h"

#define ACTORS_MAX 57
/* Passed in place of a reply's number, for a pushed message. */
#define ACTOR_PUSH UINT32_MAX

struct actor;

struct actor_role {
    const char *name;
    /* Whether the actor has more to send after the faults. The run's closing phase waits until this
     * is false. NULL = never. */
    bool (*has_work)(const struct actor *actor);
    /* Fills the next batch with actor_send. The batch may stay empty. */
    void (*fill_batch)(struct actor *actor);
    /* Handles reply number `at` of the batch, counted from 0. */
    void (*on_reply)(struct actor *actor, uint32_t at, const struct resp_reply *reply);
    /* The connection was lost before the last reply. May be NULL. */
    void (*on_disconnect)(struct actor *actor);
    /* The node is closing the connection. May be NULL. */
    void (*closed)(struct actor *actor);
    bool takes_pushes;
    bool stays;         /* The actor changes its node only when it must. */
    bool gathers;       /* The actor mostly connects to the node of its role's first actor. */
    bool wakes_in_step; /* All actors of the role send their batches at the same moments. */
    bool sends_pieces;  /* A batch often reaches the node in several pieces. */
};

struct actor {
    struct world *world;
    const struct actor_role *role;
    struct sim_connection connection;
    struct prng prng;
    uint64_t gap_mean_us; /* Mean time between batches during the faults. */
    uint64_t wake_number;
    uint64_t sent_us;     /* When the last batch was sent. */
    uint64_t patience_us; /* When it hangs up on the last batch; fill_batch may lower it. */
    uint32_t place;       /* Index among all actors. */
    uint32_t number;      /* Index among the actors of its role. */
    uint32_t reply_count; /* Replies expected to the last batch. */
    uint32_t replies_due;
    bool is_greeted; /* For the role's own use; reset on each new connection. */
};

struct actors {
    struct actor all[ACTORS_MAX];
    struct buf joined; /* Owned. */
    uint32_t count;
};

/* Adds an actor that sends about `batches` batches during the faults. That number is subtracted
 * from the other clients' operations, so that the cost of a run stays the same. */
void actors_add(struct world *world,
                const struct actor_role *role,
                uint32_t number,
                uint32_t batches);
void actors_deinit(struct world *world);
bool actors_are_closed(const struct world *world);
/* Collects the replies after a turn of that node. */
void actors_collect(struct world *world, uint32_t host);
/* Call when the process on that node has ended. */
void actors_disconnect(struct world *world, uint32_t host);
/* Handles EVENT_ACTOR. */
void actor_wake(struct actor *actor, const struct event *event);
/* Handles EVENT_ACTOR_REQUEST. */
void actor_deliver(struct actor *actor, const struct event *event);
/* Reschedules the actor's next batch. */
void actor_wake_after(struct actor *actor, uint64_t delay_us);

/* Adds a command to the batch. Its words are separated by single spaces. */
void actor_send(struct actor *actor, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Adds an encoded request that gets one reply. If the connection's kind is SESSION_HTTP, replies
 * are those of http_read. */
void actor_send_bytes(struct actor *actor, struct bytes request);
/* Reports a reply that is impossible for its command. */
void actor_report_reply(const struct actor *actor, const struct resp_reply *reply);

#endif
