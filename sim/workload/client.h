/* A simulated client: a pipeline of operations over one connection at a time to one node. */
#ifndef Q_SIM_WORKLOAD_CLIENT_H
#define Q_SIM_WORKLOAD_CLIENT_H

#include "front/session/session.h"
#include "sim/run/options.h"
#include "sim/workload/no_ops.h"
#include "sim/workload/workload.h"
#include "sim/world/events.h"

#define UNANSWERED_MAX 10 /* Attempts with one request id before the client gives up. */
/* In place of a slot's number: the status of a command that surrounds an operation. */
#define SENT_STATUS UINT8_MAX

struct world;

enum slot_state { SLOT_FREE, SLOT_READY, SLOT_SENT };

struct client_slot {
    enum slot_state state;
    struct operation operation;
    uint64_t asked_at_us;    /* When the operation was first sent. */
    struct buf first_answer; /* The first reply to a request id, to compare with its repeat. */
};

struct client {
    struct world *world;
    uint32_t number;
    node_id host;            /* NODE_NONE = not connected. */
    struct session *session; /* NULL until the first bytes arrived. */
    uint64_t connection;     /* Counts connections. */
    /* By node: after the faults, the client avoids a failing node until then. */
    uint64_t avoids_until_us[SIM_NODES_MAX + 1];
    const char *level; /* The connection's CLIENT LEVEL; NULL = the default. */
    bool has_output;
    uint64_t reads_at_us; /* The client reads no replies before this time. */
    uint64_t wake_number; /* Identifies the only EVENT_CLIENT that is still valid. */
    struct client_slot slots[PIPELINE_MAX];
    /* Slots in the order sent; replies come in this order. */
    uint8_t sent[PIPELINE_MAX * (1 + NO_OPS_COMMANDS_MAX)];
    size_t sent_count;
    struct buf request; /* Bytes on their way to the host. */
    struct buf joined;
};

void client_init(struct client *client, struct world *world, uint32_t number);
void client_deinit(struct client *client);
/* These handle EVENT_CLIENT, EVENT_READ, EVENT_REQUEST and EVENT_CLIENT_TIMEOUT. */
void client_wake(struct client *client, const struct event *event);
void client_read(struct client *client, const struct event *event);
void client_request(struct client *client, const struct event *event);
void client_timeout(struct client *client, const struct event *event);
/* Reads the output that the host has for the client. */
void client_collect(struct client *client);
/* Schedules the client's next step, replacing any earlier schedule. */
void client_wake_after(struct client *client, uint64_t delay_us);
/* Closes the client's connection. Unanswered attempts get an unknown outcome. */
void client_disconnect(struct client *client);
bool client_is_idle(const struct client *client);

#endif
