/* A simulated client of a leaderless keyspace and of a raft keyspace: goes from node to node with
 * its token, reads and writes at any level, and tells the judge (sim/check/models/causal) what it
 * has seen. */
#ifndef Q_SIM_WORKLOAD_LEADERLESS_CAUSAL_CLIENT_H
#define Q_SIM_WORKLOAD_LEADERLESS_CAUSAL_CLIENT_H

#include "base/prng.h"
#include "front/session/session.h"
#include "node/router/map_change.h"
#include "sim/audit/hint_audit.h"
#include "sim/check/models/causal.h"
#include "sim/check/models/erasure.h"
#include "sim/check/models/merged.h"
#include "sim/workload/leaderless/quota.h"
#include "sim/workload/resp_reader.h"
#include "sim/world/events.h"

#define CAUSAL_WORKLOAD_CLIENTS 4
#define CAUSAL_CLIENT_KEYS      6
/* Behind the keys, in closing reads: a counter and a set. */
#define CAUSAL_COUNTER_KEY   CAUSAL_CLIENT_KEYS
#define CAUSAL_SET_KEY       (CAUSAL_CLIENT_KEYS + 1)
#define CAUSAL_CLIENT_CLOSED (CAUSAL_CLIENT_KEYS + 2)
/* And behind those, the set and the counter that get deleted. */
#define CAUSAL_CLIENT_ALL_CLOSED (CAUSAL_CLIENT_CLOSED + 2)
#define CAUSAL_KEYSPACE          19 /* For SELECT, which would create one below 16 by itself. */
/* Behind those keys: in the keyspace that all other clients use. */
#define CAUSAL_ORDERED_KEYS 2

struct world;

struct causal_client_erasing {
    uint32_t key; /* 0 = the set, 1 = the counter. */
    struct erasure_ask ask;
    bool goes_on; /* The next deed is about that key, too, and at once. */
};

struct causal_client {
    struct world *world;
    uint32_t number;
    struct prng prng; /* Its own: others draw what they would without it. */
    uint32_t ops_left;
    uint32_t host;           /* 0 = none. */
    struct session *session; /* NULL until the first bytes arrived. */
    uint64_t connection;     /* Counts connections, and batches of commands. */
    uint64_t wake_number;
    bool has_output;
    bool is_greeted;      /* The connection has selected a keyspace and taken the token. */
    bool is_ordered;      /* The keyspace is the raft one. */
    uint32_t greetings;   /* Replies to that which are due, ... */
    uint32_t replies_due; /* ... and all. */
    struct causal_ask ask;
    bool goes_on;         /* The next deed is of the other engine, at once: cause and effect. */
    uint32_t key_to_read; /* Another rover has just written that key: it is read next. 0 = none. */
    bool is_deletion;
    bool is_merging;  /* It is about the counter or the set: `merged_ask`. */
    bool is_erasing;  /* It is about those that get deleted: `erasing`. */
    bool is_on_quota; /* The turn was given to `quota`. */
    struct merged_ask merged_ask;
    struct causal_client_erasing erasing;
    struct quota quota;
    struct hint_audit_maps maps;
    struct buf siblings; /* Owned: what it has read of them last, behind their context. */
    struct buf request;  /* Owned, as those behind it. */
    struct buf joined;
    struct buf token; /* What it depends on, as text. */
};

/* The rovers' common part. */
struct causal_workload {
    struct causal causal;
    struct merged merged;
    struct erasure erasures[2];
    struct hint_audit hints;
    bool keeps_siblings; /* The keyspace: the set is one of them, and there are no other keys. */
    struct map_change change; /* Rover 0 makes the keyspace. */
    bool is_changing;
    uint32_t closed; /* Keys whose closing read is done. */
};

/* The rovers' values are small, so in half of their runs a frame is taken to hold no larger message
 * about a leaderless shard than this; SIZE_MAX in the others. */
size_t causal_clients_message_size_max(const struct world *world);
void causal_clients_init(struct world *world);
void causal_clients_deinit(struct world *world);
/* EVENT_CAUSAL, EVENT_CAUSAL_REQUEST, EVENT_CAUSAL_TIMEOUT. */
void causal_client_wake(struct causal_client *client, const struct event *event);
void causal_client_request(struct causal_client *client, const struct event *event);
void causal_client_timeout(struct causal_client *client, const struct event *event);
void causal_client_collect(struct causal_client *client);
void causal_client_disconnect(struct causal_client *client);
void causal_client_wake_after(struct causal_client *client, uint64_t delay_us);
bool causal_client_is_idle(const struct causal_client *client);
/* Every key was read once more. */
bool causal_clients_are_closed(const struct world *world);

/* ---- causal_erasure.c ---- */

const char *causal_client_erasure_key(uint32_t index);
/* Fills in rover->erasing. False: the next deed is another one. */
bool causal_client_draw_erasure(struct causal_client *client);
/* Its command; returns the number of words, of which one may be written into `argument`. */
size_t causal_client_send_erasure(struct causal_client *client,
                                  const char *words[3],
                                  char argument[24]);
/* Its answer; `node` is the origin of a write. */
void causal_client_end_erasure(struct causal_client *client,
                               struct bytes value,
                               uint32_t node,
                               const struct erasure_fate *fate);

#endif
