/* Commands on several keys at once: MGET, MSET, DEL and EXISTS over keys of any shards.
 *
 * They are not atomic where keys are in different shards, so a history holds one operation for each
 * key, all of the same time: what the answer says of each key is judged as if it had been asked for
 * alone. A part that the answer leaves open (which of three keys a DEL removed) is unknown.
 */
#ifndef Q_SIM_WORKLOAD_MULTI_KEY_H
#define Q_SIM_WORKLOAD_MULTI_KEY_H

#include "base/os/buf.h"
#include "sim/check/history/history.h"
#include "sim/workload/resp_reader.h"

#include <stddef.h>

#define MULTI_KEY_KEYS_MAX   8
#define MULTI_KEY_VALUE_SIZE 24
/* A letter, a digit, and a hash tag that puts the key into a shard: {ab}. */
#define WORKLOAD_KEY_SIZE 8

enum multi_key_kind {
    MULTI_KEY_NONE,
    MULTI_KEY_GET,
    MULTI_KEY_SET,
    MULTI_KEY_DEL,
    MULTI_KEY_EXISTS
};

struct multi_key_part {
    char key[WORKLOAD_KEY_SIZE];
    char value[MULTI_KEY_VALUE_SIZE]; /* SET: what is written; empty otherwise. */
    size_t history_number;
};

struct multi_key {
    enum multi_key_kind kind;
    size_t count;
    struct multi_key_part parts[MULTI_KEY_KEYS_MAX]; /* Of different keys. */
};

/* The command, as an array of bulk strings. `request_id` may be "": none. */
void multi_key_encode(const struct multi_key *many, const char *request_id, struct buf *out);
/* Its name, for traces and reports. */
const char *multi_key_name(const struct multi_key *many);
/* All keys, one space between them. */
void multi_key_keys(const struct multi_key *many, struct buf *out);
bool multi_key_writes(const struct multi_key *many);
/* What each part is in a history. */
enum history_kind multi_key_part_kind(const struct multi_key *many);

/* True when such a reply, which is no error, may come. */
bool multi_key_accepts(const struct multi_key *many, const struct resp_reply *reply);

/* What a reply means for one of the keys. */
struct multi_key_answer {
    enum history_outcome outcome;
    bool absent;
    struct bytes result; /* Borrowed from the reply, or constant. */
};
/* Of a reply that is no error and that multi_key_accepts. */
struct multi_key_answer multi_key_answer(const struct multi_key *many,
                                         const struct resp_reply *reply,
                                         size_t part);

#endif
