/* Between WATCH, MULTI and EXEC: what a connection watches and has queued.
 *
 * DESIGN
 *
 * Nothing of a transaction is known outside of its connection before EXEC. WATCH asks the leader
 * for the versions of its keys; commands behind MULTI are checked and encoded into a queue; EXEC is
 * one request with both (db/transaction.h), and the state machine compares and applies. All keys
 * are in one hash slot, and so in one shard.
 *
 * A WATCH that was answered by an error watches nothing, and its client may have sent MULTI and
 * EXEC already without waiting for it. So until EXEC, DISCARD, UNWATCH or another WATCH of the same
 * keys such a transaction can only be discarded.
 */
#ifndef Q_FRONT_RESP_TRANSACTION_H
#define Q_FRONT_RESP_TRANSACTION_H

#include "base/os/buf.h"
#include "db/reply.h"
#include "db/transaction.h"

struct call;
struct front;

enum watch_state { WATCH_ASKED, WATCH_KNOWN, WATCH_FAILED };

struct watched_key {
    struct bytes key; /* Owned. */
    enum watch_state state;
    uint64_t asked; /* Number of the WATCH that asked last. */
    uint8_t version[VERSION_SIZE];
};

struct queued {
    size_t size; /* Of the encoded command. */
    reply_adapter_fn adapt;
};

/* A zeroed struct is no transaction. */
struct transaction {
    bool is_open;         /* MULTI came. */
    bool is_aborted;      /* A command, or a WATCH, was refused. */
    bool writes_all_keys; /* FLUSHDB is queued. */
    bool adds_data;       /* For `maxmemory`. */
    bool flushes_all;     /* FLUSHALL is. */
    /* A script was queued before cluster version 4, without the keyspaces that limit its user. */
    bool lacks_keyspace_rights;
    keyspace_id keyspace; /* Of all its keys, once there is one. */
    /* Owned from here. */
    struct buf key; /* One of its keys: it decides where all of them are, ... */
    bool has_key;   /* ... once there is one. */
    bool is_spread; /* Over several hash slots, where something else places keys. */
    struct watched_key *watches;
    size_t watch_count;
    size_t watch_capacity;
    uint32_t *watch_index; /* Open addressing, twice the capacity: a watch's place + 1, or 0. */
    size_t first_open;     /* The watches before it are all WATCH_KNOWN. */
    uint64_t last_asked;   /* Counts on over all transactions of the connection. */
    struct buf commands;   /* Encoded, one behind the other. */
    struct buf deferred;   /* Lines of deferred.h. */
    struct buf slow_notes; /* Written by slow_queued_note. */
    struct queued *queued;
    size_t queued_count;
    size_t queued_capacity;
    size_t args_largest; /* Arguments of the command that has most. */
    size_t bytes;        /* Its part of front->queued_bytes. */
    struct bytes *args;  /* Of EXEC while it is submitted. */
};

/* Forgets everything but `last_asked`. */
void transaction_reset(struct transaction *transaction, struct front *front);
/* Prepares and queues a command. False after printing why not. */
bool transaction_queue(struct transaction *transaction, struct call *call);
/* The reply to WATCH number `asked`, as db/reply.h has it. */
void transaction_watched_reply(struct transaction *transaction, uint64_t asked, struct bytes reply);
/* The error in call->out refuses a command's arguments. Where it is WATCH or EXEC, no transaction
 * may come of it: its client may have sent the rest already. */
void transaction_refuse_arguments(struct call *call);
/* The adapters of the queued commands' replies, for resp_print_exec. The caller owns the result;
 * NULL when none is queued. */
reply_adapter_fn *transaction_adapters(const struct transaction *transaction);

#endif
