/* One client's Thrift connection (compat/ring/wire/thrift.h) to a server of the dialect `ring`.
 * Calls are served one at a time, and pipelined calls wait in the input buffer.
 *
 * ring.c implements the calls. The node tries a single-key request at the strongest level first,
 * and then at weaker ones down to the level that the client asked for. So an acknowledged write is
 * on every reachable replica, and any server returns it. If servers are down, the write still
 * succeeds on as many replicas as the client asked for.
 */
#ifndef Q_COMPAT_RING_FRONT_RING_SESSION_H
#define Q_COMPAT_RING_FRONT_RING_SESSION_H

#include "compat/ring/front/ring.h"
#include "compat/ring/wire/thrift.h"
#include "db/reply.h"
#include "front/session/session_private.h"
#include "node/leaderless/rounds/retry.h"

struct ring_session;

/* Continues a call when the node has answered. `has_failed` means that even the weakest level
 * failed. */
typedef void (*ring_then_fn)(struct ring_session *ring, bool has_failed);

struct ring_session {
    struct session *session; /* Borrowed. */
    struct buf output;       /* Not sent yet. */
    struct buf message;      /* The bytes of the call being served. */
    struct thrift_call call; /* The parsed call; its slices point into `message`. */
    struct node_request node_request;
    struct list held_link; /* In front->held_ring_calls, while held_until_ms is not 0. */
    uint64_t held_until_ms;
    uint64_t began_us; /* When `node_request` was submitted, from metrics_begin. */
    bool is_waiting;   /* Waits for the node, or for the cluster to form. */
    bool awaits_pause; /* The next call stays in the input until CLIENT PAUSE ends. */
    bool is_closing;   /* Invalid Thrift, or one connection too many; nothing more is read. */

    /* The request about a key. */
    struct retry_policy retry;
    uint8_t key[RING_OWN_KEY_SIZE]; /* SET, DEL: the stored key. */
    size_t key_size;
    struct buf record; /* SET: its value. */
    /* MGET, while `then` runs: the records of the call's key, empty where there is none. */
    struct bytes common;
    struct bytes own[RING_SERVERS];
    ring_then_fn then;
    /* State of the calls getInfo and resendHints, which visit all keys of this server
     * (ring_info.c). */
    struct buf keys; /* Found, and not read yet; RING_KEY_SIZE bytes each. */
    int64_t cursor;  /* The SCAN cursor. */
    bool is_scanned; /* The scan is complete. */
    bool is_walking; /* The loop over the keys is on the stack. */
    bool goes_on;    /* The node has answered, so that loop should take another step. */
};

/* Creates the Thrift state of the connection `session`, which must outlive it. The caller frees the
 * result with ring_session_free. */
struct ring_session *ring_session_new(struct session *session);
/* Cancels the call in flight. `ring` may be NULL. */
void ring_session_free(struct ring_session *ring);
void ring_session_process(struct ring_session *ring);
bool ring_session_is_full(const struct ring_session *ring);
/* Whether ring->call may change data. */
bool ring_call_writes(const struct ring_session *ring);

/* Serves the calls that were held back while the cluster formed, once it has formed or their wait
 * has timed out. */
void ring_held_turn(struct front *front, uint64_t now_ms);
uint64_t ring_held_deadline(const struct front *front);

/* --- For ring.c --- */

/* Sends a request to the node, trying levels from `strongest` down to `weakest`. OP_SET sets
 * ring->key to ring->record, OP_DEL deletes ring->key, and OP_MGET reads the records of the call's
 * key. For a call about this server, only this server's records are read. */
void ring_ask(struct ring_session *ring,
              enum op op,
              enum level strongest,
              enum level weakest,
              ring_then_fn then);
/* Submits ring->node_request to the node. `done` must call ring_answered first and session_wake
 * last. */
void ring_submit(struct ring_session *ring,
                 void (*done)(struct node_request *request, struct bytes reply));
struct ring_session *ring_answered(struct node_request *request);
/* Sends the reply, which ends the call. */
void ring_reply(struct ring_session *ring, const struct thrift_reply *reply);

#endif
