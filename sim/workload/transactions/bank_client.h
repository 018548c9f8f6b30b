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

#define TELLERS_MAX      4
#define TELLER_DEEDS_MAX 600 /* So that closing lists stay short. */

struct world;

enum teller_deed {
    DEED_NONE,
    DEED_COUNT,    /* WATCH, GET; then the next number by MULTI .. EXEC. */
    DEED_TRANSFER, /* MULTI .. EXEC on all keys of a line. */
    DEED_AUDIT,    /* Reads a line: by MGET, or in a transaction. */
    DEED_ODD,      /* A transaction that must not take effect. */
    DEED_DELETE,   /* Deletes a key that it watches: the EXEC behind that must fail. */
    DEED_LOAD,     /* SCRIPT LOAD of the transfer. */
    DEED_CLOSE     /* The closing reads of a line. */
};

/* How a transfer or an audit is sent. */
enum teller_form { TELLER_COMMANDS, TELLER_EVAL, TELLER_EVALSHA, TELLER_EVAL_IN_MULTI };

struct teller {
    struct world *world;
    uint32_t number;
    struct prng prng;
    uint32_t deeds_left;
    /* The connection. */
    uint32_t host;           /* 0 = none. */
    uint32_t shuns;          /* After the faults: the node that failed it last; 0 = none. */
    struct session *session; /* NULL until the first bytes arrived. */
    uint64_t connection;     /* Counts connections, and batches of commands. */
    uint64_t wake_number;    /* Of the EVENT_TELLER that counts. */
    bool has_output;
    /* What it does. */
    enum teller_deed deed;
    enum teller_form form;
    struct bank_ticket ticket;
    bool is_loaded;          /* The script was, before the deed began. */
    bool watches_absent;     /* The key that it deletes is created after WATCH. */
    bool is_local;           /* An audit by LEVEL local ... */
    bool in_transaction;     /* ... or inside MULTI. */
    bool has_watched_absent; /* A counter that did not exist yet, in any attempt. */
    uint8_t oddity;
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

void teller_init(struct teller *teller, struct world *world, uint32_t number);
void teller_deinit(struct teller *teller);
/* EVENT_TELLER, EVENT_TELLER_REQUEST, EVENT_TELLER_TIMEOUT. */
void teller_wake(struct teller *teller, const struct event *event);
void teller_request(struct teller *teller, const struct event *event);
void teller_timeout(struct teller *teller, const struct event *event);
/* The host has output for it. */
void teller_collect(struct teller *teller);
/* Its connection is gone. */
void teller_disconnect(struct teller *teller);
void teller_wake_after(struct teller *teller, uint64_t delay_us);
/* It waits for nothing and will not try anything again by itself. */
bool teller_is_idle(const struct teller *teller);

/* bank_operations.c: what is said and what the answers mean. */
/* Draws the next deed. */
void teller_draw(struct teller *teller);
/* Fills `request` with the next batch of commands. */
void teller_say(struct teller *teller);
/* Reply number `at` of the batch, from 0. */
void teller_hear(struct teller *teller, uint32_t at, const struct resp_reply *reply);
/* The connection went away with the batch. */
void teller_lose(struct teller *teller);
const char *teller_text(const struct teller *teller);

#endif
