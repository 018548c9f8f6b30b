/* A simulated client that streams pipelined commands through one RESP session, for the `order`
 * checker.
 *
 * The client sends runs of numbered writes with reads between them. It sends more while replies are
 * outstanding, so that new requests overlap with parked and forwarded ones. It stays on its
 * connection after an error and waits longer than the node's timeout, so that writes follow writes
 * whose outcome is unknown. A connection uses either the default keyspace, with keys of the hash
 * tag {p<number>}, or the causal clients' leaderless keyspace, with one key per connection.
 * With the option `no_ops`, most runs are on the connection's lock. There a command that
 * changes nothing is often followed by one after which it would, as in `DEL k; SET k v`.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_PIPELINER_H
#define Q_SIM_WORKLOAD_COMMANDS_PIPELINER_H

#include "base/prng.h"
#include "front/session/session.h"
#include "sim/check/models/order.h"
#include "sim/run/options.h"
#include "sim/world/events.h"

struct world;

enum pipelined_kind {
    PIPELINED_SELECT,
    PIPELINED_STATUS, /* MULTI, a queued command or CLIENT LEVEL. */
    PIPELINED_WRITE,
    PIPELINED_READ
};

/* A command that awaits its reply. */
struct pipelined {
    enum pipelined_kind kind;
    uint32_t write;         /* The number of a write. */
    struct order_read read; /* Describes a read for the checker. */
    bool is_closing;
};

struct pipeliner {
    struct world *world;
    uint32_t number;
    struct prng prng; /* Separate generator: other clients' draws do not depend on it. */
    struct order order;
    uint32_t writes_left;
    uint32_t closed; /* Number of Raft keys whose final read is done. */
    uint64_t wake_number;
    /* The connection. */
    uint32_t host;           /* Node id; 0 = not connected. */
    struct session *session; /* NULL until the first bytes arrived. */
    bool has_output;
    bool is_leaderless;
    bool expects_lock;  /* The lock has a value if all commands sent so far succeed. */
    bool is_local;      /* It has sent CLIENT LEVEL local, which its lock's commands must ignore. */
    uint32_t lock_step; /* How many steps of the current run on the lock were sent. */
    uint32_t lock_step_count;
    uint32_t level;          /* Consistency level of most leaderless commands. */
    uint64_t waits_since_us; /* Start of the wait for the next reply. */
    struct pipelined pending[PIPELINER_DEPTH_MAX]; /* In the order sent. */
    uint32_t pending_count;
    struct buf request; /* Owned: bytes on their way to the host. */
    struct buf joined;  /* Owned. */
};

void pipeliners_init(struct world *world);
void pipeliners_deinit(struct world *world);
/* Wakes all pipeliners. Called at the start of a phase. */
void pipeliners_wake(struct world *world);
bool pipeliners_are_idle(const struct world *world);
/* Whether every pipeliner has done the final read of its Raft keys. */
bool pipeliners_are_closed(const struct world *world);
/* Reads the replies after an event-loop turn of node `host`. */
void pipeliners_collect(struct world *world, uint32_t host);
/* Drops the connections to node `host`, whose process has ended. */
void pipeliners_disconnect(struct world *world, uint32_t host);

/* Handlers of EVENT_PIPELINER and EVENT_PIPELINER_REQUEST. */
void pipeliner_wake(struct pipeliner *pipeliner, const struct event *event);
void pipeliner_request(struct pipeliner *pipeliner, const struct event *event);

/* In pipeliner_commands.c. Each pipeliner_send_* function appends to `request` and to `pending`,
 * which must have room. */
void pipeliner_send_select(struct pipeliner *pipeliner);
/* Draws a run of commands, and sends as many as the pipeline depth and `writes_left` allow. */
void pipeliner_send_run(struct pipeliner *pipeliner);
/* Whether the next pipeliner_send_run continues a run on the lock. */
bool pipeliner_is_in_lock_run(const struct pipeliner *pipeliner);
void pipeliner_send_closing_read(struct pipeliner *pipeliner);
struct resp_reply;
/* Reports a reply to the checker. Returns false if the connection must be closed. */
bool pipeliner_take_reply(struct pipeliner *pipeliner,
                          const struct pipelined *command,
                          const struct resp_reply *reply);

#endif
