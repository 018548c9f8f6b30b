/* Commands on several keys at once: MGET, MSET, DEL and EXISTS over keys of any shards.
 *
 * The history goes key by key, so it records one operation for each key, all with the same times.
 * A part that the reply leaves open (which of three keys a DEL removed) has an unknown outcome. The
 * checker `sequence` tests that such commands are atomic.
 */
#ifndef Q_SIM_WORKLOAD_MULTI_KEY_H
#define Q_SIM_WORKLOAD_MULTI_KEY_H

#include "base/os/buf.h"
#include "sim/check/history/history.h"
#include "sim/workload/resp_reader.h"

#include <stddef.h>

#define MULTI_KEY_KEYS_MAX   8
#define MULTI_KEY_VALUE_SIZE 24
/* Room for a letter, a digit, and a hash tag such as {ab} that selects the key's shard. */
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
    struct multi_key_part parts[MULTI_KEY_KEYS_MAX]; /* The keys are distinct. */
};

/* Appends the command as an array of bulk strings. An empty `request_id` means none. */
void multi_key_encode(const struct multi_key *many, const char *request_id, struct buf *out);
/* Returns the command's name, for traces and reports. */
const char *multi_key_name(const struct multi_key *many);
/* Appends all keys, separated by spaces. */
void multi_key_keys(const struct multi_key *many, struct buf *out);
bool multi_key_writes(const struct multi_key *many);
/* Returns the kind of operation that the history records for each key. */
enum history_kind multi_key_part_kind(const struct multi_key *many);

/* Whether this non-error reply is possible for the command. */
bool multi_key_accepts(const struct multi_key *many, const struct resp_reply *reply);

/* What a reply means for one of the keys. */
struct multi_key_answer {
    enum history_outcome outcome;
    bool absent;
    struct bytes result; /* Borrowed from the reply, or constant. */
};
/* Interprets a reply for one key. The reply must not be an error, and multi_key_accepts must accept
 * it. */
struct multi_key_answer multi_key_answer(const struct multi_key *many,
                                         const struct resp_reply *reply,
                                         size_t part);

#endif
