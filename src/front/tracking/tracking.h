/* Client-side caching: CLIENT TRACKING (docs/decisions/0097-tracking-by-change-feeds.md).
 *
 * DESIGN
 *
 * A node tracks its own clients only. It learns of writes, whichever node took them, from one
 * change feed (front/watch/feed.h) for each keyspace that its tracking clients use.
 *
 * - A key is registered before its read is submitted, and a read waits until the feed has a
 *   position. So every later write is in the feed. Only linearizable reads are surely newer than
 *   that position; the keys of other reads are invalidated with the reply.
 * - An invalidation never overtakes the reply that it is about: a change to a key with a read in
 *   flight is reported behind that reply.
 * - The reply to a tracking client's write waits until the feed has passed that write, so that the
 *   client reads its own writes as on Redis.
 * - A tracking client's PING waits for a pass that asks the leaders, so that all invalidations of
 *   acknowledged writes precede its reply.
 * - When a feed has a gap, fails, or is silent for TRACKING_SILENCE_MS, all caches are flushed.
 */
#ifndef Q_FRONT_TRACKING_TRACKING_H
#define Q_FRONT_TRACKING_TRACKING_H

#include "front/commands.h"

struct front;
struct slot;

/* Longer than an election takes. */
#define TRACKING_SILENCE_MS 3000
/* Tracked keys may take a quarter of client-memory-max, or this if it is more. Then the oldest are
 * invalidated. */
#define TRACKING_MEMORY_LEAST ((size_t)4 * 1024 * 1024)
/* Of one connection; each is compared with each changed key. */
#define TRACKING_PREFIXES_MAX 1024
/* The first byte of a broadcast with invalidations for a client of another node. */
#define TRACKING_REDIRECT_TAG 'I'

/* ---- for the session, in the order of a command's life ---- */

/* True: the command must wait for a feed, and its session is woken. */
bool tracking_holds_command(const struct call *call);
/* A command of a session with a tracker is served, before its arguments are parsed. */
void tracking_begin_command(const struct call *call);
/* Its request is about to be submitted. This may set slot->tracked; the rest is for such slots. */
void tracking_submit(struct slot *slot, const struct call *call);
/* Its reply is printed in the slot. */
void tracking_answered(struct slot *slot, bool is_error);
/* True: the reply must not leave yet. It counts as in flight meanwhile. */
bool tracking_holds_reply(const struct slot *slot);
/* The reply has been moved to the output. */
void tracking_delivered(struct slot *slot);

/* Switches tracking off. Fine if it is. */
void tracking_end(struct resp_session *resp);
/* Tells the client to forget everything. Fine without tracking. */
void tracking_flush_client(struct resp_session *resp);
/* For CLIENT LIST: its letters, and the id that it redirects to; 0 = none, -1 = tracking is off. */
const char *tracking_flags(const struct resp_session *resp);
int64_t tracking_redirect_id(const struct resp_session *resp);

/* ---- for the front ---- */

void tracking_turn(struct front *front, uint64_t now_ms);
/* UINT64_MAX = none. */
uint64_t tracking_deadline(const struct front *front);
/* No session is left. */
void tracking_free(struct front *front);
/* A broadcast with TRACKING_REDIRECT_TAG. */
void tracking_receive(struct front *front, struct bytes message, struct buf *answer);

struct tracking_counts {
    size_t clients;
    size_t keys;
    size_t items; /* Pairs of a key and a client. */
    size_t prefixes;
};

struct tracking_counts tracking_counts(const struct front *front);

#endif
