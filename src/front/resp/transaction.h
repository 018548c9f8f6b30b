/* The state of a connection's transaction, from WATCH and MULTI to EXEC: the watched keys and the
 * queued commands.
 *
 * DESIGN
 *
 * Before EXEC, only the connection knows of the transaction. WATCH asks the leader for the versions
 * of its keys. Commands after MULTI are checked and encoded into a queue. EXEC is one request with
 * both (db/transaction.h), and the state machine compares the versions and applies the commands.
 * Unless the keyspace allows transactions across shards, all keys must be in one shard, normally by
 * sharing a hash slot.
 *
 * A WATCH that failed watches nothing, but its client may have sent MULTI and EXEC already without
 * waiting for the reply. So the transaction can only be discarded, until EXEC, DISCARD, UNWATCH or
 * a successful WATCH of the same keys.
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
    uint64_t asked; /* Sequence number of the last WATCH that asked for its version. */
    uint8_t version[VERSION_SIZE];
};

struct queued {
    size_t size; /* Size of the encoded command. */
    reply_adapter_fn adapt;
};

/* A zeroed struct is no transaction. */
struct transaction {
    bool is_open;         /* MULTI was received. */
    bool is_aborted;      /* A command, or a WATCH, was refused. */
    bool writes_all_keys; /* FLUSHDB is queued. */
    bool adds_data;       /* For `maxmemory`. */
    bool flushes_all;     /* FLUSHALL is queued. */
    keyspace_id keyspace; /* The keyspace of all its keys, once it has a key. */
    /* The buffers and arrays below are owned. */
    struct buf key; /* The first key, which the others are checked against. */
    bool has_key;   /* `key` is set. */
    bool is_spread; /* The keys are in several hash slots. */
    struct watched_key *watches;
    size_t watch_count;
    size_t watch_capacity;
    uint32_t *watch_index; /* Open addressing, twice the capacity: a watch's index + 1, or 0. */
    size_t first_open;     /* All watches before this index are WATCH_KNOWN. */
    uint64_t last_asked;   /* Number of the last WATCH; not reset between transactions. */
    struct buf commands;   /* The encoded commands, concatenated. */
    struct buf deferred;   /* Commands that run after the commit (deferred.h). */
    struct buf slow_notes; /* Written by slow_queued_note. */
    struct queued *queued;
    size_t queued_count;
    size_t queued_capacity;
    size_t args_largest; /* The largest argument count of a queued command. */
    size_t bytes;        /* This transaction's part of front->queued_bytes. */
    struct bytes *args;  /* The arguments of EXEC while it is submitted. */
};

/* Forgets everything but `last_asked`. */
void transaction_reset(struct transaction *transaction, struct front *front);
/* Prepares and queues a command. False after printing why not. */
bool transaction_queue(struct transaction *transaction, struct call *call);
/* Opens the transaction, and queues a command on one key whose request is filled. A version that it
 * requires becomes a watched one. False after printing why not. */
bool transaction_queue_parsed(struct transaction *transaction, struct call *call);
/* Takes the reply to WATCH number `asked`, encoded as in db/reply.h. */
void transaction_watched_reply(struct transaction *transaction, uint64_t asked, struct bytes reply);
/* Call when call->out holds an error about a command's arguments. A refused WATCH aborts the
 * transaction, and a refused EXEC discards it, because the client may have sent the rest
 * already. */
void transaction_refuse_arguments(struct call *call);
/* The adapters of the queued commands' replies, for resp_print_exec. The caller owns the result;
 * NULL when none is queued. */
reply_adapter_fn *transaction_adapters(const struct transaction *transaction);

#endif
