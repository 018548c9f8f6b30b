/* Drops a RESP connection that has missed, or may have missed, a push: a pub/sub message, keyspace
 * notification or cache invalidation.
 *
 * A dropped connection starts no further command, and its blocked command is cancelled. It still
 * gets its replies in order, up to the first command that is cancelled or not answered within
 * DROP_GRACE_MS. Then it is closed without an error frame, so client libraries reconnect as after a
 * restart of Redis.
 */
#ifndef Q_FRONT_RESP_DROP_H
#define Q_FRONT_RESP_DROP_H

#include "base/list.h"
#include "base/os/buf.h"

struct front;
struct resp_session;
struct session;

/* Long enough for a write in flight to outlast an election. */
#define DROP_GRACE_MS 5000

enum drop_reason {
    DROP_MISSED_MESSAGES,
    DROP_LATE_MESSAGE,
    DROP_MISSED_NOTIFICATIONS,
    DROP_MISSED_INVALIDATIONS,
    DROP_SLOW_READER,
    DROP_ISOLATED,
    DROP_PERMISSIONS,
    DROP_REASON_COUNT
};

/* One connection's drop state. Zeroed = not dropped. */
struct drop {
    struct list link; /* In drops.closing. */
    uint64_t close_by_ms;
    enum drop_reason reason;
};

/* The node's drop state. */
struct drops {
    struct list closing; /* Dropped connections that wait for replies, oldest first. */
    bool has_new;        /* A newly dropped connection may still have a blocked command. */
    uint64_t counts[DROP_REASON_COUNT];
    uint64_t next_log_ms[DROP_REASON_COUNT];
};

/* Logs and counts the drop; a repeat does nothing. Safe within the node's callbacks, because
 * commands are cancelled by drops_turn. */
void resp_drop(struct resp_session *resp, enum drop_reason reason, const char *cause);
bool resp_is_dropped(const struct resp_session *resp);
/* For the simulator's checkers. The session must be a RESP session. */
bool session_was_dropped_for(const struct session *session, enum drop_reason reason);
/* Call it before the connection is freed. */
void resp_drop_release(struct resp_session *resp);

void drops_turn(struct front *front, uint64_t now_ms);
/* UINT64_MAX = none. */
uint64_t drops_deadline(const struct front *front);
void drops_print_metrics(const struct front *front, struct buf *out);

#endif
