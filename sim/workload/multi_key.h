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

#define MANY_KEYS_MAX   8
#define MANY_VALUE_SIZE 24
/* A letter, a digit, and a hash tag that puts the key into a shard: {ab}. */
#define WORKLOAD_KEY_SIZE 8

enum many_kind { MANY_NONE, MANY_GET, MANY_SET, MANY_DEL, MANY_EXISTS };

struct many_part {
    char key[WORKLOAD_KEY_SIZE];
    char value[MANY_VALUE_SIZE]; /* SET: what is written; empty otherwise. */
    size_t history_number;
};

struct many {
    enum many_kind kind;
    size_t count;
    struct many_part parts[MANY_KEYS_MAX]; /* Of different keys. */
};

/* The command, as an array of bulk strings. `request_id` may be "": none. */
void many_encode(const struct many *many, const char *request_id, struct buf *out);
/* Its name, for traces and reports. */
const char *many_name(const struct many *many);
/* All keys, one space between them. */
void many_keys(const struct many *many, struct buf *out);
bool many_writes(const struct many *many);
/* What each part is in a history. */
enum history_kind many_part_kind(const struct many *many);

/* True when such a reply, which is no error, may come. */
bool many_accepts(const struct many *many, const struct resp_reply *reply);

/* What a reply means for one of the keys. */
struct many_answer {
    enum history_outcome outcome;
    bool absent;
    struct bytes result; /* Borrowed from the reply, or constant. */
};
/* Of a reply that is no error and that many_accepts. */
struct many_answer many_answer(const struct many *many,
                               const struct resp_reply *reply,
                               size_t part);

#endif
