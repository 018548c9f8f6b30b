/* Describes what a blocking command (BLPOP, XREAD BLOCK ...) waits for (docs/decisions/0065).
 *
 * The command table holds only the non-blocking form of such a command. The node runs that form
 * when the command's *condition* holds. A condition is an OP_PEEK request with these fields:
 *   a           enum wait_kind
 *   b           the demand: how many elements the command takes at most; 0 = it takes none
 *   arguments   two for each key: the key, and its detail: an id, a group's name, or nothing
 *
 * Executed as a read, a condition replies with each key's *supply*: how many elements the key has
 * for this waiter (wait_supply).
 */
#ifndef Q_DB_BLOCKING_H
#define Q_DB_BLOCKING_H

#include "base/os/buf.h"
#include "db/request.h"

struct machine;

enum wait_kind {
    WAIT_LIST = 1,
    WAIT_SORTED_SET = 2,
    WAIT_STREAM = 3,  /* A stream entry after a given id. */
    WAIT_GROUP = 4,   /* An entry not yet delivered to a consumer group. */
    WAIT_LAST_ID = 5, /* No condition: the reply has the last id of each stream. */
    /* As WAIT_GROUP, or a pending entry that is released or idle. The detail is the least idle time
     * in ms, u64, and the group's name. */
    WAIT_CLAIM = 6
};

static inline bool wait_is_for_group(int64_t kind)
{
    return kind == WAIT_GROUP || kind == WAIT_CLAIM;
}

/* The most keys of one blocking command, and the largest encoded size of its condition. */
#define WAIT_KEYS_MAX           ((size_t)16384)
#define WAIT_CONDITION_SIZE_MAX ((size_t)4 * 1024 * 1024)
/* Larger demands are clamped to this value. */
#define WAIT_DEMAND_MAX (INT64_C(1) << 20)
/* The supply of a key on which the command would fail. */
#define WAIT_FAILS INT64_C(-1)
/* Passed instead of a key's index to mean all keys. */
#define WAIT_ALL_KEYS UINT32_MAX

/* A blocking command with copies of its arguments. */
struct blocking {
    struct request command;
    struct request condition;
    uint64_t timeout_ms; /* 0 = no limit. */
    size_t first_key;    /* Index into the command's arguments. */
    size_t key_count;
    size_t memory; /* Bytes that this command occupies. */
    /* Owned storage that the two requests borrow from. */
    struct bytes *words; /* The arguments of `command`, then those of `condition`. */
    struct buf text;
    struct buf last_ids;
    struct buf claim_detail;
};

/* Whether the request is a blocking command in a form that can wait. Its arguments need not be
 * valid. */
bool request_may_wait(const struct request *request);

/* Copies a valid command for which request_may_wait holds, and builds its condition. Returns false
 * if it exceeds the limits above. Call blocking_deinit in either case. */
bool blocking_init(struct blocking *blocking, const struct request *command);
void blocking_deinit(struct blocking *blocking);
/* Whether the command is an XREAD with the id "$". Its condition has no meaning until
 * blocking_take_last_ids has been called. */
bool blocking_needs_last_ids(const struct blocking *blocking);
/* Replaces each "$" by the stream's last id. `reply` is the reply to the condition when sent with
 * the kind WAIT_LAST_ID. */
void blocking_take_last_ids(struct blocking *blocking, struct bytes reply);

#define BLOCKING_ATTEMPT_WORDS 6
/* Returns the non-blocking form of the command. With `takes_first`, a pop takes only from its first
 * key. The result may borrow `room`. */
struct request blocking_attempt(const struct blocking *blocking,
                                bool takes_first,
                                struct bytes room[BLOCKING_ATTEMPT_WORDS]);
/* blocking_stream_read returns an XREAD of up to WAIT_STREAM_READ_MAX entries after `id`. The
 * result borrows `room`. */
#define WAIT_STREAM_READ_MAX "1000"
struct request blocking_stream_read(struct bytes key,
                                    struct bytes id,
                                    struct bytes room[BLOCKING_ATTEMPT_WORDS]);
/* Appends `reply`, the reply to a blocking_stream_read, truncated to the COUNT of the blocked
 * command. Returns false if `reply` is malformed. */
bool blocking_limit_entries(const struct blocking *blocking, struct bytes reply, struct buf *out);
/* `part` is an XREAD reply with one stream. Returns whether `reply` is an XREAD reply in which that
 * stream begins with the entries of `part`. */
bool blocking_has_entries(struct bytes reply, struct bytes part);
/* Whether `reply`, from the non-blocking form, is nil: there was nothing to take. */
bool blocking_found_nothing(struct bytes reply);
/* Whether the reply to a condition shows a key with a positive supply. */
bool condition_holds(struct bytes reply);

/* Whether a decoded OP_PEEK is well formed. */
bool condition_fits(const struct request *condition);

struct supply {
    int64_t count;        /* Elements that the key has for a waiter, or WAIT_FAILS. */
    uint64_t grows_in_ms; /* When time alone will add one; 0 = never. */
};

/* Finds the supply for a waiter of this kind and detail. Returns Q_OK or the engine's error. */
int wait_supply(struct machine *machine,
                enum wait_kind kind,
                struct bytes key,
                struct bytes detail,
                struct supply *out_supply);

#endif
