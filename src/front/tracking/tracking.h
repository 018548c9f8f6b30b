/* Client-side caching: CLIENT TRACKING (docs/decisions/0097).
 *
 * DESIGN
 *
 * A node tracks only its own clients. It learns of writes, whichever node accepted them, from one
 * change feed (front/watch/feed.h) for each keyspace that its tracking clients use.
 * - A key is registered before its read is submitted, and a read waits until the feed has a
 *   position, so every later write appears in the feed. Only linearizable reads are sure to be
 *   newer than that position; the keys of other reads are invalidated right after the reply.
 * - An invalidation never overtakes the reply that it concerns: a change to a key with a read in
 *   flight is reported after that read's reply.
 * - The reply to a tracking client's write is held until the feed has passed that write, so that
 *   the client reads its own writes, as on Redis.
 * - A tracking client's PING is held until the feed has been read from the leaders, so that the
 *   invalidations of all acknowledged writes precede its reply. So is the reply to a write that
 *   may reach other keyspaces, such as FLUSHALL or MOVE.
 * - When a feed has a gap, fails, or is silent for TRACKING_SILENCE_MS, all caches are flushed.
 */
#ifndef Q_FRONT_TRACKING_TRACKING_H
#define Q_FRONT_TRACKING_TRACKING_H

#include "front/commands.h"

struct front;
struct slot;

/* Longer than an election takes. */
#define TRACKING_SILENCE_MS 3000
/* Tracked keys may use a quarter of client-memory-max, or this much if that is more. Above the
 * limit the oldest keys are invalidated. */
#define TRACKING_MEMORY_LEAST ((size_t)4 * 1024 * 1024)
/* The limit for one connection. Every prefix is compared with every changed key. */
#define TRACKING_PREFIXES_MAX 1024
/* The first byte of a broadcast with invalidations for a client of another node. */
#define TRACKING_REDIRECT_TAG 'I'

/* ---- for the session, in the order of a command's life ---- */

/* Returns true if the command must wait for a feed. The session is woken when it can continue. */
bool tracking_holds_command(const struct call *call);
/* Call when a tracking session starts to serve a command, before its arguments are parsed. */
void tracking_begin_command(const struct call *call);
/* Call just before submitting the command's request. May set slot->tracked; call
 * tracking_answered and the two functions after it only for slots that have it set. */
void tracking_submit(struct slot *slot, const struct call *call);
/* Call when a task (front/resp/task.h) has written keys, in any keyspaces. Sets slot->tracked. */
void tracking_note_task_write(struct slot *slot, bool is_leaderless);
/* Call when the reply has been printed into the slot. */
void tracking_answered(struct slot *slot, bool is_error);
/* Whether the reply must be held back. A held reply counts as in flight. */
bool tracking_holds_reply(const struct slot *slot);
/* Call when the reply has been moved to the output. */
void tracking_delivered(struct slot *slot);

/* Switches tracking off. Does nothing if it is off. */
void tracking_end(struct resp_session *resp);
/* Tells the client to flush its whole cache. Does nothing if tracking is off. */
void tracking_flush_client(struct resp_session *resp);
/* For CLIENT LIST: the tracking flags as letters, and the REDIRECT id (0 = none, -1 = tracking is
 * off). */
const char *tracking_flags(const struct resp_session *resp);
int64_t tracking_redirect_id(const struct resp_session *resp);

/* ---- for the front end ---- */

void tracking_turn(struct front *front, uint64_t now_ms);
/* When tracking_turn must run next; UINT64_MAX = no deadline. */
uint64_t tracking_deadline(const struct front *front);
/* Frees the tracking state. Call when no session is left. */
void tracking_free(struct front *front);
/* Handles a broadcast that begins with TRACKING_REDIRECT_TAG. */
void tracking_receive(struct front *front, struct bytes message, struct buf *answer);

struct tracking_counts {
    size_t clients;
    size_t keys;
    size_t items; /* Pairs of a key and a client. */
    size_t prefixes;
};

struct tracking_counts tracking_counts(const struct front *front);

#endif
