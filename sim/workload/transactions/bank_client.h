/* A simulated client that runs transactions and reports their outcomes to the bank checker
 * (sim/check/models/bank.h).
 *
 * A "line" is a set of keys with one hash tag, such as {t0}n and {t0}a. A counter line has only the
 * number `n`. The other lines have the balances `a` and `b`, the number of changes `n`, and a list
 * `l` of the changes.
 */
#ifndef Q_SIM_WORKLOAD_TRANSACTIONS_BANK_CLIENT_H
#define Q_SIM_WORKLOAD_TRANSACTIONS_BANK_CLIENT_H

#include "base/prng.h"
#include "front/session/session.h"
#include "sim/check/models/bank.h"
#include "sim/workload/resp_reader.h"
#include "sim/world/events.h"

#define BANK_CLIENTS_MAX    4
#define BANK_OPERATIONS_MAX 600 /* Keeps the lists in the final reads short. */

struct world;

enum bank_op {
    BANK_OP_NONE,
    BANK_OP_COUNT,    /* WATCH and GET a counter, then increment it in MULTI .. EXEC. */
    BANK_OP_TRANSFER, /* MULTI .. EXEC on all keys of a line. */
    BANK_OP_AUDIT,    /* Reads a line with MGET or in a transaction. */
    BANK_OP_ODD,      /* A transaction that must not take effect. */
    BANK_OP_DELETE,   /* Deletes a watched key, so that the following EXEC must fail. */
    BANK_OP_LOAD,     /* SCRIPT LOAD of the transfer script. */
    BANK_OP_CLOSE     /* The final reads of a line. */
};

/* How a transfer or an audit is sent. */
enum bank_client_form {
    BANK_CLIENT_COMMANDS,
    BANK_CLIENT_EVAL,
    BANK_CLIENT_EVALSHA,
    BANK_CLIENT_EVAL_IN_MULTI
};

struct bank_client {
    struct world *world;
    uint32_t number;
    struct prng prng;
    uint32_t ops_left;
    /* The connection. */
    uint32_t host;           /* Node id; 0 = not connected. */
    uint32_t shuns;          /* After the faults: the node to avoid, as it just failed; 0 = none. */
    struct session *session; /* NULL until the first bytes arrived. */
    uint64_t connection;     /* Changes with each connection and each batch. */
    uint64_t wake_number;    /* Identifies the current EVENT_BANK; others are ignored. */
    bool has_output;
    /* The current operation. */
    enum bank_op op;
    enum bank_client_form form;
    struct bank_ticket ticket;
    bool is_loaded;          /* The script was loaded before the operation began. */
    bool watches_absent;     /* BANK_OP_DELETE creates its key after WATCH. */
    bool is_local;           /* The audit uses LEVEL local. */
    bool in_transaction;     /* The audit runs inside MULTI. */
    bool has_watched_absent; /* Some attempt watched a counter that did not exist yet. */
    uint8_t edge_case;
    bool executes;       /* The current batch contains the EXEC. */
    bool watch_failed;   /* WATCH failed, so EXEC must answer EXECABORT. */
    bool leaves;         /* Disconnect after reading the outstanding replies. */
    bool was_unknown;    /* An earlier attempt may have taken effect. */
    bool is_repeat;      /* The operation is done; it is resent only to compare the replies. */
    uint32_t attempts;   /* Attempts made so far. */
    char request_id[64]; /* Empty = none. */
    uint64_t leadership; /* Stamp of all Raft terms and the map version at the operation's start. */
    int64_t amount;
    int64_t seen;         /* The counter value that GET returned after WATCH. */
    uint32_t reply_count; /* Number of replies to the current batch. */
    uint32_t replies_due;
    struct buf request; /* Owned, like the next two. */
    struct buf joined;
    struct buf first_answer;
};

void bank_client_init(struct bank_client *client, struct world *world, uint32_t number);
void bank_client_deinit(struct bank_client *client);
/* Handlers of EVENT_BANK, EVENT_BANK_REQUEST and EVENT_BANK_TIMEOUT. */
void bank_client_wake(struct bank_client *client, const struct event *event);
void bank_client_request(struct bank_client *client, const struct event *event);
void bank_client_timeout(struct bank_client *client, const struct event *event);
/* Reads the replies that the node has produced. */
void bank_client_collect(struct bank_client *client);
/* Closes the client's connection. */
void bank_client_disconnect(struct bank_client *client);
void bank_client_wake_after(struct bank_client *client, uint64_t delay_us);
/* Whether the client has no operation in progress, and so nothing to wait for or to retry. */
bool bank_client_is_idle(const struct bank_client *client);

/* ---- bank_operations.c: commands and replies ---- */
/* Draws the next operation. */
void bank_client_draw(struct bank_client *client);
/* Fills `request` with the next batch of commands. */
void bank_client_send(struct bank_client *client);
/* Handles reply number `at` of the batch, counted from 0. */
void bank_client_on_reply(struct bank_client *client, uint32_t at, const struct resp_reply *reply);
/* Handles the loss of the connection while a batch is outstanding. */
void bank_client_on_disconnect(struct bank_client *client);
const char *bank_client_text(const struct bank_client *client);

#endif
