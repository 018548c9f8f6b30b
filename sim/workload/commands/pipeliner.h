/* A simulated client that streams pipelines through one RESP session, for the checker `order`.
 *
 * It sends runs of numbered writes with reads between them, and sends more while replies are
 * outstanding, so that new requests meet parked and forwarded ones. It stays on its connection
 * after an error and waits longer than the node's timeout, so that writes follow writes in doubt.
 *
 * A connection uses either the default keyspace, with keys of the hash tag {p<number>}, or the
 * rovers' leaderless keyspace, with one key of its own.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_PIPELINER_H
#define Q_SIM_WORKLOAD_COMMANDS_PIPELINER_H

#include "base/prng.h"
#include "front/session/session.h"
#include "sim/check/models/order.h"
#include "sim/run/options.h"
#include "sim/world/events.h"

struct world;

enum pipelined_kind { PIPELINED_SELECT, PIPELINED_WRITE, PIPELINED_READ };

/* A command that awaits its reply. */
struct pipelined {
    enum pipelined_kind kind;
    uint32_t write;         /* Its number, ... */
    struct order_read read; /* ... or what it reads. */
    bool is_closing;
};

struct pipeliner {
    struct world *world;
    uint32_t number;
    struct prng prng; /* Its own: other clients draw what they would without it. */
    struct order order;
    uint32_t writes_left;
    uint32_t closed; /* Raft keys whose closing read is done. */
    uint64_t wake_number;
    /* The connection. */
    uint32_t host;           /* 0 = none. */
    struct session *session; /* NULL until the first bytes arrived. */
    bool has_output;
    bool is_leaderless;
    uint32_t level;                                /* Of most of its leaderless commands. */
    uint64_t waits_since_us;                       /* For the next reply. */
    struct pipelined pending[PIPELINER_DEPTH_MAX]; /* In the order sent. */
    uint32_t pending_count;
    struct buf request; /* Owned: bytes on their way to the host. */
    struct buf joined;  /* Owned. */
};

void pipeliners_init(struct world *world);
void pipeliners_deinit(struct world *world);
/* At the start of a phase. */
void pipeliners_wake(struct world *world);
bool pipeliners_are_idle(const struct world *world);
/* Each has read its Raft keys once more. */
bool pipeliners_are_closed(const struct world *world);
/* After a turn of that node: takes the replies. */
void pipeliners_collect(struct world *world, uint32_t host);
/* The process on that node is gone. */
void pipeliners_disconnect(struct world *world, uint32_t host);

/* EVENT_PIPELINER, EVENT_PIPELINER_REQUEST. */
void pipeliner_wake(struct pipeliner *pipeliner, const struct event *event);
void pipeliner_request(struct pipeliner *pipeliner, const struct event *event);

/* pipeliner_commands.c: each of these appends to `request` and `pending`, which has room. */
void pipeliner_send_select(struct pipeliner *pipeliner);
/* As many commands of a drawn run as there is room and budget for. */
void pipeliner_send_run(struct pipeliner *pipeliner);
void pipeliner_send_closing_read(struct pipeliner *pipeliner);
struct resp_reply;
/* Tells the checker. False: the connection is of no further use. */
bool pipeliner_take_reply(struct pipeliner *pipeliner,
                          const struct pipelined *command,
                          const struct resp_reply *reply);

#endif
