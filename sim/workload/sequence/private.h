/* What the files of the sequencers share: draw.c draws a pipeline, sequencer.c sends it over RESP,
 * and http.c over HTTP. */
#ifndef Q_SIM_WORKLOAD_SEQUENCE_PRIVATE_H
#define Q_SIM_WORKLOAD_SEQUENCE_PRIVATE_H

#include "sim/check/sequence/sequence.h"
#include "sim/workload/actor.h"
#include "sim/workload/sequence/sequencer.h"

#define SEQUENCER_DEPTH_MAX 40
/* A connection with order per shard uses so many keys, from this one on: a string and a list. */
#define SHARD_ORDER_KEYS      2
#define SHARD_ORDER_FIRST_KEY (SEQUENCE_STRINGS - 1)
/* Every key begins with it. */
#define SEQUENCER_PREFIX "seq."

/* How a command's steps are sent. */
enum call_form {
    CALL_PLAIN,    /* One step. */
    CALL_BLOCKING, /* BLPOP or BLMOVE. */
    CALL_SEVERAL,  /* MGET, MSET or FLUSHALL. */
    CALL_MULTI,    /* Over HTTP, an atomic batch. */
    CALL_SCRIPT,
    CALL_SNAPSHOT /* Only over HTTP: STEP_KEYS, and a read of each string. */
};

struct sequence_call {
    struct sequence_command command;
    enum call_form form;
    uint32_t number;     /* In the history. */
    uint32_t reply_at;   /* The reply of the batch that has its result. */
    char request_id[40]; /* Empty = none. */
    bool is_operation;   /* It is part of an HTTP batch of operations, not of commands. */
};

struct sequencer {
    struct sequencers *shared;
    struct actor *actor;
    uint64_t epoch;      /* That of the actor's connection, to notice a new one. */
    uint32_t connection; /* Its number in the history. */
    uint32_t selected;   /* The connection's database: 0 or 1. */
    bool is_http;
    /* It has order only for each shard. Shards change, so the history has a connection for each of
     * its keys, from `connection` on. */
    bool orders_by_shard;
    /* With that order, a write in doubt precedes the key's later writes, but not its reads. A bit
     * for each key whose last write is in doubt: its reads are not checked. */
    uint32_t doubted_keys;
    struct sequence_call calls[SEQUENCER_DEPTH_MAX]; /* The pipeline. */
    uint32_t call_count;
    uint32_t ended_count;
    struct sequence_call to_repeat; /* Its `number` is 0 if there is none. */
};

struct sequencers {
    struct world *world;
    struct sequence history;
    struct sequencer all[SEQUENCERS_MAX];
    struct front_listener standalone;
    struct front_listener redis_cluster;
    uint32_t uses; /* Bits of enum sequence_use. */
    uint32_t commands_left;
    uint32_t closing_key; /* The first key that the final reads have not covered. */
    uint32_t id_count;
    bool has_new_doubt; /* A write has ended in doubt since the last survey of all keys. */
};

static inline uint32_t call_database(const struct sequence_call *call)
{
    return call->command.steps[0].key / SEQUENCE_NAMES;
}

/* In draw.c. These fill `calls`. */
void sequencer_draw_pipeline(struct sequencer *client);
/* Reads the list `key`, or all strings of its database, or the wide key. Returns the next key. */
uint32_t sequencer_draw_reading(struct sequencer *client, uint32_t key);

/* In words.c. */
/* Appends the name of a key. `member` chooses among those of the wide key. */
void sequencer_append_key(struct buf *out, uint32_t key, uint32_t member);
/* Appends a step as a command, whose words are separated by single spaces. */
void sequencer_append_step(struct buf *out, const struct sequence_step *step, uint32_t width);
/* The same for a whole call. For CALL_MULTI and CALL_SNAPSHOT it is only a description. */
void sequencer_append_call(struct buf *out, const struct sequence_call *call, uint32_t width);
/* Appends the result of STEP_KEYS for these names, which are joined by commas. */
void sequencer_append_key_counts(struct buf *out, struct bytes names);

/* In sequencer.c. Records the reply to the oldest open call. */
void sequencer_end_call(struct sequencer *client, const struct resp_reply *reply);

/* In http.c. */
void sequencer_send_http(struct sequencer *client);
/* Ends the calls of the batch's request number `at`. */
void sequencer_take_http(struct sequencer *client, uint32_t at, const struct resp_reply *response);

#endif
