/* A simulated client that runs transactions, and keeps the books that sim/check/models/bank judges.
 *
 * Lines are keys of one hash tag: {t0}n .. A counter line is `n` alone. The others have balances
 * `a` and `b`, a number `n` and a list `l` of changes.
 */
#ifndef Q_SIM_WORKLOAD_TRANSACTIONS_BANK_CLIENT_H
#define Q_SIM_WORKLOAD_TRANSACTIONS_BANK_CLIENT_H

#include "base/prng.h"
#include "front/session/session.h"
#include "sim/check/models/bank.h"
#include "sim/workload/resp_reader.h"
#include "sim/world/events.h"

#define BANK_CLIENTS_MAX    4
#define BANK_OPERATIONS_MAX 600 /* So that closing lists stay short. */

struct world;

enum bank_op {
    BANK_OP_NONE,
    BANK_OP_COUNT,    /* WATCH, GET; then the next number by MULTI .. EXEC. */
    BANK_OP_TRANSFER, /* MULTI .. EXEC on all keys of a line. */
    BANK_OP_AUDIT,    /* Reads a line: by MGET, or in a transaction. */
    BANK_OP_ODD,      /* A transaction that must not take effect. */
    BANK_OP_DELETE,   /* Deletes a key that it watches: the EXEC behind that must fail. */
    BANK_OP_LOAD,     /* SCRIPT LOAD of the transfer. */
    BANK_OP_CLOSE     /* The closing reads of a line. */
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
    uint32_t host;           /* 0 = none. */
    uint32_t shuns;          /* After the faults: the node that failed it last; 0 = none. */
    struct session *session; /* NULL until the first bytes arrived. */
    uint64_t connection;     /* Counts connections, and batches of commands. */
    uint64_t wake_number;    /* Of the EVENT_BANK that counts. */
    bool has_output;
    /* What it does. */
    enum bank_op op;
    enum bank_client_form form;
    struct bank_ticket ticket;
    bool is_loaded;          /* The script was, before the deed began. */
    bool watches_absent;     /* The key that it deletes is created after WATCH. */
    bool is_local;           /* An audit by LEVEL local ... */
    bool in_transaction;     /* ... or inside MULTI. */
    bool has_watched_absent; /* A counter that did not exist yet, in any attempt. */
    uint8_t edge_case;
    bool executes;       /* The batch under way has the EXEC. */
    bool watch_failed;   /* So EXEC may only answer EXECABORT. */
    bool leaves;         /* It goes away when it has read what there is. */
    bool was_unknown;    /* An earlier attempt may have taken effect. */
    bool is_repeat;      /* It is over; this only asks for its answer again. */
    uint32_t attempts;   /* That reached the EXEC. */
    char request_id[64]; /* Empty = none. */
    uint64_t leadership; /* Who led, and by which map, when the deed began: a stamp. */
    int64_t amount;
    int64_t seen;         /* Number that WATCH and GET found. */
    uint32_t reply_count; /* Of the batch under way. */
    uint32_t replies_due;
    struct buf request; /* Owned, as those behind it. */
    struct buf joined;
    struct buf first_answer;
};

void bank_client_init(struct bank_client *client, struct world *world, uint32_t number);
void bank_client_deinit(struct bank_client *client);
/* EVENT_BANK, EVENT_BANK_REQUEST, EVENT_BANK_TIMEOUT. */
void bank_client_wake(struct bank_client *client, const struct event *event);
void bank_client_request(struct bank_client *client, const struct event *event);
void bank_client_timeout(struct bank_client *client, const struct event *event);
/* The host has output for it. */
void bank_client_collect(struct bank_client *client);
/* Its connection is gone. */
void bank_client_disconnect(struct bank_client *client);
void bank_client_wake_after(struct bank_client *client, uint64_t delay_us);
/* It waits for nothing and will not try anything again by itself. */
bool bank_client_is_idle(const struct bank_client *client);

/* bank_operations.c: what is said and what the answers mean. */
/* Draws the next deed. */
void bank_client_draw(struct bank_client *client);
/* Fills `request` with the next batch of commands. */
void bank_client_send(struct bank_client *client);
/* Reply number `at` of the batch, from 0. */
void bank_client_on_reply(struct bank_client *client, uint32_t at, const struct resp_reply *reply);
/* The connection went away with the batch. */
void bank_client_on_disconnect(struct bank_client *client);
const char *bank_client_text(const struct bank_client *client);

#endif
