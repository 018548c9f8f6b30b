/* A simulated client that tests causal consistency across a leaderless and a Raft keyspace.
 *
 * It moves from node to node with its causal token, reads and writes at every consistency level,
 * and reports what it sees to the checker (sim/check/models/causal.h). It also uses CRDTs: a
 * counter and a set (merged.h), and a set and a counter that get deleted (erasure.h). Options and
 * traces call such a client a "rover".
 */
#ifndef Q_SIM_WORKLOAD_LEADERLESS_CAUSAL_CLIENT_H
#define Q_SIM_WORKLOAD_LEADERLESS_CAUSAL_CLIENT_H

#include "base/prng.h"
#include "front/session/session.h"
#include "node/router/map/map_change.h"
#include "sim/audit/hint_audit.h"
#include "sim/check/models/causal.h"
#include "sim/check/models/erasure.h"
#include "sim/check/models/merged.h"
#include "sim/workload/leaderless/quota.h"
#include "sim/workload/resp_reader.h"
#include "sim/world/events.h"

#define CAUSAL_WORKLOAD_CLIENTS 4
#define CAUSAL_CLIENT_KEYS      6
/* The final reads number the plain keys first, and then the counter and the set. */
#define CAUSAL_COUNTER_KEY   CAUSAL_CLIENT_KEYS
#define CAUSAL_SET_KEY       (CAUSAL_CLIENT_KEYS + 1)
#define CAUSAL_CLIENT_CLOSED (CAUSAL_CLIENT_KEYS + 2)
/* Number of final reads, including the set and the counter that get deleted. */
#define CAUSAL_CLIENT_ALL_CLOSED (CAUSAL_CLIENT_CLOSED + 2)
/* Database number of the leaderless keyspace. It is above 15, because SELECT of an unused number
 * from 1 to 15 would create a Raft keyspace with that number. */
#define CAUSAL_KEYSPACE 19
/* Number of keys in the default Raft keyspace. They are numbered from CAUSAL_CLIENT_KEYS. */
#define CAUSAL_ORDERED_KEYS 2

struct world;

struct causal_client_erasing {
    uint32_t key; /* 0 = the set, 1 = the counter. */
    struct erasure_ask ask;
    bool goes_on; /* The next operation follows at once, on the same key. */
};

struct causal_client {
    struct world *world;
    uint32_t number;
    struct prng prng; /* Separate generator: other clients' draws do not depend on it. */
    uint32_t ops_left;
    uint32_t host;           /* Node id; 0 = not connected. */
    struct session *session; /* NULL until the first bytes arrived. */
    uint64_t connection;     /* Changes with each connection and each batch. */
    uint64_t wake_number;
    bool has_output;
    bool is_greeted;      /* The connection has selected a keyspace and sent the token. */
    bool is_ordered;      /* The selected keyspace is the Raft one. */
    uint32_t greetings;   /* Outstanding replies to the setup commands. */
    uint32_t replies_due; /* All outstanding replies. */
    struct causal_ask ask;
    struct causal_ask pipelined; /* A write sent behind `ask`; its `write` is 0 if there is none. */
    bool goes_on;                /* The next operation follows at once, in the other keyspace. */
    uint32_t key_to_read; /* A key that another client has just written, to read next; 0 = none. */
    bool is_deletion;
    bool is_merging;  /* The operation is on a CRDT: see `merged_ask`. */
    bool is_erasing;  /* The CRDT is one that gets deleted: see `erasing`. */
    bool is_on_quota; /* The operation belongs to `quota`. */
    struct merged_ask merged_ask;
    struct causal_client_erasing erasing;
    struct quota quota;
    struct hint_audit_maps maps;
    struct buf siblings; /* Owned: the last siblings read, preceded by their context. */
    struct buf request;  /* Owned, like the next two. */
    struct buf joined;
    struct buf token; /* The causal token, as text. */
};

/* State shared by all causal clients. */
struct causal_workload {
    struct causal causal;
    struct merged merged;
    struct erasure erasures[2];
    struct hint_audit hints;
    bool keeps_siblings;      /* The keyspace keeps siblings, which stand in for the set. */
    struct map_change change; /* The request with which client 0 creates the keyspace. */
    bool is_changing;
    uint32_t closed; /* Number of keys whose final read is done. */
};

/* Returns the size limit of a message about a leaderless shard. The causal clients' values are too
 * small to reach the real limit, so half of their runs use a low one. The other runs get
 * SIZE_MAX. */
size_t causal_clients_message_size_max(const struct world *world);
void causal_clients_init(struct world *world);
void causal_clients_deinit(struct world *world);
/* Handlers of EVENT_CAUSAL, EVENT_CAUSAL_REQUEST and EVENT_CAUSAL_TIMEOUT. */
void causal_client_wake(struct causal_client *client, const struct event *event);
void causal_client_request(struct causal_client *client, const struct event *event);
void causal_client_timeout(struct causal_client *client, const struct event *event);
void causal_client_collect(struct causal_client *client);
void causal_client_disconnect(struct causal_client *client);
void causal_client_wake_after(struct causal_client *client, uint64_t delay_us);
bool causal_client_is_idle(const struct causal_client *client);
/* Whether the final read of every key is done. */
bool causal_clients_are_closed(const struct world *world);

/* ---- causal_pipeline.c ---- */

/* May add a write to the request, behind the operation in `ask`. */
void causal_client_pipeline_write(struct causal_client *client);
/* Call after the reply to `ask`. Makes that write, if there is one, the new `ask`. */
void causal_client_await_pipelined(struct causal_client *client);

/* ---- causal_erasure.c ---- */

const char *causal_client_erasure_key(uint32_t index);
/* Fills in client->erasing. Returns false if the next operation is of another kind. */
bool causal_client_draw_erasure(struct causal_client *client);
/* Builds the command for client->erasing, and returns its number of words. One word may be stored
 * in `argument`. */
size_t causal_client_send_erasure(struct causal_client *client,
                                  const char *words[3],
                                  char argument[24]);
/* Reports the reply to the checker. `node` is the origin of a write. */
void causal_client_end_erasure(struct causal_client *client,
                               struct bytes value,
                               uint32_t node,
                               const struct erasure_fate *fate);

#endif
