/* Counts what each user's connections do on this node, and enforces the user's limits.
 *
 * DESIGN
 *
 * Counts. A session counts in its own meter, and is bound to a user by its login or by its first
 * request. The user's totals are brought up to date only when they are read, or the session leaves.
 *
 * Rate. A meter holds the number of requests that its session has paid for, so a request needs one
 * comparison. Without a limit, that number is infinite. With one, each request pays by advancing
 * the user's `paid_until_ns`, which may not be in the future. Otherwise the session holds its
 * request, and so stops reading. Each turn of the loop shares the time that has passed among the
 * waiting sessions in rotation, so a flood is served in steps of about a millisecond.
 *
 * A waiting connection keeps its place, even if its client has given up. So a user whose waiting
 * connections take a quarter of a port gets no more, as at its maxconnections. In both cases, a
 * waiting connection whose client is known to have gone gives way to a new one.
 *
 * Reserve. A node with users accepts a few RESP connections beyond --clients-max, so that an
 * administrator can log in. The others get the usual refusal at their first request.
 */
#ifndef Q_FRONT_ACL_USAGE_H
#define Q_FRONT_ACL_USAGE_H

#include "base/list.h"
#include "base/os/buf.h"

struct front;
struct session;
struct user;

/* Connections beyond --clients-max. An administrator gets one only while it has fewer than half as
 * many RESP connections, so an application that has all rights and leaks them gets none. */
#define RESERVED_CLIENTS_MAX 16
#define CLIENTS_MAX_TEXT     "max number of clients reached"

enum usage_kind {
    USAGE_REQUESTS,
    USAGE_INPUT_BYTES,
    USAGE_OUTPUT_BYTES,
    USAGE_TIME_US,  /* From the start of each request until its reply. */
    USAGE_DELAYS,   /* Times that a connection had to wait for maxrate. */
    USAGE_REFUSALS, /* Connections that were one too many. */
    USAGE_KIND_COUNT
};

/* One user on one node. It outlasts changes of the user's rules. */
struct usage {
    uint64_t totals[USAGE_KIND_COUNT];
    uint64_t sampled[USAGE_KIND_COUNT];    /* The totals at the last sample. */
    uint64_t per_second[USAGE_KIND_COUNT]; /* Between the last two samples. */
    size_t connections;
    size_t resp_connections;
    size_t connections_max; /* 0 = no limit. */
    uint64_t request_ns;    /* The price of a request; 0 = no limit. */
    uint64_t paid_until_ns;
    struct list waiting; /* Meters, in the order of their turns. */
    size_t waiting_count;
    struct list link; /* In directory->throttled, while any session waits. */
    bool is_refusing; /* A connection was refused, and the user has been at its limit since. */
};

/* A session's part. Zero-initialise. */
struct usage_meter {
    uint64_t counts[USAGE_KIND_COUNT]; /* Since the session began. */
    uint64_t added[USAGE_KIND_COUNT];  /* What the totals of users include of them. */
    uint64_t paid_requests;
    struct usage *usage;       /* Borrowed; NULL = not bound to a user. */
    struct list link;          /* In usage->waiting, while is_waiting. */
    struct list reserved_link; /* In front->reserved, while is_reserved. */
    bool is_waiting;           /* The session will be woken when its next request is paid for. */
    bool is_reserved;          /* The connection is beyond --clients-max. */
    bool is_inner; /* The session serves a request of another one, and is no connection. */
};

/* The caller owns the result, and frees it with heap_free when no session is bound to it. */
struct usage *usage_new(void);
/* 0 = no limit. Call usage_recheck for the user's sessions afterwards. */
void usage_set_limits(struct usage *usage, uint32_t connections_max, uint32_t rate_max);

/* Binds the session to the user that it acts as, if there is one. Returns false if the connection
 * is one too many: the caller answers with usage_refusal, and closes it. */
bool usage_bind(struct session *session);
#define USAGE_REFUSAL_SIZE 192
const char *usage_refusal(const struct session *session, char out[USAGE_REFUSAL_SIZE]);
void usage_unbind(struct session *session);
/* Call for each session when the users have changed, before a deleted user's usage is freed. */
void usage_recheck(struct session *session);

/* Pays for the next request, or returns false and queues the session. */
bool usage_pay(struct usage_meter *meter);

/* Whether the next request may begin; the caller then counts it. If not, the session must hold the
 * request until it is woken. */
static inline bool usage_admits(struct usage_meter *meter)
{
    return meter->counts[USAGE_REQUESTS] < meter->paid_requests || usage_pay(meter);
}

/* Counts requests that cannot be held one by one. The user's later requests wait for them. */
void usage_add_requests(struct usage_meter *meter, size_t count);

/* Wakes the sessions whose turn has come. Call at front->usage_due_ms. */
void usage_turn(struct front *front, uint64_t now_ms);
/* Brings the totals of all users up to date. */
void usage_collect(const struct front *front);
/* Returns whether another reserved connection may be accepted. To make room, closes the oldest one
 * that has not begun to log in. */
bool usage_make_reserve(struct front *front);
/* Call about once a second. Computes the rates, and closes unused reserved connections. */
void usage_sample(struct front *front, uint64_t now_ms, uint64_t elapsed_ms);

#endif
