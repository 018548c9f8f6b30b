/* What a blocking command waits for (docs/decisions/0065).
 *
 * The row of a blocking command is its non-blocking form. The node runs that form when the
 * command's *condition* holds. A condition is a request OP_PEEK:
 *
 *   a           enum wait_kind
 *   b           the demand: how many elements the command takes at most; 0 = it takes none
 *   arguments   two for each key: the key, and its detail: an id, a group's name, or nothing
 *
 * As a read, it replies with each key's supply (wait_supply).
 */
#ifndef Q_DB_BLOCKING_H
#define Q_DB_BLOCKING_H

#include "base/os/buf.h"
#include "db/request.h"

struct machine;

enum wait_kind {
    WAIT_LIST = 1,
    WAIT_SORTED_SET = 2,
    WAIT_STREAM = 3, /* An entry after an id. */
    WAIT_GROUP = 4,  /* An entry that a consumer group has not been given. */
    WAIT_LAST_ID = 5 /* No condition: the reply has the last id of each stream. */
};

/* Keys of one blocking command, and the encoded size of its condition. */
#define WAIT_KEYS_MAX           ((size_t)16384)
#define WAIT_CONDITION_SIZE_MAX ((size_t)4 * 1024 * 1024)
/* A larger demand counts as this. */
#define WAIT_DEMAND_MAX (INT64_C(1) << 20)
/* The supply of a key on which the command would fail. */
#define WAIT_FAILS INT64_C(-1)
/* In place of a key's index. */
#define WAIT_ALL_KEYS UINT32_MAX

/* A blocking command with copies of its arguments. */
struct blocking {
    struct request command;
    struct request condition;
    uint64_t timeout_ms; /* 0 = no limit. */
    size_t first_key;    /* Among the command's arguments. */
    size_t key_count;
    size_t memory; /* That it takes. */
    /* Owned. */
    struct bytes *words; /* The arguments of both. */
    struct buf text;
    struct buf last_ids;
};

/* Whether it is a blocking command in a form that can wait. Its arguments need not be valid. */
bool request_may_wait(const struct request *request);

/* For a valid command that may wait. False if it is past the limits above; deinit in either case.
 */
bool blocking_init(struct blocking *blocking, const struct request *command);
void blocking_deinit(struct blocking *blocking);
/* It is an XREAD with "$": its condition has no meaning before blocking_take_last_ids. */
bool blocking_needs_last_ids(const struct blocking *blocking);
/* Replaces each "$", from the reply to the condition as WAIT_LAST_ID. */
void blocking_take_last_ids(struct blocking *blocking, struct bytes reply);

#define BLOCKING_ATTEMPT_WORDS 6
/* The non-blocking form. A pop takes only from the key of that index, unless it is WAIT_ALL_KEYS.
 * The result may borrow `room`. */
struct request blocking_attempt(const struct blocking *blocking,
                                uint32_t key,
                                struct bytes room[BLOCKING_ATTEMPT_WORDS]);
/* An XREAD of up to WAIT_STREAM_READ_MAX entries after `id`. It borrows `room`. */
#define WAIT_STREAM_READ_MAX "1000"
struct request blocking_stream_read(struct bytes key,
                                    struct bytes id,
                                    struct bytes room[BLOCKING_ATTEMPT_WORDS]);
/* Appends the reply of such an XREAD, cut to the COUNT of the blocked one. False if it is
 * malformed. */
bool blocking_limit_entries(const struct blocking *blocking, struct bytes reply, struct buf *out);
/* `part` is an XREAD reply with one stream. Whether `reply` is an XREAD reply in which that stream
 * begins with the same entries. */
bool blocking_has_entries(struct bytes reply, struct bytes part);
/* The non-blocking form has replied that nothing is there. */
bool blocking_found_nothing(struct bytes reply);
/* A reply to the condition shows a key with a supply. */
bool condition_holds(struct bytes reply);

/* Whether a decoded OP_PEEK is well formed. */
bool condition_fits(const struct request *condition);
/* How many elements the key has for such a waiter, or WAIT_FAILS. Q_OK or the engine's error. */
int wait_supply(struct machine *machine,
                enum wait_kind kind,
                struct bytes key,
                struct bytes detail,
                int64_t *out_supply);

#endif
