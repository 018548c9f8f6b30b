/* A conversation in Thrift (compat/ring/wire/thrift) with a server of a ring: one call after the
 * other, as Thrift's clients make them; what was sent ahead waits in the input.
 *
 * What a call means is in ring.c. The node tries a request about one key at
 * the strongest level first and then at weaker ones, down to the weakest that will do. So whoever
 * can be reached has a write when it is acknowledged, and any server returns it; and when servers
 * are away it is still taken by as many as the client asked for.
 */
#ifndef Q_COMPAT_RING_FRONT_RING_SESSION_H
#define Q_COMPAT_RING_FRONT_RING_SESSION_H

#include "compat/ring/front/ring.h"
#include "compat/ring/wire/thrift.h"
#include "db/reply.h"
#include "front/session/session_private.h"
#include "node/leaderless/rounds/retry.h"

struct ring_session;

/* Goes on with a call when the node has answered; an error is one that no level was spared. */
typedef void (*ring_then_fn)(struct ring_session *ring, bool has_failed);

struct ring_session {
    struct session *session; /* Borrowed. */
    struct buf output;       /* Not sent yet. */
    struct buf message;      /* The call being served, ... */
    struct thrift_call call; /* ... whose slices are in it. */
    struct node_request node_request;
    struct list held_link; /* In front->held_ring_calls, while held_until_ms is not 0. */
    uint64_t held_until_ms;
    bool is_waiting; /* For the node, or held. */
    bool is_closing; /* What came was no Thrift: read nothing more. */

    /* The request about a key. */
    struct retry_policy retry;
    uint8_t key[RING_OWN_KEY_SIZE]; /* SET, DEL: as the keyspace has it. */
    size_t key_size;
    struct buf record; /* SET: its value. */
    /* MGET, while `then` runs: the records of the call's key, empty where there is none. */
    struct bytes common;
    struct bytes own[RING_SERVERS];
    ring_then_fn then;
    /* getInfo and resendHints, which go through all keys here (ring_info.c). */
    struct buf keys; /* Found, and not read yet; RING_KEY_SIZE bytes each. */
    int64_t cursor;  /* Of the search for them, ... */
    bool is_scanned; /* ... which is over. */
    bool is_walking; /* On the stack: an answer that comes at once is looked at there ... */
    bool goes_on;    /* ... because of this. */
};

/* The caller owns the result; it belongs to `session`. */
struct ring_session *ring_session_new(struct session *session);
/* Cancels what is in flight. NULL is fine. */
void ring_session_free(struct ring_session *ring);
void ring_session_process(struct ring_session *ring);
bool ring_session_is_full(const struct ring_session *ring);

/* Serves the calls that were held while the cluster formed, once it has or their time is over. */
void ring_held_turn(struct front *front, uint64_t now_ms);
uint64_t ring_held_deadline(const struct front *front);

/* --- For ring.c --- */

/* Asks at `strongest` first: to set ring->key to ring->record, to delete it, or with OP_MGET for
 * the records of the call's key. Calls about this server need only those that it has. */
void ring_ask(struct ring_session *ring,
              enum op op,
              enum level strongest,
              enum level weakest,
              ring_then_fn then);
/* Gives ring->node_request to the node: `done` begins with ring_answered and ends with
 * session_wake. */
void ring_submit(struct ring_session *ring,
                 void (*done)(struct node_request *request, struct bytes reply));
struct ring_session *ring_answered(struct node_request *request);
/* Ends the call. */
void ring_reply(struct ring_session *ring, const struct thrift_reply *reply);

#endif
