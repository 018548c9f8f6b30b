/* A simulated client's connection to one node. Bytes reach the node as an event. */
#ifndef Q_SIM_WORKLOAD_CONNECTION_H
#define Q_SIM_WORKLOAD_CONNECTION_H

#include "base/prng.h"
#include "front/session/session.h"
#include "sim/world/events.h"

struct world;

/* With all fields but `world` zeroed, the connection is closed. Setting `host` opens it. */
struct sim_connection {
    struct world *world;
    struct session *session;         /* Owned; NULL until the first bytes have arrived. */
    struct front_listener *listener; /* Borrowed, for the next session; NULL = the default one. */
    struct buf request;              /* Owned: bytes on their way to the host. */
    uint64_t epoch;                  /* Counts closes, so that late events are ignored. */
    uint32_t host;                   /* NODE_NONE = closed. */
    enum session_kind kind;          /* For the next session. */
    bool has_output;
};

void connection_deinit(struct sim_connection *connection);
void connection_hang_up(struct sim_connection *connection);
/* Schedules an event of that kind for the host, with `owner` as its `a`. */
void connection_post(const struct sim_connection *connection,
                     enum event_kind kind,
                     uint32_t owner,
                     struct prng *prng);
/* Whether that event is for this connection, and its node still reads. */
bool connection_takes(const struct sim_connection *connection, const struct event *event);
/* Moves `size` bytes of `request` to the session; 0 ends the session's input. The node then needs a
 * turn. */
void connection_feed(struct sim_connection *connection, size_t size);
/* Handles the event of connection_post: gives `request` to the node. An empty `request` means that
 * the client stops sending. */
void connection_deliver(struct sim_connection *connection, const struct event *event);

#endif
