/* The reply queue: the only writer of a RESP connection's output
 * (docs/decisions/0131).
 *
 * Clients match replies to commands by counting, so one extra or missing frame gives every later
 * command the wrong reply. The queue therefore accepts only:
 *   - a reply, in the place of its command. Each command takes exactly one place, which is checked;
 *   - a push, which the queue frames so that a client cannot take it for a reply;
 *   - a close, which writes nothing.
 */
#ifndef Q_FRONT_RESP_REPLY_QUEUE_H
#define Q_FRONT_RESP_REPLY_QUEUE_H

#include "front/resp/session.h"

/* Unread output past which a connection is dropped instead of getting another push. */
#define PUSH_OUTPUT_MAX ((size_t)32 * 1024 * 1024)

void reply_queue_init(struct resp_session *resp);
/* Call only when no command is in flight. */
void reply_queue_deinit(struct resp_session *resp);
/* Only for session_output: the transport trims what it has sent. */
struct buf *reply_queue_output(struct resp_session *resp);

/* ---- replies that come later ---- */

/* Reserves the current command's place in the reply order, as a slot that is filled later. */
struct slot *slot_open(struct resp_session *resp);
/* Where to print the slot's reply. Call slot_finish next. */
struct buf *slot_reply(struct slot *slot);
/* The slot's reply is complete. It is sent once all earlier replies are. */
void slot_finish(struct slot *slot);
/* Sends the complete replies that client tracking was holding back. */
void reply_queue_flush(struct resp_session *resp);
/* See session_is_output_early. */
bool reply_queue_only_awaits_exec(const struct resp_session *resp);
/* Moves the notes of a transaction (slow_commands.h) into the slot of its EXEC. */
void slot_take_slow_notes(struct slot *slot, struct buf *notes);
void slot_drop_slow_notes(struct slot *slot);
/* The bytes of the slots, with their printed replies and notes. */
size_t reply_queue_slot_memory(const struct resp_session *resp);

/* ---- immediate replies ---- */

struct immediate_reply {
    struct buf *out;   /* Where to print it. */
    size_t start;      /* The size of `out` before it. */
    struct slot *slot; /* NULL if no earlier reply is pending. */
};

/* Takes the current command's place in the reply order. */
struct immediate_reply reply_queue_begin(struct resp_session *resp);
/* With `is_silent` (CLIENT REPLY), what was printed is discarded. */
void reply_queue_end(struct resp_session *resp, struct immediate_reply reply, bool is_silent);

/* ---- pushes ---- */

struct push {
    struct bytes words[4]; /* The kind of push, and further bulk strings. */
    size_t word_count;
    struct bytes last;  /* One more element, already printed; empty = none. */
    struct slot *after; /* The push follows this slot's reply; NULL = it is sent at once. */
};

/* False if the connection is closing. One with too much unread output is dropped by this call. */
bool reply_queue_takes_push(struct resp_session *resp);
/* Returns false if the push was not queued: the connection is closing or too slow, or it uses RESP2
 * and has no subscription. */
bool reply_queue_push(struct resp_session *resp, const struct push *push);
/* Status lines for a connection in MONITOR. */
void reply_queue_push_lines(struct resp_session *resp, struct bytes lines);

/* ---- closing ---- */

/* Starts no further command and accepts no more pushes. The connection closes after its last reply.
 * resp_drop (drop.h) does this with a time limit. */
void reply_queue_close(struct resp_session *resp);
/* Like reply_queue_close, but closes after the replies that are complete, without waiting for the
 * others. */
void reply_queue_abort(struct resp_session *resp);

#endif
