/* The checker `sequence`: the cluster behaves as one Redis server.
 *
 * It records the commands of several connections on a few keys of two databases, and then searches
 * for one sequence of all of them in which:
 * - a model of Redis (model.h) gives every reply that a client got;
 * - each connection's commands stand in the order sent, pipelined or not;
 * - a command that was answered before another was sent stands before it;
 * - a refused command is absent, and one of unknown outcome is in its place or absent;
 * - of the commands that a lost connection has left unanswered, a prefix is present, at any later
 *   time;
 * - a command that is sent twice with one request id runs once.
 *
 * Every write stores a new token, so that a reply names the writes that it has seen.
 */
#ifndef Q_SIM_CHECK_SEQUENCE_SEQUENCE_H
#define Q_SIM_CHECK_SEQUENCE_SEQUENCE_H

#include "base/os/buf.h"
#include "sim/check/violation.h"

/* A key is database * SEQUENCE_NAMES + name. The names are strings, then lists, and then one that
 * stands for `width` strings which are always written together. */
#define SEQUENCE_DATABASES 2
#define SEQUENCE_STRINGS   6
#define SEQUENCE_LISTS     4
#define SEQUENCE_WIDE      (SEQUENCE_STRINGS + SEQUENCE_LISTS)
#define SEQUENCE_NAMES     (SEQUENCE_WIDE + 1)
#define SEQUENCE_KEYS      (SEQUENCE_DATABASES * SEQUENCE_NAMES)

#define SEQUENCE_STEPS_MAX   8
#define SEQUENCE_REPEATS_MAX 24
/* Tokens are numbered from 1, and have one size as text. */
#define SEQUENCE_TOKEN_FORMAT "%05u;"
#define SEQUENCE_TOKEN_SIZE   6
#define SEQUENCE_TOKENS_MAX   99999

enum step_verb {
    STEP_READ,   /* GET, or LRANGE of a whole list. */
    STEP_LENGTH, /* STRLEN or LLEN. */
    STEP_KEYS,   /* For each name of the key's database, how many keys exist. */
    STEP_SIZE,   /* DBSIZE of the key's database. */
    STEP_SET,    /* The verbs from here on write. */
    STEP_SWAP,   /* GETSET. */
    STEP_APPEND, /* APPEND or RPUSH. */
    STEP_TAKE,   /* GETDEL. */
    STEP_POP,    /* LPOP of `key`, or of `other` if that is empty. */
    STEP_SHIFT,  /* LMOVE from the left of `key` to the right of `other`. */
    STEP_DELETE, /* DEL of `key` and `other`. */
    STEP_MOVE,   /* MOVE to `other`. */
    STEP_COPY,   /* COPY to `other`, with REPLACE. */
    STEP_FLUSH   /* FLUSHDB of the key's database. */
};

struct sequence_step {
    enum step_verb verb;
    uint32_t key;
    uint32_t other; /* Equals `key` if the step has only one. */
    uint32_t token; /* What SET, SWAP and APPEND store; else 0. */
    bool is_silent; /* It adds nothing to the reply, as the second key of MSET. */
};

/* A command's steps are atomic. Its reply is their results joined by commas, with "(nil)" for no
 * value. */
struct sequence_command {
    uint32_t connection; /* From sequence_connect. */
    uint32_t repeats;    /* The number of the command whose request id it has; 0 = none. */
    uint32_t step_count;
    struct sequence_step steps[SEQUENCE_STEPS_MAX];
    char label[80]; /* For reports. */
};

enum sequence_outcome {
    SEQUENCE_UNANSWERED,
    SEQUENCE_ANSWERED,
    SEQUENCE_REFUSED,
    SEQUENCE_UNKNOWN
};

/* Private. */
struct sequence_record {
    struct sequence_command command;
    enum sequence_outcome outcome;
    uint32_t sent_stamp; /* Stamps number the calls of sequence_send and sequence_end. */
    uint32_t ended_stamp;
    uint32_t repeated_stamp; /* When its repeat was sent; 0 = it has none. */
    uint32_t id_slot;        /* Shared with its repeat, from 1; 0 = it has none. */
    size_t reply_from;       /* In `replies`. */
    size_t reply_size;
};

/* Zeroed = empty. Commands are numbered from 1. */
struct sequence {
    struct sequence_record *records; /* Owned. */
    size_t count;
    size_t capacity;
    struct buf replies;
    uint32_t width; /* Set by the user. */
    uint32_t connection_count;
    uint32_t token_count;
    uint32_t repeat_count;
    uint32_t stamp;
};

static inline bool sequence_is_list(uint32_t key)
{
    return key % SEQUENCE_NAMES >= SEQUENCE_STRINGS && key % SEQUENCE_NAMES < SEQUENCE_WIDE;
}

bool sequence_command_writes(const struct sequence_command *command);

void sequence_deinit(struct sequence *sequence);
/* Returns the number of a new connection. */
uint32_t sequence_connect(struct sequence *sequence);
/* Returns an unused token. Fewer than SEQUENCE_TOKENS_MAX may have been taken. */
uint32_t sequence_new_token(struct sequence *sequence);
/* Records a command before it leaves, and returns its number. A command may be repeated once, and
 * SEQUENCE_REPEATS_MAX commands in all. */
uint32_t sequence_send(struct sequence *sequence, const struct sequence_command *command);
/* Records a reply, in the order of the connection. `reply` counts only for SEQUENCE_ANSWERED, and
 * is copied. A command whose connection is lost needs no call. */
void sequence_end(struct sequence *sequence,
                  uint32_t number,
                  enum sequence_outcome outcome,
                  struct bytes reply);
/* Reports a violation unless it finds a sequence, and returns how often it has run the model. */
uint64_t sequence_check(const struct sequence *sequence, struct violation *violation);

#endif
